// The time that stands in the name node's log. It never goes back: where the clock was ahead when a command
// was stamped, and is right now, time runs on from that command, a tenth slower until the clock has caught
// up. So sessions end and ages grow whatever the clock once said.
//
// One that takes over from another name node goes on from what that one stamped last, however far its own
// clock is ahead: then time runs a tenth faster until it has caught up.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/base/types.h"

namespace understudy {

class LogTime {
 public:
  // So much two clocks may differ without anybody minding.
  static constexpr int64_t kUsualDifferenceUs = 10'000'000;

  // A command of that time was applied.
  void committed(int64_t time_us, Instant now) {
    if (time_us > running_us(now)) from_ = {time_us, now};
  }
  // A command that another one stamped came just now.
  void heard(int64_t time_us, Instant now) {
    from_ = {std::max(time_us, running_us(now)), now};
    follows_ = true;
  }
  int64_t now_us(WallTime wall, Instant now) const {
    const int64_t clock = wall.time_since_epoch().count();
    if (!follows_) return std::max(clock, running_us(now));
    const int64_t passed = std::chrono::duration_cast<std::chrono::microseconds>(now - from_.at).count();
    if (clock <= from_.time_us + passed + kUsualDifferenceUs) return std::max(clock, running_us(now));
    return from_.time_us + passed / 10 * 11;
  }

 private:
  struct Point {
    int64_t time_us = 0;
    Instant at{};
  };

  int64_t running_us(Instant now) const {
    return from_.time_us +
           std::chrono::duration_cast<std::chrono::microseconds>(now - from_.at).count() / 10 * 9;
  }

  Point from_;
  bool follows_ = false;
};

}  // namespace understudy
