// Runs one move of a partition, from where the log says that it is: docs/decisions/0024-moving-partitions.md.
// Cut short anywhere, by the end of this name node too, it is begun anew and goes on.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/moves.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/replication/move_pace.h"
#include "nm/replication/partition_copy.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

class PartitionMover {
 public:
  // All pointers outlive it. `begun` hears when the partition is counted.
  PartitionMover(Env& env, uint64_t move, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                 FailoverDriver* failover, MovePace* pace, Notifier* begun, bool direct)
      : env_(env),
        id_(move),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        failover_(failover),
        pace_(pace),
        begun_(begun),
        direct_(direct) {}

  // Until nothing is left to do for it.
  Task<void> run();
  // Why it does not go on; empty: it does.
  std::string waits_for() const { return progress().advanced ? "" : waits_for_; }
  CopyProgress progress() const { return copy_ ? copy_->progress() : CopyProgress{}; }

 private:
  Task<Status> step(PartitionMove move);
  Task<Status> begin(PartitionMove move);
  Task<Status> copy_and_switch(PartitionMove move);
  // since: as the log was when copying began.
  Task<Status> switch_over(PartitionMove move, std::string source, uint64_t since);
  Task<Status> hold(PartitionMove move, std::string source, Epoch epoch, bool go_on);
  Task<Status> confirm_arrived(PairId pair);
  Task<Status> copy_rest(Instant until);
  Task<void> copy_rest_into(std::optional<Result<uint64_t>>* rest, Notifier* ended);
  Task<Status> settle(PartitionMove move);
  Task<Status> undo(PartitionMove move);
  Task<Status> order(PairId pair, bool also_absent);
  Task<Status> note(wire::MoveStep::Step step, std::string text);
  Task<bool> is_switched();

  Env& env_;
  uint64_t id_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  MovePace* pace_;
  Notifier* begun_;
  bool direct_;       // Contents take the direct way.
  int slowness_ = 1;  // Writers may wait so many times as long as usual.
  std::string waits_for_;
  Instant waits_since_{};
  std::unique_ptr<PartitionCopy> copy_;  // While its files are being copied.
};

}  // namespace understudy
