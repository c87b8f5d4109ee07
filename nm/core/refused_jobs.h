// Jobs that their target could not take: its disk is full, a chunk cannot be read. Each is tried again, later
// each time, or once there is more room than before; in between it is in nobody's way. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/types.h"

namespace understudy {

class RefusedJobs {
 public:
  static constexpr Duration kFirstWait = std::chrono::milliseconds(200);
  static constexpr Duration kLongestWait = std::chrono::minutes(1);
  // An attempt that copied much is followed by a pause that is so many times as long, then twice as many, and
  // so on.
  static constexpr int kPauseFactor = 4;
  static constexpr int kPauseFactorMax = 1024;
  // Beyond this, it is at most so many times as long: a quota comes back without more free bytes.
  static constexpr Duration kLongPause = std::chrono::minutes(10);
  static constexpr int kLongPauseFactor = 32;

  static constexpr uint64_t kAmpleRoom = 32 << 20;

  // What the target has told of its disk. A restart is how an operator says that a quota has room again.
  struct Room {
    uint64_t free_bytes = 0;
    bool out_of_inodes = false;
    Incarnation incarnation = 0;  // 0: it is not here, or has told nothing yet.

    bool may_be_more_than(const Room& before) const;
  };
  struct Attempt {
    Instant began{};
    Room room{};          // When it began.
    Version tombstone{};  // Of a deletion, which is not to wait for what was refused before it.
    bool small = false;   // What it leaves on the disk for a while is less than half of kAmpleRoom.
  };
  struct Full {
    Instant at{};
    uint64_t free_bytes = 0;
  };
  void refuse(FileId object, std::string why, Attempt attempt, Instant now);
  // Room comes and goes then, so the waits of the others begin anew when they are next refused.
  void taken(FileId object) { taken_ += refused_.erase(object); }
  // Somebody else may have filled its disk during an attempt. Ample room after that ends the wait of small
  // jobs, also if it is less than they began with.
  void saw_full(Instant at, uint64_t free_bytes) { full_ = {at, free_bytes}; }
  bool has(FileId object) const { return refused_.contains(object); }
  bool is_waiting(FileId object, Instant now, const Room& room, Version tombstone = {}) const;

  std::vector<FileId> objects(FileId after, size_t count_max) const;
  size_t size() const { return refused_.size(); }
  // Of the one that was refused last.
  const std::string& why() const { return why_; }

 private:
  struct Refused {
    Duration wait{};
    int factor = 0;
    Instant until{};
    Room room{};
    std::optional<Instant> small_since;
    Version tombstone{};
    uint64_t taken = 0;  // Of others, by then.
  };
  std::optional<Full> full_;
  uint64_t taken_ = 0;
  std::map<FileId, Refused> refused_;
  std::string why_;
};

}  // namespace understudy
