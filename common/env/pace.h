// Holds whoever reads much to a rate, and lets others have their turn.
#pragma once

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class Pace {
 public:
  // A rate of 0: no limit.
  Pace(Env& env, uint64_t bytes_per_second, uint64_t bytes_in_turn = 128 << 10)
      : env_(env),
        bytes_per_second_(bytes_per_second),
        bytes_in_turn_(bytes_in_turn),
        began_(env.clock.now()) {}
  Task<void> used(uint64_t bytes);

 private:
  Env& env_;
  uint64_t bytes_per_second_;
  uint64_t bytes_in_turn_;
  Instant began_;
  uint64_t bytes_ = 0;
};

}  // namespace understudy
