// When a move has caught up far enough to hold up its writers. Each round copies what was written during the
// one before, and the writers wait for about as long as one more would take. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

class MoveRounds {
 public:
  // After a longer round the writers would be held up in vain.
  explicit MoveRounds(Duration hopeful_max) : hopeful_max_(hopeful_max) {}

  // After a round that brought so many files. `slowed`: it kept a rate or gave way, so the rest would be
  // quicker.
  bool wants_another(uint64_t changed, Duration took, bool slowed) {
    const bool grows = took / 3 * 2 > shortest_;
    no_shorter_ = took < shortest_ / 10 * 9 ? 0 : no_shorter_ + 1;
    shortest_ = std::min(shortest_, took);
    if (changed == 0 || ++rounds_ == kRoundsMax) return false;
    if (changed > kFewChanges || (took > hopeful_max_ && !slowed)) return true;
    return took > kHardlyFelt && !grows && no_shorter_ < kNoShorterMax;
  }

 private:
  static constexpr uint64_t kFewChanges = 16;
  static constexpr int kRoundsMax = 20;
  static constexpr int kNoShorterMax = 2;  // In a row. A single one may be bad luck.
  static constexpr Duration kHardlyFelt = std::chrono::milliseconds(20);

  Duration hopeful_max_;
  Duration shortest_ = Duration::max();
  int no_shorter_ = 0;
  int rounds_ = 0;
};

}  // namespace understudy
