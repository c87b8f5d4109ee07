// Files that a half never had, in the order in which it is to get them. They are found partition by
// partition, which is all over the other half's log. They go as they were made, which is about how they lie
// there, and so they come to lie here. Tombstones of files that cannot come back go behind all that has a
// content. Pure.
#pragma once

#include <deque>
#include <queue>
#include <tuple>

#include "common/base/types.h"

namespace understudy {

class FillingOrder {
 public:
  struct File {
    FileId id;
    Version head;
    uint64_t meta_version = 0;  // 0: the name comes with the head.
    uint64_t bytes = 0;
    bool is_tombstone = false;
  };

  void add(const File& file) { files_.push(file); }
  bool empty() const { return files_.empty(); }
  // All are to be taken now. A larger store is gone through several times.
  bool is_full() const { return files_.size() * sizeof(File) >= kBytesMax; }
  File take() {
    const File first = files_.top();
    files_.pop();
    return first;
  }

 private:
  static constexpr size_t kBytesMax = 64 << 20;

  struct IsLater {
    static auto rank(const File& file) {
      return std::tuple(file.is_tombstone, number(file.id) & kObjectCountMask);
    }
    bool operator()(const File& one, const File& other) const { return rank(one) > rank(other); }
  };
  std::priority_queue<File, std::deque<File>, IsLater> files_;
};

}  // namespace understudy
