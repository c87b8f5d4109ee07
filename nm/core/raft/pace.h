// What a leader has learnt of a member's line and disk. Heartbeats stand behind entries, so no more of those
// are on their way than the line takes in a moment. Rounds tell of the line alone: they wait for no disk.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "common/base/types.h"

namespace understudy::raft {

class Pace {
 public:
  // Of entries that are sent and not acknowledged.
  uint64_t window_bytes() const { return window_bytes_; }
  void under_way(uint64_t bytes, uint64_t round) {
    const bool was_busy = std::exchange(busy_, bytes > kWindowMin / 8);
    if (was_busy || busy_) busy_in_ = round;
  }
  // More was to be sent while `round` was the last that had begun.
  void window_was_full(uint64_t round) {
    if (!full_in_) full_in_ = round;
  }
  // `last_round` has begun by now; up to that one they say nothing of a new window.
  void answered(uint64_t round, Duration took, uint64_t last_round) {
    round_trip_ = round > busy_in_ ? took : std::min(round_trip_, took);
    const bool shrinks = round > changed_in_ && took - round_trip_ > kQueueMax;
    if (!shrinks && !(full_in_ && round > *full_in_)) return;
    if (shrinks) window_bytes_ = std::max(window_bytes_ / 2, kWindowMin);
    if (took - round_trip_ < kQueueMax / 3) window_bytes_ = std::min(window_bytes_ * 2, kWindowMax);
    full_in_.reset();
    changed_in_ = last_round;
  }

  // One entry at a time is timed, until it is durable there.
  void sent(uint64_t index, Instant now) {
    if (!timed_) timed_ = {index, now};
  }
  void refused() { timed_.reset(); }
  void has(uint64_t match, Instant now) {
    if (!timed_ || match < timed_->index) return;
    const Duration took = std::min(now - timed_->at, kTakesMax);
    if (times_ == 0) took_.fill(took);
    took_[times_++ % took_.size()] = took;
    takes_ = std::ranges::min(took_);
    timed_.reset();
  }
  // How long an entry takes, and how much of that is not the way there and back. 0: nothing to speak of.
  Duration delay() const { return takes_ < kQuick ? Duration{} : takes_; }
  Duration disk_delay() const {
    return takes_ - round_trip_ < 2 * kQuick ? Duration{} : takes_ - round_trip_;
  }

 private:
  static constexpr uint64_t kWindowMin = 32 << 10, kWindowMax = 16 << 20;
  static constexpr Duration kQueueMax = std::chrono::milliseconds(300);
  static constexpr Duration kQuick = std::chrono::milliseconds(25);
  static constexpr Duration kTakesMax = std::chrono::seconds(1);

  struct Timed {
    uint64_t index;
    Instant at;
  };
  uint64_t window_bytes_ = kWindowMin;
  std::optional<uint64_t> full_in_;
  uint64_t changed_in_ = 0;
  Duration round_trip_ = std::chrono::seconds(1);  // The shortest since the line was last free of entries.
  bool busy_ = false;
  uint64_t busy_in_ = 0;
  std::optional<Timed> timed_;
  std::array<Duration, 3> took_{};  // The last ones. One hiccup makes nobody slow.
  uint64_t times_ = 0;
  Duration takes_{};
};

}  // namespace understudy::raft
