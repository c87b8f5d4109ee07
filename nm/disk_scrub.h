// The name node that leads verifies its own disk, over and over at a gentle rate: its Raft log, and what stands
// of hints. It also tells what the CatalogueScrub of any name node finds.
//
// A damaged Raft log is made whole by a snapshot: all its entries are in the catalogue by then. What is
// damaged elsewhere is told, once, by an event that says what it means.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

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
  DiskScrub(Env& env, DiskScrubOptions options, RaftNode* raft, HintStore* hints, Proposer* proposer)
      : env_(env), options_(options), raft_(raft), hints_(hints), proposer_(proposer), telling_(env.executor) {}

  // What the other name nodes tell of their catalogues comes so often.
  static constexpr Duration kToldEvery = std::chrono::seconds(1);

  Task<void> run();
  void heard(const std::string& name_node, const wire::CatalogueNewsRequest& news);
  void describe(wire::StatusReply* status) const;

 private:
  Task<Status> pass();
  Task<Status> look_at_raft();
  Task<Status> look_at_hints(bool sync);
  Task<void> tell(std::string kind, std::string text);

  Env& env_;
  DiskScrubOptions options_;
  RaftNode* raft_;
  HintStore* hints_;
  Proposer* proposer_;
  std::set<std::string> told_;
  std::map<std::string, Instant> damaged_at_;  // When each name node last told of damage.
  TaskGroup telling_;
};

}  // namespace understudy
