// What storage servers are told of partitions that their pair gave away or gets: worked out from the
// catalogue each time, so that it does not matter which of it a server has heard before.
#pragma once

#include <string>

#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

wire::PartitionOrders partition_orders(const Catalogue& catalogue, PairId pair);
// Ends when the server fits them. Both outlive it.
// The usual timeout is longer than it takes to drop a partition; what is not done by then goes on.
Task<Status> order_partitions(Catalogue* catalogue, ServerLinks* links, std::string server,
                              Duration timeout = std::chrono::minutes(2));

}  // namespace understudy
