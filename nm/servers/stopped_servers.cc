#include "nm/servers/stopped_servers.h"

#include <algorithm>
#include <utility>

#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/servers/told_troubles.h"

namespace understudy {

Task<void> StoppedServers::run(Duration limit) {
  using std::chrono::seconds;
  while (limit != Duration::zero()) {
    co_await sleep_for(env_, std::clamp<Duration>(limit / 32, seconds(1), seconds(30)));
    wire::Command command = overdue(limit);
    if (command.events_size() > 0) (void)co_await proposer_->propose(std::move(command));
  }
}

wire::Command StoppedServers::overdue(Duration limit) {
  wire::Command command;
  command.mutable_add_events();
  const Instant now = env_.clock.now();
  auto before = std::exchange(since_, {});
  for (const auto& [name, stop] : troubles_->stopped()) {
    const Server* server = catalogue_->server(name);
    if (server == nullptr || is_given_up(*server)) continue;
    since_[stop] = before.try_emplace(stop, now).first->second;
    if (now - since_[stop] < limit) continue;
    wire::Event* event = command.add_events();
    event->set_kind("still-stopped");
    event->set_server(name);
    event->set_pair(catalogue_->pair(server->pair)->name);
    event->set_text(name + " was stopped and has not come back; start it again");
  }
  return command;
}

}  // namespace understudy
