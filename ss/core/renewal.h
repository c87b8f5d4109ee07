// When a certificate is to be renewed: after two thirds of its life, however often the server was started
// since. A wrong clock may make that early, but hardly late. Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "common/base/types.h"

namespace understudy {

class Renewal {
 public:
  // One that was issued at `from`, by the name node's clock, is used from now on.
  void loaded(WallTime from, WallTime to, WallTime wall, Instant now) {
    from_ = from;
    due_wall_ = to - (to - from) / 3;
    seen_wall_ = wall;
    seen_at_ = now;
    due_at_ = now + (due_wall_ - std::max(wall, from));
    from_the_future_ = wall < from - kClocksDiffer;
  }
  // Behind loaded(), of one that is new whatever the clock says.
  void issued(Duration life) {
    due_at_ = seen_at_ + life / 3 * 2;
    from_the_future_ = false;
  }
  bool is_due(WallTime wall, Instant now) const {
    const bool jumped = std::chrono::abs(wall - seen_wall_ - (now - seen_at_)) > kClocksDiffer;
    if (now >= due_at_) return true;
    if (jumped) return wall < from_ - kClocksDiffer || wall >= due_wall_;
    return from_the_future_ && now >= seen_at_ + kCorrectedWithin;
  }

 private:
  static constexpr Duration kClocksDiffer = std::chrono::hours(24);
  // A machine without a battery boots in the past.
  static constexpr Duration kCorrectedWithin = std::chrono::minutes(10);

  WallTime from_, due_wall_, seen_wall_;
  Instant seen_at_, due_at_;
  bool from_the_future_ = false;
};

}  // namespace understudy
