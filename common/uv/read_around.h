// Private to common/uv: when a small read that misses the page cache is to bring its neighbours along. The
// files of a tree lie side by side in the log, but are asked for in another order, in which the kernel reads
// nothing ahead. Scattered reads seldom meet, and bring nothing along.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace understudy {

// Of one file.
class ReadAround {
 public:
  // A rotating disk takes half as long for so much as for a seek.
  static constexpr uint64_t kStretch = 512 << 10;

  // True, once: the stretch in which `offset` lies is to be read.
  bool missed(uint64_t offset) {
    auto stretch = std::ranges::find(recent_, offset / kStretch, &Stretch::number);
    if (stretch == recent_.end()) {
      stretch = recent_.begin() + next_++ % recent_.size();
      *stretch = {offset / kStretch, 0};
    }
    return ++stretch->misses == kMisses;
  }

 private:
  // One record may take two reads.
  static constexpr uint32_t kMisses = 3;
  struct Stretch {
    uint64_t number = UINT64_MAX;
    uint32_t misses = 0;
  };

  std::array<Stretch, 4> recent_;
  uint32_t next_ = 0;
};

}  // namespace understudy
