#include "nm/core/hinted_stretches.h"

namespace understudy {

void HintedStretches::note(uint64_t after, uint64_t upto, uint64_t unfit_bytes) {
  if (upto <= after) return;
  auto next = stretches_.upper_bound(after);
  if (next != stretches_.end() && next->second.after < after) stretches_[after] = next->second;
  next = stretches_.erase(next, stretches_.upper_bound(upto));
  if (next != stretches_.end() && next->second.after < upto) next->second.after = upto;
  stretches_[upto] = {after, unfit_bytes};
}

void HintedStretches::forget(uint64_t sequence) {
  const auto stretch = stretches_.lower_bound(sequence);
  if (stretch != stretches_.end() && stretch->second.after < sequence) stretches_.erase(stretch);
}

uint64_t HintedStretches::skip(uint64_t after, uint64_t room_bytes) const {
  for (auto next = stretches_.upper_bound(after); next != stretches_.end(); ++next) {
    const auto& [upto, stretch] = *next;
    if (stretch.after > after || (stretch.unfit_bytes != kLacksNothing && stretch.unfit_bytes <= room_bytes))
      break;
    after = upto;
  }
  return after;
}

}  // namespace understudy
