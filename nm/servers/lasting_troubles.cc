#include "nm/servers/lasting_troubles.h"

#include <algorithm>

#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/servers/told_troubles.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr size_t kStartsTold = 4;         // A reboot, an upgrade and a changed setting are fewer.
constexpr Duration kCopiedWithin = 1min;  // What waits no longer is on its way.

void add_event(wire::Command* command, const std::string& kind, const std::string& pair,
               const std::string& server, const std::string& text) {
  wire::Event* event = command->add_events();
  event->set_kind(kind);
  event->set_pair(pair);
  event->set_server(server);
  event->set_text(text);
}

}  // namespace

Task<void> LastingTroubles::run(Duration limit) {
  while (limit != Duration::zero()) {
    co_await sleep_for(env_, std::clamp<Duration>(limit / 32, 1s, 30s));
    wire::Command command;
    command.mutable_add_events();
    const wire::StatusReply status = status_();
    for (const wire::PairStatus& pair : status.pairs()) look_at_pair(pair, limit, &command);
    look_at_starts(limit, &command);
    if (command.events_size() > 0) (void)co_await proposer_->propose(std::move(command));
  }
}

void LastingTroubles::look_at_pair(const wire::PairStatus& pair, Duration limit, wire::Command* told) {
  const std::string& name = pair.pair();
  std::string why = pair.members_size() < 2 ? "it has one server only" : "";
  if (std::chrono::milliseconds(pair.oldest_at_risk_ms()) > std::min(limit, kCopiedWithin))
    why = "its copies do not keep up";
  bool has_own_event = false;
  for (const wire::MemberStatus& member : pair.members()) {
    const Server* server = catalogue_->server(member.server());
    if (server == nullptr) continue;
    if (is_given_up(*server)) {
      why = member.server() + " was given up, and no other has come";
    } else if (server->failed) {
      has_own_event |= troubles_->has_failed_or_left(server->name);
      why = member.server() + " is away";
    } else if (!member.in_sync()) {
      why = member.server() + " is not in sync";
    }
  }
  const bool is_empty = catalogue_->pair(name)->files == 0;
  if (why.empty() || has_own_event || is_empty) {
    at_risk_since_.erase(name);
    if (!troubles_->is_at_risk(name)) return;
    const auto has_damage = [](const wire::MemberStatus& member) { return member.scrub().damaged() > 0; };
    if (why.empty()) {
      const char* but =
          std::ranges::any_of(pair.members(), has_damage) ? ", but for what is damaged; see EVENTS" : "";
      add_event(told, "on-both", name, "", "the files of pair " + name + " are on both machines again" + but);
    } else if (is_empty) {
      add_event(told, "on-both", name, "", "pair " + name + " has no files any more");
    }
    return;
  }
  const Instant now = env_.clock.now();
  if (now - at_risk_since_.try_emplace(name, now).first->second < limit || troubles_->is_at_risk(name))
    return;
  add_event(told, "at-risk", name, "",
            "files of pair " + name + " stay on one machine: " + why + "; see STATUS");
}

// Several starts between two looks count as one.
void LastingTroubles::look_at_starts(Duration limit, wire::Command* told) {
  const Instant now = env_.clock.now();
  for (const auto& [id, server] : catalogue_->servers()) {
    Starts& starts =
        starts_.try_emplace(server.name, Starts{.incarnation = server.incarnation}).first->second;
    if (std::exchange(starts.incarnation, server.incarnation) != server.incarnation)
      starts.seen_at.push_back(now);
    while (!starts.seen_at.empty() && now - starts.seen_at.front() > limit) starts.seen_at.pop_front();
    if (starts.seen_at.empty()) starts.told = false;
    if (starts.seen_at.size() < kStartsTold || std::exchange(starts.told, true)) continue;
    add_event(told, "restarts", catalogue_->pair(server.pair)->name, server.name,
              server.name + " starts again and again; its log says why");
  }
}

}  // namespace understudy
