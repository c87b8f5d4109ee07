// What a server has of files that are another pair's: copies that were on their way to it, or that it was
// about to let go of, when the catalogue was lost or a move given up. Only the catalogue can tell them from
// its own.
#pragma once

#include <string>
#include <vector>

#include "common/env/task.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class Proposer;
class Rescue;

// A job that says so: no versions are to go to its target, and it has one to come from.
inline bool is_old_copy(const Job& job) { return job.kind == JobKind::kMetadata && job.from; }

// Whether that pair's servers are to know the file's name: it is there, or is being copied there.
bool keeps_name(const Catalogue& catalogue, PairId pair, const Node& file);

// Before such a job is carried out. While a pair was late to a merge, its file may have been written at
// another one, from an older copy: the versions that only `server` has then come to stand beside the file's
// line. UNAVAILABLE: not yet.
Task<Status> keep_what_diverged(Rescue* rescue, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                                std::string server, Job job);

// Both at once, for copies that a comparison has found and no job tells of: a restore forgets which
// partitions have left. What cannot be kept whole stays, until the next comparison.
Task<void> drop_found_copies(Env& env, Rescue* rescue, Catalogue* catalogue, Proposer* proposer,
                             ServerLinks* links, std::string server, std::vector<FileId> files);

// Ends when the server keeps nothing of these; what is its pair's stays. Catalogue and links outlive it.
Task<Status> drop_old_copies(Catalogue* catalogue, ServerLinks* links, std::string server,
                             std::vector<FileId> files);

// The same of names that it was told of files which were being copied there: that was given up.
Task<Status> drop_old_names(Catalogue* catalogue, ServerLinks* links, std::string server, PartitionMove move);

}  // namespace understudy
