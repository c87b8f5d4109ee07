#include "ss/core/compaction.h"

#include <algorithm>
#include <bit>

namespace understudy {
namespace {

constexpr uint64_t kSegmentSizeMin = 4 << 20;
constexpr uint64_t kSegmentSizeMax = 64 << 20;
constexpr uint64_t kScarce = 48 << 20;
// Less than this is not worth a sync and a rename.
constexpr uint64_t kWorthwhile = 64 << 10;
// All of a run is read before any of it is given back. In whole segments.
constexpr uint64_t kRunMax = 4;
constexpr uint64_t kShareWhenFull = 32;
constexpr uint64_t kShareWhileLeaving = 16;

// Whether a neighbour that keeps so much is worth its copy, only to be one file with the others. Else it would be copied
// again for each segment that dies beside it.
bool is_worth_joining(uint64_t live, uint64_t live_of_others, uint64_t segment_size) {
  return live <= std::max(segment_size / 64, 2 * live_of_others);
}

}  // namespace

std::optional<SegmentRun> choose_compaction(const CompactionFacts& facts) {
  const auto& segments = facts.segments;
  // With little left, an eighth of a segment is worth its copy, and a thirty-second on a full disk.
  const bool scarce = facts.full || facts.free_bytes < std::max(facts.total_bytes / 8, kScarce);
  const uint64_t share = facts.full ? kShareWhenFull : 8;
  const uint64_t room = facts.free_bytes - std::min(facts.free_bytes, kPackingLeavesFree);
  // One between them may not be packed now.
  auto adjoin = [&](size_t i) { return segments[i].end == segments[i + 1].base; };
  std::optional<size_t> best;
  for (size_t i = 0; i < segments.size(); ++i) {
    const SegmentFacts& segment = segments[i];
    const uint64_t live_max = facts.files_leave ? segment.bytes / kShareWhileLeaving : segment.bytes - segment.bytes / 2;
    const bool much = scarce ? segment.dead_at_most() >= segment.bytes / share : segment.live() <= live_max;
    const uint64_t dead = std::min(segment.bytes + segment.saved_bytes, segment.dead_bytes);
    if (!much || dead < std::min(kWorthwhile, facts.segment_size / 4) || segment.live_at_most() > room) continue;
    // The most given back for what is copied.
    auto better = [](const SegmentFacts& a, const SegmentFacts& b) {
      return std::pair(a.live(), b.dead_bytes) < std::pair(b.live(), a.dead_bytes);
    };
    if (!best || better(segment, segments[*best])) best = i;
  }
  if (!best && facts.files_leave) return std::nullopt;
  if (!best) {
    // Neighbours that are small together: one file less.
    for (size_t i = 0; i + 1 < segments.size(); ++i) {
      const uint64_t both = segments[i].live_in_full() + segments[i + 1].live_in_full();
      const uint64_t more = std::max(segments[i].live_in_full(), segments[i + 1].live_in_full());
      if (adjoin(i) && both <= facts.segment_size / 4 && both <= room && is_worth_joining(more, both - more, facts.segment_size))
        return SegmentRun{segments[i].base, segments[i + 1].end};
    }
    return std::nullopt;
  }
  size_t first = *best, last = *best;
  uint64_t live = segments[*best].live_in_full();
  const uint64_t most = std::min(facts.segment_size, room);
  uint64_t bytes = segments[*best].bytes;
  auto joins = [&](const SegmentFacts& next) {
    if (next.live_in_full() > facts.segment_size / 4 || live + next.live_in_full() > most) return false;
    if (bytes + next.bytes > kRunMax * facts.segment_size) return false;
    live += next.live_in_full();
    bytes += next.bytes;
    return true;
  };
  while (first > 0 && adjoin(first - 1) && joins(segments[first - 1])) --first;
  while (last + 1 < segments.size() && adjoin(last) && joins(segments[last + 1])) ++last;
  while (true) {
    size_t largest = *best;
    live = 0;
    for (size_t i = first; i <= last; ++i) {
      live += segments[i].live_in_full();
      if (segments[i].live_in_full() > segments[largest].live_in_full()) largest = i;
    }
    const uint64_t own = segments[largest].live_in_full();
    if (largest == *best || is_worth_joining(own, live - own, facts.segment_size)) break;
    if (largest < *best) first = largest + 1;
    else last = largest - 1;
  }
  return SegmentRun{segments[first].base, segments[last].end};
}

bool is_last_worth_closing(uint64_t dead_bytes, uint64_t segment_size, bool full) {
  return dead_bytes >= segment_size / (full ? kShareWhenFull : 2);
}

bool has_room_to_spare(const CompactionFacts& facts, const SegmentFacts& segment) {
  return facts.free_bytes >= segment.bytes + 2 * kScarce;
}

uint64_t reclaimable_bytes(const std::vector<SegmentFacts>& segments) {
  uint64_t bytes = 0;
  for (const auto& segment : segments) bytes += segment.bytes - segment.live();
  return bytes;
}

uint64_t segment_size_for(uint64_t disk_bytes) {
  return std::clamp(std::bit_floor(std::max<uint64_t>(disk_bytes / 512, 1)), kSegmentSizeMin, kSegmentSizeMax);
}

}  // namespace understudy
