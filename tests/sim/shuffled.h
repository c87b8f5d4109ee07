// Other times and contents for tests whose seeds are fixed: docs/hacking.md.
#pragma once

#include "tests/sim/script.h"
#include "tests/sim/sim_random.h"

namespace understudy::sim {

// The seed itself, unless the environment has a number other than 0 in SHUFFLE.
inline uint64_t shuffled(uint64_t seed) {
  static const uint64_t kShuffle = number_from_environment("SHUFFLE", 0);
  return kShuffle == 0 ? seed : seed ^ mix(kShuffle);
}

}  // namespace understudy::sim
