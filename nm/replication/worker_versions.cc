// The versions of a batch on their way from the acting primary to the worker's target: relayed, or pulled by
// it.
#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/wire/durability.pb.h"
#include "common/wire/pushed.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/relayed_parts.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_chunks.h"

namespace understudy {
namespace {

constexpr auto kDirectAgainAfter = std::chrono::seconds(5);
constexpr auto kPushedFor = std::chrono::seconds(10);     // Then the batch is put together anew.
constexpr auto kRestPushedFor = std::chrono::seconds(1);  // The other files of its batch wait meanwhile.

Job rest_of(Job job, const Job& carried) {
  job.from = carried.to;
  job.bytes -= std::min(job.bytes, carried.bytes);
  return job;
}

// A job does not count the past of a file that is new to its target, nor a deleted file at all. All chunks of
// a batch go before its versions, and a half does not keep them for long without. So the big files beyond
// `bytes_max` go afterwards.
std::vector<Job> put_off_whole_files(const std::vector<Job>& jobs, uint64_t bytes_max,
                                     wire::FetchReply* fetched) {
  std::vector<Job> later;
  uint64_t taken = 0;
  for (size_t i = 0; i < jobs.size(); ++i) {
    wire::FetchedFile* file = fetched->mutable_files(static_cast<int>(i));
    if ((jobs[i].from && jobs[i].kind != JobKind::kDelete) || file->has_enclosed()) continue;
    uint64_t bytes = 0;
    const wire::VersionRecord* before = nullptr;
    for (const wire::VersionRecord& version : file->versions()) {
      // The target has most of it.
      if (before == nullptr && jobs[i].from && version.kind() != wire::CHANGE_PUT) before = &version;
      if (is_big(version)) bytes += bytes_to_carry(version, std::exchange(before, &version));
    }
    bytes -= std::min(bytes, jobs[i].bytes);
    if (bytes == 0 || taken < bytes_max) {
      taken += bytes;
      continue;
    }
    wire::FetchedFile().Swap(file);  // Frees its memory.
    file->set_outcome(wire::FetchedFile::NOT_YET);
    later.push_back(jobs[i]);
  }
  return later;
}

}  // namespace

void ReplicationWorker::cut_job(Job* job, Version upto, const wire::FetchedPart& part) {
  job->to = upto;
  job->newest_lsn = Lsn{part.lsn()} < job->newest_lsn ? Lsn{part.lsn()} : kNoLsn;
  job->bytes = part.bytes();
}

// Nothing is enclosed that may well be refused, or is to come slowly.
wire::FetchItem ReplicationWorker::as_item(const Job& job) const {
  wire::FetchItem item;
  item.set_file_id(number(job.object));
  *item.mutable_from() = to_wire(job.from);
  *item.mutable_to() = to_wire(job.to);
  item.set_enclose(!lack_more_.contains(job.object) && !refused_.has(job.object) && !is_limited());
  return item;
}

// The direct path. `unreachable`: the target cannot fetch these from the source, nothing was done.
Task<bool> ReplicationWorker::pull_versions(std::string source, std::vector<Job> jobs, bool* unreachable) {
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  const Server* from = catalogue_->server(source);
  if (pair == nullptr || from == nullptr) co_return false;
  wire::PullRequest pull;
  *pull.mutable_source() = catalogue_->endpoint(*from);
  pull.set_epoch(number(pair->epoch));
  pull.set_pair(pair->name);
  pull.set_bytes_max(kBatchBytes);
  pull.set_first(going_first_.contains(jobs.front().object));
  for (const Job& job : jobs) *pull.add_items() = as_item(job);
  const RefusedJobs::Attempt began = attempt();
  auto pulled = co_await call_server<wire::PullReply>(links_, target_, wire::PULL, pull);
  if (!pulled) {
    if (!links_->peer(target_) || !links_->peer(source)) co_return false;
    if (pulled.error().code == Code::kNoSpace) {
      for (const Job& job : jobs) refuse(job, pulled.error().message, began);
      co_return true;
    }
    // A server of an earlier version does not know the call either.
    *unreachable = true;
    if (relayed_why_.empty())
      log_warning("relaying to " + target_ + " for a while: " + pulled.error().message);
    relayed_why_ = pulled.error().message;
    relay_until_ = env_.clock.now() + kDirectAgainAfter;
    co_return false;
  }
  relayed_why_.clear();
  if (pulled->files_size() != static_cast<int>(jobs.size())) co_return false;
  confirm(pulled->lsn());
  bool progress = false;
  std::vector<Job> misfits;
  for (size_t i = 0; i < jobs.size(); ++i) {
    const wire::PulledFile& file = pulled->files(static_cast<int>(i));
    Version upto = from_wire(file.upto());
    const bool gone =
        file.fetched() == wire::FetchedFile::GONE || file.fetched() == wire::FetchedFile::NOT_A_DESCENDANT;
    if (file.applied().outcome() == wire::ApplyOutcome::REFUSED) {
      refuse(jobs[i], file.applied().text(), began);
      progress = true;
      continue;
    }
    // As after a DELETE of a file that was about to come back: its tombstone is the one that it had.
    const bool names_none = jobs[i].from == jobs[i].to;
    if (gone || names_none || file.applied().outcome() == wire::ApplyOutcome::NOT_ON_HEAD) {
      misfits.push_back(jobs[i]);
      progress = true;
      continue;
    }
    if (upto) {
      Job brought = jobs[i];
      const bool partial = upto != brought.to;
      if (partial) cut_job(&brought, upto, file.part());
      done(brought, partial);
      if (partial && std::ranges::count_if(pulled->files(), &wire::PulledFile::has_upto) == 1)
        note_long(brought.object);
      progress = true;
    }
    if (file.applied().outcome() == wire::ApplyOutcome::CHUNK_MISSING)
      progress |= lack_more_.insert(jobs[i].object).second;
  }
  co_await repair_all(std::move(source), std::move(misfits));
  co_return progress;
}

// False: nothing more can be done now.
Task<bool> ReplicationWorker::carry_versions(std::string source, std::vector<Job> jobs, bool rest) {
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  if (pair == nullptr) co_return false;
  uint64_t epoch = number(pair->epoch);
  const uint64_t doubts = doubts_;
  const std::string pair_name = pair->name;
  const ServerLink* from = links_->find(source);
  const bool is_expected =
      from != nullptr && from->partner_told == target_ && from->partner_store_told == server->store_id;
  // What is to come slowly comes by way of here, where it is counted.
  if (direct_ && !is_limited() && is_expected && env_.clock.now() >= relay_until_) {
    bool unreachable = false;
    bool pulled = co_await pull_versions(source, jobs, &unreachable);
    if (!unreachable) co_return pulled;
    const Pair* now = catalogue_->half(target_).pair;
    if (now == nullptr) co_return false;
    epoch = number(now->epoch);
  }
  wire::FetchRequest fetch;
  fetch.set_bytes_max(batch_.bytes);
  // Enclosed chunks go past carry_big(). With a long push the job goes along, so that it ends with it.
  fetch.set_unless_pushed(
      std::ranges::any_of(jobs, [](const Job& job) { return job.bytes <= kSmallJobBytes; }));
  for (const Job& job : jobs) *fetch.add_items() = as_item(job);
  Instant asked = env_.clock.now();
  auto fetched = co_await call_server<wire::FetchReply>(links_, source, wire::FETCH, fetch);
  auto is_pushed = [&] {
    return rest ? std::ranges::any_of(fetched->files(), &wire::FetchedFile::pushed) : is_all_pushed(*fetched);
  };
  for (const Instant until = asked + (rest ? kRestPushedFor : kPushedFor);
       fetched && is_pushed() && asked < until;) {
    co_await sleep_for(env_, kPushedYet);
    asked = env_.clock.now();
    fetched = co_await call_server<wire::FetchReply>(links_, source, wire::FETCH, fetch);
  }
  const Duration fetching = env_.clock.now() - asked;
  if (!fetched) batch_.carried(batch_.bytes, fetching, false);
  if (!fetched) co_return false;
  if (fetched->files_size() != static_cast<int>(jobs.size())) co_return false;
  std::vector<Job> later = put_off_whole_files(jobs, job_bytes_.bytes, &*fetched);
  auto in_parts = rest_in_parts(fetch, *fetched);
  const Job first = jobs.front();

  wire::ApplyRequest apply;
  apply.set_epoch(epoch);
  apply.set_pair(pair_name);
  apply.set_of_line(true);
  std::vector<size_t> job_of_item;
  // kMisfit: what the target has is not what the job was made for; it is worked out anew.
  enum class Carried : uint8_t { kNotYet, kWhole, kPart, kMisfit, kRefused };
  std::vector<std::string> why(jobs.size());
  const RefusedJobs::Attempt began = attempt();
  std::vector<Carried> carried(jobs.size(), Carried::kNotYet);
  const NotCarried failed =
      co_await carry_files(&env_.executor, versions_in(*fetched),
                           std::bind_front(&ReplicationWorker::carry_big, this, source), &chunks_);
  for (size_t i = 0; i < jobs.size(); ++i) {
    wire::FetchedFile& file = *fetched->mutable_files(static_cast<int>(i));
    if (file.set_aside()) file.set_outcome(wire::FetchedFile::NOT_A_DESCENDANT);
    if (file.outcome() == wire::FetchedFile::NOT_YET) {
      if (file.versions_size() == 0) continue;
      cut_job(&jobs[i], from_wire(file.versions(file.versions_size() - 1).version()), file.part());
      carried[i] = Carried::kPart;
    } else if (file.outcome() != wire::FetchedFile::OK) {
      carried[i] = Carried::kMisfit;
      continue;
    } else {
      carried[i] = Carried::kWhole;
    }
    move_enclosed(&file, &apply);
    for (auto& version : *file.mutable_versions()) {
      if (const auto at = failed.find(&version); at != failed.end()) {
        if (at->second.code == Code::kUnavailable) co_return false;
        carried[i] = at->second.code == Code::kNoSpace ? Carried::kRefused : Carried::kMisfit;
        why[i] = at->second.message;
        break;
      }
      *apply.add_items()->mutable_version() = std::move(version);
      job_of_item.push_back(i);
    }
  }
  if (apply.items_size() > 0) {
    const uint64_t size = apply.ByteSizeLong();
    co_await pace(size);
    const Instant sent = env_.clock.now();
    auto applied = co_await call_server<wire::ApplyReply>(links_, target_, wire::APPLY, apply);
    batch_.carried(size, std::max(fetching, env_.clock.now() - sent), applied && size > batch_.bytes / 2);
    if (!applied && applied.error().code == Code::kNoSpace) {
      for (const Job& job : jobs) refuse(job, applied.error().message, began);
      co_return true;
    }
    if (!applied || applied->outcomes_size() != apply.items_size()) co_return false;
    confirm(applied->lsn());
    // All parts would stay as short as the first.
    const bool grows = batch_.bytes > fetch.bytes_max();
    if (grows || !applied->keeps_order()) in_parts.reset();
    for (int k = 0; k < applied->outcomes_size(); ++k) {
      const auto& outcome = applied->outcomes(k);
      Carried& at = carried[job_of_item[static_cast<size_t>(k)]];
      if (is_taken(outcome)) continue;
      if (at == Carried::kRefused || at == Carried::kNotYet) continue;  // What stands behind it fits nowhere.
      if (outcome.outcome() == wire::ApplyOutcome::REFUSED) {
        at = Carried::kRefused;
        why[job_of_item[static_cast<size_t>(k)]] = outcome.text();
      } else if (outcome.outcome() == wire::ApplyOutcome::NOT_ON_HEAD) {
        at = Carried::kMisfit;
      } else if (at != Carried::kMisfit) {
        at = Carried::kNotYet;
      }
    }
  }
  bool all = true, any = false;
  std::vector<Job> misfits, pushed;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (fetched->files(static_cast<int>(i)).pushed()) pushed.push_back(jobs[i]);
    switch (carried[i]) {
      case Carried::kWhole:
      case Carried::kPart:
        done(jobs[i], carried[i] == Carried::kPart);
        if (carried[i] == Carried::kPart && job_of_item.front() == i && job_of_item.back() == i)
          note_long(jobs[i].object);
        any = true;
        break;
      case Carried::kMisfit: misfits.push_back(jobs[i]); break;
      case Carried::kRefused: refuse(jobs[i], why[i], began); break;
      case Carried::kNotYet:
        all = false;
        if (fetched->files(static_cast<int>(i)).has_enclosed())
          any |= lack_more_.insert(jobs[i].object).second;
        break;
    }
  }
  if (in_parts && carried.front() == Carried::kPart) {
    RelayedParts ends(links_, {source, target_, pair_name, epoch},
                      std::bind_front(&ReplicationWorker::goes_on_in_parts, this, doubts));
    co_await carry_rest(&ends, rest_of(first, jobs.front()), *std::move(in_parts));
  }
  co_await repair_all(source, std::move(misfits));
  // In the next batch they might stand behind the same file that cannot be brought.
  if (!later.empty() && paused_ == 0 && source == acting_half()) {
    co_await commit_done();
    any |= co_await carry_versions(source, std::move(later), rest);
  }
  // In the next batch the job of a file that is written all the time would have a newer version to wait for.
  if (!rest && !pushed.empty() && pushed.size() < jobs.size() && source == acting_half()) {
    co_await commit_done();
    co_return co_await carry_versions(std::move(source), std::move(pushed), /*rest=*/true) || any;
  }
  // What did not fit into this fetch is taken again with the next batch.
  co_return all || any;
}

void ReplicationWorker::note_long(FileId file) {
  if (!under_way_.contains(long_job_)) long_job_ = file;
}

bool ReplicationWorker::goes_on_in_parts(uint64_t doubts) const {
  return paused_ == 0 && doubts == doubts_ && !is_limited();
}

Task<void> ReplicationWorker::carry_rest(PartEnds* ends, Job job, RestInParts parts) {
  const auto peer = links_->peer(target_);
  const CarriedParts carried = co_await carry_parts(env_, ends, &chunks_, std::move(parts));
  if (!carried.upto) co_return;
  // Else it may have started again since its last answer, with another disk.
  if (peer == links_->peer(target_)) confirm(carried.target_lsn);
  const bool partial = carried.upto != job.to;
  if (partial) cut_job(&job, carried.upto, carried.part);
  done(job, partial);
}

// What goes to the target is counted, and slowed down where it is to be.
class ReplicationWorker::Receiving final : public ServerChunks {
 public:
  Receiving(ReplicationWorker* worker, const wire::VersionRecord& version)
      : ServerChunks(worker->links_, worker->target_, version), worker_(worker), file_{version.file_id()} {}

  // A promised hint may have taken the place of one that was on its way, whose rest is fetched now.
  Task<void> ready_for(uint64_t bytes) override {
    const auto awaited = worker_->awaited_.find(file_);
    if (!worker_->is_limited() || (awaited != worker_->awaited_.end() && !awaited->second.expired()))
      co_return;
    const Server* server = worker_->catalogue_->server(worker_->target_);
    if (!worker_->catalogue_->last_promised(server->id, file_)) co_await worker_->pace(bytes);
  }

 protected:
  Task<Status> send(wire::StoreChunkRequest request, Bytes body, uint32_t size) override {
    // A slow copy may not even notice a restart, and the comparison waits for its end.
    if (worker_->is_limited() && doubts_ != worker_->doubts_)
      co_return fail(Code::kUnavailable, worker_->target_ + " is to be compared anew");
    auto storing = ServerChunks::send(std::move(request), std::move(body), size);
    CO_RETURN_IF_ERROR(co_await storing);
    if (auto carried = worker_->under_way_.find(file_); carried != worker_->under_way_.end())
      carried->second += size;
    co_return Status{};
  }
  // To an acting primary only what comes back goes (nm/replication/rescue.h).
  uint64_t acting_epoch() const override {
    const auto [server, pair, partner, acting] = worker_->catalogue_->half(worker_->target_);
    return pair != nullptr && acting == server ? number(pair->epoch) : 0;
  }

 private:
  ReplicationWorker* worker_;
  FileId file_;
  const uint64_t doubts_ = worker_->doubts_;
};

Task<Status> ReplicationWorker::carry_awaited(std::string source, wire::VersionRecord version) {
  std::erase_if(awaited_, [](const auto& one) { return one.second.expired(); });
  auto& known = awaited_[FileId{version.file_id()}];
  auto waits = known.lock();
  if (!waits) known = waits = std::make_shared<Unit>();
  co_return co_await carry_big(std::move(source), std::move(version));
}

Task<Status> ReplicationWorker::carry_big(std::string source, wire::VersionRecord version) {
  // A sync write and its job want the same chunks: who comes second finds them there.
  std::erase_if(big_files_, [](const auto& one) { return one.second.expired(); });
  auto file = big_files_[version.file_id()].lock();
  if (!file) big_files_[version.file_id()] = file = std::make_shared<Semaphore>(env_.executor, 1);
  co_await file->acquire(1);
  const SemaphoreTurn turn(file.get());
  ServerChunks from(links_, std::move(source), version);
  Receiving to(this, version);
  const bool first = going_first_.contains(FileId{version.file_id()});
  co_return co_await carry_chunks(&env_.executor, &from, &to, std::move(version),
                                  {.line = &chunks_, .first = first});
}

}  // namespace understudy
