// Troubles that no single moment tells of: a pair whose files stay on one machine although nothing has failed
// (events `at-risk`, `on-both`), and a server that ends and starts again too fast to count as failed
// (`restarts`).
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

class Catalogue;
class ToldTroubles;

class LastingTroubles {
 public:
  // All pointers outlive it.
  LastingTroubles(Env& env, Catalogue* catalogue, Proposer* proposer, ToldTroubles* troubles,
                  std::function<wire::StatusReply()> status)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        troubles_(troubles),
        status_(std::move(status)) {}

  // Only the time since this name node began to lead counts. A limit of 0 means never.
  Task<void> run(Duration limit);

 private:
  struct Starts {
    uint64_t incarnation = 0;
    std::deque<Instant> seen_at;
    bool told = false;
  };
  void look_at_pair(const wire::PairStatus& pair, Duration limit, wire::Command* told);
  void look_at_starts(Duration limit, wire::Command* told);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ToldTroubles* troubles_;
  std::function<wire::StatusReply()> status_;
  std::map<std::string, Instant> at_risk_since_;  // By pair.
  std::map<std::string, Starts> starts_;          // By server.
};

}  // namespace understudy
