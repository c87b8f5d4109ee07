// What is left in the queue of a half, for those who wait for it. Queues may be long and waiters many, so a
// queue is read a page at a time, and its waiters take turns that leave most of the time to others.
#pragma once

#include <map>
#include <optional>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/types.h"

namespace understudy {

class Catalogue;

class QueueWalks {
 public:
  struct Question {
    ServerId half = kNoServer;
    QueuedBy queued;
    FileId scope = kRootFolder;
    bool urgent = false;  // To find nothing would end the wait.
  };
  // How far one question has come, from one call to the next.
  struct Walk {
    Lag so_far;
    uint32_t pages_behind_a_find = 0;
    std::optional<Lag> last;
  };

  QueueWalks(Env& env, Catalogue* catalogue) : env_(env), catalogue_(catalogue) {}

  // As Catalogue::jobs_left, of the whole queue. cut_short too where `end` came first: ask again then.
  Task<Lag> left(Question question, Walk* walk, Instant end);

 private:
  Task<bool> take_turn(ServerId half, Duration each_job, Instant end);

  Env& env_;
  Catalogue* catalogue_;
  std::map<ServerId, Instant> next_turn_;
};

}  // namespace understudy
