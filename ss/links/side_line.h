// A further connection to the name node that this server is registered at, for what would stand behind
// contents on the first. One carries nothing but side heartbeats (docs/decisions/0030), another the side
// calls (docs/decisions/0037).
#pragma once

#include <memory>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class SideLine {
 public:
  // The pointers outlive it.
  struct Calls {
    Peer* beside = nullptr;  // The first connection; nullptr: this one is for heartbeats.
    PeerHandler* handler = nullptr;
    PeerOptions options;
  };

  // Dials at once, and again whenever the connection ends. `first` goes over each new one, and is told no
  // lease.
  SideLine(Env& env, Address name_node, wire::HelloRequest hello, wire::SideHeartbeatRequest first,
           Calls calls);
  SideLine(const SideLine&) = delete;

  // UNAVAILABLE while there is no connection. After any other failure a new one is made.
  Task<Result<wire::SideHeartbeatReply>> beat(wire::SideHeartbeatRequest request, Duration timeout);

 private:
  Task<void> keep();
  Task<void> greet(std::shared_ptr<Peer> peer);

  Env& env_;
  Address name_node_;
  wire::HelloRequest hello_;
  wire::SideHeartbeatRequest first_;
  Calls calls_;
  std::shared_ptr<Peer> peer_;  // Once it is greeted.
  TaskGroup tasks_;             // Last: its task uses the rest.
};

}  // namespace understudy
