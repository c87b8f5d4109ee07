// Which events people are told of, and how many at once. Pure.
//
// What heals by itself or was asked for is in EVENTS and no more. At most ten are told within ten minutes,
// and as many wait for their turn; of a flood (a disk that rots) the newest is told last, and says how many
// were left out before it. One that could not be told is tried a few times more, and holds up no other.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/types.h"

namespace understudy {

class NoticePlan {
 public:
  static constexpr size_t kAtOnce = 10;
  static constexpr Duration kWithin = std::chrono::minutes(10);

  static constexpr std::array<Duration, 3> kAgainAfter = {std::chrono::seconds(30), std::chrono::minutes(5),
                                                          std::chrono::hours(1)};

  struct Notice {
    std::string text;
    uint64_t left_out = 0;  // Events before it of which nobody was told.
    size_t failures = 0;
    std::string topic{};  // Its kind, and whom it is about.
  };

  static bool matters(std::string_view kind) {
    constexpr std::array<std::string_view, 31> kKinds = {
        "failed",         "promoted",       "in-sync",       "set-back",   "refused",     "disk-full",
        "disk-has-room",  "damaged",        "lost",          "lost-disk",  "behind",      "divergent",
        "certificate",    "expired",        "restored",      "rebuilt",    "password",    "halves-differ",
        "name-node-away", "name-node-back", "line-broken",   "disk-hangs", "unreachable", "retired",
        "no-leader",      "leader-back",    "still-stopped", "at-risk",    "on-both",     "restarts",
        "upkeep-fails"};
    return std::ranges::find(kKinds, kind) != kKinds.end();
  }

  // Without room, one goes that a later one repeats, so that a server that comes and goes hides no other.
  void add(std::string text, std::string topic = {}) {
    waiting_.push_back({.text = std::move(text), .topic = std::move(topic)});
    if (waiting_.size() <= kAtOnce) return;
    size_t goes = kAtOnce;
    while (goes > 0 && !is_repeated(goes - 1)) --goes;
    const auto gone = waiting_.begin() + static_cast<ptrdiff_t>((goes == 0 ? kAtOnce : goes) - 1);
    waiting_.back().left_out = gone->left_out + 1;
    waiting_.erase(gone);
  }

  // One that was untold at a restart. These come first, and take no turn.
  void carry_over(Notice notice) {
    carried_over_.push_back(std::move(notice));
    if (carried_over_.size() <= kCarriedOverMax) return;
    carried_over_[1].left_out += 1 + carried_over_.front().left_out;
    carried_over_.pop_front();
  }

  // Whether half of the turns would be left for alarms behind one more.
  bool has_turns_to_spare(Instant now) const {
    const auto lately = std::ranges::count_if(told_, [now](Instant at) { return now < at + kWithin; });
    return waiting_.size() + static_cast<size_t>(lately) < kAtOnce / 2;
  }

  // The next one, if it is its turn.
  std::optional<Notice> next(Instant now) {
    if (!carried_over_.empty()) return take_first(&carried_over_);
    if (waiting_.empty() || now < first_turn()) {
      if (again_.empty() || now < again_.begin()->first) return std::nullopt;
      return std::move(again_.extract(again_.begin()).mapped());
    }
    told_.push_back(now);
    if (told_.size() > kAtOnce) told_.pop_front();
    return take_first(&waiting_);
  }

  // False: it is given up.
  bool failed(Notice notice, Instant now) {
    if (notice.failures >= kAgainAfter.size()) return false;
    const Instant due = now + kAgainAfter[notice.failures++];
    again_.emplace(due, std::move(notice));
    return true;
  }

  // When the next one may be told.
  Instant next_turn() const {
    if (!carried_over_.empty()) return Instant::min();
    return std::min(waiting_.empty() ? Instant::max() : first_turn(),
                    again_.empty() ? Instant::max() : again_.begin()->first);
  }
  bool empty() const { return carried_over_.empty() && waiting_.empty() && again_.empty(); }
  // The oldest first, about.
  std::vector<Notice> untold() const {
    std::vector<Notice> all;
    for (const auto& [due, notice] : again_) all.push_back(notice);
    all.insert(all.end(), carried_over_.begin(), carried_over_.end());
    all.insert(all.end(), waiting_.begin(), waiting_.end());
    return all;
  }

 private:
  static constexpr size_t kCarriedOverMax =
      100;  // More than one run leaves. A restart forgets their failures.

  static Notice take_first(std::deque<Notice>* notices) {
    Notice notice = std::move(notices->front());
    notices->pop_front();
    return notice;
  }
  bool is_repeated(size_t at) const {
    return std::any_of(waiting_.begin() + static_cast<ptrdiff_t>(at) + 1, waiting_.end(),
                       [&](const Notice& later) { return later.topic == waiting_[at].topic; });
  }
  Instant first_turn() const { return told_.size() < kAtOnce ? Instant::min() : told_.front() + kWithin; }

  std::deque<Notice> carried_over_, waiting_;
  std::multimap<Instant, Notice> again_;  // By when; no more than were told in an hour or so.
  std::deque<Instant> told_;              // The last ones.
};

}  // namespace understudy
