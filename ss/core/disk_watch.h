// Whether a storage server stays away because its disk hangs. To the name node it is then a server that
// hangs as a whole, and its partner goes on without it.
#pragma once

#include <chrono>

#include "common/base/types.h"

namespace understudy {

class DiskWatch {
 public:
  static constexpr std::chrono::seconds kLookEvery{1};

  // `limit` 0: never.
  explicit DiskWatch(Duration limit) : limit_(limit) {}

  // Looks are counted, not time: a process that was suspended has not waited for its disk. A server without
  // a partner that can go on is of more use where it is.
  void looked(bool stands_still, bool partner_can_go_on) {
    waited_ = stands_still ? waited_ + kLookEvery : Duration::zero();
    stays_away_ = hangs() && (stays_away_ || partner_can_go_on);
  }
  // Told early, so that two halves on one disk that hangs do not both leave.
  bool waits() const { return limit_ > Duration::zero() && waited_ >= limit_ / 4; }
  bool hangs() const { return limit_ > Duration::zero() && waited_ >= limit_; }
  bool stays_away() const { return stays_away_; }

 private:
  Duration limit_;
  Duration waited_{};
  bool stays_away_ = false;
};

}  // namespace understudy
