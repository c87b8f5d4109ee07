// Which chunks of an upload go to the other half at once, ahead of their version. No upload waits for that:
// what finds no room here is left to the version's job. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

class AheadWindow {
 public:
  // The job of a shorter file could come while its chunks are on their way, and send them again.
  static constexpr uint64_t kFirstChunk = 16;
  static constexpr uint64_t kBytesMax = 8 << 20;
  // Other people's writes stand behind them, for about so long. The way of the quickest does not count.
  static constexpr Duration kQueued = std::chrono::milliseconds(50);
  // Heartbeats may too: a slow line is tried ever more seldom, and so is whoever refuses.
  static constexpr Duration kSlow = std::chrono::milliseconds(500);
  static constexpr Duration kPause = std::chrono::seconds(10), kPauseMax = std::chrono::hours(1);

  // At the other half: an upload that is given up is not to be what fills its disk.
  static bool has_room(uint64_t free_bytes, uint64_t total_bytes) {
    return free_bytes > std::max<uint64_t>(total_bytes / 10, 256 << 20);
  }

  // Whether the chunk with that index in its upload goes. Then ended() follows.
  bool begin(uint64_t index, uint64_t bytes, Instant now) {
    if (index < kFirstChunk || now < not_before_ || under_way_ >= room_) return false;
    under_way_ += bytes;
    return true;
  }

  void ended(uint64_t bytes, bool stored, Instant began, Instant now) {
    under_way_ -= bytes;
    if (now < not_before_) return;
    if (!stored || now - began >= kSlow) {
      room_ = 1;
      not_before_ = now + pause_;
      pause_ = std::min(4 * pause_, kPauseMax);
      return;
    }
    pause_ = kPause;
    quickest_ = std::min(quickest_, now - began);
    room_ = now - began < quickest_ + kQueued ? std::min(room_ + bytes, kBytesMax)
                                              : room_ - std::min(room_ - 1, bytes / 2);
  }

 private:
  uint64_t room_ = 1;  // One chunk at first, and more with each quick answer.
  uint64_t under_way_ = 0;
  Duration quickest_ = kSlow / 4;
  Duration pause_ = kPause;
  Instant not_before_{};
};

}  // namespace understudy
