// What clients ask of the cluster: STATUS, EVENTS, WAIT, EXPLAIN, LOCKS, REPLACE.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/progress.h"
#include "common/wire/understudy.pb.h"
#include "nm/calls/own_changes.h"
#include "nm/calls/queue_walks.h"
#include "nm/calls/trees.h"
#include "nm/catalogue/types.h"
#include "nm/failover/durability_settings.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;
class HintPlaces;
class NamespaceCalls;

struct NameNodeFacts {
  uint64_t id = 1;
  Address address;
  std::string folder;
  DurabilitySettings durability;
};

class ClusterCalls {
 public:
  // All pointers outlive it.
  ClusterCalls(Env& env, const NameNodeFacts& facts, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
               FailoverDriver* failover, NamespaceCalls* names, HintPlaces* hints, Semaphore* changing_members);

  Task<wire::StatusReply> status();
  // As far as the name node knows without asking anybody: what an acting primary has not announced yet is not in it.
  wire::StatusReply known_status();
  // The name node stops: those who wait for something are told how far it is.
  void wait_no_more() {
    waits_ = false;
    waits_no_more_.notify_all();
  }
  Task<wire::EventsReply> events(wire::EventsRequest request);
  // wait_calls.cc.
  Task<Result<wire::WaitReply>> wait(wire::WaitRequest request);
  Task<Result<wire::ExplainReply>> explain(wire::ExplainRequest request, std::string user);
  // Who writes which sentence, or the end of that; lock_calls.cc.
  Task<Result<wire::LocksReply>> locks(wire::LocksRequest request, std::string user);
  // PROMOTE without force, HANDBACK, DRAIN; planned_moves.cc.
  Task<Result<wire::MovePrimaryReply>> move_primary(wire::MovePrimaryRequest request, std::string user);
  // replace_calls.cc.
  Task<Result<wire::ChangeReply>> replace(wire::ReplaceRequest request, std::string user, Progress progress);

 private:
  uint64_t seen_upto(uint64_t id, int64_t time_us);
  Task<Result<wire::LocksReply>> all_locks(std::string user);
  struct PlannedMove {
    std::string pair;
    std::string target;  // Who is to act.
  };
  // NOT_FOUND; CONFLICT: the target is not there.
  Result<PlannedMove> planned_move(const wire::MovePrimaryRequest& request, const std::string& user) const;
  struct SomeFiles {
    uint64_t count = 0;
    std::vector<FileId> first;
    void add(FileId file);
  };
  // Of which `half` lacks the newest version.
  struct Lacking {
    SomeFiles alone;     // Only its partner has it.
    SomeFiles far;       // Hints have it too, but not without a name node that is away:
    std::string keeper;  // this one, among others.
    uint64_t wholly_hinted = 0;  // Files of which hints have every version.
    std::set<FileId> unhinted;   // Deleted files whose hints are of no use.
  };
  Task<Lacking> lacking(ServerId half);
  // `jobs` outlives it.
  Task<std::set<FileId>> with_lost_hints(ServerId half, const std::vector<Job>* jobs);
  // New names whose first version that server may have, unannounced.
  Task<void> name_lost_with(std::string replaced);
  Task<Result<wire::ChangeReply>> replaced_before(std::string name, wire::CommandOutcome first);
  Task<SomeFiles> unborn_at(std::string name);
  std::string named(const SomeFiles& files);
  // Whether its last heartbeat came in time.
  bool beats(const std::string& server) const;
  // The pair's acting primary tells what it acknowledged; then the pair is in `told`.
  Task<void> ask_to_tell(PairId pair, std::set<PairId>* told);
  wire::PairStatus pair_status(const Pair& pair);
  wire::MemberStatus member_status(const Pair& pair, const Server& server);
  // A FLUSH may take longer than one call of a WAIT, as behind contents on a narrow line.
  struct Flushing {
    Flushing(Executor& executor, Epoch under) : under(under), answered(executor), asking(executor) {}
    Epoch under;
    std::optional<Result<wire::FlushReply>> reply;
    Notifier answered;
    TaskGroup asking;
  };
  // What a WAIT waits for at one pair: all that it had acknowledged when the WAIT began.
  struct Goal {
    Epoch under = kNoEpoch;  // kNoEpoch: there is none yet.
    QueuedBy queued;
    using Other = std::pair<bool, Incarnation>;
    Other other;  // Whether the other half was in sync when the walks began, and which start of it.
    QueueWalks::Walk at_primary, at_other;
    std::shared_ptr<Flushing> flushing{};
  };
  struct Goals {
    FileId scope = kNoFile;
    std::set<FileId> then;  // Further scopes: what a link leads to, and what was moved out.
    bool is_further = false, lost = false, only_for_whole_pairs = false;
    uint64_t moves_seen = 0;  // An index of the log.
    std::map<PairId, Goal> at;
    std::optional<PairsOfTree> tree;  // Looked at only while a pair lacks a half.
    std::map<ServerId, QueueWalks::Walk> for_deletions;  // Likewise.
  };
  Result<Goals> goals_for(const std::string& path);
  void follow_moves(Goals* goals);
  Task<Result<wire::WaitReply>> wait_for_scope(Goals* goals, Instant end);
  // Between two calls of one WAIT.
  struct Waiter {
    Goals goals;
    Instant until{};
  };
  // Changes while the half takes something: a job ends only when all of a file has come. 0: it refuses a job, and
  // may take others for ever.
  uint64_t progress_of(const std::string& half);
  Goals take_goals(uint64_t token);
  uint64_t keep_goals(Goals goals);
  bool is_whole(PairId pair) const;
  // All but those that lack a half, and are known by `end` to have nothing of the folder.
  Task<std::vector<PairId>> pairs_for_folder(FileId folder, Instant end, Goals* goals);
  Task<bool> has_nothing_of(PairId pair, Instant end, Goals* goals);
  Task<bool> has_lost_file(FileId folder);
  wire::WaitReply wait_reply(const std::string& acting, const Server& other, Lag at_primary, Lag left);
  Task<void> ask_to_flush(std::string acting, Flushing* flushing);
  // Whether the goal is set by `end`: the acting primary has announced all that it had committed.
  Task<bool> set_goal(PairId pair, Instant end, Goal* goal);
  // What one pair still has to bring to its other half, after its primary announced all.
  Task<Result<wire::WaitReply>> wait_for_pair(PairId pair, FileId scope, Instant end, Goal* goal);

  Env& env_;
  NameNodeFacts facts_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  NamespaceCalls* names_;
  HintPlaces* hints_;
  Semaphore* changing_members_;
  QueueWalks walks_{env_, catalogue_};
  std::map<uint64_t, Waiter> waiters_;  // By token.
  bool waits_ = true;
  Notifier waits_no_more_;
  OwnChanges planning_{env_};  // Who is to act, by pairs.
};

}  // namespace understudy
