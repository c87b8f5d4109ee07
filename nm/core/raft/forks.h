// Members whose logs have forked from this one's. When a majority was set back to older copies and has gone
// on from there, what it commits is not what the others once committed at the same indexes, and may have the
// same terms. Raft would put the one behind the other. So every message tells to which start of a leader its
// sender's entries belong, and members that have applied different things do not listen to each other.
//
// Of two members the one that has applied more can always tell. Which of them is right, none can.
#pragma once

#include <functional>
#include <optional>
#include <set>

#include "nm/core/raft/raft.h"

namespace understudy::raft {

class Forks {
 public:
  // Of what is applied here, the span that has that index, or the newest one. None: it is not known.
  using SpanAt = std::function<std::optional<StartSpan>(uint64_t index)>;
  explicit Forks(SpanAt span_at) : span_at_(std::move(span_at)) {}

  void tell(Message* message) const;
  // False: its sender has forked, and the message is to be dropped.
  bool hear(const Message& message, const Raft& raft);
  bool contains(MemberId member) const { return forked_.contains(member); }

 private:
  // None: it lies beyond what is known here.
  std::optional<bool> fits(const StartSpan& told) const;

  SpanAt span_at_;
  std::set<MemberId> forked_;
};

}  // namespace understudy::raft
