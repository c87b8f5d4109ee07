// The files that only one of the two trees of a SYNC has. It changes nothing, and leaves out without a word
// what it cannot read: the SYNC itself tells of that. It leaves out empty files too: that two are equal says
// nothing of their being one.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/commands/tree.h"
#include "client/files/renamed_files.h"

namespace understudy::client {

// Paths are from the top of the trees.
struct LoneFiles {
  std::vector<LoneFile> here;
  std::vector<LoneFile> stored;
  std::vector<ListedFile> listed;                 // Of each in `stored`.
  std::map<std::string, Attributes> new_folders;  // Those that only the source has.
};

// `back`: the store is the source. If the target has no lone file, the source's may be incomplete.
Task<Result<LoneFiles>> find_lone_files(Shell* shell, FolderPair top, bool back);

}  // namespace understudy::client
