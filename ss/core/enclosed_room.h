// How many bytes of chunks may travel with their sync versions. They go past the window of chunks, and
// heartbeats stand behind them. What finds no room does not wait: it is carried like any chunk. Pure.
#pragma once

#include <algorithm>

#include "common/base/line_budget.h"

namespace understudy {

class EnclosedRoom {
 public:
  // A name node passes a message on when it has all of it, so more is quicker chunk by chunk.
  static constexpr uint64_t kBytesInPushMax = 512 << 10;

  // For one more push.
  uint64_t bytes() const {
    return std::min(kBytesInPushMax, budget_.bytes - std::min(budget_.bytes, under_way_));
  }
  // False: there is no room.
  bool begin(uint64_t size) {
    if (size > bytes()) return false;
    under_way_ += size;
    return true;
  }
  void ended(uint64_t size, bool confirmed, Duration took) {
    budget_.carried(size, took, confirmed && bytes() < kBytesInPushMax);
    under_way_ -= size;
  }

 private:
  LineBudget budget_ = LineBudget::among_servers(16 << 20);
  uint64_t under_way_ = 0;
};

}  // namespace understudy
