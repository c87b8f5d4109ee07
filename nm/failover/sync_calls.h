// REPLICATE: the acting primary asks for a second holder of sync versions. The other half,
// as long as the log says that it is in sync; once it does not, the hint store. So
// nothing is acknowledged without a half before that half's in_sync is cleared.
// What hints cannot hold goes to a half that has returned, once it is compared.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "nm/catalogue/types.h"
#include "nm/failover/durability_settings.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Announcements;
class Catalogue;
class FailoverDriver;
class HintKeeper;

class SyncCalls {
 public:
  // All pointers outlive it.
  SyncCalls(Env& env, DurabilitySettings settings, std::string holder, Catalogue* catalogue, Proposer* proposer,
            ServerLinks* links, FailoverDriver* failover, HintKeeper* hints, Announcements* announcements)
      : env_(env),
        settings_(settings),
        holder_(std::move(holder)),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        failover_(failover),
        hints_(hints),
        announcements_(announcements) {}

  // Whether a name node on another machine could lead, and what has it lead soon. Not set: there is none.
  void on_wrong_machine(std::function<bool()> can_lead_elsewhere, std::function<void()> lead_elsewhere) {
    can_lead_elsewhere_ = std::move(can_lead_elsewhere);
    lead_elsewhere_ = std::move(lead_elsewhere);
  }

  // UNAVAILABLE: not held now, ask again; STALE_EPOCH: not the acting primary; MOVED: not by a side call.
  Task<Result<wire::ReplicateReply>> replicate(wire::ReplicateRequest request, bool is_side_call);
  // For a server's heartbeat: where a second holder is found, if it is acting primary.
  wire::SecondCopy second_copy(const std::string& server);

 private:
  // Whether a hint here would be on another machine than what it backs up.
  bool is_second_machine(const Server& source, const Server& target) const;
  // Whether this name node can keep such a hint, or one that could lead in its place.
  Status hints_back_up(const Server& source, const Server& target);
  uint64_t bytes_as_hints(const Server& target, const wire::ApplyRequest& apply);
  // Whether a half that can hold sync writes, and is not in sync, is to get what would take so many bytes as hints.
  bool goes_to_returning(const Server& source, const Server& target, uint64_t hint_bytes);
  Task<Status> carry_big(std::string source, std::string target, wire::VersionRecord version);
  bool are_files_of(const Pair& pair, const wire::ApplyRequest& apply) const;
  // `apply` outlives it. `passes`: it may go by a side call.
  Task<Result<wire::ReplicateReply>> relay(std::string source, std::string target, const wire::ApplyRequest* apply, bool passes);
  Task<Result<wire::ReplicateReply>> relay_to_returning(std::string source, Server target, const wire::ApplyRequest* apply, bool passes);
  Task<Result<wire::ReplicateReply>> hint(std::string source, std::string target, Epoch epoch,
                                          std::vector<wire::VersionRecord> versions, bool enclosed);
  Task<Result<wire::ReplicateReply>> set_behind(std::string target, Epoch epoch, std::string why, Instant asked);

  Env& env_;
  DurabilitySettings settings_;
  std::string holder_;  // This name node.
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  HintKeeper* hints_;
  Announcements* announcements_;
  std::function<bool()> can_lead_elsewhere_;
  std::function<void()> lead_elsewhere_;
};

}  // namespace understudy
