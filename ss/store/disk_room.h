// How much room a store's disk has, and what may still take of it: content, deletions and purges. What the
// figures mean is decided in ss/core/scarcity.h.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/retention.h"
#include "common/env/env.h"
#include "common/env/space_reserve.h"
#include "common/env/task.h"
#include "ss/core/scarcity.h"

namespace understudy {

class SegmentLog;

class DiskRoom {
 public:
  // The log is there before content comes; it and the reserve are there while this is used.
  DiskRoom(Env& env, std::string folder, SpaceReserve* reserve, const std::unique_ptr<SegmentLog>* log)
      : env_(env), folder_(std::move(folder)), reserve_(reserve), log_(*log) {}

  Scarcity scarcity();
  // The last of a full disk is for deletions and epochs.
  Status for_content();
  uint64_t content_bytes();
  // At the last look. Content fits until the log needs another file.
  bool is_out_of_inodes() const { return space_ && space_->out_of_inodes; }
  // What was appended since the last look may have taken the rest of the room for content.
  bool is_in_doubt();
  // Before content is appended: until for_content() tells of all that came before it.
  Task<void> settled();
  // A quota, or a lack of inodes, shows only when a chunk is written, for which nobody waits. So that refusal
  // holds for a moment, unless the free bytes explain it or have become more.
  void note_refused_chunk(const Error& why);
  Status last_chunks_fitted();
  // For a tombstone of that time that does not purge a file of that size.
  Status for_deletion(uint64_t size_bytes, int64_t deleted_us);
  // Before the tombstones of so many purged files are appended. It waits only where the disk is all but full.
  Task<void> turn_to_purge(size_t files);

  void set_retention(Retention retention) { retention_ = retention; }
  // With each tombstone that is durable.
  void count_deletion(int64_t deleted_us);
  // No room is needed to purge what was deleted so far.
  void forget_deletions() { unpurged_files_ = 0; }

 private:
  void look();

  Env& env_;
  const std::string folder_;
  SpaceReserve* reserve_;
  const std::unique_ptr<SegmentLog>& log_;
  std::optional<DiskSpace> space_;
  Lsn counted_ = kNoLsn;  // The log up to there is on the disk that `space_` tells of.
  Instant known_until_{};
  Status refused_;
  Instant refused_until_{};
  uint64_t refused_with_bytes_ = 0;  // For content.
  Instant purges_until_{};
  Retention retention_;
  uint64_t unpurged_files_ = 0;  // As in DiskLeft.
  int64_t last_deleted_us_ = 0;  // Of those.
};

}  // namespace understudy
