// Makes a returning or new half equal to the acting primary: compares digests of
// partitions, then of files (queued_differences.h), sets aside what diverged, and queues the rest as jobs.
// Costs what differs. A failure anywhere only means starting it again.
//
// What only the returning half has goes to the acting primary before it is set aside (nm/replication/rescue.h).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/compare_halves.h"
#include "nm/core/filling_order.h"
#include "nm/replication/backlog.h"
#include "nm/replication/replication_worker.h"
#include "nm/replication/rescue.h"
#include "nm/replication/unfit_files.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct ResyncProgress {
  bool compared = false;     // What only the target had has come back, but for big files.
  uint64_t files_total = 0;  // Jobs queued by the comparison and before it.
  uint64_t files_left = 0;
  uint64_t bytes_total = 0;  // About: of a file that only the comparison found, all of it.
  uint64_t bytes_left = 0;
  Instant began{};           // When the jobs' turn came.
  // At the pace of files or of bytes since it began, whichever says more; nothing before either moved.
  std::optional<Duration> time_left(Instant now) const;
};

class Resync {
 public:
  using HeldBack = ReplicationWorker::HeldBack;

  // All pointers outlive it. `told`: events of versions that attempts before this one could not set aside.
  Resync(Env& env, std::string target, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
         Rescue::WorkerOf worker_of, std::set<std::string>* told);

  // Before run(). What only the target has and cannot read then ends it with UNAVAILABLE, and met_damage().
  void wait_for_disk() { damage_may_pass_ = true; }
  bool met_damage() const { return damage_.has_value(); }
  // The file for which a disk had no room, if that is why it ended.
  FileId no_room() const { return not_set_aside_ != kNoFile ? not_set_aside_ : rescue_.no_room(); }
  // After such an end. While it lives, the target goes on getting the files that were compared. nullptr: it gets none.
  std::unique_ptr<HeldBack> take_held_back() { return std::move(held_back_); }
  // Before run(). What only the target has of files that stood still at the source is not rescued, and stays in its line.
  void leave_in_place() { leaves_ = true; }
  // Those files. If there are any, the target is in sync only as the acting primary, and gets no versions of them while this lives.
  const std::set<FileId>& left() const { return left_; }
  // How many files the target still lacks when run() has ended well (unfit_files.h).
  size_t unfit() const { return unfit_.size(); }

  // OK: every version announced when the comparison ended is confirmed by the target.
  Task<Status> run();
  // For that start of the target only jobs are left.
  bool is_filling(Incarnation incarnation) const;
  const ResyncProgress& progress() const { return progress_; }

 private:
  Task<Status> settle(std::string source);
  Task<Status> compare(std::string source);
  bool is_forgotten(FileId id) const;
  Task<Status> queue_never_had();
  bool may_be_left(FileId id, const HalfView& source, const HalfView& target, const HalvesPlan& plan);
  Status check_goes_on();
  // What the catalogue has of a file that a half has listed.
  struct InLog {
    std::optional<Node> node;
    std::optional<Job> job;  // For the target.
  };
  bool is_another_pairs(FileId id, PairId pair, const InLog& in_log);
  Task<Status> compare_partitions(std::string source, std::vector<uint32_t> partitions);
  using Listed = std::map<uint64_t, wire::FileDigest>;
  // Big files that are to be rescued wait for all others, and then hold none of them up.
  enum class BigOnes : bool { kLast, kNow };
  // Both outlive it.
  Task<Status> compare_listed(std::string source, const Listed* here, const Listed* there, BigOnes big_ones);
  uint64_t bytes_to_rescue(FileId file, Version newest) const;
  Task<Status> undelete_at_source(std::string source, std::vector<FileId> files);
  std::optional<Rescue::Ahead> lost_of_deleted(FileId id, const HalfView& source, const HalfView& target) const;
  Task<Status> keep_for_undelete(std::string source, std::vector<Rescue::Ahead> files);
  Task<Status> bring_back(std::string source, std::vector<Rescue::Ahead> files);
  Task<void> bring_one_back(std::string source, Rescue::Ahead file, std::unique_ptr<LineWindow::Share> share, Status* reached);
  Task<Status> set_aside(std::string source, wire::SetAsideRequest aside, std::map<uint64_t, wire::SetAsideDone> diverged);
  void sum_up_rescued(wire::Command* command);
  Status check_compared(const std::string& source) const;
  Task<Status> until_jobs_done(std::string source, Backlog backlog);

  Env& env_;
  std::string target_;
  Incarnation incarnation_ = 0;  // Of the target, when the comparison began.
  Epoch epoch_ = kNoEpoch;       // Of the pair, then.
  uint64_t doubts_ = 0;          // Of the worker, then.
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  ReplicationWorker* worker_;
  ResyncProgress progress_;
  Rescue::WorkerOf worker_of_;
  Rescue rescue_;
  Listed last_here_, last_there_;  // The big ones, at the source and at the target.
  FillingOrder never_had_;
  bool leaves_ = false;
  std::set<FileId> left_;
  std::unique_ptr<HeldBack> held_back_;
  UnfitFiles unfit_files_{target_, catalogue_, links_, worker_};
  std::set<FileId> unfit_;
  FileId not_set_aside_ = kNoFile;
  std::set<std::string>* told_;
  bool damage_may_pass_ = false;
  bool filling_ = false;
  std::optional<std::string> damage_;
  std::set<FileId> keep_less_;  // Their heads went further back than planned, and no job says so yet.
  uint64_t rescues_ = 0;  // Versions that came back.
  LineWindow rescued_{env_, LineBudget::among_servers(2 << 20)};
};

}  // namespace understudy
