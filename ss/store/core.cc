#include "ss/store/core.h"

#include <fmt/format.h>

#include <functional>

#include "common/base/calm_write_ahead.h"
#include "common/base/commit_pace.h"
#include "common/base/disk_marks.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/sqlite/settle_log.h"
#include "ss/core/compaction.h"
#include "ss/store/folder.h"
#include "ss/store/index_replay.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// At a start, for what the index has not seen. Less than `understudy up` waits for a server.
constexpr Duration kWaitForDisk = std::chrono::seconds(45);
constexpr uint64_t kCacheBytes = 32 << 20;
constexpr Duration kCommitEvery = 200ms;
// Single new files go to all 1,024 partitions in turn, so a commit writes two pages for each up to some
// thousands, and hardly more for many more. While many come, commits are rare.
constexpr size_t kUncommittedBusy = 50;
constexpr Duration kBusyCommitEvery = 3s;
constexpr size_t kUncommittedMax = 8000;
constexpr Duration kQuickSync = 50ms;
constexpr size_t kSpaceAskedEvery = 32;  // Records.
// The state that says before which position a loss of the first segments was noted.
constexpr std::string_view kLogBegins = "log_begins";

// At a start. What a full disk refuses stays in memory, for reading it.
Status replay(IndexReplay* index, Disk* disk, const LogRecord& record) {
  // The next start takes what the index covers for durable, and the log's end may be in the page cache only.
  if (index->is_step_due() && index->covered() <= record.durable_lsn) {
    Status stepped = index->step();
    while (draw_reserve_after(*disk, stepped)) stepped = index->step();
    if (!stepped && stepped.error().code != Code::kNoSpace) return stepped;
  }
  ASSIGN_OR_RETURN(const IndexRecord decoded, decode_index_record(record));
  return index->feed(decoded);
}

}  // namespace

StoreCore::StoreCore(Env& env, FileStoreOptions options)
    : env_(env),
      options_(std::move(options)),
      reserve_(env, {options_.folder, options_.reserve_bytes, kContentLeavesFree}),
      ages_(env, options_.folder, "index.db"),
      cache_(kCacheBytes),
      durable_changed_(env.executor),
      index_fed_(env.executor),
      failed_(env.executor) {}

Task<Status> StoreCore::open() {
  CO_ASSIGN_OR_RETURN(StoreFolder claimed, co_await claim_folder(env_, options_.folder, options_.compress));
  lock_ = std::move(claimed.lock);
  store_id_ = std::move(claimed.label.store_id);
  compresses_ = options_.compress.value_or(claimed.label.may_compress);
  reserve_.open();
  co_await ages_.open();
  const std::string index = options_.folder + "/index.db";
  Status settled;
  if (!options_.rebuild_index) settled = co_await settle_log(env_, index);
  // A full disk would not take a new index either, and a wrong mode is told when the index is opened.
  const bool is_in_doubt =
      !settled && (settled.error().code == Code::kInternal || settled.error().code == Code::kCorrupt);
  if (is_in_doubt) log_warning(settled.error().message + "; the index is built again from the log");
  if (options_.rebuild_index || is_in_doubt) CO_RETURN_IF_ERROR(IndexDb::remove(env_, index));
  const Status opened = co_await open_index_and_log();
  if (opened || failure_ || opened.error().code != Code::kCorrupt) co_return opened;
  if (index_ && !opened.error().message.contains(index + ": ")) co_return opened;  // It is the log.
  log_warning(opened.error().message + "; it is built again from the log");
  log_.reset();
  index_.reset();
  damage_at_start_ = {};
  CO_RETURN_IF_ERROR(IndexDb::remove(env_, index));
  co_return co_await open_index_and_log();
}

Task<Status> StoreCore::open_index_and_log() {
  CO_RETURN_IF_ERROR(open_index());
  CO_RETURN_IF_ERROR(co_await open_log());
  co_return check_beginning();
}

// No segment ever goes but into a packed one. Nothing can be repaired in front of the first, and the files
// may yet be put back: so an index that knows of them is left as it is.
Status StoreCore::check_beginning() {
  if (log_->begin() == Lsn{kSegmentHeaderSize}) return {};
  ASSIGN_OR_RETURN(const bool missed, index_->knows_records_before(log_->begin()));
  if (missed) {
    return fail(Code::kCorrupt,
                options_.folder +
                    "/segments: its first files are missing; put them back, or treat the disk as lost "
                    "(docs/operations.md). If there is no other copy, --rebuild-index goes on without them");
  }
  if (options_.rebuild_index) return {};  // The server's start follows.
  // The index was made without them. Once, that is a loss like any other of which it was not told.
  const std::string begins = std::to_string(number(log_->begin()));
  ASSIGN_OR_RETURN(const Bytes noted, index_->state(kLogBegins));
  if (noted == begins) return {};
  RETURN_IF_ERROR(index_->apply({index_->covered(), StateRow{std::string(kPastLost), "yes"}}));
  RETURN_IF_ERROR(index_->apply({index_->covered(), StateRow{std::string(kLogBegins), begins}}));
  damage_at_start_.past_lost = true;
  return commit_index();
}

Status StoreCore::open_index() {
  const std::string path = options_.folder + "/index.db";
  auto index = IndexDb::open(env_, path, store_id_);
  while (!index && draw_reserve_after(env_.disk, std::unexpected(index.error())))
    index = IndexDb::open(env_, path, store_id_);
  if (!index) return std::unexpected(std::move(index).error());
  index_ = *std::move(index);
  return {};
}

Task<Status> StoreCore::open_log() {
  SegmentLogOptions options{options_.folder + "/segments", store_id_};
  options.free_bytes_min = kLogLeavesFree;
  CO_ASSIGN_OR_RETURN(auto disk, env_.disk.space(options_.folder));
  options.segment_size = segment_size_ =
      options_.segment_size ? options_.segment_size : segment_size_for(disk.total_bytes);
  options.open.files += options_.spare_descriptors / 2;
  options.may_lose_end = true;
  options.missing_file = Code::kUnavailable;  // It may be put back: nothing is deleted, or to be given up.
  options.patience = kWaitForDisk;
  // The rest of the store is not held back by it: it is read from the partner (repair.cc).
  options.damaged = [this](Lsn from, Lsn to) { note_damage(from, to); };
  IndexReplay feeding(index_.get(), &env_.disk, options_.folder);
  auto opening =
      SegmentLog::open(env_, options, index_->covered(), std::bind_front(replay, &feeding, &env_.disk));
  CO_ASSIGN_OR_RETURN(log_, co_await opening);
  // Behind the damage the log may say that an earlier loss was made good.
  if (!damage_at_start_.unknown.empty())
    CO_RETURN_IF_ERROR(index_->apply({index_->covered(), StateRow{std::string(kPastLost), "yes"}}));
  CO_ASSIGN_OR_RETURN(const Bytes lost, index_->state(kPastLost));
  damage_at_start_.past_lost = !lost.empty();
  co_return commit_index();
}

void StoreCore::note_damage(Lsn from, Lsn to) {
  damage_at_start_.found.push_back({from, to});
  if (to < index_->covered()) return;  // It knows what stood there.
  damage_at_start_.unknown.push_back({from, to});
  if (to > index_->covered()) damage_at_start_.skipped.push_back({std::max(from, index_->covered()), to});
  // Kept with the position that the index covers: the next start does not come by here again.
  const std::string lost(kPastLost);
  if (auto noted = index_->apply({index_->covered(), StateRow{lost, "yes"}}); !noted)
    log_warning(noted.error().message);
}

void StoreCore::broken(Error error) {
  if (failure_) return;
  if (error.code != Code::kUnavailable) {
    // It was the index. What it says of itself counts no more, also where a sync failed: it holds nothing
    // that the log does not.
    (void)IndexDb::remove(env_, options_.folder + "/index.db");
    error.message += "; the next start makes the index anew from the log";
  }
  failure_ = error;
  log_error("the store failed: " + error.message);
  failed_.try_set(std::move(error));
}

Task<void> StoreCore::watch_log() {
  auto failed = log_->failed();
  co_await failed;
  broken(*log_->failure());
}

void StoreCore::look_for_gone() {
  if (!files_there_) return;
  files_there_ = log_->look_for_gone();
  if (files_there_) return;
  wire::Event event;
  event.set_kind("damaged");
  event.set_text(files_there_.error().message +
                 "; it takes no more writes of clients, and ends once its partner has everything");
  report(std::move(event));
}

Status StoreCore::writable() const {
  if (index_full_) return fail(Code::kNoSpace, options_.folder + ": no space left for the index");
  if (failure_) return fail(Code::kUnavailable, options_.folder + ": the store failed");
  return {};
}

Status StoreCore::has_room_to_delete(const Head& head, int64_t deleted_us) {
  if (!head.version || head.deleted) return {};
  return room_.for_deletion(head.loaded ? head.loaded->record().size_bytes() : head.size_bytes, deleted_us);
}

Status StoreCore::has_room() {
  RETURN_IF_ERROR(writable());
  return room_.for_content();
}

void StoreCore::report(wire::Event event) {
  if (partner_) return partner_->report(std::move(event));
  log_warning(event.kind() + ": " + event.text());
}

void StoreCore::feed_index(IndexRecord record) {
  // A commit that failed took rows along: what follows would say that the index covers them.
  if (failure_) return;
  if (std::holds_alternative<std::monostate>(record.row)) {
    index_->cover(record.end);
  } else if (auto fed = index_->apply(record); !fed) {
    broken(fed.error());
  } else {
    const auto* version = std::get_if<VersionRow>(&record.row);
    if (version != nullptr && version->deleted()) room_.count_deletion(version->time_us);
    if (record_fed) record_fed(record);
  }
  if (index_->uncommitted() >= kUncommittedMax && !index_full_) (void)commit_index();
  if (index_->uncommitted() % kSpaceAskedEvery == 0) spare_the_disk();
  index_fed_.notify_all();
  durable_changed_.notify_all();
}

Status StoreCore::commit_index() {
  if (failure_) return std::unexpected(*failure_);
  auto committed = index_->commit();
  while (draw_reserve_after(env_.disk, committed)) committed = index_->commit();
  const bool full = !committed && committed.error().code == Code::kNoSpace;
  if (full && !index_full_)
    log_warning(committed.error().message + "; changes are refused until there is space");
  index_full_ = full;
  if (full) return {};
  // It took rows along, and the next one would say that the index covers them.
  if (!committed) broken(committed.error());
  return committed;
}

void StoreCore::spare_the_disk() {
  if (failure_ || index_full_) return;
  const Scarcity scarce = room_.scarcity();
  // With room for content they can be brought back, too.
  if (has_room()) room_.forget_deletions();
  if (scarce.write_ahead_bytes) index_->limit_write_ahead(*scarce.write_ahead_bytes);
  if (scarce.index_step == 0 ||
      index_->records_since_checkpoint() + index_->uncommitted() < scarce.index_step)
    return;
  if (commit_index() && !index_->dirty()) (void)sync_index_here();
}

Status StoreCore::sync_index_here() {
  Status synced = index_->checkpoint_here();
  while (draw_reserve_after(env_.disk, synced)) synced = index_->checkpoint_here();
  if (!synced && synced.error().code != Code::kNoSpace && synced.error().code != Code::kUnavailable)
    broken(synced.error());
  return synced;
}

Task<void> StoreCore::keep_index() {
  Instant shorten_at{};
  CommitPace pace;
  while (!failure_) {
    // While it is full nobody may feed it, and what was refused may have left nothing to do again.
    while (!index_->dirty() && !index_full_) {
      auto fed = index_fed_.wait();
      co_await fed;
    }
    const Instant latest = env_.clock.now() + kBusyCommitEvery;
    bool busy = index_->uncommitted() >= kUncommittedBusy;
    for (size_t before = index_->uncommitted();; before = index_->uncommitted()) {
      auto sleep = sleep_for(env_, kCommitEvery);
      co_await sleep;
      const bool is_much = index_->uncommitted() >= before + kUncommittedBusy;
      busy = busy || is_much;
      const bool rests = pace.rests(env_.clock.now()) && !index_full_ && room_.scarcity().index_step == 0;
      if ((!is_much && !rests) || env_.clock.now() >= latest) break;
    }
    pace.committed(env_.clock.now());
    const bool may_shorten = !busy && env_.clock.now() >= shorten_at;
    Status kept = commit_index();
    spare_the_disk();
    if (kept && !index_full_ &&
        (set_write_ahead_limit(may_shorten) ||
         index_->records_since_checkpoint() >= options_.checkpoint_records)) {
      const Instant began = env_.clock.now();
      kept = co_await checkpoint_index();
      shorten_at = env_.clock.now() + rest_after_calm_checkpoint(env_.clock.now() - began);
      if (!kept && (kept.error().code == Code::kNoSpace || kept.error().code == Code::kUnavailable))
        kept = {};
    }
    if (!kept) broken(kept.error());
  }
}

uint64_t StoreCore::write_ahead_bytes() const {
  const auto file = env_.disk.info(options_.folder + "/index.db-wal");
  return file ? file->size_bytes : 0;
}

// True: below its size, so that a checkpoint cuts it. On a disk that is short, spare_the_disk() sets one.
bool StoreCore::set_write_ahead_limit(bool may_shorten) {
  if (room_.scarcity().write_ahead_bytes) return false;
  const uint64_t size_bytes = write_ahead_bytes();
  const bool shortens = may_shorten && size_bytes > kCalmWriteAheadMax;
  index_->limit_write_ahead(shortens ? calm_write_ahead_limit(size_bytes) : kWriteAheadMax);
  return shortens;
}

Task<Status> StoreCore::sync_index() {
  // What came while a worker is at it would be one large commit.
  if (room_.scarcity().index_step != 0 && !index_->dirty()) co_return sync_index_here();
  auto synced = co_await index_->checkpoint(env_);
  while (draw_reserve_after(env_.disk, synced)) synced = co_await index_->checkpoint(env_);
  if (!synced && synced.error().code != Code::kNoSpace && synced.error().code != Code::kUnavailable)
    broken(synced.error());
  co_return synced;
}

// In a worker, and what came meanwhile once more: then little is left to do here, behind which the
// write-ahead log starts over. While the disk is slow it grows instead, up to its limit: nobody is to stand
// behind a sync.
Task<Status> StoreCore::checkpoint_index() {
  CO_RETURN_IF_ERROR(co_await sync_index());
  CO_RETURN_IF_ERROR(commit_index());
  const Instant began = env_.clock.now();
  CO_RETURN_IF_ERROR(co_await sync_index());
  const bool slow = env_.clock.now() - began > kQuickSync;
  if (slow && write_ahead_bytes() > kWriteAheadMax) {
    // The next commit would say that the index covers the rows that it took along.
    if (const Status begun = index_->begin_anew(); !begun) broken(begun.error());
  }
  CO_RETURN_IF_ERROR(commit_index());
  if (index_->dirty() || (slow && write_ahead_bytes() <= kWriteAheadMax)) co_return Status{};
  co_return index_->checkpoint_here();
}

std::string name_of(FileId file) { return fmt::format("file {:016x}", number(file)); }

Task<Status> StoreCore::close() {
  if (failure_) co_return std::unexpected(*failure_);
  auto flush = log_->flush();
  CO_RETURN_IF_ERROR(co_await flush);
  CO_RETURN_IF_ERROR(commit_index());
  if (index_full_) co_return Status{};  // The log has it all.
  auto synced = index_->checkpoint_here();
  if (!synced && synced.error().code == Code::kInternal) broken(synced.error());
  if (!synced && synced.error().code == Code::kUnavailable) co_return Status{};  // A worker is at it.
  co_return synced;
}

}  // namespace understudy
