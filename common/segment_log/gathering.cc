#include "common/segment_log/gathering.h"

#include <algorithm>
#include <utility>

namespace understudy {
namespace {

constexpr int64_t kWholeShare = 1 << 16;
constexpr int64_t kRoundsRemembered = 8;
constexpr Duration kRest = std::chrono::seconds(1);  // Whoever writes after it is somebody else.

}  // namespace

// By the quickest: one slow sync says nothing of the next.
Duration Gathering::step() const { return std::min(std::ranges::min(syncs_), kSyncMax) / kSteps; }

// Those that come in time save a sync, and all of the round lose the wait.
Duration Gathering::begin(size_t records, Instant now) {
  began_.reset();
  if (now > std::exchange(last_round_, now) + kRest) usual_ = {};
  if (step() * kSteps < kSyncMin) return {};
  began_ = now;
  came_ = {};
  records_ = static_cast<int64_t>(records);
  int best = 0;
  int64_t gain = 0, best_gain = 0;
  for (int steps = 1; steps < kSteps; ++steps) {
    gain += usual_[steps - 1] - kWholeShare / kSteps;
    if (gain <= best_gain) continue;
    best_gain = gain;
    best = steps;
  }
  return best * step();
}

void Gathering::record_came(Instant now) {
  if (!began_) return;
  ++records_;
  if (const auto at = static_cast<size_t>((now - *began_) / step()); at < came_.size()) ++came_[at];
}

void Gathering::synced(Duration took) {
  const bool counted = std::exchange(began_, std::nullopt) && records_ > 0;
  for (int i = 0; i < kSteps; ++i) {
    const int64_t share = counted ? came_[i] * kWholeShare / records_ : 0;
    usual_[i] = (usual_[i] * (kRoundsRemembered - 1) + share) / kRoundsRemembered;
  }
  std::shift_left(syncs_.begin(), syncs_.end(), 1);
  syncs_.back() = took;
}

}  // namespace understudy
