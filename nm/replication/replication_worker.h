// Brings one server's jobs to it: versions fetched from the acting primary, names
// from the catalogue, many small jobs in one call, big versions chunk by chunk.
//
// One worker for each server of the cluster. It takes jobs in order of queueing;
// jobs of different objects are independent, so a few batches are under way at
// once, small jobs pass big ones, contents pass deletions, and those of a WAIT pass the queue. A job ends by JobsDone in the log;
// until then it is done again after any failure, which its target answers with "already". worker_versions.cc has the way of the versions.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/byte_rate.h"
#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/part_carrier.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/awaited_jobs.h"
#include "nm/core/batch_length.h"
#include "nm/core/refused_jobs.h"
#include "nm/replication/aside_teller.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class HintDelivery;
struct Job;
struct Lag;
struct Server;

class ReplicationWorker {
 public:
  using WorkerOf = std::function<ReplicationWorker*(const std::string& server)>;
  // It may have lost versions that it had, and is not told to serve.
  using MayHaveLost = std::function<bool(const Server& server)>;

  // All pointers outlive the worker.
  ReplicationWorker(Env& env, std::string target, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                    HintDelivery* delivery, WorkerOf worker_of, MayHaveLost may_have_lost, bool direct);

  // Until destroyed.
  Task<void> run();
  // Jobs were queued, a server came or went, an epoch began.
  void wake();
  // Paused while a resync sets the target's heads: no batch starts; idle() says that none is under way.
  void pause(bool paused);
  Task<void> idle();
  // A sync write waits for that file's job, which is to pass the queue.
  void hurry(FileId file);
  // So does a WAIT for these, and for so much in all.
  void let_pass(const std::vector<Job>& jobs, const Lag& all);
  HintDelivery* hints() const { return delivery_; }
  // Something of that partition is on its way to the target.
  bool carries(uint32_t partition) const {
    auto first = under_way_.lower_bound(FileId{uint64_t{partition} << kPartitionShift});
    return first != under_way_.end() && partition_of(first->first) == partition;
  }
  // Speaks when some of its jobs have ended, or a batch has.
  Notifier& jobs_ended() { return finished_; }
  // A target that is not in sync gets no versions before its heads were compared: what
  // only it has would be in their way.
  void set_compared(bool compared) {
    compared_ = compared;
    rest_compared_ = false;
    doubts_ += !compared;
  }
  // How often it had to be compared anew.
  uint64_t doubts() const { return doubts_; }
  // All was compared but these files: it gets the versions of the others, while this lives and no later one does.
  class HeldBack {
   public:
    HeldBack(ReplicationWorker* worker, std::set<FileId> files) : worker_(worker) {
      worker_->holder_ = this;
      worker_->hold_back(std::move(files));
    }
    HeldBack(const HeldBack&) = delete;
    HeldBack& operator=(const HeldBack&) = delete;
    ~HeldBack() {
      if (worker_->holder_ != this) return;
      worker_->holder_ = nullptr;
      worker_->hold_back({});
    }

   private:
    ReplicationWorker* worker_;
  };
  bool holds_back() const { return !held_back_.empty(); }
  // Versions of one of them are queued.
  bool holds_versions_back() const { return holds_versions_back_; }
  bool is_compared() const { return compared_; }
  bool may_have_lost(const std::string& source) const;
  // Why bytes go through here although the path is direct; empty: they do not.
  const std::string& relayed_why() const { return relayed_why_; }
  // What it did not take, and is offered again later.
  const RefusedJobs& refused() const { return refused_; }
  // Some hundreds at most of those that are not offered again yet.
  std::vector<Job> waiting_for_room() const;
  // It has more bytes than a batch ever has.
  static bool is_big_job(const Job& job);
  // Chunks that the target got of jobs that are yet to end.
  uint64_t carried_bytes() const;
  // While the target is not in sync, it gets so many bytes a second; 0: as many as it takes.
  void set_resync_rate(uint64_t bytes_per_s) { resync_rate_.set(bytes_per_s); }
  // The chunks of a version that the target lacks, from the source.
  Task<Status> carry_big(std::string source, wire::VersionRecord version);
  // The same for a sync write: --resync-rate does not hold its file back meanwhile.
  Task<Status> carry_awaited(std::string source, wire::VersionRecord version);
  const LineWindow* line() const { return &chunks_; }  // That carry_big() uses.

 private:
  static constexpr uint64_t kBatchBytes = 4 << 20;
  static constexpr uint64_t kSmallJobBytes = 1 << 20;
  // With their chunks. Each batch leaves a long line idle for some round trips.
  static constexpr LineBudget kJobBytes{kBatchBytes, kBatchBytes, 16 << 20, std::chrono::seconds(1)};

  // Batches that take their jobs by one rule.
  struct Intake {
    bool may_find_more() const { return woken || after != 0; }
    uint64_t job_bytes_min;
    uint64_t job_bytes_max;
    uint64_t looked = 0;  // At the queue: they take turns.
    size_t batches = 0;  // Under way.
    bool woken = false;
    // A look through the queue that takes several turns goes on behind `after`. 0: the next begins with the first job.
    uint64_t after = 0;
    uint64_t upto = 0;
    std::optional<AwaitedJobs> awaited{};  // It takes these, and does not read the queue.
  };
  void hold_back(std::set<FileId> files);
  Intake* intake_to_fill();
  std::vector<Job> take_batch(Intake* intake);
  std::vector<Job> take_promised();
  std::vector<Job> take_awaited(Intake* intake);
  std::vector<Job> take_contents();
  bool may_pass(FileId object) const;
  Task<void> rest_from_promised();
  std::string acting_half() const;
  Duration shortest_trip(const std::string& server) const;
  std::vector<Job> without_hopeless(std::vector<Job> jobs);
  Task<void> carry(Intake* intake, std::vector<Job> jobs);
  // To the part that was carried, so that whoever waits for later versions goes on waiting.
  static void cut_job(Job* job, Version upto, const wire::FetchedPart& part);
  wire::FetchItem as_item(const Job& job) const;
  bool is_limited() const;
  // `rest`: those of a batch whose versions pushes were bringing.
  Task<bool> carry_versions(std::string source, std::vector<Job> jobs, bool rest = false);
  void note_long(FileId file);
  // Of a job whose first part has arrived. `ends` outlives it.
  Task<void> carry_rest(PartEnds* ends, Job job, RestInParts parts);
  // `doubts`: as they were when the first part was asked for.
  bool goes_on_in_parts(uint64_t doubts) const;
  Task<bool> pull_versions(std::string source, std::vector<Job> jobs, bool* unreachable);
  Task<Result<std::vector<Job>>> carry_hinted(std::vector<Job> jobs);
  Task<std::vector<Job>> without_needed_copies(std::vector<Job> jobs);
  Task<Status> carry_names(std::vector<Job> jobs);
  class Receiving;
  Task<Status> remove_at_primary(Job job);
  // `all_ended` outlives it.
  Task<void> end_at_primary(Job job, bool* all_ended);
  Task<Status> set_aside(std::string source, FileId file, Version keep, Version head);
  Task<void> repair_all(std::string source, std::vector<Job> jobs);
  Task<void> repair(std::string source, Job job);
  RefusedJobs::Attempt attempt() const;
  void refuse(const Job& job, const std::string& why, RefusedJobs::Attempt attempt);
  Task<void> offer_again(wire::Command told);
  static wire::JobDone as_done(const Job& job);
  void done(const Job& job, bool partial = false);
  void confirm(uint64_t lsn);
  Task<void> commit_done();
  // Waits until `bytes` more may go to a target that is not in sync.
  Task<void> pace(uint64_t bytes);
  bool hints_are_urgent() const;
  Task<void> pace_hint(FileId file, uint64_t bytes);

  Env& env_;
  std::string target_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  AsideTeller aside_{catalogue_, proposer_, links_};
  HintDelivery* delivery_;
  WorkerOf worker_of_;
  MayHaveLost may_have_lost_;
  bool direct_;              // The target fetches from the source itself,
  Instant relay_until_{};    // unless it could not a moment ago.
  std::string relayed_why_;
  Notifier changed_;
  Notifier finished_;
  Intake in_order_;
  std::array<Intake, 3> passing_;
  std::array<Intake, 2> of_waits_;  // For little, and for much.
  std::set<FileId> going_first_;    // The batch of those for little.
  // While all batches in order are full of deletions and names, small contents pass: these are on one half alone.
  Intake contents_;
  size_t without_contents_ = 0;  // Such batches.
  uint64_t contents_seen_ = 0;   // Each job is looked at once.
  Intake promised_{0, UINT64_MAX};  // Sync writers need the room of these hints before a long filling ends.
  bool promised_rest_ = false;
  std::set<FileId> hurried_;  // They go with those.
  uint64_t looks_ = 0;
  // The sizes of those in order that consist of one job with more bytes than a batch ever has.
  std::multiset<uint64_t> big_batches_;
  int paused_ = 0;  // By so many.
  bool compared_ = false;
  bool rest_compared_ = false;
  uint64_t doubts_ = 0;
  std::set<FileId> held_back_;
  const HeldBack* holder_ = nullptr;
  bool holds_versions_back_ = false;
  ByteRate resync_rate_;
  // Objects in a batch, until their JobsDone is committed, with the bytes of the chunks that were carried.
  std::map<FileId, uint64_t> under_way_;
  std::vector<wire::JobDone> done_;
  // How far the target's log was durable at its last answer.
  struct Confirmed {
    uint64_t incarnation = 0;
    uint64_t lsn = 0;
  } confirmed_;
  RefusedJobs refused_;
  // The target lacked more than was enclosed. It is asked what it lacks, until a job of that file gets on.
  std::set<FileId> lack_more_;
  // It has filled a FETCH by itself, and has more. It gets a batch of its own, in which its parts go several at once. One job
  // at a time does, so that the other batch is there for all others.
  FileId long_job_ = kNoFile;
  // The big file that was refused and tried again last. They go one at a time: together none might fit.
  FileId tried_again_ = kNoFile;
  LineWindow chunks_;
  LineBudget batch_;      // Of one FETCH.
  LineBudget job_bytes_;  // Of the jobs of one batch.
  BatchLength batch_length_;
  std::map<uint64_t, std::weak_ptr<Semaphore>> big_files_;  // Those whose chunks are being carried.
  std::map<FileId, std::weak_ptr<Unit>> awaited_;  // By sync writes.
  TaskGroup tasks_;
};

}  // namespace understudy
