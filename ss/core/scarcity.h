// How a store spares the last of its disk, so that deletions can give space back. Pure.
//
// A deletion costs space at once, in the log and in the index, and gives it back seconds later: when it is
// announced, trimmed and compacted. And SQLite writes each page that it changes to its write-ahead log first.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/types.h"

namespace understudy {

// The log leaves so much of the disk to the index, or a quarter of the reserve if that is less.
inline constexpr uint64_t kLogLeavesFree = 8 << 20;

struct DiskLeft {
  uint64_t free_bytes = UINT64_MAX;
  uint64_t reserve_held_bytes = 0;
  uint64_t reserve_wanted_bytes = 0;
  bool reserve_drawn = false;
  uint64_t unpurged_files = 0;  // Deleted since it last had room for content, or was started.
};

struct Scarcity {
  // After so many records the index is committed and checkpointed while everybody waits, so that its
  // write-ahead log starts over. 0: there is room for that log to grow.
  size_t index_step = 0;
  std::optional<uint64_t> write_ahead_bytes;  // What it has beyond is given back.
  Duration for_each_purge{};                  // So that compaction keeps up.
  // A smaller file is not deleted, unless it is purged: the rest of the reserve is for purging those that
  // are.
  uint64_t deletable_bytes_min = 0;
};

Scarcity scarcity_of(const DiskLeft& left);

// While an index is made from the log: so many bytes of its pages may change before they are committed and
// checkpointed. They wait in memory, and then in the write-ahead log, which is to leave room for the index
// itself.
uint64_t replay_step_bytes(uint64_t free_bytes);

}  // namespace understudy
