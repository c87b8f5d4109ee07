// At the name node that leads: what the name nodes, this one too, find on their disks becomes events, and
// stands in STATUS.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class Proposer;

class DiskNews {
 public:
  // A name node with a damaged catalogue says so this often.
  static constexpr Duration kToldEvery = std::chrono::seconds(1);

  // `proposer` outlives it.
  DiskNews(Env& env, Proposer* proposer) : env_(env), proposer_(proposer), telling_(env.executor) {}

  void heard(const std::string& name_node, bool has_others, const wire::DiskNewsRequest& news);
  void has_no_room_for_copy(const std::string& leader, const std::string& follower);
  void describe(wire::StatusReply* status) const;

 private:
  Task<void> tell(std::string kind, std::string text);

  Env& env_;
  Proposer* proposer_;
  std::set<std::string> told_;
  std::map<std::string, Instant> damaged_at_;  // When each name node last told of its catalogue's damage.
  TaskGroup telling_;
};

}  // namespace understudy
