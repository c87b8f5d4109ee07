// A half whose log lost records, while the name node's log calls it in sync and nobody can fill it. Left to
// itself it would serve older versions as the newest, so it is held back until it is known what it lacks:
// - If its partner has none of that, it goes on.
// - If it has, the half waits until the partner has taken over (hint_keeper.h), or is known to be unable to.
// - Wherever it goes on without the partner's versions, it first gets those that the partner's hints have,
// and then its jobs name the others. Nothing else of this stands in the log; a new leader finds it out again
// from the server's registration.
//
// A log that lost its last records looks whole. If those were not announced yet, only the hints that were
// promised for them tell. So a half that is to act is asked for the newest of these first.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class HintDelivery;

class DamagedHalves {
 public:
  // All pointers outlive it.
  DamagedHalves(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                HintDelivery* delivery)
      : env_(env), catalogue_(catalogue), proposer_(proposer), links_(links), delivery_(delivery) {}

  // Its registration stands in the log. True: it is held from now on, and look_after() is to run.
  bool registered(const wire::RegisterRequest& request);
  // Ends when that start of it is no longer held.
  Task<void> look_after(std::string server, Incarnation incarnation);
  // Its partner is here, and cannot take over.
  void stop_waiting(const std::string& server);
  // It was forced to act, or its partner has taken over.
  void release(const std::string& server) { held_.erase(server); }

  // It does not count as in sync, and is not told to serve.
  bool is_held(const Server& server) const { return find(server.name, server.incarnation) != nullptr; }
  // Of so many files its partner has versions that it waits for; 0: it does not wait.
  uint64_t files_awaited(const Server& server) const;

 private:
  struct Held {
    Incarnation incarnation = 0;
    uint64_t files_awaited = 0;
    bool fits_partitions = false;
    bool in_vain = false;
    bool may_be_whole = false;  // It has told of no damage, and is yet to be asked for what was promised.
    std::set<Code> told{};      // Why it does not get its partner's hints.
  };
  const Held* find(const std::string& server, Incarnation incarnation) const;
  bool partner_may_take_over(const std::string& server) const;
  Task<Result<bool>> has_newest_promised(std::string server);
  Task<void> step(std::string server, Incarnation incarnation);
  Task<void> wait_again(std::string server, Error why);
  Task<void> tell(std::string server, std::string why);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  HintDelivery* delivery_;
  std::map<std::string, Held> held_;
};

}  // namespace understudy
