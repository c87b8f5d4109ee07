#include "ss/store/disk_room.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/disk_marks.h"
#include "common/segment_log/segment_log.h"
#include "ss/core/purge.h"
#include "ss/core/retention.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// So much of their time purges may take at once, and in such steps they wait, to share their syncs.
constexpr Duration kPurgesAtOnce = 1s, kPurgesTogether = 100ms;
constexpr Duration kSpaceKnownFor = 20ms, kRefusalHolds = 2s;
constexpr uint64_t kRoomWorthATry = 1 << 20;

}  // namespace

void DiskRoom::look() {
  const Instant now = env_.clock.now();
  if (now < known_until_) return;
  known_until_ = now + kSpaceKnownFor;
  if (log_ != nullptr) counted_ = log_->durable_end();
  if (auto space = env_.disk.space(folder_)) space_ = *space;
  // Nothing is to be refused once a heartbeat has told of room.
  if (space_ && space_->free_bytes < kContentLeavesFree) known_until_ = {};
}

bool DiskRoom::is_in_doubt() {
  if (!for_content() || !space_ || log_->end() <= counted_) return false;
  return number(log_->end()) - number(counted_) > space_->free_bytes - kContentLeavesFree;
}

Task<void> DiskRoom::settled() {
  for (bool goes_on = true; goes_on && is_in_doubt(); known_until_ = {}) {
    auto flushed = log_->flush();
    goes_on = (co_await flushed).has_value();
  }
}

Scarcity DiskRoom::scarcity() {
  look();
  return scarcity_of({.free_bytes = space_ ? space_->free_bytes : UINT64_MAX,
                      .reserve_held_bytes = reserve_->held_bytes(),
                      .reserve_wanted_bytes = reserve_->wanted_bytes(),
                      .reserve_drawn = reserve_->drawn(),
                      .unpurged_files = unpurged_files_});
}

Task<void> DiskRoom::turn_to_purge(size_t files) {
  const Instant now = env_.clock.now();
  purges_until_ =
      std::max(purges_until_, now - kPurgesAtOnce) + scarcity().for_each_purge * static_cast<int64_t>(files);
  if (purges_until_ <= now) co_return;
  co_await sleep_for(env_, ((purges_until_ - now) / kPurgesTogether + 1) * kPurgesTogether);
}

void DiskRoom::count_deletion(int64_t deleted_us) {
  if (deleted_us != kPurgedUs) {
    ++unpurged_files_;
    last_deleted_us_ = std::max(last_deleted_us_, deleted_us);
  } else if (unpurged_files_ > 0) {
    --unpurged_files_;
  }
}

Status DiskRoom::for_deletion(uint64_t size_bytes, int64_t deleted_us) {
  if (size_bytes >= scarcity().deletable_bytes_min) return {};
  // What has expired gives space back by itself, and no PURGE will follow.
  const RetentionFacts facts{.retention = retention_, .now_us = env_.clock.wall().time_since_epoch().count()};
  if (is_expired(last_deleted_us_, facts)) unpurged_files_ = 0;
  if (unpurged_files_ == 0 || is_expired(deleted_us, facts)) return {};
  return fail(Code::kNoSpace,
              folder_ + ": the rest of its reserve is for purging what is deleted; PURGE, then delete more");
}

Status DiskRoom::for_content() {
  look();
  if (reserve_->drawn()) return fail(Code::kNoSpace, folder_ + ": " + reserve_->words());
  if (!space_ || space_->free_bytes >= kContentLeavesFree) return {};
  return fail(Code::kNoSpace,
              fmt::format("{}: {} MiB free; the last {} MiB are kept for deletions; make room", folder_,
                          space_->free_bytes >> 20, kContentLeavesFree >> 20));
}

void DiskRoom::note_refused_chunk(const Error& why) {
  if (why.code != Code::kNoSpace) return;
  const auto space = env_.disk.space(folder_);
  if (!space || space->free_bytes < kContentLeavesFree) return;
  refused_ = std::unexpected(why);
  refused_until_ = env_.clock.now() + kRefusalHolds;
  refused_with_bytes_ = space->free_bytes - kContentLeavesFree;
}

Status DiskRoom::last_chunks_fitted() {
  if (env_.clock.now() >= refused_until_) return {};
  const uint64_t room = content_bytes();
  return room - std::min(room, refused_with_bytes_) >= kRoomWorthATry ? Status() : refused_;
}

uint64_t DiskRoom::content_bytes() {
  if (!for_content()) return 0;
  return space_ ? space_->free_bytes - kContentLeavesFree : UINT64_MAX;
}

}  // namespace understudy
