#include "ss/links/sync_writes.h"

#include <algorithm>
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

// Then the asker hears that the outcome is unknown, and may ask again.
constexpr Duration kPatience = 10s;
constexpr Duration kReaderPatience = 2s;
// Not longer: to delete may be the only way to make room for a second copy.
constexpr Duration kDeletionPatience = 2s;
constexpr Duration kHeldLookedAtEvery = 500ms;

constexpr std::string_view kOvertaken = "outcome unknown: the file was deleted before a second machine confirmed the change";
constexpr std::string_view kDamagedAlone = "a part of it is damaged (bring the other half back, or PUT the file anew)";

bool may_pass(Code code) {
  return code == Code::kUnavailable || code == Code::kMoved || code == Code::kStaleEpoch;
}

}  // namespace

// Counts a change under way: while there is one, the file's entry stays.
class SyncWrites::ChangeUnderWay {
 public:
  ChangeUnderWay(SyncWrites* writes, FileId file) : writes_(writes), file_(file), round_(writes->round_) { ++writes_->open(file_).changes; }
  ChangeUnderWay(const ChangeUnderWay&) = delete;
  ChangeUnderWay& operator=(const ChangeUnderWay&) = delete;
  ~ChangeUnderWay() {
    auto at = writes_->files_.find(file_);
    if (round_ != writes_->round_ || at == writes_->files_.end()) return;  // Of an epoch that is over.
    --at->second.changes;
    writes_->close_if_settled(file_);
  }

 private:
  SyncWrites* writes_;
  FileId file_;
  uint64_t round_;
};

SyncWrites::SyncWrites(Env& env, FileStore* store, EpochFence* fence, SecondHolders* holders)
    : env_(env), store_(store), fence_(fence), holders_(holders), deletions_(env.executor), work_(env.executor), tasks_(env.executor) {}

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

bool SyncWrites::is_stuck(FileId file) const {
  const auto at = files_.find(file);
  return at != files_.end() && at->second.held < at->second.wanted && (!holders_->possible() || at->second.has_failed());
}

Task<Result<VersionInfo>> SyncWrites::pass(FileId file, Task<Result<VersionInfo>> rescue) {
  auto done = co_await rescue;
  want(file);
  if (const auto at = files_.find(file); at != files_.end()) at->second.doubted = at->second.wanted;
  co_return done;
}

void SyncWrites::close_if_settled(FileId file) {
  auto at = files_.find(file);
  if (at == files_.end() || at->second.changes > 0 || at->second.pushes > 0 || at->second.wanted > at->second.held) return;
  at->second.changed.notify_all();
  files_.erase(at);
}

Task<Status> SyncWrites::check_base(FileId file, RequestId request) {
  if (holders_->is_in_sync() || !co_await store_->has_damaged_chunk(file, {})) co_return Status{};
  if (store_->answered(file, request)) co_return Status{};  // carry() looks at the version that it made.
  co_return fail(Code::kStaleEpoch, std::string(kDamagedAlone));
}

Task<Result<VersionInfo>> SyncWrites::carry(FileId file, Epoch epoch, bool sync, bool of_many, Task<Result<VersionInfo>> change,
                                            bool is_told) {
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
  if (under_way) {
    before = files_.at(file).wanted;
    files_.at(file).of_many = of_many;
  }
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
    at->second.lacks = Lacks::kNoChunks;
    work_.notify_all();
  }
  Version newest = at->second.wanted;
  if (!done && (may_pass(done.error().code) || is_deleted(file))) co_return done;
  // Also a refusal tells of the newest version.
  auto held = co_await until_held(file, newest, epoch, kPatience, is_told);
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

Task<Status> SyncWrites::until_held(FileId file, Version version, Epoch epoch, Duration limit, bool is_told) {
  Instant end = env_.clock.now() + limit;
  while (true) {
    if (fence_->serving() != epoch) {
      co_return fail(Code::kUnavailable, "outcome unknown: the epoch ended before a second holder confirmed the change");
    }
    auto at = files_.find(file);
    if (at == files_.end() || at->second.held >= std::min(version, at->second.wanted)) co_return Status{};
    hurry(&at->second);
    // Its client would ask again for each file by itself, and what is held by then would travel once more.
    if (is_told && !at->second.big && !at->second.has_failed()) end = std::max(end, small_push_held_at_ + limit);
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

void SyncWrites::forget_all() {
  files_.clear();
  held_by_other_.clear();
  ++round_;
}

Status SyncWrites::resume(const PartitionFence& partitions) {
  forget_all();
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
    file.lacks = Lacks::kUnknown;
  }
  if (!files_.empty()) log_info(std::to_string(files_.size()) + " files may have sync versions that one machine holds");
  return {};
}

void SyncWrites::epoch_ended() {
  if (fence_->serving() != kNoEpoch) return;
  for (auto& [id, file] : files_) file.changed.notify_all();
  forget_all();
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
