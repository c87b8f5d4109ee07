// A half that did not confirm the contents of an announcement in time is left to its jobs for a while. Those
// contents have taken its line all the same, and their jobs bring them again. Behind a narrow line those of a
// tree are late every time, so it is tried ever more seldom. Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "common/base/types.h"

namespace understudy {

class LateHalf {
 public:
  bool rests(Instant now, bool of_tree) const { return now < until_ || (of_tree && now < trees_until_); }

  void was_late(Instant now, bool of_tree) {
    until_ = now + kRest;
    // Several were on their way together.
    if (!of_tree || now < trees_until_) return;
    trees_until_ = now + trees_rest_;
    trees_rest_ = std::min(4 * trees_rest_, kRestMax);
  }
  void was_in_time(bool of_tree) {
    if (of_tree) trees_rest_ = kRest;
  }

 private:
  static constexpr Duration kRest = std::chrono::seconds(1), kRestMax = std::chrono::minutes(1);

  Instant until_{};
  Instant trees_until_{};
  Duration trees_rest_ = kRest;
};

}  // namespace understudy
