// HEARTBEAT: what a storage server is told every second: whether its lease lives on, and how far the other
// half and the names are, so that it knows what may go.
#pragma once

#include <map>
#include <string>

#include "common/base/replicated.h"
#include "common/env/env.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/pair_monitor.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class ReturningHalves;

class Heartbeats {
 public:
  // All pointers outlive it.
  Heartbeats(Env& env, Catalogue* catalogue, ServerLinks* links, PairMonitor* monitor)
      : env_(env), catalogue_(catalogue), links_(links), monitor_(monitor) {}

  wire::HeartbeatReply answer(const wire::HeartbeatRequest& request, const ReturningHalves& returning);
  Result<wire::SideHeartbeatReply> answer(const wire::SideHeartbeatRequest& request);

 private:
  // How far the other half has what the server's log has.
  void tell_replicated(const std::string& server, Epoch epoch, const ReturningHalves& returning,
                       wire::HeartbeatReply* reply);
  uint64_t names_settled();

  Env& env_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  PairMonitor* monitor_;
  // What the last ones were told, and when: it is not worked out for each of them.
  struct Told {
    Instant at{};
    Replicated replicated{};
  };
  std::map<std::string, Told> replicated_;
  uint64_t names_settled_ = 0;
  Instant names_settled_at_{};
};

}  // namespace understudy
