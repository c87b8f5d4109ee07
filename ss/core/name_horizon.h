// How far a storage server has the changes of names, as a name node said last: whether it may say by itself
// which file has a name. Pure.
//
// What was here once stays here, so two answers add up. A change that was answered somewhere is seen here
// after kLateMax at the latest, or nothing is answered.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/location_life.h"
#include "common/base/types.h"

namespace understudy {

class NameHorizon {
 public:
  // As late as a client that keeps a location sees that it has changed.
  static constexpr Duration kLateMax = kLocationLife;

  // The acting primary of that epoch has every change up to `index`, and every one that was answered before
  // `as_of`.
  void learn(Epoch epoch, uint64_t index, Instant as_of) {
    if (epoch != epoch_) *this = {};
    epoch_ = epoch;
    index_ = std::max(index_, index);
    as_of_ = std::max(as_of_, as_of);
  }

  // It has every change up to `index`.
  bool reaches(Epoch epoch, uint64_t index) const {
    return epoch != kNoEpoch && epoch == epoch_ && index <= index_;
  }
  // It lacks none that is older than may be.
  bool is_recent(Instant now) const { return now < as_of_ + kLateMax; }
  // It is time to ask again, for whoever is not to wait.
  bool is_aging(Instant now) const { return now >= as_of_ + kLateMax / 2; }

 private:
  Epoch epoch_ = kNoEpoch;
  uint64_t index_ = 0;
  Instant as_of_{};
};

}  // namespace understudy
