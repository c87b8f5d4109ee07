#include "ss/links/sync_writes.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "ss/core/partition_fence.h"
#include "ss/index/records.h"
#include "ss/serving/server_state.h"
#include "common/wire/convert.h"

namespace understudy {

void ServerState::end_sync_writes() { sync_writes->epoch_ended(); }

namespace {

using namespace std::chrono_literals;

constexpr size_t kFilesInPush = 256;
constexpr uint64_t kPushBytes = 4 << 20;
constexpr uint64_t kFullPushBytes = 512 << 10;
constexpr ptrdiff_t kSinglesFirst = 4;  // In each push, ahead of trees: half of it at most.
constexpr size_t kBigPushesAtOnce = 4;  // Whatever their sizes.
constexpr uint64_t kPassingPart = 8;    // Beyond those, one goes that is at most such a part of the smallest.
constexpr Duration kRetryMin = 10ms;
constexpr Duration kRetryMax = 200ms;
// Then the asker hears that the outcome is unknown, and may ask again.
constexpr Duration kPatience = 10s;
constexpr Duration kReaderPatience = 2s;
// Not longer: to delete may be the only way to make room for a second copy.
constexpr Duration kDeletionPatience = 2s;
constexpr Duration kHeldLookedAtEvery = 500ms;
constexpr size_t kHeldRememberedMax = 1 << 16;

constexpr std::string_view kOvertaken = "outcome unknown: the file was deleted before a second machine confirmed the change";
constexpr std::string_view kDamagedAlone = "a part of it is damaged (bring the other half back, or PUT the file anew)";

bool may_pass(Code code) {
  return code == Code::kUnavailable || code == Code::kMoved || code == Code::kStaleEpoch;
}

}  // namespace

// Counts a change under way: while there is one, the file's entry stays.
class SyncWrites::ChangeUnderWay {
 public:
  ChangeUnderWay(SyncWrites* writes, FileId file) : writes_(writes), file_(file) { ++writes_->open(file_).changes; }
  ChangeUnderWay(const ChangeUnderWay&) = delete;
  ChangeUnderWay& operator=(const ChangeUnderWay&) = delete;
  ~ChangeUnderWay() {
    auto at = writes_->files_.find(file_);
    if (at == writes_->files_.end() || at->second.changes == 0) return;  // Of an epoch that is over.
    --at->second.changes;
    writes_->close_if_settled(file_);
  }

 private:
  SyncWrites* writes_;
  FileId file_;
};

SyncWrites::SyncWrites(Env& env, FileStore* store, EpochFence* fence, SecondHolders* holders)
    : env_(env), store_(store), fence_(fence), holders_(holders), budget_(LineBudget::among_servers(kPushBytes)),
      deletions_(env.executor), work_(env.executor), tasks_(env.executor) {}

// What is durable now is what readers go on with.
SyncWrites::File& SyncWrites::open(FileId file) {
  auto [at, fresh] = files_.try_emplace(file, env_.executor);
  if (fresh) {
    at->second.settled = store_->durable_lsn();
    unremembered_ = true;
    if (auto newest = store_->info(file, {})) {
      at->second.readable = newest->version;
      at->second.held = at->second.from = at->second.wanted = newest->head;
    }
  }
  return at->second;
}

// Whatever is durable by now goes to the second holder.
void SyncWrites::want(FileId file) {
  auto at = files_.find(file);
  if (at == files_.end()) return;
  File& open = at->second;
  if (auto newest = store_->info(file, {})) {
    if (open.wanted <= open.held) open.wanted_at = newest->lsn;
    // What is refused and sent again and again is no progress.
    if (newest->head > open.wanted) open.bytes_to_send = std::max(open.bytes_to_send, 2 * newest->size_bytes);
    open.wanted = std::max(open.wanted, newest->head);
    open.size_bytes = newest->size_bytes;
  }
  if (open.wanted > open.held) work_.notify_all();
}

void SyncWrites::File::give_up() {
  wanted = held;
  changed.notify_all();
}

bool SyncWrites::is_deleted(FileId file) const {
  const auto newest = store_->info(file, {});
  return !newest && newest.error().code == Code::kNotFound;
}

Task<Result<VersionInfo>> SyncWrites::delete_behind(FileId file, Task<Result<VersionInfo>> deletion) {
  FileGates::Hold first;
  if (!deletions_.try_share(file, first)) first = co_await deletions_.share(file);
  const Instant end = env_.clock.now() + kDeletionPatience;
  while (files_.contains(file) && holders_->possible() && env_.clock.now() < end) {
    auto changed = files_.at(file).changed.wait();
    co_await changed;
  }
  co_return co_await deletion;
}

void SyncWrites::close_if_settled(FileId file) {
  auto at = files_.find(file);
  if (at == files_.end() || at->second.changes > 0 || at->second.pushing || at->second.wanted > at->second.held) return;
  at->second.changed.notify_all();
  files_.erase(at);
}

Task<Status> SyncWrites::check_base(FileId file, RequestId request) {
  if (holders_->is_other_half() || !co_await store_->has_damaged_chunk(file, {})) co_return Status{};
  if (store_->answered(file, request)) co_return Status{};  // carry() looks at the version that it made.
  co_return fail(Code::kStaleEpoch, std::string(kDamagedAlone));
}

Task<Result<VersionInfo>> SyncWrites::carry(FileId file, Epoch epoch, bool sync, Task<Result<VersionInfo>> change) {
  if ((sync || files_.contains(file)) && deletions_.is_open(file)) {
    auto deleted = deletions_.alone(file);
    co_await deleted;
  }
  auto before_it = files_.find(file);
  const bool waits = before_it != files_.end() && before_it->second.held < before_it->second.wanted;
  if (sync || waits) {
    // The code that says: nothing was appended, ask again.
    if (auto possible = holders_->possible(); !possible) {
      co_return fail(Code::kStaleEpoch, (sync ? "" : "the version before is not on two machines yet: ") + possible.error().message);
    }
  }
  std::optional<ChangeUnderWay> under_way;
  if (sync || files_.contains(file)) under_way.emplace(this, file);
  Version before;
  if (under_way) before = files_.at(file).wanted;
  auto done = co_await change;
  auto at = files_.find(file);
  if (at == files_.end()) {
    // A sync write began behind this one and is over, or nobody asked for two machines.
    if (!under_way) co_return done;
    if (!done) co_return done;
    co_return fail(Code::kUnavailable, "outcome unknown: the epoch ended before a second holder confirmed the change");
  }
  want(file);
  if (sync && done && done->version <= before && at->second.held >= done->version) {
    // Done before, as another request's repeat: who holds it by now is asked anew.
    at->second.held = at->second.from = done->parent;
    work_.notify_all();
  }
  Version newest = at->second.wanted;
  if (!done && (may_pass(done.error().code) || is_deleted(file))) co_return done;
  // Also a refusal tells of the newest version.
  auto held = co_await until_held(file, newest, epoch, kPatience);
  if (!held) co_return std::unexpected(held.error());
  // The name node counts on all that the absent half has confirmed, also on a version that went there without its content.
  const bool hinted = sync && done && files_.contains(file) && files_.at(file).hinted && !files_.at(file).lost.contains(done->version);
  if (hinted && co_await store_->has_damaged_chunk(file, done->version))
    co_return fail(Code::kUnavailable, "outcome unknown: " + std::string(kDamagedAlone));
  CO_RETURN_IF_ERROR(fence_->check_acknowledge(epoch, env_.clock.now()));
  const auto still = files_.find(file);
  if (!done || still == files_.end()) co_return done;
  if (sync && still->second.lost.contains(done->version)) co_return fail(Code::kUnavailable, std::string(kLostBeforeSecondCopy));
  if (still->second.held >= done->version) {
    done->second_holder = still->second.holder;
  } else if (sync) {
    co_return fail(Code::kUnavailable, std::string(kOvertaken));
  }
  co_return done;
}

Task<Status> SyncWrites::until_held(FileId file, Version version, Epoch epoch, Duration limit) {
  Instant end = env_.clock.now() + limit;
  while (true) {
    if (fence_->serving() != epoch) {
      co_return fail(Code::kUnavailable, "outcome unknown: the epoch ended before a second holder confirmed the change");
    }
    auto at = files_.find(file);
    if (at == files_.end() || at->second.held >= std::min(version, at->second.wanted)) co_return Status{};
    if (env_.clock.now() >= end) {
      const File& open = at->second;
      const bool queues = !open.has_failed();
      if ((queues ? sent_at_ : open.sent_at) > end - limit / 2) co_return fail(Code::kUnavailable, std::string(kSecondCopyOnItsWay));
      co_return fail(Code::kUnavailable, "outcome unknown: no second machine holds it yet" + (why_.empty() ? "" : " (" + why_ + ")"));
    }
    auto changed = at->second.changed.wait();
    co_await changed;
  }
}

std::optional<Version> SyncWrites::readable(FileId file) const {
  if (files_.empty()) return std::nullopt;
  auto at = files_.find(file);
  if (at == files_.end()) return std::nullopt;
  return at->second.readable;
}

bool SyncWrites::in_doubt(FileId file) const {
  if (files_.empty()) return false;
  auto at = files_.find(file);
  return at != files_.end() && at->second.held < at->second.doubted;
}

Task<Status> SyncWrites::settled(FileId file) {
  auto at = files_.find(file);
  if (at == files_.end() || at->second.held >= at->second.wanted) co_return Status{};
  auto held = co_await until_held(file, at->second.wanted, fence_->serving(), kReaderPatience);
  if (held) co_return Status{};
  at = files_.find(file);
  const std::string why = at != files_.end() && at->second.has_failed() && !why_.empty() ? " (" + why_ + ")" : "";
  co_return fail(Code::kUnavailable, "the newest version is being made durable on a second machine" + why + "; try again");
}

Task<Status> SyncWrites::settled_in(uint32_t partition) {
  auto is_waited_for = [partition](const auto& one) { return partition_of(one.first) == partition && one.second.held < one.second.wanted; };
  for (auto at = std::ranges::find_if(files_, is_waited_for); at != files_.end(); at = std::ranges::find_if(files_, is_waited_for)) {
    CO_RETURN_IF_ERROR(co_await settled(at->first));
  }
  co_return Status{};
}

// What readers are given for it; nothing: retention took it.
Result<std::optional<Version>> SyncWrites::kept_content(FileId file, Version version) const {
  auto content = store_->content_version(file, version);
  if (!content && content.error().code == Code::kNotFound) return std::nullopt;
  if (!content) return std::unexpected(std::move(content).error());
  return *content;
}

Status SyncWrites::resume(const PartitionFence& partitions) {
  files_.clear();
  held_by_other_.clear();
  ASSIGN_OR_RETURN(remembered_, store_->sync_settled());
  ASSIGN_OR_RETURN(auto versions, store_->sync_versions(remembered_));
  unremembered_ = !versions.empty();
  for (const auto& version : versions) {
    auto newest = store_->info(version.file, {});
    if (!newest || !partitions.check_here(version.file)) continue;
    ASSIGN_OR_RETURN(auto own, kept_content(version.file, version.version));
    std::optional<Version> before = Version{};
    if (version.parent) {
      ASSIGN_OR_RETURN(before, kept_content(version.file, version.parent));
    }
    if (!own || !before) {
      // Retention took it: both halves have that, and what came onto it.
      files_.erase(version.file);
      continue;
    }
    auto [at, fresh] = files_.try_emplace(version.file, env_.executor);
    if (!fresh) continue;
    File& file = at->second;
    file.readable = *before;
    file.held = file.from = version.parent;
    file.wanted = file.doubted = newest->head;
    file.size_bytes = newest->size_bytes;
    file.bytes_to_send = 2 * newest->size_bytes;
    file.settled = remembered_;
  }
  if (!files_.empty()) log_info(std::to_string(files_.size()) + " files may have sync versions that one machine holds");
  return {};
}

void SyncWrites::epoch_ended() {
  if (fence_->serving() != kNoEpoch) return;
  for (auto& [id, file] : files_) file.changed.notify_all();
  files_.clear();
  held_by_other_.clear();
}

void SyncWrites::is_one_of_many(FileId file) {
  if (const auto at = files_.find(file); at != files_.end()) at->second.of_many = true;
}

void SyncWrites::wake() { work_.notify_all(); }

Task<void> SyncWrites::run() {
  tasks_.spawn(look_at_limits());
  for (bool took = false;;) {
    auto work = work_.wait();
    Epoch epoch = fence_->serving();
    const bool rest = std::exchange(took, false);
    if (epoch != kNoEpoch) {
      if (small_pushes_ == 0 || (pushed_in_ == epoch && (fits_a_full_push() || turn_beside(0)))) {
        std::vector<FileId> batch = take_small(rest);
        took = !batch.empty();
        small_pushes_ += took;
        pushed_in_ = epoch;
        if (took) tasks_.spawn(push(epoch, std::move(batch), /*alone=*/false));
      }
      while (auto file = take_big()) tasks_.spawn(push_big(epoch, *file));
    }
    if (!took) co_await work;
  }
}

bool SyncWrites::File::is_due(Instant now) const { return !pushing && wanted > held && now >= not_before; }
bool SyncWrites::File::has_failed() const { return retry > kRetryMin; }

// Those that have waited longest first: announcements go in the order of the log, and wait for them.
// `rest`: of what a push has just been taken from.
std::vector<FileId> SyncWrites::take_small(bool rest) {
  std::vector<std::tuple<Lsn, FileId, File*>> due;
  const Instant now = env_.clock.now();
  for (auto& [id, file] : files_) {
    if (!file.big && file.is_due(now)) due.emplace_back(file.wanted_at, id, &file);
  }
  std::ranges::sort(due);
  auto front = due.begin();
  for (auto at = front; at != due.end() && front - due.begin() < kSinglesFirst; ++at) {
    if (!std::get<File*>(*at)->of_many) std::rotate(front++, at, at + 1);
  }
  size_t count = 0;
  uint64_t bytes = 0;
  auto is_full = [&] { return count == kFilesInPush || bytes >= kFullPushBytes; };
  while (count < due.size() && !is_full()) bytes += std::min(std::get<File*>(due[count++])->size_bytes, kInlineSizeMax);
  backlog_ = is_full() || (backlog_ && small_pushes_ > 0);
  std::vector<FileId> batch;
  if (count == 0) return batch;
  if (small_pushes_ > 0 && !(fits_a_full_push() && (is_full() || rest))) {
    const auto turn = turn_beside(bytes);
    if (!turn) return batch;
    if (*turn > now) {
      if (std::exchange(paced_until_, *turn) != *turn) tasks_.spawn(wake_after(*turn - now));
      return batch;
    }
  }
  for (const auto& [at, id, file] : std::span(due).first(count)) {
    file->pushing = true;
    batch.push_back(id);
  }
  return batch;
}

bool SyncWrites::fits_a_full_push() const { return small_pushes_ < budget_.bytes / kFullPushBytes; }

// Of a push that is not full. Beside a tree single writes go with that; hints that are under way together are not
// weighed together.
std::optional<Instant> SyncWrites::turn_beside(uint64_t bytes) const {
  if (backlog_ || !holders_->is_other_half()) return std::nullopt;
  return pace_.next(small_pushes_, bytes);
}

std::optional<FileId> SyncWrites::take_big() {
  // Hints that are under way together are not weighed together.
  const uint64_t budget = holders_->is_other_half() ? big_budget_.bytes : std::min(big_budget_.bytes, kPushBytes);
  const bool full = big_pushes_.size() >= kBigPushesAtOnce && big_bytes_ >= budget;
  const uint64_t bytes_max = full ? *big_pushes_.begin() / kPassingPart : UINT64_MAX;
  if (bytes_max < kInlineSizeMax) return std::nullopt;
  Instant now = env_.clock.now();
  std::optional<FileId> oldest;
  for (const auto& [id, file] : files_) {
    if (file.big && file.push_bytes <= bytes_max && file.is_due(now) && (!oldest || file.wanted_at < files_.at(*oldest).wanted_at)) oldest = id;
  }
  if (oldest) files_.at(*oldest).pushing = true;
  return oldest;
}

Task<void> SyncWrites::push(Epoch epoch, std::vector<FileId> files, bool alone) {
  co_await push_once(epoch, files, alone);
  for (FileId id : files) {
    auto at = files_.find(id);
    if (at == files_.end()) continue;
    at->second.pushing = false;
    at->second.changed.notify_all();
    close_if_settled(id);
  }
  if (!alone) --small_pushes_;
  work_.notify_all();
}

Task<void> SyncWrites::push_big(Epoch epoch, FileId file) {
  const uint64_t size = files_.at(file).push_bytes;
  const Instant began = env_.clock.now();
  const auto counted = big_pushes_.insert(size);
  big_bytes_ += size;
  co_await push(epoch, {file}, /*alone=*/true);
  const bool failed = files_.contains(file) && files_.at(file).has_failed();
  big_budget_.carried(size, env_.clock.now() - began, !failed && big_bytes_ >= big_budget_.bytes / 2);
  big_pushes_.erase(counted);
  big_bytes_ -= size;
  work_.notify_all();
}

bool SyncWrites::brings(FileId file, Version version) const {
  return holders_->is_other_half() && held(file, version) == Held::kNotYet && !files_.at(file).has_failed();
}

void SyncWrites::chunk_leaves(FileId file, uint64_t bytes) {
  auto at = files_.find(file);
  if (at == files_.end() || at->second.bytes_to_send < bytes) return;
  at->second.bytes_to_send -= bytes;
  sent_at_ = at->second.sent_at = env_.clock.now();
}

// Tried again, a little later each time, until the file is deleted.
void SyncWrites::put_off(FileId id, const std::string& why) {
  why_ = why;
  auto at = files_.find(id);
  if (at == files_.end()) return;
  File& file = at->second;
  file.from = file.held;
  if (is_deleted(id)) return file.give_up();
  file.not_before = env_.clock.now() + file.retry;
  tasks_.spawn(wake_after(file.retry));
  file.retry = std::min<Duration>(file.retry * 2, kRetryMax);
}

Task<void> SyncWrites::wake_after(Duration delay) {
  auto pause = sleep_for(env_, delay);
  co_await pause;
  work_.notify_all();
}

// About. Of a file that has only grown it is what was added.
uint64_t SyncWrites::bytes_to_push(const wire::FetchedFile& file) const {
  uint64_t bytes = file.versions().rbegin()->size_bytes();
  auto appends = [](const wire::VersionRecord& version) { return version.kind() == wire::CHANGE_APPEND; };
  if (std::ranges::all_of(file.versions(), appends)) {
    const auto before = store_->info(FileId{file.file_id()}, from_wire(file.versions(0).parent()));
    if (before) bytes -= std::min(bytes, before->size_bytes);
  }
  return std::max(bytes, kInlineSizeMax);
}

// Of a version that was fetched without its content. Retention takes only what both halves have had.
void SyncWrites::note_if_lost(FileId file, Version version) {
  const auto at = files_.find(file);
  const auto content = kept_content(file, version);
  if (at != files_.end() && (!content || *content)) at->second.lost.insert(version);
}

Task<void> SyncWrites::push_once(Epoch epoch, std::vector<FileId> files, bool alone) {
  wire::FetchRequest fetch;
  // Files of which the second holder lacks many versions add more than was thought.
  fetch.set_bytes_max(alone ? kPushBytes : std::max(backlog_ ? 0 : budget_.bytes, kFullPushBytes * 3 / 2));
  for (FileId id : files) {
    auto at = files_.find(id);
    if (at == files_.end()) co_return;  // The epoch ended.
    const File& file = at->second;
    auto* item = fetch.add_items();
    item->set_file_id(number(id));
    *item->mutable_from() = to_wire(file.from);
    *item->mutable_to() = to_wire(file.wanted);
  }
  auto fetched = co_await store_->fetch(std::move(fetch));
  if (!fetched || fetched->files_size() != static_cast<int>(files.size())) {
    for (FileId id : files) put_off(id, fetched ? "" : fetched.error().message);
    co_return;
  }
  std::vector<wire::VersionRecord> versions;
  std::vector<Pushed> pushed;
  for (size_t i = 0; i < files.size(); ++i) {
    wire::FetchedFile& file = *fetched->mutable_files(static_cast<int>(i));
    if (file.versions_size() == 0) {
      // Behind the bytes of the others; or what the second holder has is not in this line.
      if (file.outcome() != wire::FetchedFile::NOT_YET) put_off(files[i], "the second holder has other versions of a file");
      // Or retention took what these go onto: from the oldest that is left, and the answer says what is there.
      if (auto at = files_.find(files[i]); at != files_.end() && file.outcome() == wire::FetchedFile::GONE) at->second.from = {};
      continue;
    }
    if (!alone && std::ranges::any_of(file.versions(), is_big)) {
      if (auto at = files_.find(files[i]); at != files_.end()) {
        at->second.big = true;
        at->second.push_bytes = bytes_to_push(file);
      }
      continue;
    }
    Pushed one{.file = files[i], .first = versions.size(), .versions = {}};
    for (auto& version : *file.mutable_versions()) {
      if (version.trimmed()) note_if_lost(files[i], from_wire(version.version()));
      one.versions.push_back({from_wire(version.version()), version.kind() == wire::CHANGE_CHECKPOINT});
      versions.push_back(std::move(version));
    }
    pushed.push_back(std::move(one));
  }
  if (versions.empty()) co_return;
  const size_t count = versions.size();
  uint64_t bytes = 0;
  for (const auto& version : versions) bytes += version.ByteSizeLong();
  const Instant sent = env_.clock.now();
  if (!alone) {
    pace_.left(sent, bytes);
    work_.notify_all();
  }
  auto answer = co_await holders_->hold(epoch, std::move(versions));
  if (!alone) {
    const Duration took = env_.clock.now() - sent;
    budget_.carried(bytes, took, answer && backlog_);
    pace_.ended(sent + took, bytes, answer && answer->other_half ? std::optional(took) : std::nullopt);
  }
  if (fence_->serving() != epoch) co_return;
  if (answer && answer->outcomes.size() != count) answer = fail(Code::kInternal, "an answer with other versions");
  for (const Pushed& one : pushed) {
    if (answer) {
      take_answer(one, *answer);
    } else {
      put_off(one.file, answer.error().message);
    }
  }
}

void SyncWrites::take_answer(const Pushed& pushed, const SecondHolders::Answer& answer) {
  auto at = files_.find(pushed.file);
  if (at == files_.end()) return;
  File& file = at->second;
  // The name node keeps no hint of a file that it has removed, and confirms it all the same.
  if (!answer.other_half && is_deleted(pushed.file)) return file.give_up();
  for (size_t i = 0; i < pushed.versions.size(); ++i) {
    const wire::ApplyOutcome& outcome = answer.outcomes[pushed.first + i];
    if (outcome.outcome() == wire::ApplyOutcome::NOT_ON_HEAD) {
      // It lacks some before: those go first.
      Version head = from_wire(outcome.head());
      if (head == file.from) return put_off(pushed.file, outcome.text());
      file.from = head;
      return;
    }
    if (outcome.outcome() != wire::ApplyOutcome::APPLIED && outcome.outcome() != wire::ApplyOutcome::ALREADY) {
      return put_off(pushed.file, outcome.text());
    }
    const auto& [version, checkpoint] = pushed.versions[i];
    // A job may have brought it first.
    if (outcome.outcome() == wire::ApplyOutcome::APPLIED || version > file.held) sent_at_ = file.sent_at = env_.clock.now();
    file.from = version;
    if (version <= file.held) continue;
    file.held = version;
    file.holder = answer.holder;
    file.hinted = !answer.other_half;
    if (!checkpoint) file.readable = std::max(file.readable, version);
    if (answer.other_half) {
      if (held_by_other_.size() >= kHeldRememberedMax) held_by_other_.clear();
      held_by_other_[pushed.file] = {version, answer.holder_lsn};
    } else {
      held_by_other_.erase(pushed.file);
      note_hinted(pushed.file, version);
    }
  }
  file.retry = kRetryMin;
  file.big = false;
  file.wanted_at = store_->durable_lsn();
}

SyncWrites::Held SyncWrites::held(FileId file, Version version) const {
  if (auto at = held_by_other_.find(file); at != held_by_other_.end() && version <= at->second.version) return Held::kByOtherHalf;
  auto at = files_.find(file);
  return at == files_.end() || version <= at->second.held ? Held::kNo : Held::kNotYet;
}

Lsn SyncWrites::held_at(FileId file) const {
  const auto at = held_by_other_.find(file);
  return at == held_by_other_.end() ? kNoLsn : at->second.at;
}

void SyncWrites::announced(FileId file, Version version) {
  auto at = held_by_other_.find(file);
  if (at != held_by_other_.end() && version >= at->second.version) held_by_other_.erase(at);
}

Task<void> SyncWrites::look_at_limits() {
  while (true) {
    auto pause = sleep_for(env_, kHeldLookedAtEvery);
    co_await pause;
    for (auto& [id, file] : files_) file.changed.notify_all();
    auto remembering = remember();
    co_await remembering;
  }
}

// The line of a file stands in the log in its order: with a version all before it is held twice.
Lsn SyncWrites::settled_position() {
  Lsn all = store_->durable_lsn();
  for (auto& [id, file] : files_) {
    if (file.held != file.settled_with) {
      file.settled_with = file.held;
      auto held = file.held ? store_->info(id, file.held) : Result<VersionInfo>(VersionInfo{});
      if (held) file.settled = std::max(file.settled, held->lsn);
    }
    all = std::min(all, file.settled);
  }
  return all;
}

Task<void> SyncWrites::remember() {
  if (!unremembered_ || fence_->serving() == kNoEpoch) co_return;
  const Lsn settled = settled_position();
  unremembered_ = !files_.empty();
  if (settled <= remembered_) co_return;
  auto done = co_await store_->set_sync_settled(settled);
  if (done) {
    remembered_ = std::max(remembered_, settled);
    not_remembered_ = false;
    co_return;
  }
  unremembered_ = true;
  if (std::exchange(not_remembered_, true)) co_return;
  log_warning("sync versions are looked at again at the next start: " + done.error().message);
}

}  // namespace understudy
