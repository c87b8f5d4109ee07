#include "nm/core/refused_jobs.h"

#include <algorithm>

namespace understudy {
namespace {

// What comes and goes on any disk is no more room.
constexpr uint64_t kMoreRoom = 1 << 20;

}  // namespace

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
  refused.free_bytes = attempt.free_bytes;
}

std::vector<FileId> RefusedJobs::objects(FileId after, size_t count_max) const {
  std::vector<FileId> objects;
  for (auto at = refused_.upper_bound(after); at != refused_.end() && objects.size() < count_max; ++at)
    objects.push_back(at->first);
  return objects;
}

bool RefusedJobs::is_waiting(FileId object, Instant now, uint64_t free_bytes, Version tombstone) const {
  auto refused = refused_.find(object);
  return refused != refused_.end() && refused->second.tombstone == tombstone && now < refused->second.until &&
         free_bytes < refused->second.free_bytes + kMoreRoom;
}

}  // namespace understudy
