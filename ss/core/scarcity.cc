#include "ss/core/scarcity.h"

#include <algorithm>

#include "common/base/disk_marks.h"

namespace understudy {
namespace {

constexpr uint64_t kWriteAheadLeast = 2 << 20, kWriteAheadMost = 6 << 20;
constexpr uint64_t kWriteAheadShare = 8;       // Of the reserve.
constexpr uint64_t kPagesOfRecord = 12 << 10;  // That one record changes in a large index, in bytes.
constexpr uint64_t kReplayShare = 4;           // Of the free space.
constexpr uint64_t kReplayStepMost = 96 << 20;
constexpr uint64_t kKeptForAPurge = 1 << 10;
constexpr uint64_t kWorthATombstone = 64 << 10;
constexpr Duration kForEachPurge = std::chrono::milliseconds(2);

}  // namespace

Scarcity scarcity_of(const DiskLeft& left) {
  if (left.free_bytes >= 2 * kContentLeavesFree && !left.reserve_drawn) return {};
  const uint64_t write_ahead =
      std::clamp(left.reserve_wanted_bytes / kWriteAheadShare, kWriteAheadLeast, kWriteAheadMost);
  Scarcity scarcity{.index_step = write_ahead / kPagesOfRecord, .write_ahead_bytes = {}};
  if (left.free_bytes >= kContentLeavesFree / 2 && !left.reserve_drawn) return scarcity;
  scarcity.write_ahead_bytes = write_ahead;
  scarcity.for_each_purge = kForEachPurge;
  const uint64_t room = left.free_bytes + left.reserve_held_bytes;
  const uint64_t for_the_index = std::min(kLogLeavesFree, left.reserve_wanted_bytes / 4);
  if (room < left.reserve_wanted_bytes / 2 && left.unpurged_files * kKeptForAPurge + for_the_index > room)
    scarcity.deletable_bytes_min = kWorthATombstone;
  return scarcity;
}

uint64_t replay_step_bytes(uint64_t free_bytes) {
  return std::clamp(free_bytes / kReplayShare, kWriteAheadLeast, kReplayStepMost);
}

}  // namespace understudy
