// Versions that one half has set aside and its partner lacks, because they could not be read at its return.
// No job tells of them: the leader remembers what it saw when it last compared the halves
// (nm/failover/halves_keeper.h).
#pragma once

#include <string>

#include "common/env/task.h"
#include "nm/servers/server_links.h"

namespace understudy {

// Those of `server`, without what `partner` says that it has got since. The pointers outlive it.
Task<ServerLinks::LoneAside> still_lone_aside(Executor* executor, ServerLinks* links, std::string server,
                                              std::string partner);

wire::Event lost_aside_event(FileId file, const std::string& path, Version version,
                             const std::string& server);

}  // namespace understudy
