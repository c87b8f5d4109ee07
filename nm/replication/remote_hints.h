// Hints that another name node keeps: it led when they were written.
#pragma once

#include <map>
#include <memory>

#include "common/wire/name_nodes.pb.h"
#include "common/wire/peer.h"
#include "nm/catalogue/types.h"
#include "nm/core/raft/entry.h"
#include "nm/replication/hint_reader.h"

namespace understudy {

class HintStore;
class MemberLinks;

// All the places where this name node finds hints, by the member that keeps them.
class HintPlaces {
 public:
  // Both outlive it.
  HintPlaces(raft::MemberId self, HintStore* own, MemberLinks* links);
  ~HintPlaces();

  // nullptr: that name node is not in reach, or hangs.
  HintReader* reader(raft::MemberId keeper);
  // UNAVAILABLE: its name node is away. Anything else: it is damaged or lost.
  Task<Result<wire::HintRecord>> record_of(Hint hint);
  // Its name if that is another member, and silent.
  std::string away(raft::MemberId keeper) const;
  // UNAVAILABLE, and what to do, if that name node is a member and not in reach.
  Status check_there(raft::MemberId keeper);

 private:
  class Remote;
  raft::MemberId self_;
  HintStore* own_;
  MemberLinks* links_;
  std::map<raft::MemberId, std::unique_ptr<Remote>> remote_;
};

// The other end: what a READ_HINT is answered.
Task<Result<Reply>> read_hint(HintStore* store, wire::ReadHintRequest request);

}  // namespace understudy
