// This name node's member of the Raft group: commands in, in one order, durable on a majority and applied
// when their proposer hears of it. Carries out, over Env, what the core (nm/core/raft) decides.
//
// Commands proposed while the ready queue drains go together, and share their sync with all that waits for
// the disk. Before a disk is full proposals are refused with NO_SPACE, and nothing changed; what was proposed
// already waits for room, with its outcome unknown to who asked. Any other failure of the disk goes to
// `fatal`.
//
// After 10,000 entries or 64 MiB of log a snapshot is taken, on a nearly full disk sooner: the database is
// made durable, and the log and its memory shrink.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "nm/core/log_metrics.h"
#include "nm/core/raft/forks.h"
#include "nm/core/raft/raft.h"
#include "nm/core/raft/reaches.h"
#include "nm/raft/raft_disk.h"

namespace understudy {

class SegmentLog;

inline constexpr char kJoinAnew[] =
    "; move this folder away, and let the name node join the others anew with --join";

struct RaftNodeOptions {
  std::string folder;  // For the log, the term and the descriptor.
  uint64_t id = 1;
  std::string address = "1";   // Of a new group's first member.
  bool joins = false;          // Nothing is here, and no group is made: the others fill it.
  bool had_others = false;     // Known also where the log is lost, or cannot be read.
  std::string database_id;     // Of the database that commands are applied to.
  uint64_t applied_index = 0;  // That database has everything up to here.
  uint64_t snapshot_entries = raft::Settings().snapshot_entries;
  uint64_t snapshot_bytes = raft::Settings().snapshot_bytes;
  uint64_t segment_size = 16 << 20;
  // Proposals are refused with NO_SPACE while the disk has less than this free (on a small disk: than an
  // eighth of the disk), or while the SpaceReserve is drawn.
  uint64_t free_bytes_min = 16 << 20;
};

// What the log drives. All are called from the ready loop's thread; those that are empty are not called.
struct RaftNodeHooks {
  // Once for each index, in order; deterministic. An empty command changes nothing but the index. May run
  // inside start().
  std::function<Bytes(uint64_t index, BytesView command)> apply;
  // Everything applied so far is durable in the database when it ends.
  std::function<Task<Status>()> make_durable;
  // Asked before a proposal is taken, unless that may go to the last byte; its error refuses it.
  std::function<Status()> accepts;
  // Free space inside the database. It makes up for half of free_bytes_min at most.
  std::function<uint64_t()> unused_bytes;
  // The process must end. May return (in the simulator); nothing is acknowledged after it.
  std::function<void(Error)> fatal;
  // ---- Of a group of several.
  std::function<void(raft::Message)> send;
  // The catalogue is to be got whole from that member; then fetched() or fetch_failed().
  std::function<void(raft::MemberId from)> fetch;
  raft::Forks::SpanAt span_at = [](uint64_t) { return std::nullopt; };
};

// How far below free_bytes_min a command may go. kHalf: to half of it, or a quarter of the SpaceReserve's
// size if that is less, what the SpaceReserve holds counted as free. kAll: to the last byte.
enum class Reserve : uint8_t { kNone, kHalf, kAll };

struct Applied {
  uint64_t index = 0;
  Bytes result;  // What `apply` returned.
};

class RaftNode {
 public:
  // Opens what is there. Alone in its group it is leader when this ends, and all of the log is applied.
  // CONFLICT if something is missing between the database and the log, CORRUPT if they do not belong
  // together.
  static Task<Result<std::unique_ptr<RaftNode>>> start(Env& env, RaftNodeOptions options,
                                                       RaftNodeHooks hooks);
  // In an empty folder, or one that has a term and vote: a later start() finds a log that begins behind
  // `snapshot`, in options.database_id. Without a membership: this member alone.
  static Task<Status> begin_behind(Env& env, RaftNodeOptions options, raft::Snapshot snapshot);
  // What the log has, for who cannot open its database. NOT_FOUND if there is none.
  static Task<Result<RaftDisk::Found>> look(Env& env, RaftNodeOptions options);
  // Lets go at once: what was proposed and not answered is unknown. close() first to end cleanly.
  ~RaftNode();

  // Resolves once the command is durable on a majority and applied. NO_SPACE, INVALID (more
  // than 16 MiB) or what `accepts` says: nothing changed. UNAVAILABLE: not the
  // leader, nothing changed, or "outcome unknown".
  Task<Result<Applied>> propose(Bytes command, Reserve reserve = Reserve::kNone);
  // OK if this node was the leader at some time after the call, and has applied all that was committed then.
  // A group of one needs no round trip for that and no disk, full or not.
  Task<Status> barrier();

  bool is_leader() const { return !failed_ && raft_->leads(); }
  uint64_t term() const { return raft_->term(); }
  // The term in which it leads; 0: it does not.
  uint64_t leads_in() const { return failed_ ? 0 : leads_in_; }
  // Leadership, the leader or the members may have changed, or this member was removed.
  Notifier& changed() { return changed_; }
  // Anything may have: a member has answered, an entry is committed, time has passed.
  Notifier& stepped() { return stepped_; }
  bool removed() const { return removed_; }
  // The others know that its disk once had more. It takes no part any more.
  bool set_back() const { return set_back_; }
  // That member has applied other entries than this one, and is not listened to.
  bool has_forked(raft::MemberId member) const { return forks_.contains(member); }
  const raft::Raft& raft() const { return *raft_; }
  // So that raft() knows of it. Alone in its group it looks by itself only when something is proposed.
  void look_at_space();

  // ---- Of a group of several.
  void received(raft::Message message);
  // The process of that member has ended, as far as its connections tell.
  void lost(raft::MemberId member);
  // Resolve once the change is committed. Errors as of raft::Raft.
  Task<Status> change(raft::Member member);
  Task<Status> remove(raft::MemberId member);
  // Hands over to that member, or to who can lead soonest. OK: another one leads.
  Task<Status> transfer(raft::MemberId to, bool chosen = false);
  // True: a catalogue with that snapshot is to be put in this one's place, and this member started anew from
  // it.
  bool fetched(const raft::Snapshot& snapshot);
  void fetch_failed();
  // While it lives no snapshot is taken, so that snapshot_at() knows each index that is applied from now on.
  class Hold;
  Task<Hold> hold_snapshots();
  raft::Snapshot snapshot_at(uint64_t index) const { return raft_->snapshot_at(index); }

  uint64_t applied_index() const { return raft_->applied_index(); }
  uint64_t last_index() const { return raft_->last_index(); }
  uint64_t snapshot_index() const { return snapshot_index_; }
  // For verifying what the disk has: the log, and from where on it counts.
  SegmentLog& log();
  Lsn replay_from() const;
  // A snapshot is taken behind the next entry, so that what the log holds now counts no more.
  void snapshot_soon() { snapshot_behind_ = last_index(); }
  // Writes of the log so far, for tests.
  uint64_t appends() const { return appends_; }
  LogMetrics metrics() const;

  // Takes no part any more: what was proposed and is not in the log yet never gets there.
  void abandon() { fall_silent({Code::kUnavailable, "outcome unknown: the name node's catalogue failed"}); }
  // Takes no part any more, and applies what its log has, committed or not: `left_out` as empty commands.
  void apply_the_rest(const std::set<uint64_t>& left_out);
  // Refuses further proposals and waits for those under way.
  Task<void> close();

 private:
  struct Proposal {
    std::shared_ptr<const Bytes> command;
    Reserve reserve;
    Promise<Result<Applied>> promise;
  };
  struct Waiting {
    raft::Place place;
    uint64_t bytes;
    Promise<Result<Applied>> promise;
  };
  struct Reading {
    uint64_t ticket;
    Promise<Status> promise;
  };

  RaftNode(Env& env, RaftNodeOptions options, RaftNodeHooks hooks);
  Task<Status> open();
  Status check_belongs(uint64_t snapshot_index, uint64_t last_index) const;
  Status check_space(Reserve reserve);
  Task<void> take_proposals();
  Task<Status> until_committed(raft::Place place);
  // Carries out what the core wants behind an event.
  void step();
  void apply(const raft::Entry& entry);
  void answer(const raft::Place& place, Result<Applied> result);
  void give_up(const Error& error);
  void schedule();
  void timer();
  Task<void> rest();
  Task<void> save(raft::Vote vote);
  Task<void> take_snapshot(raft::TakeSnapshot take);
  void fail_for_good(Error error);
  void fall_silent(const Error& answer);
  void count_leadership(raft::MemberId leader, bool leads);

  Env& env_;
  RaftNodeOptions options_;
  RaftNodeHooks hooks_;
  std::unique_ptr<RaftDisk> disk_;
  std::unique_ptr<raft::Raft> raft_;
  std::deque<Proposal> queue_;
  std::deque<Waiting> waiting_;  // In the log, not applied yet; in order.
  uint64_t waiting_bytes_ = 0;   // Of both.
  std::deque<Reading> readings_;
  uint64_t leads_in_ = 0;  // The term; 0: it does not lead.
  uint64_t snapshot_index_ = 0;
  std::optional<uint64_t> snapshot_behind_;
  int snapshots_held_ = 0;
  bool taking_ = false;
  bool failed_ = false;
  bool closing_ = false;
  bool removed_ = false;
  bool set_back_ = false;
  raft::Reaches reaches_;
  raft::Forks forks_{hooks_.span_at};
  uint64_t appends_ = 0;
  LogMetrics counted_;  // What is counted here; the rest is looked up.
  raft::MemberId leader_ = raft::kNobody;
  Instant leads_since_{};
  std::optional<TimerId> timer_;
  Instant timer_at_ = Instant::max();
  Instant space_checked_at_{};
  Result<DiskSpace> space_{};
  Notifier work_;
  Notifier changed_;
  Notifier stepped_;
  TaskGroup tasks_;
};

class RaftNode::Hold {
 public:
  explicit Hold(RaftNode* node) : node_(node) { ++node->snapshots_held_; }
  Hold(Hold&& other) noexcept : node_(std::exchange(other.node_, nullptr)) {}
  Hold& operator=(Hold&&) = delete;
  ~Hold() {
    if (node_ && --node_->snapshots_held_ == 0) node_->work_.notify_all();
  }

 private:
  RaftNode* node_;
};

}  // namespace understudy
