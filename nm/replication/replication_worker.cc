#include "nm/replication/replication_worker.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/disk_marks.h"
#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/core/told_space.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/lost_versions.h"
#include "nm/replication/old_copies.h"
#include "nm/replication/purge_jobs.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/rescue.h"
#include "nm/servers/server_calls.h"
#include "common/wire/durability.pb.h"

namespace understudy {
namespace {

constexpr uint32_t kJobsInBatch = BatchLength::kShortest;
constexpr size_t kBatchesAtOnce = 2;
// While each of them is busy with a file that is so many times as big, the jobs of each class of size have a batch of their own.
constexpr uint64_t kPassedTimes = 4;
constexpr uint64_t kMiddleJobBytes = 16 << 20, kLargeJobBytes = 256 << 20;
constexpr uint64_t kBytesOfAJob = 4 << 10;  // One without a content takes about as long.
// Jobs that cannot be carried now are passed over, so many pages in one turn.
constexpr int kPagesInTurn = 4;
constexpr auto kRestBehindPages = std::chrono::milliseconds(10);
constexpr size_t kRefusedInTurn = 4096;
constexpr auto kPromisedEvery = std::chrono::seconds(1);
constexpr auto kRetryAfter = std::chrono::milliseconds(200);

bool is_big_batch(const std::vector<Job>& jobs) { return ReplicationWorker::is_big_job(jobs.front()); }

bool brings_content(const Job& job) { return job.to && job.kind != JobKind::kDelete; }

bool is_full_without_contents(const std::vector<Job>& jobs) { return jobs.size() >= kJobsInBatch && std::ranges::none_of(jobs, brings_content); }

Version tombstone_of(const Job& job) { return job.kind == JobKind::kDelete ? job.to : Version{}; }

}  // namespace

ReplicationWorker::ReplicationWorker(Env& env, std::string target, Catalogue* catalogue, Proposer* proposer,
                                     ServerLinks* links, HintDelivery* delivery, WorkerOf worker_of, MayHaveLost may_have_lost, bool direct)
    : env_(env),
      target_(std::move(target)),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      delivery_(delivery),
      worker_of_(std::move(worker_of)),
      may_have_lost_(std::move(may_have_lost)),
      direct_(direct),
      changed_(env.executor),
      finished_(env.executor),
      in_order_{0, UINT64_MAX},
      passing_{{{0, kSmallJobBytes}, {kSmallJobBytes + 1, kMiddleJobBytes}, {kMiddleJobBytes + 1, kLargeJobBytes}}},
      of_waits_{{{.job_bytes_min = 0, .job_bytes_max = kMiddleJobBytes, .awaited = AwaitedJobs()},
                 {.job_bytes_min = 0, .job_bytes_max = UINT64_MAX, .awaited = AwaitedJobs()}}},
      contents_{0, kMiddleJobBytes},
      resync_rate_(env),
      chunks_(env, LineBudget::among_servers(UINT64_MAX)),
      batch_(LineBudget::among_servers(kBatchBytes)),
      job_bytes_(kJobBytes),
      tasks_(env.executor) {}

bool ReplicationWorker::is_big_job(const Job& job) { return job.bytes > kJobBytes.bytes_max; }

void ReplicationWorker::wake() {
  in_order_.woken = promised_.woken = contents_.woken = true;
  for (Intake& intake : passing_) intake.woken = true;
  changed_.notify_all();
}

void ReplicationWorker::hurry(FileId file) {
  hurried_.insert(file);
  wake();
}

void ReplicationWorker::let_pass(const std::vector<Job>& jobs, const Lag& all) {
  const uint64_t bytes = all.bytes + all.jobs * kBytesOfAJob;
  AwaitedJobs& awaited = *of_waits_[bytes > kMiddleJobBytes].awaited;
  for (const Job& job : jobs) {
    if (may_pass(job.object)) awaited.add(job.object, job.sequence, bytes);
  }
  changed_.notify_all();
}

bool ReplicationWorker::may_pass(FileId object) const {
  return !under_way_.contains(object) && !refused_.has(object) && !held_back_.contains(object);
}

void ReplicationWorker::pause(bool paused) {
  paused_ += paused ? 1 : -1;
  if (paused_ == 0) wake();
}

void ReplicationWorker::hold_back(std::set<FileId> files) {
  held_back_ = std::move(files);
  rest_compared_ = !held_back_.empty();
  holds_versions_back_ = false;
  wake();
}

Task<void> ReplicationWorker::idle() {
  const auto is_busy = [](const Intake& intake) { return intake.batches > 0; };
  while (is_busy(in_order_) || is_busy(promised_) || is_busy(contents_) || std::ranges::any_of(passing_, is_busy) ||
         std::ranges::any_of(of_waits_, is_busy)) {
    auto finished = finished_.wait();
    co_await finished;
  }
}

// nullptr: no batch is to be begun now.
ReplicationWorker::Intake* ReplicationWorker::intake_to_fill() {
  if (paused_ > 0 || !links_->peer(target_)) return nullptr;
  if (in_order_.batches < kBatchesAtOnce) return in_order_.may_find_more() ? &in_order_ : nullptr;
  if (compared_ && promised_.batches == 0 && promised_.woken && !promised_rest_) return &promised_;
  for (Intake& intake : of_waits_) {
    if (intake.batches == 0 && !intake.awaited->empty()) return &intake;
  }
  if (without_contents_ == kBatchesAtOnce && contents_.batches == 0 && contents_.may_find_more()) return &contents_;
  if (big_batches_.size() < kBatchesAtOnce) return nullptr;
  Intake* best = nullptr;
  for (Intake& intake : passing_) {
    if (intake.batches > 0 || !intake.may_find_more() || intake.job_bytes_max * kPassedTimes > *big_batches_.begin()) continue;
    if (best == nullptr || intake.looked < best->looked) best = &intake;
  }
  return best;
}

Task<void> ReplicationWorker::run() {
  while (true) {
    Intake* intake = intake_to_fill();
    if (intake == nullptr) {
      auto changed = changed_.wait();
      co_await changed;
      continue;
    }
    intake->looked = ++looks_;
    if (intake->after == 0) {
      intake->woken = false;
      intake->upto = catalogue_->last_job_sequence();
    }
    std::vector<Job> batch = intake == &promised_   ? take_promised()
                             : intake == &contents_ ? take_contents()
                             : intake->awaited      ? take_awaited(intake)
                                                    : take_batch(intake);
    if (intake->after >= intake->upto) intake->after = 0;
    if (batch.empty()) {
      if (intake->after != 0) co_await sleep_for(env_, kRestBehindPages);
      continue;
    }
    for (const Job& job : batch) {
      under_way_.emplace(job.object, 0);
      if (intake == &of_waits_.front()) going_first_.insert(job.object);
    }
    if (is_big_batch(batch) && refused_.has(batch.front().object)) tried_again_ = batch.front().object;
    ++intake->batches;
    if (intake == &in_order_ && is_big_batch(batch)) big_batches_.insert(batch.front().bytes);
    without_contents_ += intake == &in_order_ && is_full_without_contents(batch);
    intake->woken = true;  // There may be more behind this batch.
    tasks_.spawn(carry(intake, std::move(batch)));
  }
}

// The next jobs in order that no batch has, marked as under way by the caller.
std::vector<Job> ReplicationWorker::take_batch(Intake* intake) {
  std::vector<Job> batch;
  uint64_t after = std::exchange(intake->after, 0);
  const bool goes_on = after != 0;
  const Server* server = catalogue_->server(target_);
  if (server == nullptr) return batch;
  bool target_acts = acting_half() == target_;
  bool names_only = !server->in_sync && !compared_ && !rest_compared_;
  // It is not compared before it has room for its hints. Of a file that cannot be undeleted nothing is to be rescued.
  const bool purges_too = names_only && !target_acts && !delivery_->waits_for(target_).empty();
  auto makes_room = [&](const Job& job) { return purges_too && job.kind == JobKind::kDelete && !catalogue_->deleted_node(job.object); };
  const RefusedJobs::Attempt now = attempt();
  const uint32_t length = batch_length_.jobs_max();
  uint64_t bytes = 0;
  for (int pages = 0; pages < kPagesInTurn; ++pages) {
    // Only the other half has the versions, and its return settles them; or the target is
    // yet to be compared. There may be a million such jobs, and they are not looked at.
    std::vector<Job> page = (names_only && !purges_too) || target_acts ? catalogue_->jobs_of_names(server->id, after, length)
                                                                       : catalogue_->jobs(server->id, after, length);
    if (page.empty()) return batch;
    after = page.back().sequence;
    for (Job& job : page) {
      if (job.bytes < intake->job_bytes_min || job.bytes > intake->job_bytes_max || under_way_.contains(job.object)) continue;
      const bool is_held = job.to && held_back_.contains(job.object);
      const bool is_refused = refused_.is_waiting(job.object, now.began, now.room, tombstone_of(job)) ||
                              (is_big_job(job) && refused_.has(job.object) && under_way_.contains(tried_again_));
      holds_versions_back_ |= is_held;
      if ((is_held || is_refused) && (job.kind == JobKind::kDelete || is_old_copy(job))) continue;
      const bool takes_none = names_only || (target_acts && job.kind != JobKind::kDelete);
      if (job.to && (is_held || is_refused || (takes_none && !makes_room(job)))) {
        // The row stays; the name that goes with it can be brought.
        if (job.meta_version == 0) continue;
        job.to = Version{};
        job.bytes = 0;
      }
      const bool is_too_much = bytes + job.bytes > std::min(job_bytes_.bytes, intake->job_bytes_max) || batch.size() == length;
      if (!batch.empty() && (is_too_much || job.object == long_job_ || batch.front().object == long_job_)) {
        if (goes_on) intake->after = batch.back().sequence;
        return batch;
      }
      bytes += job.bytes;
      batch.push_back(std::move(job));
    }
  }
  intake->after = after;
  return batch;
}

// A job that is hurried, else those that promised hints have all of, the newest first.
std::vector<Job> ReplicationWorker::take_promised() {
  std::vector<Job> batch;
  const Server* server = catalogue_->server(target_);
  if (server == nullptr || acting_half() == target_) return batch;
  while (!hurried_.empty()) {
    const auto job = catalogue_->job(server->id, hurried_.extract(hurried_.begin()).value());
    if (job && may_pass(job->object)) return {*job};
  }
  const uint64_t hints = catalogue_->hint_totals(server->id).sync_hints;
  if (hints == 0) return batch;
  uint64_t bytes = 0;
  for (const Hint& hint : catalogue_->newest_promised(server->id, static_cast<uint32_t>(std::min<uint64_t>(hints, kJobsInBatch)))) {
    const auto job = catalogue_->job(server->id, hint.object);
    if (!job || job->to != hint.version || !may_pass(job->object)) continue;
    if (!batch.empty() && bytes + job->bytes > job_bytes_.bytes) return batch;
    bytes += job->bytes;
    batch.push_back(*job);
  }
  // To find them may lead past many other hints.
  if (batch.size() < kJobsInBatch / 2) tasks_.spawn(rest_from_promised());
  return batch;
}

// No WAIT ends before the target is in sync.
std::vector<Job> ReplicationWorker::take_awaited(Intake* intake) {
  std::vector<Job> batch;
  const Server* server = catalogue_->server(target_);
  const bool takes_any = server != nullptr && server->in_sync && acting_half() != target_;
  std::set<FileId> taken;
  uint64_t bytes = 0;
  for (AwaitedJobs& awaited = *intake->awaited; !awaited.empty(); awaited.drop_first()) {
    const FileId object = awaited.first();
    const auto job = takes_any && may_pass(object) && !taken.contains(object) ? catalogue_->job(server->id, object) : std::nullopt;
    if (!job || job->bytes > intake->job_bytes_max) continue;
    if (!batch.empty() && (bytes + job->bytes > kBatchBytes || batch.size() == kJobsInBatch)) break;
    taken.insert(object);
    bytes += job->bytes;
    batch.push_back(*job);
  }
  return batch;
}

std::vector<Job> ReplicationWorker::take_contents() {
  std::vector<Job> batch;
  contents_.after = 0;
  const Server* server = catalogue_->server(target_);
  if (server == nullptr || !server->in_sync || acting_half() == target_) return batch;
  // They may need the room that the deletions make.
  if (const auto room = links_->room(target_); room.out_of_inodes || room.free_bytes < kContentLeavesFree + catalogue_->lag(server->id).bytes)
    return batch;
  uint64_t bytes = 0;
  for (int pages = 0; pages < kPagesInTurn; ++pages) {
    const std::vector<Job> page = catalogue_->jobs(server->id, contents_seen_, kJobsInBatch);
    if (page.empty()) return batch;
    for (const Job& job : page) {
      if (brings_content(job) && job.bytes <= contents_.job_bytes_max && may_pass(job.object)) {
        if (!batch.empty() && (bytes + job.bytes > kBatchBytes || batch.size() == kJobsInBatch)) return batch;
        bytes += job.bytes;
        batch.push_back(job);
      }
      contents_seen_ = job.sequence;
    }
  }
  contents_.after = contents_seen_;
  return batch;
}

Task<void> ReplicationWorker::rest_from_promised() {
  promised_rest_ = true;
  co_await sleep_for(env_, kPromisedEvery);
  promised_rest_ = false;
  changed_.notify_all();
}

std::vector<Job> ReplicationWorker::waiting_for_room() const {
  std::vector<Job> waiting;
  const Server* server = catalogue_->server(target_);
  const RefusedJobs::Attempt now = attempt();
  for (const FileId object : refused_.objects(kNoFile, kJobsInBatch)) {
    const auto job = server == nullptr ? std::nullopt : catalogue_->job(server->id, object);
    if (job && refused_.is_waiting(object, now.began, now.room, tombstone_of(*job))) waiting.push_back(*job);
  }
  return waiting;
}

uint64_t ReplicationWorker::carried_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [object, carried] : under_way_) bytes += carried;
  return bytes;
}

bool ReplicationWorker::may_have_lost(const std::string& source) const {
  const Server* server = catalogue_->server(source);
  return server != nullptr && may_have_lost_(*server);
}

std::string ReplicationWorker::acting_half() const {
  const Server* acting = catalogue_->half(target_).acting;
  return acting == nullptr ? "" : acting->name;
}

Duration ReplicationWorker::shortest_trip(const std::string& server) const {
  const auto peer = links_->peer(server);
  return peer ? peer->shortest_trip() : Duration{};
}

// The jobs that can go on. An old copy that has to wait is in no other job's way.
Task<std::vector<Job>> ReplicationWorker::without_needed_copies(std::vector<Job> jobs) {
  Rescue rescue(&env_.executor, target_, catalogue_, proposer_, links_, worker_of_);
  std::vector<Job> rest;
  for (const Job& job : jobs) {
    const RefusedJobs::Attempt began = attempt();
    Status kept;
    if (is_old_copy(job)) kept = co_await keep_what_diverged(&rescue, catalogue_, proposer_, links_, target_, job);
    if (kept) {
      rest.push_back(job);
    } else {
      refuse(job, kept.error().message, began);
    }
  }
  co_return rest;
}

// A target that has refused something, and says that it is full, is not sent the rest of the queue in vain.
std::vector<Job> ReplicationWorker::without_hopeless(std::vector<Job> jobs) {
  const ServerLink* link = links_->find(target_);
  if (refused_.size() == 0 || link == nullptr || !refuses_content(link->last_heartbeat)) return jobs;
  std::erase_if(jobs, [this](const Job& job) {
    // A big one may have chunks there, which go when it is refused.
    const bool hopeless = job.kind != JobKind::kDelete && (!is_big_job(job) || refused_.has(job.object));
    if (hopeless) refuse(job, refused_.why(), attempt());
    return hopeless;
  });
  return jobs;
}

Task<void> ReplicationWorker::carry(Intake* intake, std::vector<Job> jobs) {
  std::vector<Job> possible;
  const bool has_old_copies = std::ranges::any_of(jobs, is_old_copy);
  if (has_old_copies) possible = co_await without_needed_copies(jobs);
  const std::vector<Job>& going = has_old_copies ? possible : jobs;
  std::string source = acting_half();
  std::vector<Job> names, versions;
  std::vector<FileId> old_copies;
  const Instant began = env_.clock.now();
  uint64_t bytes = 0;
  for (const Job& job : going) {
    bytes += job.bytes;
    if (is_old_copy(job)) old_copies.push_back(job.object);
    if (job.meta_version != 0 && (!is_old_copy(job) || catalogue_->node(job.object))) names.push_back(job);
    if (job.to) versions.push_back(job);
  }
  bool ok = old_copies.empty() || co_await drop_old_copies(catalogue_, links_, target_, std::move(old_copies));
  if (ok && !names.empty()) ok = (co_await carry_names(std::move(names))).has_value();
  if (ok && source == target_) {
    // What the log says is gone is gone here too, also if only the other half knew.
    TaskGroup removing(env_.executor);
    for (const Job& job : versions) {
      // The others were taken before it came to act, and tell what it lacks.
      if (job.kind == JobKind::kDelete) removing.spawn(end_at_primary(job, &ok));
    }
    co_await removing.join();
  } else if (ok && !versions.empty()) {
    auto rest = co_await carry_hinted(without_hopeless(versions));
    if (rest) rest = without_hopeless(*std::move(rest));
    ok = rest.has_value() && (rest->empty() || co_await carry_versions(source, *rest));
  }
  if (ok) {
    for (const Job& job : going) {
      // One whose versions wait keeps its place in the queue.
      if (!job.to) done(job, /*partial=*/refused_.has(job.object) || held_back_.contains(job.object));
    }
  }
  if (intake == &in_order_) job_bytes_.carried(bytes, env_.clock.now() - began, ok && bytes > job_bytes_.bytes / 4);
  if (intake == &in_order_ && ok) batch_length_.carried(jobs.size(), env_.clock.now() - began, shortest_trip(source) + shortest_trip(target_));
  co_await commit_done();
  for (const Job& job : jobs) under_way_.erase(job.object);
  if (intake == &of_waits_.front()) going_first_.clear();
  if (!ok) {
    // A half went away, or refused: its return wakes us too.
    auto pause = sleep_for(env_, kRetryAfter);
    co_await pause;
  }
  --intake->batches;
  if (intake == &in_order_ && is_big_batch(jobs)) big_batches_.erase(big_batches_.find(jobs.front().bytes));
  without_contents_ -= intake == &in_order_ && is_full_without_contents(jobs);
  finished_.notify_all();
  wake();
}

wire::JobDone ReplicationWorker::as_done(const Job& job) {
  wire::JobDone item;
  item.set_object_id(number(job.object));
  *item.mutable_to() = to_wire(job.to);
  item.set_meta_version(job.meta_version);
  item.set_newest_lsn(number(job.newest_lsn));
  item.set_bytes(job.bytes);
  return item;
}

void ReplicationWorker::done(const Job& job, bool partial) {
  if (job.to) refused_.taken(job.object);
  if (job.to) lack_more_.erase(job.object);
  if (job.to && !partial && job.object == long_job_) long_job_ = kNoFile;
  done_.push_back(as_done(job));
  done_.back().set_partial(partial);
}

void ReplicationWorker::confirm(uint64_t lsn) {
  if (const Server* server = catalogue_->server(target_)) confirmed_ = {server->incarnation, lsn};
}

Task<void> ReplicationWorker::commit_done() {
  if (done_.empty()) co_return;
  wire::Command command;
  auto* jobs_done = command.mutable_jobs_done();
  jobs_done->set_target(target_);
  // After another start it may have another disk.
  const Confirmed confirmed = std::exchange(confirmed_, {});
  const Server* server = catalogue_->server(target_);
  if (server != nullptr && server->incarnation == confirmed.incarnation) jobs_done->set_confirmed_lsn(confirmed.lsn);
  for (auto& item : done_) *jobs_done->add_items() = std::move(item);
  done_.clear();
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) log_warning("jobs of " + target_ + " not ended: " + outcome.error().to_string());
  finished_.notify_all();
  // They will be carried again.
  if (!outcome && outcome.error().code == Code::kNoSpace) co_await sleep_for(env_, std::chrono::seconds(1));
}

bool ReplicationWorker::is_limited() const {
  const Server* server = catalogue_->server(target_);
  return server != nullptr && !server->in_sync && resync_rate_.limited();
}

Task<void> ReplicationWorker::pace(uint64_t bytes) {
  if (is_limited()) co_await resync_rate_.take(bytes);
}

// A hint goes on when the acting primary fails, and whoever is to make the target act then waits for its end. Promised
// hints stand behind it, and sync writers add to them until they are refused.
bool ReplicationWorker::hints_are_urgent() const {
  const Server* server = catalogue_->server(target_);
  return paused_ > 0 || !links_->peer(acting_half()) || server == nullptr || catalogue_->hint_totals(server->id).sync_hints > 0;
}

Task<void> ReplicationWorker::pace_hint(FileId file, uint64_t bytes) {
  constexpr uint64_t kStep = 64 << 10;  // No wait is long.
  for (uint64_t at = 0; at < bytes && resync_rate_.limited() && !hints_are_urgent(); at += kStep) co_await pace(std::min(kStep, bytes - at));
  if (auto carried = under_way_.find(file); carried != under_way_.end()) carried->second += bytes;
}

Task<Status> ReplicationWorker::carry_names(std::vector<Job> jobs) {
  for (auto job = jobs.begin(); job != jobs.end();) {
    const auto [server, pair, partner, acting] = catalogue_->half(target_);
    if (pair == nullptr) co_return fail(Code::kUnavailable, target_ + " is unknown");
    wire::ApplyRequest request;
    request.set_epoch(number(pair->epoch));
    for (size_t bytes = 0; job != jobs.end() && bytes < kNameBytesAtOnce; ++job) {
      wire::NameRecord record;
      if (auto node = catalogue_->node(job->object)) {
        if (!keeps_name(*catalogue_, pair->id, *node)) continue;
        record = name_record(*catalogue_, *node);
      } else {
        // The name is gone: a record without a kind says so.
        record.set_object_id(number(job->object));
        record.set_meta_version(job->meta_version);
      }
      bytes += record.ByteSizeLong();
      *request.add_items()->mutable_name() = std::move(record);
    }
    if (request.items().empty()) break;
    CO_ASSIGN_OR_RETURN(const auto reply, co_await call_server<wire::ApplyReply>(links_, target_, wire::APPLY, request));
    // A copy of its folder from before these names is an old one too. A half that is being filled holds nothing by names alone.
    const Server* now = catalogue_->server(target_);
    if (now != nullptr && now->in_sync) confirm(reply.lsn());
  }
  co_return Status{};
}

Task<void> ReplicationWorker::end_at_primary(Job job, bool* all_ended) {
  const Status removed = co_await remove_at_primary(job);
  if (removed) done(job);
  *all_ended = *all_ended && removed;
}

Task<Status> ReplicationWorker::remove_at_primary(Job job) {
  const auto [server, pair, other, acting] = catalogue_->half(target_);
  if (pair == nullptr) co_return fail(Code::kUnavailable, target_ + " is unknown");
  // A comparison queues the deletion of a file that is on its way back, too.
  if (const auto node = catalogue_->node(job.object); node && node->state != NodeState::kDeleting)
    co_return node->state == NodeState::kUndeleting ? fail(Code::kUnavailable, "it is being brought back") : Status{};
  wire::DeleteFileRequest request;
  request.set_file_id(number(job.object));
  request.set_epoch(number(pair->epoch));
  request.set_deleted_at_index(catalogue_->applied_index());
  request.set_purge(is_purge(*catalogue_, job));
  std::string other_name = other == nullptr ? "" : other->name;
  auto reply = co_await call_server<wire::VersionReply>(links_, target_, wire::DELETE_FILE, request);
  if (!reply) co_return reply.error().code == Code::kNotFound ? Status{} : std::unexpected(reply.error());
  if (other_name.empty()) co_return Status{};
  // The other half deleted it once, but may have been set back behind that.
  wire::Command command;
  command.mutable_add_jobs()->set_target(other_name);
  auto* item = command.mutable_add_jobs()->add_items();
  item->set_object_id(number(job.object));
  item->set_kind(wire::JOB_DELETE);
  *item->mutable_to() = reply->version();
  auto queued = co_await proposer_->propose(std::move(command));
  if (!queued) co_return std::unexpected(queued.error());
  co_return Status{};
}

// From the hint store, what it has; the others are to be fetched.
Task<Result<std::vector<Job>>> ReplicationWorker::carry_hinted(std::vector<Job> jobs) {
  const Server* server = catalogue_->server(target_);
  if (server == nullptr || catalogue_->hint_totals(server->id).hints == 0) co_return jobs;
  auto brought = co_await delivery_->bring(target_, jobs, kNoServer, std::bind_front(&ReplicationWorker::pace_hint, this));
  if (!brought) co_return std::unexpected(brought.error());
  if (const uint64_t lsn = delivery_->confirmed_lsn(target_, *brought); lsn != 0) confirm(lsn);
  std::vector<Job> rest;
  for (size_t i = 0; i < jobs.size(); ++i) {
    const HintDelivery::Done& hinted = (*brought)[i];
    Job& job = jobs[i];
    if (hinted.upto == job.to) {
      done(job);
    } else if (!hinted.goes_on) {
      if (hinted.upto) job.from = hinted.upto;
      rest.push_back(job);
    } else if (hinted.upto) {
      cut_job(&job, hinted.upto, {});
      job.bytes = hinted.bytes;
      done(job, /*partial=*/true);
    }
  }
  co_return rest;
}

RefusedJobs::Attempt ReplicationWorker::attempt() const {
  return {env_.clock.now(), links_->room(target_)};
}

// It stays in the queue, and others go before it.
void ReplicationWorker::refuse(const Job& job, const std::string& why, RefusedJobs::Attempt attempt) {
  const bool first = refused_.size() == 0;
  attempt.tombstone = tombstone_of(job);
  attempt.small = !is_big_job(job);
  refused_.refuse(job.object, why, attempt, env_.clock.now());
  if (!first) return;
  const auto path = catalogue_->path_of(job.object);
  const std::string what = path ? printable(*path) : "a file that has no name any more";
  log_warning(target_ + " does not take " + what + ": " + why);
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("refused");
  event->set_server(target_);
  event->set_file_id(number(job.object));
  event->set_path(path ? *path : "");
  event->set_text(fmt::format("{} does not take {}, which is on its other half alone until it does: {}", target_, what, why));
  tasks_.spawn(offer_again(std::move(command)));
}

Task<void> ReplicationWorker::offer_again(wire::Command told) {
  (void)co_await proposer_->propose(std::move(told));
  uint64_t free_before = 0;
  for (FileId after = kNoFile; refused_.size() > 0;) {
    auto pause = sleep_for(env_, kRetryAfter);
    co_await pause;
    const Server* server = catalogue_->server(target_);
    const std::vector<FileId> some = refused_.objects(after, kRefusedInTurn);
    after = some.size() == kRefusedInTurn ? some.back() : kNoFile;
    for (FileId object : some) {
      if (server == nullptr || !catalogue_->job(server->id, object)) refused_.taken(object);  // Deleted meanwhile.
    }
    const uint64_t free_bytes = attempt().room.free_bytes;
    const ServerLink* link = links_->find(target_);
    if (link != nullptr && link->last_full) refused_.saw_full(link->last_full->at, link->last_full->free_bytes);
    // Then the whole queue is read.
    if (std::exchange(free_before, free_bytes) < free_bytes || after == kNoFile) wake();
  }
}

// What only the target has behind `keep`. No comparison has found it if the file was deleted on both halves then.
Task<Status> ReplicationWorker::set_aside(std::string source, FileId file, Version keep, Version head) {
  Rescue rescue(&env_.executor, target_, catalogue_, proposer_, links_, worker_of_);
  // The job does not wait for room there: the next comparison tries again.
  if (catalogue_->node(file) || catalogue_->deleted_node(file)) {
    const Status kept = co_await rescue.keep_all_beside(std::move(source), {file, keep, head, {}});
    if (!kept) log_warning("kept on " + target_ + " only: " + kept.error().to_string());
  }
  co_return co_await aside_.set_aside(target_, file, keep, head, rescue.fates());
}

// Each takes some round trips. After a failover there is one for every file that both halves have deleted by themselves.
Task<void> ReplicationWorker::repair_all(std::string source, std::vector<Job> jobs) {
  std::vector<Task<void>> tasks;
  for (const Job& job : jobs) tasks.push_back(repair(source, job));
  return side_by_side(&env_.executor, std::move(tasks));
}

// A job that does not fit what its halves hold: look at both, and queue what is
// really missing. The head of a half that is not acting goes back if it diverged.
Task<void> ReplicationWorker::repair(std::string source, Job job) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(job.object));
  // The target first: what comes to both meanwhile is then the source's, and not taken for the target's own.
  auto there = co_await call_server<wire::MemberStatReply>(links_, target_, wire::MEMBER_STAT, ask);
  if (!there) co_return;
  auto here = co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask);
  if (!here) co_return;
  // What such a source lacks is neither lost nor the target's own. The next comparison finds out.
  const Server* target = catalogue_->server(target_);
  const bool is_uncompared = target != nullptr && !target->in_sync && !compared_ && !rest_compared_;
  if (may_have_lost(source) || (is_uncompared && !is_purge(*catalogue_, job))) {
    co_await sleep_for(env_, kRetryAfter);
    co_return;
  }
  // No purge goes onto a tombstone of the target's own.
  if (is_purge(*catalogue_, job) && apart_since(half_view(*here), half_view(*there)) && there->divergent_size() == there->came_back_size()) {
    auto dropping = drop_old_copies(catalogue_, links_, target_, {job.object});
    if (!co_await dropping) co_return;
    there = co_await call_server<wire::MemberStatReply>(links_, target_, wire::MEMBER_STAT, ask);
    if (!there) co_return;
  }
  HalvesPlan plan = compare_halves(half_view(*here), half_view(*there));
  if (plan.set_aside) {
    if (!co_await set_aside(source, job.object, plan.keep, from_wire(there->head()))) co_return;
    // Without the content of what both had it has gone further back.
    const auto left = co_await call_server<wire::MemberStatReply>(links_, target_, wire::MEMBER_STAT, ask);
    if (!left) co_return;
    if (const Version head = from_wire(left->head()); head < plan.keep) {
      plan.job = true;
      plan.from = head;
      plan.to = from_wire(here->head());
    }
  }
  // Before the job ends, which is all that tells of it.
  if (job.kind != JobKind::kDelete && catalogue_->node(job.object) && lost_on_both(*here, *there, job.to)) {
    if (!co_await tell_damaged(catalogue_, proposer_, source, job, *here)) co_return;
  }
  if (!plan.job && !plan.metadata) {
    done(job);
    // Their lines stay as they are. A hint of an UNDELETE has to go onto what both have.
    const auto common = apart_since(half_view(*here), half_view(*there));
    if (common && proposer_->all_know(kLevelOfOwnTombstones)) *done_.back().mutable_apart_since() = to_wire(*common);
    co_return;
  }
  const bool same_versions = !plan.set_aside && plan.from == job.from && plan.to == job.to;
  if (same_versions && !plan.metadata) {
    // The job was right; what it needs cannot be had now (a damaged chunk, say). It
    // stays, and is tried again, but not in a circle.
    log_warning("the versions of " + std::to_string(number(job.object)) + " cannot be brought to " + target_ + " now");
    auto pause = sleep_for(env_, kRetryAfter);
    co_await pause;
    co_return;
  }
  // In one step: without a job, the target would count as having everything.
  wire::Command command;
  auto* add = command.mutable_add_jobs();
  add->set_target(target_);
  cut_job(&job, job.to, {});  // Nothing of it was carried.
  *add->add_done() = as_done(job);
  add->mutable_done(0)->set_partial(true);
  auto* fresh = add->add_items();
  fresh->set_object_id(number(job.object));
  fresh->set_kind(here->deleted() ? wire::JOB_DELETE : wire::JOB_SYNC);
  if (plan.job) {
    *fresh->mutable_from() = to_wire(plan.from);
    *fresh->mutable_to() = to_wire(plan.to);
  }
  if (plan.metadata) fresh->set_meta_version(half_view(*here).meta_version);
  (void)co_await proposer_->propose(std::move(command));
  // Only its name was added, which stays behind for as long as the versions do.
  if (same_versions) co_await sleep_for(env_, kRetryAfter);
}

}  // namespace understudy
