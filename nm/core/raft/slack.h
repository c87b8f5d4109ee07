// How much longer than usual members bear each other's silence. On a long or full line a heartbeat waits
// behind the contents of files, and one lost packet costs several round trips. The leader measures, and tells
// the others.
#pragma once

#include <algorithm>
#include <utility>

#include "common/base/types.h"

namespace understudy::raft {

class Slack {
 public:
  // Servers keep their queues on a line shorter than this (common/base/line_budget.h).
  static constexpr Duration kMax = std::chrono::seconds(1);

  Duration get() const { return std::max(latest_, before_); }

  // A majority has answered a round that began so long ago. The slowest counts for ten to twenty seconds.
  void measured(Duration took, Instant now) {
    if (now >= since_ + kPeriod) {
      before_ = std::exchange(latest_, {});
      since_ = now;
    }
    latest_ = std::clamp<Duration>(4 * (took - kNear), latest_, kMax);
  }
  // By the leader. Whoever leads next begins with it.
  void told(Duration slack, Instant now) {
    if (slack == get()) return;
    before_ = {};
    latest_ = std::clamp<Duration>(slack, {}, kMax);
    since_ = now;
  }

 private:
  static constexpr Duration kNear = std::chrono::milliseconds(25);
  static constexpr Duration kPeriod = std::chrono::seconds(10);

  Duration latest_{};  // Of the period that began at since_,
  Duration before_{};  // and of the one before.
  Instant since_{};
};

}  // namespace understudy::raft
