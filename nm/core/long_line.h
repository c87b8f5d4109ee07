// Whether a leader that is far from the storage servers passes the lead on: the rules of docs/name-nodes.md,
// without a clock or a socket. nm/failover/lead_mover.h measures and carries it out.
#pragma once

#include <optional>

#include "common/base/types.h"

namespace understudy {

// `own` and `its` are the mean round trips to the storage servers, of the leader and of an heir.
class LongLine {
 public:
  static constexpr Duration kLookEvery = std::chrono::seconds(10);
  static constexpr Duration kAgainAfter = std::chrono::minutes(10);

  static bool is_far(Duration own) { return own > std::chrono::milliseconds(10); }
  static bool is_much_nearer(Duration own, Duration its) { return 4 * its < own; }
  // Not one that would pass the lead on again, for a sync write or for its disk.
  static bool is_worth_asking(Duration own, Duration its_disk, bool beside_lone_half) {
    return !beside_lone_half && its_disk <= own;
  }

  // After each look. `gave_way_ago`: when this name node last did so.
  bool gives_way(bool found_nearer, std::optional<Duration> gave_way_ago) {
    looks_ = found_nearer ? looks_ + 1 : 0;
    return looks_ >= kLooks && gave_way_ago.value_or(kAgainAfter) >= kAgainAfter;
  }

 private:
  static constexpr int kLooks = 3;

  int looks_ = 0;  // In a row.
};

}  // namespace understudy
