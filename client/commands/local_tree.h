// The local side of GET -r and SYNC --back: the folder that they go to, and what is deleted or renamed there.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/commands/tree.h"
#include "client/files/quick_check.h"

namespace understudy::client {

// The folder that the user named, behind links of their own. Where it is missing it is made, or with
// `make` false nothing is answered. All that is written or deleted starts from it, never again from its path.
Result<std::shared_ptr<Folder>> open_target(Env& env, std::string local, bool make);

// Brings what differs into `target`, and notes in `tree` what went wrong (get_tree.cc).
Task<void> get_into(Tree* tree, SyncOptions options, FolderPair top, std::shared_ptr<Folder> target);

// Deletes names of `folder`, which is at `local`, with all that is in them, but for what no store could have;
// in a dry run it only says so. The folder keeps its mode and time.
void remove_local(Tree* tree, Folder& folder, const std::string& local,
                  const std::vector<std::string>& names);

// Whether remove_local() would leave nothing of a folder that stands where a file or link belongs. It tells
// of what would stay.
Status can_make_way(Tree* tree, Folder& folder, const std::string& name, const std::string& local);

// For a dry run: whether open_target() could make it.
Status may_make_target(Env& env, std::string local);

// The folder in which `path` stands below `folder`, through no link. Of `new_folders` it makes those on the
// way.
Result<std::shared_ptr<Folder>> open_above(std::shared_ptr<Folder> folder, const std::string& path,
                                           const std::map<std::string, Attributes>& new_folders);

// Gives a file below `top` another path below it, through no link. Of `new_folders` it makes those on the
// way.
Status rename_local(const std::shared_ptr<Folder>& top, const std::string& from, const std::string& to,
                    const std::map<std::string, Attributes>& new_folders);

// The top of a tree that is fetched into `target`, which may be null. A folder for all, as /tmp, keeps its
// mode; if one that is in use is opened to others, a note says so.
FolderPair top_to_fetch(Tree* tree, const wire::Location& stored, std::string path, std::string local,
                        Folder* target);

}  // namespace understudy::client
