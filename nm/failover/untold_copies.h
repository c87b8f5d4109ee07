// A version can be on the other half before it is announced: that of a sync write always is. If its primary
// fails just then, the half that takes over serves it, and listings would still show the one before. So the
// end of that half's log is looked through, and what the catalogue lacks of it is announced.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "nm/catalogue/types.h"
#include "nm/failover/announcements.h"

namespace understudy {

// Whether that is yet to be done for the pair's epoch.
bool may_have_untold_copies(Catalogue* catalogue, ServerLinks* links, PairId pair);
// And no full disk prevents it.
bool copies_are_told_soon(Catalogue* catalogue, ServerLinks* links, PairId pair);
// For half a minute at most. Nobody looks for them once that half is in sync.
Task<void> until_copies_are_told(Env& env, Catalogue* catalogue, ServerLinks* links, std::string returning);

class UntoldCopies {
 public:
  // All outlive it. It works until it is destroyed.
  UntoldCopies(Env& env, Catalogue* catalogue, ServerLinks* links, FailoverDriver* failover,
               Announcements* announcements);

 private:
  using Items = std::vector<wire::AnnounceItem>;
  Task<void> run();
  Task<void> look_after(PairId id);
  Task<Status> tell(PairId id, std::string acting, Epoch epoch);
  Task<Result<Items>> find(PairId id, std::string acting);
  bool is_untold(PairId id, const wire::AnnounceItem& item);

  Env& env_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  Announcements* announcements_;
  std::set<PairId> at_work_;
  TaskGroup tasks_;
};

}  // namespace understudy
