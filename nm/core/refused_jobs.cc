#include "nm/core/refused_jobs.h"

#include <algorithm>

namespace understudy {
namespace {

// What comes and goes on any disk is no more room.
constexpr uint64_t kMoreRoom = 1 << 20;

}  // namespace

bool RefusedJobs::Room::may_be_more_than(const Room& before) const {
  if (free_bytes >= before.free_bytes + kMoreRoom) return true;
  return incarnation != 0 && !out_of_inodes && (before.out_of_inodes || incarnation != before.incarnation);
}

void RefusedJobs::refuse(FileId object, std::string why, Attempt attempt, Instant now) {
  why_ = std::move(why);
  Refused& refused = refused_[object];
  if (refused.tombstone != attempt.tombstone || refused.taken != taken_)
    refused = {.tombstone = attempt.tombstone, .taken = taken_};
  refused.wait = std::clamp<Duration>(refused.wait * 2, kFirstWait, kLongestWait);
  refused.factor = std::clamp(refused.factor * 2, kPauseFactor, kPauseFactorMax);
  const Duration took = now - attempt.began;
  refused.until =
      now + std::clamp(took * refused.factor, refused.wait, std::max(kLongPause, took * kLongPauseFactor));
  refused.room = attempt.room;
  refused.small_since = attempt.small ? std::optional(attempt.began) : std::nullopt;
}

std::vector<FileId> RefusedJobs::objects(FileId after, size_t count_max) const {
  std::vector<FileId> objects;
  for (auto at = refused_.upper_bound(after); at != refused_.end() && objects.size() < count_max; ++at)
    objects.push_back(at->first);
  return objects;
}

bool RefusedJobs::is_waiting(FileId object, Instant now, const Room& room, Version tombstone) const {
  auto refused = refused_.find(object);
  if (refused == refused_.end()) return false;
  const Refused& one = refused->second;
  if (one.small_since && full_ && full_->at >= *one.small_since &&
      room.free_bytes >= full_->free_bytes + kAmpleRoom)
    return false;
  return one.tombstone == tombstone && now < one.until && !room.may_be_more_than(one.room);
}

}  // namespace understudy
