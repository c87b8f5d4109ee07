// When a database may be committed again. A lone change is a commit of some ten pages, so a line a second
// would write gigabytes a day. A few go at once, and a steady stream every three seconds: the log has all of
// it meanwhile. Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "common/base/types.h"

namespace understudy {

class CommitPace {
 public:
  bool rests(Instant now) const { return used_until_ > now + (kAtOnce - 1) * kApart; }
  void committed(Instant now) {
    used_until_ = std::clamp<Instant>(used_until_ + kApart, now + kApart, now + kAtOnce * kApart);
  }

 private:
  static constexpr Duration kApart = std::chrono::seconds(3);
  static constexpr int kAtOnce = 16;

  Instant used_until_{};  // Each takes kApart of the time ahead.
};

}  // namespace understudy
