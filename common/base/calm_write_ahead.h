// How long a write-ahead log may be while little is written. Pure.
//
// Checkpoints go by the number of changes. But a lone change is a commit of some ten pages, so a line a
// minute would make that log hundreds of MiB long, and each start after a crash would read it all.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/base/types.h"

namespace understudy {

// Beyond this it is worth a checkpoint.
inline constexpr uint64_t kCalmWriteAheadMax = 8 << 20;

// What a log of `size_bytes` is cut to behind that checkpoint. Step by step: who cuts waits for the disk.
inline uint64_t calm_write_ahead_limit(uint64_t size_bytes) {
  return std::max(size_bytes, 2 * kCalmWriteAheadMax) - kCalmWriteAheadMax;
}

// Before the next one that is made for this alone. On a slow disk a checkpoint may leave the log as it was.
inline Duration rest_after_calm_checkpoint(Duration took) {
  return std::min<Duration>(200 * took, std::chrono::minutes(10));
}

}  // namespace understudy
