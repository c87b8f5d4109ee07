// What the store has in folders, many at once, for commands that compare trees.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/commands/doubts.h"
#include "client/files/quick_check.h"
#include "client/session/session.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {

struct StoredEntry {
  std::string name;
  wire::NodeKind kind = wire::KIND_NONE;
  uint64_t id = 0;
  TreeEntry info;
  std::string pair;      // Of a file; an older name node does not tell.
  Version version;       // Of a file: the newest that the name node knows.
  bool pending = false;  // A file that somebody is writing for the first time.
  bool unsure = false;   // A file whose size and time its server has to be asked for.
  bool absent = false;  // A file that is going or coming back, or whose newest version the acting half lacks.
  std::optional<uint64_t> lost_bytes{};  // Its newest version is lost; the size that was listed.
};
// Sorted by name.
using StoredFolder = std::vector<StoredEntry>;
std::vector<std::string_view> names_in(const StoredFolder& folder);

using FolderPage = wire::ListFoldersReply::Folder;
struct PageWanted {
  uint64_t id = 0;
  std::string path;
  std::string after;                               // The last name of the page before.
  bool by_path = true;                             // Else that folder, wherever it is by now.
  std::optional<std::vector<std::string>> only{};  // These names, which come behind `after`.
};
// In order, as many as one answer has room for, and one at least. A page that has `more` is not empty.
Task<Result<std::vector<FolderPage>>> list_pages(Session* session, std::vector<PageWanted> wanted,
                                                 uint32_t entries_max = 0);
void append_page(FolderPage page, StoredFolder* into);

// How many folders are worth one list_folders().
constexpr size_t kFoldersListedAtOnce = 128;
// Behind `last`: more while they are small.
size_t folders_listed_next(const std::vector<StoredFolder>& last);

// `into` outlives the call. A folder that is gone stays empty.
struct ListedFolder {
  uint64_t id = 0;
  std::string path;
  StoredFolder* into = nullptr;
  // Asked before each page: the names that matter, sorted, and kept until the call ends. Null: all do. Other
  // entries may be listed all the same.
  std::function<const std::vector<std::string>*()> only{};
};
Task<Status> list_folders(Session* session, std::vector<ListedFolder> folders);

// As Session::look_up() of each, side by side: a far name node is waited for once. For some hundred at most.
Task<std::vector<Result<wire::Location>>> look_up_all(Session* session, Executor* executor,
                                                      std::vector<std::string> paths, bool follow_link);

// Of which pairs a listing has every version that was acknowledged before.
struct Settled {
  enum Of : uint8_t { kAllBut, kNoneNow, kNoneEver };  // kNoneEver: an older name node; its files are unsure.
  Of of = kNoneNow;
  std::set<std::string> but;
  Doubts doubts{};

  uint64_t raft_index = 0, objects_made = 0;
  bool covers(const std::string& pair) const { return of == kAllBut && !but.contains(pair); }
};
// For what is listed from now on. It waits some seconds for versions that a returning half is bringing.
Task<Result<Settled>> settle(Session* session, bool waits = true);

// Any name in the tree of that folder. An older name node says no. An error: none has answered within
// seconds.
Task<Result<bool>> was_moved_in(Session* session, uint64_t tree, Settled since);

}  // namespace understudy::client
