// What is left in the queue of a half, for those who wait for it. Queues may be long and waiters many, so a
// queue is read a page at a time, and its waiters take turns that leave most of the time to others.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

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
    uint64_t Lag::* finds = &Lag::jobs;  // What is waited for.
    bool urgent = false;                 // To find nothing would end the wait.
  };
  // How far one question has come, from one call to the next.
  struct Walk {
    Lag so_far;
    uint32_t pages_behind_a_find = 0;
    std::optional<Lag> last;
    uint64_t first_pages = 0;  // Read in vain before there was a `last`: the waiter gets on.
    std::optional<Instant> turn;
    bool missed_one = false;
    std::vector<Job> found;  // The first that were counted since the caller last took them.
  };

  QueueWalks(Env& env, Catalogue* catalogue) : env_(env), catalogue_(catalogue) {}

  // As Catalogue::jobs_left, of the whole queue. If `end` comes first: what was found last, or no answer.
  Task<std::optional<Lag>> left(Question question, Walk* walk, Instant end);

 private:
  // Those of one half that are urgent, or the others. The urgent do not wait for those who renew a figure.
  using Waiters = std::pair<ServerId, bool>;
  Task<bool> take_turn(Waiters waiters, Walk* walk, Instant end);
  Lag read_page(Waiters waiters, const Question& question, Walk* walk);
  Lag read(const Question& question, uint64_t after, Walk* walk);

  Env& env_;
  Catalogue* catalogue_;
  std::map<Waiters, Instant> next_turn_;
};

}  // namespace understudy
