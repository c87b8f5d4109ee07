// REGISTER: a storage server comes, for the first time, after a restart, or over a new connection. Who runs
// already under that name is asked first; then it stands in the log, and the failover's rules hear of it.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/base/retention.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

class Registration {
 public:
  // All pointers outlive it. names_at_once: as in RegisterServer.
  Registration(Retention retention, uint32_t names_at_once, Catalogue* catalogue, Proposer* proposer,
               ServerLinks* links, FailoverDriver* failover)
      : retention_(retention),
        names_at_once_(names_at_once),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        failover_(failover) {}

  // `connection_number`: connections that came later have a greater one.
  Task<Result<wire::RegisterReply>> take(std::weak_ptr<Peer> connection, uint64_t connection_number,
                                         wire::RegisterRequest request);
  // Whether another start of the same data folder, or of a copy of it, has registered here.
  bool knows_other_start(const wire::RegisterRequest& request) const;

 private:
  Task<Status> no_other_runs(wire::RegisterRequest request);
  Task<Status> earlier_start_is_over(std::string server);
  Task<void> tell_set_back(std::string server);
  Task<Result<wire::CommandOutcome>> into_log(wire::RegisterRequest request, uint64_t connection_number);
  Status check_newest(const wire::RegisterRequest& request, uint64_t connection_number) const;
  wire::RegisterReply reply_for(const wire::RegisterRequest& request) const;

  Retention retention_;
  uint32_t names_at_once_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  // Over which connection each server registered last.
  struct Registered {
    Incarnation incarnation = 0;
    uint64_t connection = 0;
  };
  std::map<std::string, Registered> registered_;
};

}  // namespace understudy
