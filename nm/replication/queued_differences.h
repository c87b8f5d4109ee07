// The short way of a comparison. What differs between the halves is mostly what is queued for them. So both
// list only that, each with a digest of the rest of the partition; where those are equal, nothing else
// differs. Without it a few thousand changes, which touch nearly every partition, would have the whole store
// listed.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct QueuedDifferences {
  size_t looked_at = 0;               // So many of the partitions, from the first on; one at least.
  std::vector<uint32_t> unexplained;  // Those of them that have to be listed whole.
  // Of the others, all objects that may differ.
  std::map<uint64_t, wire::FileDigest> at_source, at_target;
};

// The catalogue, the links and the partitions outlive it.
Task<Result<QueuedDifferences>> list_queued(Catalogue* catalogue, ServerLinks* links, std::string source,
                                            std::string target, std::span<const uint32_t> partitions);

}  // namespace understudy
