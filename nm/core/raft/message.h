// What the members of a Raft group tell each other. Any message may be lost, late, repeated or
// overtaken. Whoever carries them sees to it that `from` is who sent it, of the same group, and that what is
// asked of `to` reaches that member and no other one that now has its address.
#pragma once

#include <variant>
#include <vector>

#include "nm/core/raft/entry.h"

namespace understudy::raft {

struct VoteRequest {
  bool pre = false;  // Would you? Nothing changes at either side.
  uint64_t last_index = 0;
  uint64_t last_term = 0;
};

struct VoteAnswer {
  bool pre = false;
  bool granted = false;
  bool removed = false;  // Who asks is no member any more, by an entry that it does not have.
};

struct Append {
  uint64_t round =
      0;  // The answer repeats it: a majority of answers proves that the leader was one when the round began.
  uint64_t previous_index = 0;
  uint64_t previous_term = 0;
  uint64_t commit = 0;
  std::vector<Entry> entries;  // From previous_index + 1 on; none: a heartbeat.
  Duration slack{};            // As the leader has measured it (slack.h).
};

// In place of an Append, to a member that lacks what the leader's log no longer has.
struct SnapshotOffer {
  uint64_t round = 0;
  uint64_t log_begins_behind = 0;
};

// On a member's disk. kLow: it is nearly full. kSpent: what is left is for what is urgent.
enum class Room : uint8_t { kSpent, kLow, kEnough };

// To an Append or a SnapshotOffer, at once, and again when more is durable.
struct AppendAnswer {
  uint64_t round = 0;
  uint64_t match = 0;           // All up to here is durable, and as the leader has it.
  bool refused = false;         // previous_index is not there, or has another term. Then:
  uint64_t previous_index = 0;  // As asked.
  uint64_t hint_index = 0;      // What follows the highest entry that may be alike.
  uint64_t hint_term = 0;
  bool fetching = false;  // A snapshot is being fetched or installed.
  Room room = Room::kEnough;
  bool applying = false;  // Much of its log is yet to be applied: it could not lead soon.
};

// Become leader now: an order of the one that leads.
struct TimeoutNow {
  bool chosen = false;  // By an administrator.
};

// What a member's disk once had, and can never have less of (reaches.h).
struct Reach {
  MemberId member = kNobody;
  uint64_t term = 0;
  uint64_t index = 0;  // Committed.
};

// What a member has applied from `first` to `last` belongs to one start of a leader (forks.h).
struct StartSpan {
  uint64_t start = 0;  // A random number.
  uint64_t first = 0;
  uint64_t last = 0;
};

struct Message {
  MemberId from = kNobody;
  MemberId to = kNobody;
  uint64_t term = 0;  // The sender's, always: whoever hears of a higher one adopts it.
  std::variant<VoteRequest, VoteAnswer, Append, AppendAnswer, SnapshotOffer, TimeoutNow> body;
  // Told and heard by who drives the core.
  std::vector<Reach> reaches{};
  std::vector<StartSpan> spans{};  // The newest first.
};

}  // namespace understudy::raft
