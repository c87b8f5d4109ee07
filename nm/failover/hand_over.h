// The steps of a hand-over: the other half catches up, the acting primary drains, and the last of it is
// confirmed. Whoever calls sees to it that no lease is given meanwhile, and that an epoch begins after it.
#pragma once

#include <map>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

class HandOver {
 public:
  // All pointers outlive it. `patience`: for each step; `changed` speaks when a server comes or goes.
  HandOver(Env& env, Duration patience, Catalogue* catalogue, ServerLinks* links, Notifier* changed)
      : env_(env), patience_(patience), catalogue_(catalogue), links_(links), changed_(changed) {}

  // While writes go on, so that they wait for the last of it only.
  // `stops`: `from` goes away with all writes that it takes and cannot hand over.
  Task<Status> nearly_catch_up(std::string from, std::string to, bool stops);
  Task<Status> drain(std::string from, std::string to, Epoch epoch, bool stops);

 private:
  Status both_there(const std::string& from, const std::string& to);
  Duration patience_for(const std::string& to) { return patience_ * tries_[to].factor; }
  Status ran_out(const std::string& to, std::string why);

  struct Tries {
    int factor = 1;
    Instant longer_from{};
    uint64_t taken_lsn = 0;  // When the first one began, or the last one ran out.
  };
  Env& env_;
  Duration patience_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  Notifier* changed_;
  std::map<std::string, Tries> tries_;  // By who is to take over.
};

}  // namespace understudy
