// What the log says of a pair's files, and one half does not have: an older copy of its folder was put back,
// or its log was damaged. Nothing else knows of it, for what a half has confirmed once has no job any more.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

// How many files have an announced version that `server` lacks. All pointers outlive it.
Task<Result<uint64_t>> count_missing(Env& env, Catalogue* catalogue, ServerLinks* links, std::string server);

// Of those, of how many it has no version at all.
Task<Result<uint64_t>> count_unknown(Env& env, Catalogue* catalogue, ServerLinks* links, std::string server);

// Of those, how many its partner has in a newer version, itself or in its hints. One that a job of `server`
// tells of already is not counted.
Task<Result<uint64_t>> count_only_on_partner(Env& env, Catalogue* catalogue, ServerLinks* links,
                                             std::string server);

// Of the files that count_missing counts, those of which its partner has hints: as jobs, which are not
// queued.
Task<Result<std::vector<Job>>> missing_with_hints(Env& env, Catalogue* catalogue, ServerLinks* links,
                                                  std::string server);

// As count_missing, and there is a job of `server` for each of them, and for names and deletions that it has
// not heard of: if it is to act, these tell what is only on the other half, or lost
// (nm/replication/lost_versions.h).
Task<Result<uint64_t>> queue_missing(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                                     std::string server);

}  // namespace understudy
