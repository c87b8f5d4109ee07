#include "client/session/calls.h"

#include "client/session/patience.h"
#include "common/env/env_util.h"

namespace understudy::client {

using namespace std::chrono_literals;

void Calls::begin(size_t slot, const wire::Endpoint& server, uint16_t type, Bytes message, Bytes body) {
  servers_[slot] = &server;
  if (slot == 0) began_ = env_.clock.now();
  tasks_.spawn(deliver(slot, links_->call(server, type, std::move(message), std::move(body), 24h)));
}

Instant Calls::overdue_at(Duration patience) const {
  Instant at = began_ + patience;
  for (size_t slot = 0; slot < std::size(servers_); ++slot) {
    if (servers_[slot] != nullptr && !outcomes_[slot])
      at = std::max(at, links_->overdue_at(servers_[slot]->address(), began_, patience));
  }
  return at;
}

void Calls::watch(const std::string* path, const wire::Location* location, Locations::Asked asked) {
  first_look_ = env_.clock.schedule(env_.clock.now() + kLookAgain, [=, this] {
    first_look_.reset();
    tasks_.spawn(look_again(*path, *location, asked));
  });
}

Task<void> Calls::deliver(size_t slot, Task<CallOutcome> call) {
  auto outcome = co_await call;
  // Of what may pass, all but UNAVAILABLE say that nothing was begun there.
  const Code code = outcome.result ? Code{} : outcome.result.error().code;
  if (!outcome.result && may_pass(code) && code != Code::kUnavailable) outcome.sent = false;
  outcomes_[slot].emplace(std::move(outcome));
  changed_.notify_all();
}

Task<void> Calls::look_again(std::string path, wire::Location location, Locations::Asked asked) {
  co_await yield_now(env_);  // Out of the timer's callback.
  const std::string& server = location.primary().server();
  for (Instant looked = began_;;) {
    while (env_.clock.now() < overdue_at(kLookAgain))
      co_await sleep_for(env_, overdue_at(kLookAgain) - env_.clock.now());
    if (locations_->looks()->is_to_look(server, looked, env_.clock.now())) {
      looked = env_.clock.now();
      auto looking = locations_->has_moved(path, location, asked);
      moved_ = co_await looking;
    }
    if (moved_) break;
    const Instant next = env_.clock.now() + kLookAgain;
    while (env_.clock.now() < next) co_await wait_until(next);
  }
  locations_->looks()->changed(server, env_.clock.now());
  changed_.notify_all();
}

}  // namespace understudy::client
