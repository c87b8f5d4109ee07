// How many jobs a batch has at most. On a long line it has more, until waiting for answers is a small part of
// its time. Elsewhere it stays short, because the servers' clients wait while it is read and ended. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

class BatchLength {
 public:
  static constexpr uint32_t kShortest = 256, kLongest = 1024;

  uint32_t jobs_max() const { return jobs_max_; }
  // `trip`: the shortest round trips to the two halves, together.
  void carried(size_t jobs, Duration took, Duration trip) {
    if (jobs >= jobs_max_ && took < 3 * trip) jobs_max_ = std::min(2 * jobs_max_, kLongest);
    if (jobs > kShortest && took > 8 * trip) jobs_max_ = std::max(jobs_max_ / 2, kShortest);
  }

 private:
  uint32_t jobs_max_ = kShortest;
};

}  // namespace understudy
