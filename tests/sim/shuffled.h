// Other times and contents for tests whose seeds are fixed: docs/hacking.md.
#pragma once

#include <cstdlib>

#include "tests/sim/sim_random.h"

namespace understudy::sim {

// The seed itself, unless the environment has a number other than 0 in SHUFFLE.
inline uint64_t shuffled(uint64_t seed) {
  static const char* const kText = std::getenv("SHUFFLE");
  const uint64_t shuffle = kText == nullptr ? 0 : std::strtoull(kText, nullptr, 10);
  return shuffle == 0 ? seed : seed ^ mix(shuffle);
}

}  // namespace understudy::sim
