// What only an absent disk has, as soon as somebody acts who can say what is left. It is named if that disk
// was given up.
#pragma once

#include <map>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/pair_monitor.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

class LostDisks {
 public:
  // All pointers outlive it.
  LostDisks(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
            const PairMonitor* monitor)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        monitor_(monitor),
        naming_(env.executor, 1) {}

  // Until destroyed.
  Task<void> run();
  // What only the earlier disk of `replaced` had; `acting` is its other half, or itself if it has none.
  Task<void> name(std::string acting, std::string replaced);

 private:
  Task<void> count_exactly();

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  const PairMonitor* monitor_;
  Semaphore naming_;  // One at a time, so that none is named twice.
  std::map<PairId, Epoch> counted_in_;
};

}  // namespace understudy
