// Which closed segments of a log are worth packing next. Pure.
//
// A segment is packed when at least half of it is dead; sooner where the disk runs full, later while files leave.
// Small neighbours are packed into one with it, so that what is left of a long log is
// not a heap of little files; but none that is far larger than the others together.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "common/base/types.h"

namespace understudy {

struct SegmentFacts {
  Lsn base{};
  Lsn end{};
  uint64_t bytes = 0;       // On the disk.
  uint64_t dead_bytes = 0;  // About; contents count by their full size.
  bool compressed = false;
  uint64_t saved_bytes = 0;  // By that.

  // What packing it has to work through: a segment that is small only by compression is no small one.
  uint64_t live_in_full() const { return bytes + saved_bytes - std::min(bytes + saved_bytes, dead_bytes); }
  // On the disk. Nobody knows whether what is dead was compressed more than the rest, or less.
  uint64_t live() const { return saved_bytes == 0 ? live_in_full() : live_in_full() * bytes / (bytes + saved_bytes); }
  uint64_t live_at_most() const { return std::min(bytes, live_in_full()); }
  uint64_t dead_at_most() const { return std::min(bytes, dead_bytes); }
};

struct CompactionFacts {
  std::vector<SegmentFacts> segments;  // Closed ones that may be packed, in order.
  uint64_t segment_size = 0;
  uint64_t free_bytes = 0;             // Of the disk.
  uint64_t total_bytes = 0;
  bool full = false;  // Content is refused, or soon will be.
  bool files_leave = false;  // For other pairs: what is live now may be dead in a moment.
};

struct SegmentRun {
  Lsn base{};
  Lsn end{};
  bool operator==(const SegmentRun&) const = default;
};

// What packing is not to take of a disk that is nearly full.
inline constexpr uint64_t kPackingLeavesFree = 2 << 20;

// Nothing: none is worth it, or the copy of none has room.
std::optional<SegmentRun> choose_compaction(const CompactionFacts& facts);
// The segment that is appended to, when nobody does. On a full disk nobody can.
bool is_last_worth_closing(uint64_t dead_bytes, uint64_t segment_size, bool full);

// Whether a copy that nobody needs leaves enough of the disk to those who write.
bool has_room_to_spare(const CompactionFacts& facts, const SegmentFacts& segment);

// What packing would give back.
uint64_t reclaimable_bytes(const std::vector<SegmentFacts>& segments);

// Smaller on a small disk, where a copy of a segment must find room when nearly all is taken.
uint64_t segment_size_for(uint64_t disk_bytes);

// Then space is given back without delay.
inline bool runs_full(uint64_t free_bytes, uint64_t total_bytes) { return free_bytes < total_bytes / 8; }

}  // namespace understudy
