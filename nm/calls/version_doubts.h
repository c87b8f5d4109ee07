// Whether a pair may lack versions that a failed half acknowledged and never announced: for clients that
// replace local files.
#pragma once

#include <optional>

#include "common/wire/trees.pb.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

// So long after a disk was given up.
inline constexpr int64_t kLostShownUs = int64_t{7} * 24 * 3600 * 1'000'000;

// Of the first version of a pending name. While the name stays, SYNC --back --delete leaves a local copy
// alone.
bool may_have_gone_with_a_disk(const Catalogue& catalogue, const Node& pending);

std::optional<wire::ListFoldersReply::Doubt> doubt_about(Catalogue* catalogue, ServerLinks* links,
                                                         const FailoverDriver& failover, const Pair& pair);

}  // namespace understudy
