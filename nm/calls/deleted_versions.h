// The last version of a deleted file, which UNDELETE is to bring back. The log knows it by the tombstone's
// number, or as the one that the tombstone missed. A half that takes over deletes the file without that
// version: so it is asked what it has. Nothing is found where a tombstone that missed nothing is the file's
// first version of its epoch, for then its number does not tell the one before.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct LostDeleted {
  FileId file = kNoFile;
  std::string path;  // That it had.
  Version version;   // None: not known.
};

// The deleted files that can come back, and whose last version goes with the disk of `server`. The hints of
// `unhinted` do not count. All pointers outlive it.
Task<std::vector<LostDeleted>> deleted_only_on(Env& env, Catalogue* catalogue, ServerLinks* links,
                                               std::string server, const std::set<FileId>* unhinted);

wire::Event lost_event(const LostDeleted& lost, const std::string& server);

// Empty unless UNDELETE is going to bring an older content.
struct OlderContent {
  std::string note;
  Version lost{};    // The last one, if nobody has it.
  Version away{};    // The last one, if only the absent half may have it.
  Version before{};  // The newest one below `away` in the acting primary's line.
};
// `other` is the half beside `acting`, if that has a disk.
Task<OlderContent> older_content(ServerLinks* links, std::string acting, std::string other, DeletedFile file,
                                 Version tombstone);
// If only `half` has the last one, and cannot read it.
OlderContent older_than_damaged(Version last, const std::string& half, bool may_pass);

// The file has come back as version `back`. A lost version marks it until it is written. One that is away
// gets a job, like any that the acting primary lacks.
Task<void> note_missing(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, FileId file,
                        Version back, OlderContent older);

}  // namespace understudy
