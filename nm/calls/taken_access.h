// What was taken from somebody ends at the storage servers, too, before the call is answered: capabilities
// given out before count no more, what was begun under them has ended, and sentences that the user may not
// write any more are dropped. docs/security.md, Capabilities.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/commands.pb.h"
#include "common/wire/identity.pb.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

class TakenAccess {
 public:
  // All outlive it.
  TakenAccess(Env& env, Catalogue* catalogue, ServerLinks* links, FailoverDriver* failover)
      : env_(env), catalogue_(catalogue), links_(links), failover_(failover) {}

  // Whose sentences are dropped, beside those that may not be written any more.
  struct Sentences {
    bool all = false;
    uint64_t session = 0;  // Those of that log-in.
  };
  // After a command that took something away. UNAVAILABLE: somebody could not be told; what was given out
  // before ends within its life.
  Task<Status> end(wire::CommandOutcome done, Sentences sentences) {
    return end_everywhere(std::move(done), sentences, /*in_row=*/false);
  }
  // The same for one of many in a row, such as moves: a pair that is away is waited for once.
  Task<Status> end_in_row(wire::CommandOutcome done) {
    return end_everywhere(std::move(done), {}, /*in_row=*/true);
  }
  // Of one file.
  Task<Status> end_at_file(wire::CommandOutcome done, std::string user);

 private:
  using Requests = std::vector<wire::RaiseAccessRequest>;
  Task<Status> end_everywhere(wire::CommandOutcome done, Sentences sentences, bool in_row);
  bool is_still_away(PairId pair) const;
  // Until the pair's acting primary has been told, or a later epoch began, in which nothing given out before
  // counts; and the other half, if it is here: by itself it honours nothing that was given out before it
  // registered.
  Task<Status> tell_pair(PairId pair, Requests requests, uint64_t raft_index, Instant end);
  Task<void> tell_into(PairId pair, Requests requests, uint64_t raft_index, Instant end, Status* told);
  Task<bool> tell(std::string server, Requests requests);
  Task<void> tell_some(std::string server, Requests* left, bool* told);
  Task<bool> tell_one(std::string server, wire::RaiseAccessRequest request);

  Env& env_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  std::map<PairId, Instant> untold_at_;  // The last time, of those that have not been told since.
};

}  // namespace understudy
