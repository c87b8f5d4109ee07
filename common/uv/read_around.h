// Private to common/uv: when a small read that misses the page cache is to bring its neighbours along. The
// files of a tree lie side by side in the log, but are asked for in another order, in which the kernel reads
// nothing ahead. Scattered reads meet only in a store that is small enough for the cache.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace understudy {

class ReadAround {
 public:
  // A rotating disk takes half as long for so much as for a seek.
  static constexpr uint64_t kNeighbourhood = 512 << 10;

  // True: the neighbourhood in which `offset` lies is to be read.
  bool missed(std::string_view path, uint64_t offset) {
    const uint64_t neighbourhood = std::hash<std::string_view>()(path) + offset / kNeighbourhood;
    recent_[next_++ % recent_.size()] = neighbourhood;
    return std::ranges::count(recent_, neighbourhood) == kMisses;
  }

 private:
  // One record may take two reads.
  static constexpr int kMisses = 3;

  std::array<uint64_t, 256> recent_{};
  uint32_t next_ = 0;
};

}  // namespace understudy
