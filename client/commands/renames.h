// SYNC --renames, before the SYNC itself: a file that the target has under a path that is to be deleted gets
// the path under which it would otherwise be carried. Only after both contents were compared. What cannot be
// renamed is left to the SYNC, which also sets modes and deletes the emptied folders.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "client/commands/tree.h"

namespace understudy::client {

// `target`: the local folder if that is the target, else none. Files of the `unsettled` pairs are not
// renamed. Notes in `tree` what was renamed, or in a dry run would be, and what ends the SYNC.
Task<void> follow_renames(Tree* tree, FolderPair top, std::shared_ptr<Folder> target,
                          std::set<std::string> unsettled);

}  // namespace understudy::client
