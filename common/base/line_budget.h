// How many bytes may be on their way over a line whose speed nobody knows: more while they arrive within
// `quick`, fewer once they take twice as long. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

// A line over which so much has gone from one side heartbeat to the next is full. With less it is only long,
// or carries calls one way and nothing the other.
inline constexpr uint64_t kFullLineBytes = 8 << 10;

struct LineBudget {
  uint64_t bytes;
  uint64_t bytes_min;
  uint64_t bytes_max;
  Duration quick;

  // Heartbeats stand behind what servers send each other, and a lease bears a delay of little more than a
  // second.
  static LineBudget among_servers(uint64_t bytes_max) {
    return {512 << 10, 512 << 10, bytes_max, std::chrono::milliseconds(400)};
  }

  // `more_waited`: the budget was the limit.
  void carried(uint64_t size, Duration took, bool more_waited) {
    if (took < quick && more_waited) bytes += std::min(size, bytes_max - bytes);
    if (took > 2 * quick) bytes -= std::min(size / 2, bytes - bytes_min);
  }
};

}  // namespace understudy
