// How fast partitions are copied to other pairs: so many bytes a second for all moves together, and behind
// what users have written.
#pragma once

#include <map>
#include <tuple>

#include "common/env/byte_rate.h"
#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/task.h"
#include "nm/catalogue/types.h"

namespace understudy {

class Catalogue;

class MovePace {
 public:
  // bytes_per_s: 0: no limit. The catalogue outlives it.
  MovePace(Env& env, Catalogue* catalogue, uint64_t bytes_per_s)
      : env_(env), catalogue_(catalogue), rate_(env, bytes_per_s) {}
  bool limited() const { return rate_.limited(); }
  // Whether any move has had to keep the rate, or to give way to second copies.
  bool has_slowed_since(Instant since) const { return limited() || gave_way_at_ >= since; }

  // Waits until so many bytes more may go from the one pair to the other.
  Task<void> take(uint64_t bytes, PairId from, PairId to);
  // For what the name node relays. hurry: it is little and users wait, so it begins wide and stands behind no
  // other.
  LineWindow* line(PairId from, PairId to, bool hurry);

 private:
  bool users_wait(PairId pair) const;

  Env& env_;
  Catalogue* catalogue_;
  ByteRate rate_;
  Instant gave_way_at_{};
  std::map<std::tuple<PairId, PairId, bool>, LineWindow> lines_;
};

}  // namespace understudy
