// How long a log waits before it begins a sync (docs/decisions/0033-gathering.md). Pure.
//
// A record that comes just after a sync has begun waits for two. Writers that were answered together come
// back together, so this happens to them again and again. A *round* lasts from the moment at which a sync
// could begin until that sync ends. The times at which records came in the last rounds tell what each wait
// would have saved and cost, whether or not the log did wait. So nobody pays for a trial.
#pragma once

#include <array>
#include <optional>

#include "common/base/types.h"

namespace understudy {

class Gathering {
 public:
  // Writers are hardly back before a quicker sync is over. A slower one is a disk that hangs, or a stream.
  static constexpr Duration kSyncMin = std::chrono::milliseconds(2);
  static constexpr Duration kSyncMax = std::chrono::milliseconds(64);

  // Begins a round with so many records. The wait is less than a sync takes.
  Duration begin(size_t records, Instant now);
  void record_came(Instant now);
  // Ends the round; `took` is without the wait.
  void synced(Duration took);

 private:
  static constexpr int kSteps = 32;  // Of a sync.

  Duration step() const;

  Instant last_round_{};
  std::array<Duration, 4> syncs_{};      // The last ones.
  std::array<int64_t, kSteps> usual_{};  // The share of a round's records that comes in each step.
  std::optional<Instant> began_;         // The round under way,
  std::array<int64_t, kSteps> came_{};   // its records by step,
  int64_t records_ = 0;                  // and all of them.
};

}  // namespace understudy
