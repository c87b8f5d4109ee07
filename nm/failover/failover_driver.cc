#include "nm/failover/failover_driver.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

int64_t milliseconds_of(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

wire::Event event(std::string kind, std::string pair, std::string server, std::string text) {
  wire::Event e;
  e.set_kind(std::move(kind));
  e.set_pair(std::move(pair));
  e.set_server(std::move(server));
  e.set_text(std::move(text));
  return e;
}

// Nothing happened, and a client asks again by itself.
Status still_leased(const std::string& pair) {
  return fail(Code::kStaleEpoch, pair + ": the last acting primary may still hold its lease");
}

}  // namespace

FailoverDriver::FailoverDriver(Env& env, MonitorSettings settings, Catalogue* catalogue, Proposer* proposer,
                               ServerLinks* links, HintDelivery* delivery, bool direct)
    : env_(env),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      monitor_(settings, env.clock.now()),
      metrics_(env),
      changed_(env.executor),
      workers_(env, catalogue, proposer, links, delivery, std::bind_front(&FailoverDriver::may_have_lost, this), direct),
      heartbeats_(env, catalogue, links, &monitor_),
      settled_names_(env, catalogue),
      returning_(env, settings.failure_timeout, catalogue, proposer, links, &workers_, std::bind_front(&FailoverDriver::take_place, this)),
      hand_over_(env, settings.failure_timeout, catalogue, links, &changed_),
      lost_disks_(env, catalogue, proposer, links, &monitor_),
      damaged_halves_(env, catalogue, proposer, links, delivery),
      tasks_(env.executor) {}

void FailoverDriver::begin() {
  monitor_ = PairMonitor(monitor_.settings(), env_.clock.now());
  update_facts();
  if (monitor_.settings().earlier_timeout > Duration::zero()) tasks_.spawn(note_lease());
  for (const auto& [id, server] : catalogue_->servers()) {
    workers_.of(server.name);
    if (server.incarnation == 0 || server.failed) continue;
    // A server that died while no name node ran is known dead at once, by proof.
    tasks_.spawn(watch(server.name, server.incarnation, {server.machine, server.pid, server.pid_start_time}));
  }
}

// Leases of this name node may be as long as the log says that they may be: a longer one is
// noted before the first is given, a shorter one when the last of the longer ones is over.
Task<void> FailoverDriver::note_lease() {
  auto pause = sleep_for(env_, monitor_.settings().earlier_timeout);
  co_await pause;
  const int64_t wanted = milliseconds_of(monitor_.settings().failure_timeout);
  while (catalogue_->failure_timeout_ms() != wanted) {
    wire::Command command;
    command.mutable_note_lease()->set_failure_timeout_ms(wanted);
    auto noted = co_await proposer_->propose(std::move(command));
    if (noted) co_return;
    auto again = sleep_for(env_, std::chrono::seconds(1));
    co_await again;
  }
}

Task<void> FailoverDriver::run() {
  tasks_.spawn(lost_disks_.run());
  Duration tick = std::clamp<Duration>(monitor_.settings().heartbeat_interval / 10, std::chrono::milliseconds(5),
                                       std::chrono::milliseconds(100));
  while (true) {
    auto next = sleep_for(env_, tick);
    co_await next;
    perform(monitor_.tick(env_.clock.now()));
  }
}

void FailoverDriver::update_facts() {
  std::set<std::string> there;
  for (const auto& [id, pair] : catalogue_->pairs()) {
    PairFacts facts;
    facts.pair = pair.name;
    facts.epoch = pair.epoch;
    if (const Server* preferred = catalogue_->server(pair.preferred)) facts.preferred = preferred->name;
    if (const Server* acting = catalogue_->server(pair.acting)) facts.acting_primary = acting->name;
    for (ServerId member : {pair.home, pair.backup}) {
      if (const Server* server = catalogue_->server(member)) {
        facts.members.push_back({server->name, is_in_sync(*server), server->failed});
      }
    }
    monitor_.set_facts(facts);
    there.insert(pair.name);
  }
  monitor_.keep_only(there);
  changed_.notify_all();
}

void FailoverDriver::perform(Effects effects) {
  for (Effect& effect : effects) {
    log_info("decided: " + to_string(effect));
    switch (effect.kind) {
      case EffectKind::kBeginEpoch: tasks_.spawn(begin_epoch(std::move(effect), Begins::kInSync)); break;
      case EffectKind::kMemberFailed: tasks_.spawn(member_failed(std::move(effect))); break;
      case EffectKind::kServe: tasks_.spawn(serve(std::move(effect))); break;
      case EffectKind::kResync: tasks_.spawn(resync(std::move(effect))); break;
      case EffectKind::kHandOver: tasks_.spawn(hand_over(std::move(effect))); break;
    }
  }
}

// Why the one that acted before does not go on.
std::string FailoverDriver::why_not(const Server& before) const {
  if (leaving_.contains(before.name)) return " was stopped";
  if (!is_alive(before.name)) return " failed";
  if (!is_in_sync(before)) return " lacks what it had announced";
  return monitor_.refused_at(before.name) ? " has no room left on its disk" : " failed";
}

Task<void> FailoverDriver::begin_epoch(Effect effect, Begins begins, wire::RequestNumber request, std::string user) {
  const bool forced = begins == Begins::kByForce;
  const auto [pair, before, other] = catalogue_->halves(effect.pair);
  wire::Command command;
  if (forced) *command.mutable_request() = std::move(request);
  command.set_user(std::move(user));
  auto* begin = command.mutable_begin_epoch();
  begin->set_pair(effect.pair);
  begin->set_server(effect.server);
  begin->set_other_failed(effect.other_failed);
  begin->set_forced(begins != Begins::kInSync);
  if (begins == Begins::kFilled) *command.add_events() = in_sync_event(effect.pair, effect.server, /*unfit=*/0);
  if (pair != nullptr) begin->set_expected_epoch(number(pair->epoch));
  if (forced && (before == nullptr || before->name == effect.server)) {
    *command.add_events() = event("promoted", effect.pair, effect.server, effect.server + " is acting primary by force, in sync or not");
  }
  if (before != nullptr && before->name != effect.server) {
    if (effect.other_failed) workers_.of(before->name)->set_compared(false);
    metrics_.follows(effect.pair, monitor_.heartbeat_age(before->name, env_.clock.now()).value_or(Duration()));
    *command.add_events() =
        effect.other_failed
            ? event("promoted", effect.pair, effect.server,
                    effect.server + " is acting primary: " + before->name + why_not(*before) +
                        (forced ? ", and it was promoted by force, in sync or not" : ""))
        : effect.server == effect.pair
            ? event("handed-back", effect.pair, effect.server, effect.server + " is acting primary again")
            : event("handed-over", effect.pair, effect.server,
                    effect.server + " is acting primary: " + before->name + " handed everything over");
  }
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) log_warning("no epoch for " + effect.server + ": " + outcome.error().to_string());
  if (outcome && forced) damaged_halves_.release(effect.server);
  if (const Server* partner = catalogue_->half(effect.server).partner; partner != nullptr && !partner->in_sync)
    damaged_halves_.release(partner->name);
  update_facts();
  workers_.wake_all();
  perform(monitor_.epoch_begun(effect.pair, outcome.has_value(), env_.clock.now()));
}

Task<void> FailoverDriver::member_failed(Effect effect) {
  // Its connection may hang for ever; whatever waits on it fails now.
  if (auto peer = links_->peer(effect.server)) peer->close();
  wire::Command command;
  command.mutable_member_failed()->set_server(effect.server);
  bool left = leaving_.contains(effect.server);
  *command.add_events() = left ? event("left", effect.pair, effect.server, effect.server + " was stopped")
                               : event("failed", effect.pair, effect.server, effect.server + " failed");
  workers_.of(effect.server)->set_compared(false);
  being_failed_.insert(effect.server);
  auto outcome = co_await proposer_->propose(std::move(command));
  being_failed_.erase(effect.server);
  if (!outcome) {
    log_warning(effect.server + " not marked failed: " + outcome.error().to_string());
    monitor_.not_failed(effect.server);
  }
  update_facts();
}

Task<bool> FailoverDriver::compare_anew(std::string server, Incarnation incarnation, wire::Command events) {
  events.mutable_member_failed()->set_server(server);
  events.mutable_member_failed()->set_incarnation(incarnation);
  events.mutable_member_failed()->set_connected(true);
  workers_.of(server)->set_compared(false);
  const auto outcome = co_await proposer_->propose(std::move(events));
  facts_changed();
  co_return outcome.has_value();
}

Task<void> FailoverDriver::serve(Effect effect) {
  // Its epoch may have been proposed for its start before.
  if (const Server* server = catalogue_->server(effect.server); server != nullptr && damaged_halves_.is_held(*server))
    co_return perform(monitor_.served(effect.server, effect.epoch, false, env_.clock.now()));
  wire::ServeRequest request;
  request.set_epoch(number(effect.epoch));
  request.set_pair(effect.pair);
  if (const Pair* pair = catalogue_->pair(effect.pair)) *request.mutable_partitions() = partition_orders(*catalogue_, pair->id);
  auto reply = co_await call_server<wire::ServeReply>(links_, effect.server, wire::SERVE, request);
  if (!reply) log_warning(effect.server + " does not serve: " + reply.error().to_string());
  metrics_.serves(effect.pair, reply.has_value());
  const bool no_space = !reply && reply.error().code == Code::kNoSpace;
  perform(no_space ? monitor_.refused_for_space(effect.server, effect.epoch, env_.clock.now())
                   : monitor_.served(effect.server, effect.epoch, reply.has_value(), env_.clock.now()));
  changed_.notify_all();
}

Task<void> FailoverDriver::resync(Effect effect) {
  auto attempt = metrics_.resync();
  const auto in_sync = co_await returning_.bring_in_sync(effect.server);
  attempt.set_done(in_sync && *in_sync);
  update_facts();
  if (in_sync) perform(monitor_.caught_up(effect.server, in_sync->has_value(), env_.clock.now()));
}

void FailoverDriver::facts_changed() {
  update_facts();
  workers_.wake_all();
  perform(monitor_.tick(env_.clock.now()));
}

Task<Status> FailoverDriver::drain_for(Effect effect) {
  const Server* acting = catalogue_->halves(effect.pair).acting;
  if (acting == nullptr) co_return fail(Code::kInternal, "no acting primary");
  const std::string from = acting->name;
  CO_RETURN_IF_ERROR(co_await hand_over_.nearly_catch_up(from, effect.server, monitor_.is_stopping(from)));
  monitor_.draining(effect.pair);
  metrics_.hands_over(effect.pair);
  co_return co_await hand_over_.drain(from, effect.server, effect.epoch, monitor_.is_stopping(from));
}

void FailoverDriver::put_off(const Effect& effect, const Error& why) {
  log_warning("hand-over to " + effect.server + " put off: " + why.to_string());
  metrics_.put_off(effect.pair);
}

Task<void> FailoverDriver::hand_over(Effect effect) {
  const Status drained = co_await drain_for(effect);
  if (!drained) put_off(effect, drained.error());
  perform(monitor_.handed_over(effect.pair, drained.has_value(), env_.clock.now()));
  changed_.notify_all();
}

// It has versions of its own in its line. So it is never in sync while the other half acts: its epoch makes it so.
Task<Status> FailoverDriver::take_place(std::string name, Incarnation incarnation) {
  const auto [server, pair, partner, acting] = catalogue_->half(name);
  if (acting == nullptr || !monitor_.takes_place(name, env_.clock.now())) co_return fail(Code::kUnavailable, name + " cannot take over now");
  const Effect effect{EffectKind::kHandOver, pair->name, name, pair->epoch};
  const std::string other = acting->name;
  log_info("decided: " + to_string(effect) + ", for whose versions " + other + " has no room");
  Status ready = co_await drain_for(effect);
  const Server* now = catalogue_->server(name);
  if (ready && (now == nullptr || now->incarnation != incarnation || now->failed || !links_->peer(name)))
    ready = fail(Code::kUnavailable, name + " went away");
  if (ready && catalogue_->hint_totals(now->id).sync_hints > 0) ready = fail(Code::kUnavailable, "its hints are not handed off");
  if (!ready) put_off(effect, ready.error());
  for (Effect& next : monitor_.handed_over(effect.pair, ready.has_value(), env_.clock.now())) {
    const bool is_its_epoch = next.kind == EffectKind::kBeginEpoch && next.server == name;
    if (is_its_epoch) co_await begin_epoch(std::move(next), Begins::kFilled);
    if (!is_its_epoch) perform({std::move(next)});
  }
  changed_.notify_all();
  CO_RETURN_IF_ERROR(ready);
  // If it has no room for its epoch, the other half is still in sync, and takes over again.
  const auto acts = [&] { return catalogue_->halves(effect.pair).acting == catalogue_->server(name); };
  while (acts() && is_alive(name) && !monitor_.serving(effect.pair)) {
    auto changed = changed_.wait();
    co_await changed;
  }
  if (!acts() || !is_alive(name)) co_return fail(Code::kUnavailable, name + " has not taken over");
  wire::Command told;
  *told.add_events() = event("behind", effect.pair, other, other + " has no room for what only " + name + " has, and is not in sync any more");
  (void)co_await compare_anew(other, /*incarnation=*/0, std::move(told));
  co_return Status{};
}

wire::HeartbeatReply FailoverDriver::handle_heartbeat(const wire::HeartbeatRequest& request) {
  if (catalogue_->server(request.server()) != nullptr)
    monitor_.refuses_versions(request.server(), workers_.of(request.server())->refused().size() > 0);
  return heartbeats_.answer(request, returning_);
}

Task<void> FailoverDriver::watch(std::string server, Incarnation incarnation, ProcessIdentity process) {
  auto died = env_.processes.died(process);
  Status proof = co_await died;
  if (!proof) co_return;  // Another machine: silence has to tell.
  const Server* known = catalogue_->server(server);
  if (known == nullptr || known->incarnation != incarnation) co_return;
  log_info(server + " is proven dead");
  perform(monitor_.died(server, incarnation, env_.clock.now()));
}

void FailoverDriver::registered(const wire::RegisterRequest& request, bool new_incarnation) {
  leaving_.erase(request.server());
  if (damaged_halves_.registered(request)) tasks_.spawn(hold_back(request.server(), request.incarnation()));
  update_facts();
  ReplicationWorker* worker = workers_.of(request.server());
  if (new_incarnation) {
    worker->set_compared(false);
    tasks_.spawn(watch(request.server(), request.incarnation(), {request.machine(), request.pid(), request.pid_start_time()}));
  }
  const Epoch holds = request.serving() ? Epoch{request.epoch()} : kNoEpoch;
  monitor_.uploading(request.server(), env_.clock.now());  // Assumed until its first heartbeat tells.
  perform(monitor_.registered(request.server(), request.incarnation(), holds, env_.clock.now()));
  // The partner was compared with what this one may have lost since.
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  if (partner != nullptr && acting == server && may_have_lost(*server)) workers_.of(partner->name)->set_compared(false);
  workers_.wake_all();
}

// One that has gone on serving has lost nothing: its registration was overtaken by a later position of its log.
bool FailoverDriver::may_have_lost(const Server& server) const {
  const Pair* pair = catalogue_->pair(server.pair);
  return !is_in_sync(server) && (pair == nullptr || pair->acting != server.id || !monitor_.serving(pair->name));
}

Task<void> FailoverDriver::hold_back(std::string server, Incarnation incarnation) {
  co_await damaged_halves_.look_after(std::move(server), incarnation);
  facts_changed();
}

void FailoverDriver::note_damage(const std::string& server, Incarnation incarnation) {
  if (incarnation == 0) {
    damaged_.erase(server);
  } else {
    damaged_[server] = incarnation;
  }
}

bool FailoverDriver::is_alive(const std::string& server) const {
  MemberState state = monitor_.state(server);
  return state == MemberState::kAlive || state == MemberState::kReturning;
}

bool FailoverDriver::is_unheard(const Server& server) const {
  if (server.failed && !is_alive(server.name)) return false;
  const Pair* pair = catalogue_->pair(server.pair);
  const bool is_to_serve = pair != nullptr && pair->acting == server.id && server.in_sync;
  if (!monitor_.heartbeat_age(server.name, env_.clock.now())) return true;
  return is_alive(server.name) && is_to_serve && !monitor_.serving(pair->name);
}

Task<void> FailoverDriver::until_servers_are_heard() {
  constexpr Duration kHeardWithin = std::chrono::seconds(3), kLookAgain = std::chrono::milliseconds(20);
  const Instant end = began_ + std::min(kHeardWithin, monitor_.settings().failure_timeout);
  auto unheard = [this](const auto& one) { return is_unheard(one.second); };
  while (env_.clock.now() < end && std::ranges::any_of(catalogue_->servers(), unheard)) {
    auto pause = sleep_for(env_, kLookAgain);
    co_await pause;
  }
}

void FailoverDriver::move_wanted(const std::string& pair) {
  update_facts();
  perform(monitor_.move_wanted(pair, env_.clock.now()));
}

// As when the halves are started anew in turn. Without that one in sync nobody could act. False: there was nothing to wait for.
Task<bool> FailoverDriver::until_partner_has_returned(std::string name) {
  constexpr Duration kLookAgain = std::chrono::milliseconds(100);
  for (bool waited = false;; waited = true) {
    const auto [server, pair, partner, acting] = catalogue_->half(name);
    const bool returns = partner != nullptr && !partner->in_sync && links_->peer(partner->name);
    if (!returns || acting != server || !links_->peer(name)) co_return waited;
    co_await wait_until(env_, {&changed_}, env_.clock.now() + kLookAgain);
  }
}

Task<void> FailoverDriver::hand_over_before_stop(std::string name, Incarnation incarnation) {
  perform(monitor_.stopping(name, incarnation, env_.clock.now()));
  co_await until_servers_are_heard();
  if (co_await until_partner_has_returned(name)) {
    update_facts();
    perform(monitor_.stopping(name, incarnation, env_.clock.now()));
  }
  for (std::optional<uint64_t> taken_before;;) {
    const auto [server, pair, partner, acting] = catalogue_->half(name);
    if (pair == nullptr || server->incarnation != incarnation) co_return;
    const bool acts = acting == server;
    // The other one is taking over, or is not there to do it.
    const bool taken_over = !acts && (monitor_.serving(pair->name) || acting == nullptr || !is_alive(acting->name));
    if (taken_over) co_return;
    const uint64_t taken = partner != nullptr && partner->in_sync ? links_->taken_lsn(partner->name) : 0;
    if (!taken_before) taken_before = taken;
    if (acts && !monitor_.handing_over(pair->name) && monitor_.serving(pair->name)) {
      // Again, for as long as the other one gets on. It would act without what it lacks.
      if (taken == 0 || std::exchange(*taken_before, taken) == taken) co_return;
      move_wanted(pair->name);
      continue;
    }
    auto changed = changed_.wait();
    co_await changed;
  }
}

Task<void> FailoverDriver::handle_leave(wire::LeaveRequest request) {
  if (request.hand_over()) {
    // It stops at its own time limit, whatever comes of this.
    auto moved = hand_over_before_stop(request.server(), request.incarnation());
    co_return co_await moved;
  }
  // Nothing is asked of it any more; its connection stays until it has its answer.
  if (ServerLink* link = links_->find(request.server()); link != nullptr && link->incarnation == request.incarnation()) {
    links_->drop(request.server(), link->peer.get());
  }
  leaving_.insert(request.server());
  perform(monitor_.died(request.server(), request.incarnation(), env_.clock.now()));
  changed_.notify_all();
}

void FailoverDriver::connection_lost(const std::string& server, const Peer* peer) {
  // Proves nothing by itself: the process may be there and dial again.
  links_->drop(server, peer);
  changed_.notify_all();
}

Status FailoverDriver::lease_is_over(const std::string& pair) const {
  return env_.clock.now() < monitor_.lease_over_at(pair) ? still_leased(pair) : Status{};
}

Task<Status> FailoverDriver::renew_epoch(std::string name) {
  const Pair* pair = catalogue_->pair(name);
  if (pair == nullptr) co_return fail(Code::kInternal, "no such pair");
  const Epoch before = pair->epoch;
  const Instant end = env_.clock.now() + monitor_.settings().failure_timeout;
  perform(monitor_.renew(name, env_.clock.now()));
  while (catalogue_->pair(name)->epoch == before || !monitor_.serving(name)) {
    if (env_.clock.now() >= end) co_return fail(Code::kUnavailable, name + " does not begin another epoch");
    co_await wait_until(env_, {&changed_}, end);
  }
  co_return Status{};
}

Task<Status> FailoverDriver::begin_by_force(std::string pair, std::string server, wire::RequestNumber request, std::string user) {
  Effects effects = monitor_.force(pair, server, env_.clock.now());
  if (effects.empty()) co_return still_leased(pair);
  co_await begin_epoch(std::move(effects.front()), Begins::kByForce, std::move(request), std::move(user));
  const Server* acts = catalogue_->halves(pair).acting;
  if (acts == nullptr || acts->name != server) co_return fail(Code::kUnavailable, pair + ": " + server + " was not promoted");
  co_return Status{};
}

}  // namespace understudy
