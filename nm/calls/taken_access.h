// What was taken from somebody ends at the storage servers, too, before the call is answered: capabilities
// given out before count no more, what was begun under them has ended, and sentences that the user may not
// write any more are dropped. docs/security.md, Capabilities.
#pragma once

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
  Task<Status> end(wire::CommandOutcome done, Sentences sentences);
  // Of one file.
  Task<Status> end_at_file(wire::CommandOutcome done, std::string user);

 private:
  using Requests = std::vector<wire::RaiseAccessRequest>;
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
};

}  // namespace understudy
