// What storage servers are to remember of this name node, for the case that its folder is set back to an
// older copy (KEEP_MARK): how far its log is, and which users there are. They are told every second, and at
// once when something was taken from a user: an older copy that is put back is not to give it back.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/base/log_once.h"
#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

class MarkTeller {
 public:
  // All outlive it.
  MarkTeller(Env& env, Catalogue* catalogue, ServerLinks* links)
      : env_(env), catalogue_(catalogue), links_(links) {}

  // Until it is destroyed.
  Task<void> run();
  // Ends when every storage server that is connected has it all durably, or did not answer in time.
  Task<void> tell_all();
  // The same for one.
  Task<void> tell(std::string server);

 private:
  struct Told {
    std::weak_ptr<Peer> peer;  // Over which connection.
    uint64_t index = 0;
    uint64_t users = 0;
  };
  void look_at_users();

  Env& env_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  std::map<std::string, Told> told_;
  uint64_t users_looked_at_ = 0;
  Bytes users_;
  uint64_t users_hash_ = 0;
  LogOnce too_many_{"storage servers are no longer told of users"};
};

}  // namespace understudy
