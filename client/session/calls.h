// One or two calls under way at the halves of a pair; whoever waits for them is told when one ends, or when
// another half serves the file by then.
#pragma once

#include <optional>
#include <string>

#include "client/session/awake.h"
#include "client/session/links.h"
#include "client/session/locations.h"
#include "common/env/sync.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

class Calls {
 public:
  // Both outlive it.
  Calls(Env& env, Links* links, Locations* locations)
      : env_(env), links_(links), locations_(locations), changed_(env.executor), tasks_(env.executor) {}
  ~Calls() {
    if (first_look_) env_.clock.cancel(*first_look_);
  }
  // The call has no end of its own: whoever waits decides that. `server` outlives this.
  void begin(size_t slot, const wire::Endpoint& server, uint16_t type, Bytes message, Bytes body);
  // How the call of a slot ended, once it has.
  std::optional<CallOutcome>& outcome(size_t slot) { return outcomes_[slot]; }
  // When all calls under way have waited so long for their servers; what they wait for the line does not
  // count.
  Instant overdue_at(Duration patience) const;
  // Looks from time to time whether the file is still served as `location` says, which changes then.
  // Both pointers outlive this.
  void watch(const std::string* path, const wire::Location* location, Locations::Asked asked);
  bool moved() const { return moved_; }
  // Until one ends, or moved(), or `at`.
  Task<void> wait_until(Instant at) { return client::wait_until(env_, &changed_, at); }

 private:
  Task<void> deliver(size_t slot, Task<CallOutcome> call);
  Task<void> look_again(std::string path, wire::Location location, Locations::Asked asked);

  Env& env_;
  Links* links_;
  Locations* locations_;
  Notifier changed_;
  std::optional<CallOutcome> outcomes_[2];
  const wire::Endpoint* servers_[2] = {};
  Instant began_{};  // The first call.
  std::optional<TimerId> first_look_;
  bool moved_ = false;
  TaskGroup tasks_;  // Last: its tasks use the rest.
};

}  // namespace understudy::client
