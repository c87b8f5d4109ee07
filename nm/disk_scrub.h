// The name node that leads verifies its own disk, over and over at a gentle rate: its Raft log, and what stands
// of hints. It also tells what CatalogueScrub finds.
//
// A damaged Raft log is made whole by a snapshot: all its entries are in the catalogue by then. What is
// damaged elsewhere is told, once, by an event that says what it means.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class Catalogue;
class CatalogueScrub;
class HintStore;
class Proposer;
class RaftNode;

struct DiskScrubOptions {
  static constexpr Duration kFirstLook = std::chrono::seconds(2);
  static constexpr Duration kAfterFailure = std::chrono::minutes(1);

  Duration interval = std::chrono::hours(24);  // From the end of a pass to the next.
  uint64_t bytes_per_second = 8 << 20;         // 0: never.
};

class DiskScrub {
 public:
  // All outlive it.
  DiskScrub(Env& env, DiskScrubOptions options, CatalogueScrub* catalogue, RaftNode* raft, HintStore* hints, Proposer* proposer)
      : env_(env), options_(options), catalogue_(catalogue), raft_(raft), hints_(hints), proposer_(proposer) {}

  Task<void> run();

 private:
  Task<Status> pass();
  Task<Status> look_at_raft();
  Task<Status> look_at_hints(bool sync);
  Task<void> tell_of_catalogue();
  Task<void> tell(std::string kind, std::string text);

  Env& env_;
  DiskScrubOptions options_;
  CatalogueScrub* catalogue_;
  RaftNode* raft_;
  HintStore* hints_;
  Proposer* proposer_;
  std::set<std::string> told_;
};

}  // namespace understudy
