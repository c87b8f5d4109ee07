// The names that were moved last, since this start: for whoever takes long over a tree, and must know whether
// something has slipped past. Only in memory, and no command's outcome depends on it.
#pragma once

#include <algorithm>
#include <deque>
#include <ranges>
#include <vector>

#include "common/base/types.h"

namespace understudy {

class RecentMoves {
 public:
  struct Move {
    uint64_t index = 0;  // In the log.
    FileId node = kNoFile;
    FileId to = kNoFile;
    std::vector<FileId> from;  // All folders above it at that time.
    bool was_in(FileId folder) const { return std::ranges::find(from, folder) != from.end(); }
  };

  explicit RecentMoves(uint64_t index) : forgotten_(index) {}

  void add(Move move) {
    folders_ += move.from.size();
    moves_.push_back(std::move(move));
    for (; moves_.size() > kKept || folders_ > kFoldersKept; moves_.pop_front()) {
      forgotten_ = moves_.front().index;
      folders_ -= moves_.front().from.size();
    }
  }
  bool has_all_behind(uint64_t index) const { return forgotten_ <= index; }
  auto behind(uint64_t index) const {
    return std::ranges::subrange(std::ranges::upper_bound(moves_, index, {}, &Move::index), moves_.end());
  }

 private:
  static constexpr size_t kKept = 10'000;  // All are looked at in one turn.
  static constexpr size_t kFoldersKept = 20 * kKept;

  std::deque<Move> moves_;
  size_t folders_ = 0;
  uint64_t forgotten_;
};

}  // namespace understudy
