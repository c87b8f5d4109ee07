#include "nm/core/placement.h"

#include <algorithm>

namespace understudy {
namespace {

constexpr uint64_t kBytesTogetherMin = 1 << 30;
constexpr uint64_t kTogetherShare = 64;  // A folder with such a part of what is free at a pair is huge.
constexpr uint64_t kFullBytes = 64 << 20;
constexpr uint64_t kFullShare = 32;  // With less than such a part of its disk free a pair is full.

// Where no pair is as good as can be, the next best will do: a file that waits for its pair is better than
// none.
int goodness(const PairRoom& room) {
  const bool full = room.size_bytes != 0 && is_nearly_full(room.free_bytes, room.size_bytes);
  if (room.retiring) return 0;
  if (!room.serving) return 1;
  if (full) return 2;
  return room.half_away ? 3 : 4;
}

}  // namespace

uint64_t nearly_full_bytes(uint64_t size_bytes) { return std::max(kFullBytes, size_bytes / kFullShare); }

bool is_nearly_full(uint64_t free_bytes, uint64_t size_bytes) {
  return free_bytes < nearly_full_bytes(size_bytes);
}

void Placement::know(const std::vector<PairRoom>& pairs) {
  int best = 0;
  for (const PairRoom& room : pairs) best = std::max(best, goodness(room));
  uint64_t free_bytes = 0, size_bytes = 0, known = 0;
  for (const PairRoom& room : pairs) {
    if (goodness(room) < best || room.size_bytes == 0) continue;
    free_bytes += room.free_bytes;
    size_bytes += room.size_bytes;
    ++known;
  }
  const uint64_t usual = known == 0 ? 1 : free_bytes / known;
  bytes_together_ = std::max(kBytesTogetherMin, usual / kTogetherShare);

  candidates_.clear();
  uint64_t upto = 0;
  for (const PairRoom& room : pairs) {
    if (goodness(room) < best) continue;
    upto += std::max<uint64_t>(1, room.size_bytes == 0 ? usual : room.free_bytes);
    // The part of its disk that is free is at least half as large as everybody's.
    const bool has_room = 2.0 * static_cast<double>(room.free_bytes) * static_cast<double>(size_bytes) >=
                          static_cast<double>(free_bytes) * static_cast<double>(room.size_bytes);
    candidates_.push_back({room.pair, upto, has_room});
  }
}

uint64_t Placement::choose(const FolderContent& folder, uint64_t turn) const {
  if (candidates_.empty()) return 0;
  auto there = std::ranges::lower_bound(candidates_, folder.pair, {}, &Candidate::pair);
  const bool may_stay = there != candidates_.end() && there->pair == folder.pair && there->has_room;
  if (may_stay && !is_huge(folder)) return folder.pair;
  // Golden-ratio steps around all free bytes: what follows each other is far apart, and no place is hit more
  // often.
  const auto step = static_cast<__uint128_t>(turn * 0x9e3779b97f4a7c15u);
  const auto at = static_cast<uint64_t>(step * candidates_.back().upto >> 64);
  return std::ranges::upper_bound(candidates_, at, {}, &Candidate::upto)->pair;
}

}  // namespace understudy
