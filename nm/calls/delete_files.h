// Many files of one pair deleted by one call to its acting primary.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct Deletion {
  Epoch epoch = kNoEpoch;
  bool purged = false;            // They do not come back; they may be deleted already.
  uint64_t deleted_at_index = 0;  // Not 0: they were deleted then, and those stay that have come back since.
  std::string user;               // Who deletes them; empty: each its owner.
  wire::RequestNumber request;    // By which a repeat is known, of each.
};

void put_tombstone(wire::RemovedFile& file, const wire::VersionReply& tombstone, const Proposer& proposer);

// What it has done, for RemoveDone; the others are as they were, or unknown. All pointers outlive it.
Task<std::vector<wire::RemovedFile>> delete_files_at(Env& env, Catalogue* catalogue, const Proposer* proposer,
                                                     ServerLinks* links, std::string server,
                                                     std::vector<Node> files, Deletion how);

}  // namespace understudy
