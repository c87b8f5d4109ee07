#include "nm/core/hinted_ranges.h"

namespace understudy {

void HintedRanges::note(uint64_t after, uint64_t upto, uint64_t unfit_bytes) {
  if (upto <= after) return;
  auto next = ranges_.upper_bound(after);
  if (next != ranges_.end() && next->second.after < after) ranges_[after] = next->second;
  next = ranges_.erase(next, ranges_.upper_bound(upto));
  if (next != ranges_.end() && next->second.after < upto) next->second.after = upto;
  ranges_[upto] = {after, unfit_bytes};
}

void HintedRanges::forget(uint64_t sequence) {
  const auto range = ranges_.lower_bound(sequence);
  if (range != ranges_.end() && range->second.after < sequence) ranges_.erase(range);
}

uint64_t HintedRanges::skip(uint64_t after, uint64_t room_bytes) const {
  for (auto next = ranges_.upper_bound(after); next != ranges_.end(); ++next) {
    const auto& [upto, range] = *next;
    if (range.after > after || (range.unfit_bytes != kLacksNothing && range.unfit_bytes <= room_bytes)) break;
    after = upto;
  }
  return after;
}

}  // namespace understudy
