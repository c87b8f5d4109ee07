// Tells a server that is slow with a call from a line that is long, or full of the answers to earlier calls.
// Asking elsewhere only helps against the first, and not if the server is merely busy. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

class AnswerFlow {
 public:
  // A stream pauses for so long when a packet is lost.
  static constexpr Duration kPause = std::chrono::milliseconds(250);
  static constexpr Duration kLongPatience = std::chrono::milliseconds(500);
  static constexpr Duration kShortPatience = std::chrono::milliseconds(100);
  static constexpr Duration kRoundTripMax = std::chrono::milliseconds(300);

  struct Asked {
    Instant at{};
    Instant taken{};  // The server was known then to have taken the calls that were made up to here.
    bool is_read = false;
  };
  Asked ask(Instant now, bool is_read = false) const { return {now, taken_, is_read}; }

  void part_came(Instant now) {
    heard_at_ = now;
    amid_answer_ = true;
  }
  // The server gets on with work that one of the calls waits for. Which one, it does not say. So this counts
  // only for a patience of kLongPatience or more: a read is still sent to the other half in time.
  void progressed(Instant now) { progressed_at_ = now; }
  void answered(Asked asked, Instant now) {
    heard_at_ = now;
    amid_answer_ = false;
    taken_ = std::max(taken_, asked.at);
    passed_ = std::max(passed_, asked.taken);
    if (asked.at != Instant{}) queued_ = now - asked.at;
    round_trip_ = std::min(round_trip_, now - asked.at);
    if (asked.is_read) slow_until_ = now + std::min(2 * (queued_ - round_trip_), 4 * kPause);
  }

  Instant heard_at() const { return heard_at_; }
  // When the server has had a call for `patience` without answering it, unless more comes until then.
  Instant overdue_at(Instant asked, Duration patience) const {
    const Instant from = patience >= kLongPatience ? std::max(asked, progressed_at_) : asked;
    const Instant plain =
        std::max(from + patience + (heard_at_ == Instant::min() ? Duration{} : round_trip_),
                 patience <= kShortPatience ? std::min(slow_until_, asked + 4 * kPause) : from);
    // Calls that it takes together it answers in any order, however far apart they were made.
    const bool overtaken = passed_ >= asked + patience;
    const bool flows = amid_answer_ || heard_at_ > asked;
    // Long answers and long queues have longer pauses, and cost more if they come twice.
    const Duration pause = amid_answer_ ? 4 * kPause : std::clamp(queued_ / 4, kPause, 4 * kPause);
    return flows && !overtaken ? std::max(plain, heard_at_ + round_trip_ + std::max(patience, pause)) : plain;
  }
  // That time may come nearer again.
  static Instant next_look(Instant overdue_at, Instant now, Duration patience) {
    return std::min(overdue_at, now + std::clamp<Duration>(patience, kPause / 10, kPause));
  }

 private:
  Instant heard_at_ = Instant::min();
  Instant progressed_at_ = Instant::min();
  // A server that has just read slowly is busy, not silent. A read that is sent elsewhere too stays in its
  // queue, and the asker is free to add the next: that queue would grow without an end.
  Instant slow_until_ = Instant::min();
  Instant taken_{};
  Instant passed_{};                     // It had those before another was made, which it has answered.
  Duration round_trip_ = kRoundTripMax;  // The shortest.
  Duration queued_{};                    // How long the last answer took.
  bool amid_answer_ = false;
};

}  // namespace understudy
