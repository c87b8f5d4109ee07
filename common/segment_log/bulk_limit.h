// How many bytes of big files may wait for the disk. A small record that comes next is durable only behind
// them, so it is what the disk writes in half a second. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/base/types.h"

namespace understudy {

class BulkLimit {
 public:
  // With less, a disk whose syncs are slow whatever they write would stream badly.
  static constexpr uint64_t kBytesMin = 4 << 20;
  // Bounds the memory.
  static constexpr uint64_t kBytesMax = 16 << 20;

  uint64_t bytes() const {
    if (took_ <= Duration{}) return kBytesMin;
    return std::clamp(
        written_bytes_ * static_cast<uint64_t>(kWait.count()) / static_cast<uint64_t>(took_.count()),
        kBytesMin, kBytesMax);
  }

  // A batch has become durable.
  void synced(uint64_t batch_bytes, Duration took) {
    if (batch_bytes < kTellingBytes) return;
    written_bytes_ += batch_bytes - written_bytes_ / kKept;
    took_ += std::max(took, Duration(1)) - took_ / kKept;
  }

 private:
  static constexpr Duration kWait = std::chrono::milliseconds(500);
  static constexpr uint64_t kTellingBytes = 1 << 20;  // A smaller batch takes the time of its sync.
  static constexpr int kKept = 4;                     // About so many batches count.

  uint64_t written_bytes_ = 0;
  Duration took_{};
};

}  // namespace understudy
