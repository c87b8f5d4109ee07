// To stop a storage server is routine, and alarms nobody. But a machine that does not come up again after a
// reboot leaves its pair with one disk. The event `still-stopped` tells of that, once for each stop.
#pragma once

#include <map>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

class Catalogue;
class ToldTroubles;

class StoppedServers {
 public:
  // All pointers outlive it.
  StoppedServers(Env& env, Catalogue* catalogue, Proposer* proposer, ToldTroubles* troubles)
      : env_(env), catalogue_(catalogue), proposer_(proposer), troubles_(troubles) {}

  // Only the time since this name node began to lead counts: all machines may have been off together.
  // A limit of 0 means never.
  Task<void> run(Duration limit);

 private:
  wire::Command overdue(Duration limit);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ToldTroubles* troubles_;
  std::map<uint64_t, Instant> since_;  // By the id of the event `left`.
};

}  // namespace understudy
