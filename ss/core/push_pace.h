// When sync writes may leave for the other half while others are still on their way there. Who waits for
// their answer first pays two trips; who never waits pays a message and a sync for each. So a trip is divided
// into equal parts, and what has gathered leaves with each. A quick one has a single part. Pure.
#pragma once

#include <algorithm>
#include <optional>

#include "common/base/types.h"

namespace understudy {

class PushPace {
 public:
  // A shorter wait is worth less than the processor time of one more push.
  static constexpr Duration kPartMin = std::chrono::milliseconds(1);
  static constexpr size_t kPartsMax = 8;
  // Of all together. Heartbeats stand behind them.
  static constexpr uint64_t kBytesMax = 512 << 10;
  static constexpr Duration kTripKnownFor = std::chrono::seconds(10);

  // For a push of about so many bytes, beside `pushes`. Nothing: once one of those has ended, or has left;
  // what it carries is not known before.
  std::optional<Instant> next(size_t pushes, uint64_t bytes) const {
    const int64_t parts = std::clamp<int64_t>(trip_ / kPartMin, 1, kPartsMax);
    if (pushes >= static_cast<size_t>(parts) || pushes > under_way_) return std::nullopt;
    if (bytes_ + bytes > kBytesMax) return std::nullopt;
    return left_ + trip_ / parts;
  }

  Duration trip() const { return trip_; }
  // A narrow line takes longer for that than for any trip.
  bool has_much_under_way() const { return bytes_ >= kBytesMax / 16; }

  void left(Instant now, uint64_t bytes) {
    left_ = now;
    ++under_way_;
    bytes_ += bytes;
  }
  // `trip`: if the other half has confirmed it.
  void ended(Instant now, uint64_t bytes, std::optional<Duration> trip) {
    --under_way_;
    bytes_ -= bytes;
    if (!trip || (*trip > trip_ && now < trip_known_until_)) return;
    trip_ = *trip;
    trip_known_until_ = now + kTripKnownFor;
  }

 private:
  Duration trip_{};  // The quickest lately: the others have stood in queues, which more pushes make longer.
  Instant trip_known_until_ = Instant::min();
  Instant left_{};
  size_t under_way_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace understudy
