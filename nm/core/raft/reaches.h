// How far each member of a group is known to have come. Raft counts on disks that forget nothing: a member
// whose folder was set back to an older copy may vote twice in a term, or for one that lacks what is
// committed.
//
// Every message tells all that its sender knows of this, so such a member finds out from the first one that
// it gets, before it answers. It is kept in memory, and lasts while any member runs.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "nm/core/raft/message.h"

namespace understudy::raft {

class Reaches {
 public:
  void heard(const Reach& told) {
    Reach& known = known_[told.member];
    known = {told.member, std::max(known.term, told.term), std::max(known.index, told.index)};
  }

  std::vector<Reach> of(const Membership& members) const {
    std::vector<Reach> all;
    for (const Member& member : members) {
      if (auto known = known_.find(member.id); known != known_.end()) all.push_back(known->second);
    }
    return all;
  }

  // Whether that member once had more than it has now.
  bool is_set_back(const Reach& now) const {
    auto known = known_.find(now.member);
    return known != known_.end() && (known->second.term > now.term || known->second.index > now.index);
  }

 private:
  std::map<MemberId, Reach> known_;
};

}  // namespace understudy::raft
