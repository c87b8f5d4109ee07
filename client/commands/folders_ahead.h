// The folders of a tree in the store, listed many at once and before their turn. It serves a walk that goes
// through a folder's pages, and then into its subfolders, the last one first. Memory grows with the tree's
// depth and with the subfolders that wait, not with its files. A page says what was at its path some seconds
// ago at most.
#pragma once

#include <list>
#include <optional>
#include <string>

#include "client/commands/listing.h"
#include "common/env/sync.h"

namespace understudy::client {

class FoldersAhead {
 public:
  // `session` outlives it.
  FoldersAhead(Session* session, std::string path, uint64_t id);

  // Of the topmost folder, or one that an earlier page named. What the walk has passed over is forgotten.
  Task<Result<FolderPage>> next_page(std::string path);

 private:
  struct Part {
    PageWanted wanted;
    std::optional<Result<FolderPage>> page;
    Instant listed_at{};
    uint64_t number = 0;
    uint64_t named_by = 0;  // The part whose page told of it.
    size_t weight() const { return page && *page ? 1 + static_cast<size_t>((*page)->entries_size()) : 1; }
  };
  using At = std::list<Part>::iterator;

  void forget_pages();
  void look_ahead();
  Task<void> list();
  std::vector<At> due();
  void take(At part, Result<FolderPage> page);

  Session* session_;
  std::list<Part> parts_;  // In the order of the walk.
  uint64_t numbers_ = 0;
  size_t reach_;       // So many entries are listed ahead: fewer for a slow walk.
  size_t walked_ = 0;  // Since due().
  bool listing_ = false;
  bool due_is_gone_ = false;  // Some of what is being listed may be.
  Notifier listed_;
  TaskGroup tasks_;  // Last: its tasks use the rest.
};

}  // namespace understudy::client
