// Gives each pair its share of what is stored, and empties those that retire: what nm/core/balance.h plans is
// put into the catalogue's queue of moves a few at a time, for the mover of partitions to work off. BALANCE
// and RETIRE are its calls.
//
// What is wanted stands in the log (a pair retires, the cluster is to be balanced); the plan is made anew by
// whoever leads, from what is where then.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/balance.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/balance.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;
class PartitionMoves;

class Balancer {
 public:
  struct Options {
    bool by_itself;          // A pair that joins gets its share without being asked for.
    uint64_t files_sampled;  // For an estimate.
  };
  // All pointers outlive it.
  Balancer(Env& env, Options options, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
           FailoverDriver* failover, PartitionMoves* moves);

  // Until destroyed.
  Task<void> run();

  Task<Result<wire::BalanceReply>> balance(wire::BalanceRequest request, std::string user);
  Task<Result<wire::ChangeReply>> retire(wire::RetireRequest request, std::string user);
  // What is to move, how much still, and for how long about. `status` has the moves that are under way.
  void describe(wire::StatusReply* status) const;

 private:
  struct Planned {
    std::vector<BalancePair> pairs;
    std::map<uint64_t, uint64_t> bytes;  // By pair, now.
    BalancePlan plan;
    uint64_t under_way = 0;  // Partitions that count as arrived.
  };
  // Unasked, it moves nothing that a SETPLACE may have kept: a rebuild forgets those.
  enum class Aim : uint8_t { kOnlyRetiring, kByItself, kAsked };
  // Evening out by an estimate would send a heavy partition back and forth.
  enum class Look : bool { kAtSample, kAtAll };
  // retires: as if that pair did, too.
  Task<Planned> make_plan(std::string retires, Aim aim, Look look = Look::kAtSample);
  Task<std::vector<BalanceUnit>> look_at_partitions(Look look);
  std::vector<BalancePair> look_at_pairs(const std::string& retires) const;
  // Who of these may give and get now.
  std::set<uint64_t> taking_part() const;
  std::string names_of_absent() const;
  wire::BalanceReply reply_for(const Planned& planned) const;
  bool is_wanted() const;
  Task<void> notice_joined();
  Task<void> heed_new_places();
  Task<void> step();
  Task<void> queue_moves(size_t count);
  Task<void> finish(BalancePlan plan);
  Task<void> drop(std::string pair);
  Task<Status> stop_moving(std::string from);
  std::string waits_for_half(const Pair& pair) const;
  struct ToMove {
    uint64_t moves = 0;
    uint64_t bytes = 0;
  };
  ToMove left_to_move() const;  // Without the bytes of those that are under way.
  Task<Result<wire::CommandOutcome>> propose(wire::Command command, std::string kind, std::string pair,
                                             std::string text);

  Env& env_;
  const Options options_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  PartitionMoves* moves_;
  Instant queued_at_{};
  std::set<PairId> seen_;  // Pairs that did not join just now.

  // The plan that is being carried out.
  bool planned_ = false;          // Also while it is being made; ends with what it was made for.
  bool asked_;                    // By a BALANCE.
  bool anew_ = false;             // Nothing of it is in the queue yet.
  std::set<uint64_t> took_part_;  // When it was made.
  std::deque<BalanceMove> left_;  // What is not in the queue yet.
  std::map<std::pair<uint64_t, uint32_t>, uint64_t>
      bytes_of_;             // Of what each pair has to give of a partition.
  Instant plan_again_at_{};  // Nothing was to be done, or could be.
  std::string waits_for_;
  Instant began_{};
  ToMove began_left_;
  Notifier wake_;
};

}  // namespace understudy
