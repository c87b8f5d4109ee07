// When the catalogue's write-ahead log goes into its file, so that a disk that fills finds little left to do.
// Pure.
//
// New pages are in that log alone until a checkpoint, and then need their space a second time. What does not
// fit into the reserve keeps the log from starting over, and it grows with every deletion and every failover.
#pragma once

#include <algorithm>
#include <cstdint>

namespace understudy {

struct CatalogueRoom {
  uint64_t free_bytes = UINT64_MAX;
  uint64_t reserve_held_bytes = 0;
  uint64_t reserve_wanted_bytes = 0;
  bool reserve_drawn = false;
  uint64_t growth_bytes = 0;  // Of the file, by the next checkpoint.
  uint64_t write_ahead_bytes = 0;

  bool is_short() const { return reserve_drawn || free_bytes < uint64_t{256} << 20; }
  uint64_t step_bytes() const {
    constexpr uint64_t kLeast = 1 << 20, kMost = 8 << 20;
    return reserve_wanted_bytes == 0 ? kMost : std::clamp(reserve_wanted_bytes / 8, kLeast, kMost);
  }
  bool wants_checkpoint() const {
    return growth_bytes > step_bytes() || (is_short() && write_ahead_bytes > step_bytes());
  }
  // As when a reader has kept the log from starting over.
  bool waits_for_cut() const { return is_short() && write_ahead_bytes > 2 * step_bytes(); }
  // Else the reserve would go for nothing.
  bool checkpoint_may_fit() const {
    return growth_bytes - std::min(growth_bytes, free_bytes) <= reserve_held_bytes / 4 * 3;
  }
  // The last of it is for the Raft log, which is enough for a failover.
  bool may_draw() const { return reserve_held_bytes > reserve_wanted_bytes / 16; }
};

}  // namespace understudy
