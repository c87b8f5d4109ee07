// Looks into the logs of a simulated cluster's name nodes, for the rule `log` of invariants.h. What
// raft_group.h holds of the core alone is held here of the core with its disk, its connections and its
// restarts.
#pragma once

#include <map>
#include <string>

#include "tests/sim/cluster.h"

namespace understudy::raft {
class Raft;
}

namespace understudy::sim {

class LogWatch {
 public:
  // To be called often. What is wrong; empty: nothing.
  std::string look(const Cluster& cluster);

 private:
  struct Committed {
    uint64_t term = 0;
    uint64_t checksum = 0;
    uint64_t by_term = 0;  // It was committed in this term, or before.
  };

  std::string look_at_committed(const raft::Raft& member);
  std::string look_at_leader(const raft::Raft& leader);

  std::map<uint64_t, Committed> committed_;  // By index.
  std::map<uint64_t, uint64_t> compared_;    // By member: up to which index.
  std::map<uint64_t, uint64_t> leaders_;     // By term.
};

}  // namespace understudy::sim
