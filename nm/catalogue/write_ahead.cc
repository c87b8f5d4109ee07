// What is committed goes from SQLite's write-ahead log into the catalogue's file.
#include "common/base/calm_write_ahead.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"
#include "common/env/space_reserve.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr Duration kQuickSync = std::chrono::milliseconds(50);
constexpr Duration kCalmAfter = std::chrono::seconds(1);
constexpr uint64_t kCalmCommandBytes = 64 << 10;  // In that time.
constexpr Duration kCheckpointTriedAgain = std::chrono::seconds(5);

}  // namespace

uint64_t Catalogue::bytes_of_pages(std::string_view pragma) {
  auto count = store_->db().statement(pragma);
  auto size = store_->db().statement("PRAGMA page_size");
  if (!count.step().value_or(false) || !size.step().value_or(false)) return 0;
  return count.column_uint64(0) * size.column_uint64(0);
}

CatalogueRoom Catalogue::room() {
  CatalogueRoom room;
  const std::string& path = store_->db().path();
  if (auto space = env_.disk.space(folder_of(path))) room.free_bytes = space->free_bytes;
  if (const DiskReserve* reserve = env_.disk.reserve()) {
    room.reserve_held_bytes = reserve->held_bytes();
    room.reserve_wanted_bytes = reserve->wanted_bytes();
    room.reserve_drawn = reserve->drawn();
  }
  const uint64_t bytes = bytes_of_pages("PRAGMA page_count");
  if (auto file = env_.disk.info(path)) room.growth_bytes = bytes - std::min(bytes, file->size_bytes);
  if (auto file = env_.disk.info(path + "-wal")) room.write_ahead_bytes = file->size_bytes;
  return room;
}

Task<void> Catalogue::keep_checkpointed() {
  Instant shorten_at{};
  while (!broken_) {
    const uint64_t seen = commits_;
    const CatalogueRoom now = room();
    short_of_room_ = now.is_short();
    const bool too_long = now.write_ahead_bytes > kCalmWriteAheadMax && env_.clock.now() >= shorten_at;
    if ((now.wants_checkpoint() || too_long) && !out_of_space_) {
      if (!short_of_room_) {  // An import would only be slowed down.
        const uint64_t before = applied_bytes_;
        co_await sleep_for(env_, kCalmAfter);
        const bool calm = applied_bytes_ <= before + kCalmCommandBytes;
        store_->db().limit_write_ahead(calm ? calm_write_ahead_limit(room().write_ahead_bytes)
                                            : kWriteAheadMax);
        if (!calm) continue;
      }
      const Instant began = env_.clock.now();
      const Status done = co_await make_durable();
      shorten_at = env_.clock.now() + rest_after_calm_checkpoint(env_.clock.now() - began);
      if (!done) {
        // A failed sync is never tried again.
        if (done.error().code != Code::kNoSpace && done.error().code != Code::kUnavailable)
          broken(done.error());
        co_await sleep_for(env_, kCheckpointTriedAgain);
        continue;
      }
      if (room().waits_for_cut()) co_await cut_write_ahead();
    }
    if (commits_ == seen) co_await committed_.wait();
  }
}

// SQLite cuts it at the next commit only, and on a disk that it fills no command may come.
Task<void> Catalogue::cut_write_ahead() {
  {
    co_await one_checkpoint_.acquire(1);
    const SemaphoreTurn turn(&one_checkpoint_);
    if (begin_if_needed()) (void)store_->db().execute("UPDATE cluster SET applied_index = applied_index");
    (void)commit();
  }
  if (room().waits_for_cut()) co_await sleep_for(env_, kCheckpointTriedAgain);
}

// SQLite does not sync the file of a checkpoint during which a commit came.
Task<Status> Catalogue::commit_between_checkpoints() {
  co_await one_checkpoint_.acquire(1);
  const SemaphoreTurn turn(&one_checkpoint_);
  co_return commit();
}

Task<Status> Catalogue::make_durable() {
  struct Flag {
    bool& flag;
    ~Flag() { flag = false; }
  };
  co_await one_checkpoint_.acquire(1);
  const SemaphoreTurn turn(&one_checkpoint_);
  CO_RETURN_IF_ERROR(commit());
  if (!room().checkpoint_may_fit())
    co_return fail(Code::kNoSpace, "the disk has no room for the catalogue's new pages");
  bool slow = false;
  for (int round = 0; round < 2; ++round) {
    checkpointing_ = true;
    Flag until_done{checkpointing_};
    const Instant began = env_.clock.now();
    auto checkpointed = co_await store_->db().checkpoint(env_);
    while (!checkpointed && room().checkpoint_may_fit() && room().may_draw() &&
           draw_reserve_after(env_.disk, checkpointed))
      checkpointed = co_await store_->db().checkpoint(env_);
    CO_RETURN_IF_ERROR(checkpointed);
    slow = env_.clock.now() - began > kQuickSync;
    CO_RETURN_IF_ERROR(commit());
  }
  // Little is left by now; with nothing left at all the write-ahead log starts over. While the disk is
  // slow it grows instead: what is to be durable is, and nobody is to stand behind a sync.
  const CatalogueRoom now = room();
  const uint64_t size_max = now.is_short() ? now.step_bytes() : kWriteAheadMax;
  if (now.is_short()) store_->db().limit_write_ahead(size_max);
  if (!slow || now.write_ahead_bytes > (now.reserve_drawn ? now.reserve_held_bytes / 4 : size_max))
    CO_RETURN_IF_ERROR(store_->db().checkpoint_here());
  co_return co_await sync_folder_aside(env_, folder_of(store_->db().path()));
}

}  // namespace understudy
