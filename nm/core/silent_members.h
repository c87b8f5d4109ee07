// Since when other name nodes have not answered this one, across turns of leading that follow each other
// closely. Raft begins to count anew with each.
#pragma once

#include <map>

#include "common/base/types.h"
#include "nm/core/raft/entry.h"

namespace understudy {

class SilentMembers {
 public:
  // With each look of a leader. Returns since when that member is known to be silent.
  Instant look(raft::MemberId member, Instant answered_at, Instant leads_since, Instant now) {
    if (answered_at > leads_since) silences_.erase(member);
    if (answered_at > leads_since || now < leads_since + kToAnswer) return answered_at;
    Silence& silence = silences_.try_emplace(member, answered_at, now).first->second;
    if (now >= silence.looked_at + kBetweenTurns) silence.since = answered_at;
    silence.looked_at = now;
    return silence.since;
  }

 private:
  static constexpr Duration kBetweenTurns = std::chrono::seconds(10);
  static constexpr Duration kToAnswer = std::chrono::milliseconds(500);

  struct Silence {
    Instant since, looked_at;
  };
  std::map<raft::MemberId, Silence> silences_;  // Of those that have not answered in a turn.
};

}  // namespace understudy
