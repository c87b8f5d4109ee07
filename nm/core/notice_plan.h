// Which events people are told of, and how many at once. Pure.
//
// What heals by itself or was asked for is in EVENTS and no more. At most ten are told within ten minutes,
// and as many wait for their turn; of a flood (a disk that rots) the newest is told last, and says how many
// were left out before it.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/types.h"

namespace understudy {

class NoticePlan {
 public:
  static constexpr size_t kAtOnce = 10;
  static constexpr Duration kWithin = std::chrono::minutes(10);

  struct Notice {
    std::string text;
    uint64_t left_out = 0;  // Events before it of which nobody was told.
  };

  static bool matters(std::string_view kind) {
    constexpr std::array<std::string_view, 23> kKinds = {
        "failed",         "promoted",       "in-sync",     "set-back",   "refused",    "disk-full",
        "disk-has-room",  "damaged",        "lost",        "lost-disk",  "behind",     "divergent",
        "certificate",    "expired",        "restored",    "rebuilt",    "password",   "halves-differ",
        "name-node-away", "name-node-back", "line-broken", "disk-hangs", "unreachable"};
    return std::ranges::find(kKinds, kind) != kKinds.end();
  }

  void add(std::string text) {
    if (waiting_.size() < kAtOnce) {
      waiting_.push_back({std::move(text), 0});
    } else {
      waiting_.back() = {std::move(text), waiting_.back().left_out + 1};
    }
  }

  // The next one, if it is its turn.
  std::optional<Notice> next(Instant now) {
    if (waiting_.empty() || now < next_turn()) return std::nullopt;
    told_.push_back(now);
    if (told_.size() > kAtOnce) told_.pop_front();
    Notice notice = std::move(waiting_.front());
    waiting_.pop_front();
    return notice;
  }

  // When the next one may be told.
  Instant next_turn() const { return told_.size() < kAtOnce ? Instant::min() : told_.front() + kWithin; }
  bool empty() const { return waiting_.empty(); }

 private:
  std::deque<Notice> waiting_;
  std::deque<Instant> told_;  // The last ones.
};

}  // namespace understudy
