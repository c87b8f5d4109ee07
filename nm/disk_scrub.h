// Every name node, whether it leads or not, verifies its own disk, over and over at a gentle rate: its Raft log,
// and what stands of hints. The catalogue is CatalogueScrub's.
//
// A damaged Raft log is made whole by a snapshot: all its entries are in the catalogue by then. What is
// damaged elsewhere is only told, once, in words that say what it means.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class HintStore;
class RaftNode;

struct DiskScrubOptions {
  static constexpr Duration kFirstLook = std::chrono::seconds(2);
  static constexpr Duration kAfterFailure = std::chrono::minutes(1);

  Duration interval = std::chrono::hours(24);  // From the end of a pass to the next.
  uint64_t bytes_per_second = 8 << 20;         // 0: never.
};

// The text of the event.
std::string hints_are_damaged(bool sync, const std::string& how);

class DiskScrub {
 public:
  using Hints = std::function<Task<Result<HintStore*>>()>;  // nullptr: there are none.
  using Found = std::function<void(bool repaired, std::string text)>;

  // `raft` outlives it.
  DiskScrub(Env& env, DiskScrubOptions options, RaftNode* raft, Hints hints, Found found)
      : env_(env), options_(options), raft_(raft), hints_(std::move(hints)), found_(std::move(found)) {}

  Task<void> run();

 private:
  Task<Status> pass();
  Task<Status> look_at_raft();
  Task<Status> look_at_hints(bool sync);
  void tell(bool repaired, std::string text);

  Env& env_;
  DiskScrubOptions options_;
  RaftNode* raft_;
  Hints hints_;
  Found found_;
  std::set<std::string> told_;
};

}  // namespace understudy
