#include "nm/moves/partition_mover.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/command_level.h"
#include "nm/core/move_rounds.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/old_copies.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr Duration kTryAgainMin = std::chrono::milliseconds(50);
constexpr Duration kOrderedInPassing = std::chrono::milliseconds(200);
constexpr Duration kTryAgainMax = std::chrono::seconds(2);
constexpr Duration kUsersWaitMax = std::chrono::seconds(3);
constexpr int kSlownessMax = 4;
// What was begun and cannot go on for so long is given up: perhaps there is another place.
constexpr Duration kGivenUpAfter = std::chrono::minutes(10);

// Of a pair that may have one server only, or retires with one.
std::vector<std::string> halves_of(const Catalogue& catalogue, PairId id) {
  std::vector<std::string> names;
  const Pair* pair = catalogue.pair(id);
  for (ServerId half : {pair->home, pair->backup}) {
    const Server* server = catalogue.server(half);
    if (server != nullptr && !(pair->retiring && is_given_up(*server))) names.push_back(server->name);
  }
  return names;
}

// As the switch will ask for: else there is no use in copying, and nobody is to be held up.
Status check_in_sync(const Catalogue& catalogue, PairId id) {
  for (const std::string& name : halves_of(catalogue, id)) {
    const Server* server = catalogue.server(name);
    if (server->in_sync && !server->failed && !server->may_have_unannounced) continue;
    return fail(Code::kUnavailable, name + (server->failed ? " is away" : " is not in sync"));
  }
  return {};
}

// What comes to a pair that retires has to leave again, and that pair may go on with one disk.
Status check_stays(const Catalogue& catalogue, PairId id) {
  const Pair* pair = catalogue.pair(id);
  return pair->retiring ? fail(Code::kUnavailable, pair->name + " retires") : Status();
}

// As letting go will ask for. Also of a pair that retires: two copies do not make way for one.
Status check_two_have_it(const Catalogue& catalogue, PairId id) {
  const Pair* pair = catalogue.pair(id);
  for (ServerId half : {pair->home, pair->backup}) {
    if (const Server* server = catalogue.server(half); server != nullptr && is_given_up(*server))
      return fail(Code::kUnavailable,
                  server->name + " is needed for this: start it anywhere with an empty folder");
  }
  return check_in_sync(catalogue, id);
}

// Another epoch at the target sets back what leaves it, which asks for another one in turn: the older move
// goes first.
Status check_none_leaves_first(const Catalogue& catalogue, const PartitionMove& move) {
  for (const auto& [id, other] : catalogue.moves()) {
    if (other.state != MoveState::kCopying || other.from != move.to || other.begun > move.begun) continue;
    return fail(Code::kUnavailable,
                fmt::format("partition {} leaves {} first", other.partition, catalogue.pair(move.to)->name));
  }
  return {};
}

}  // namespace

Task<void> PartitionMover::run() {
  for (Duration pause = kTryAgainMin;;) {
    const PartitionMove* found = catalogue_->partition_move(id_);
    if (found == nullptr) co_return;
    const PartitionMove move = *found;
    const Status done = co_await step(move);
    if (done) {
      waits_for_.clear();
      pause = kTryAgainMin;
      continue;
    }
    // An upload is waited for, however long it takes.
    if (waits_for_.empty() || done.error().code == Code::kLocked) waits_since_ = env_.clock.now();
    if (move.state == MoveState::kCopying && env_.clock.now() - waits_since_ > kGivenUpAfter)
      (void)co_await note(wire::MoveStep::CANCEL, "");
    if (waits_for_ != done.error().message)
      log_info(fmt::format("the move of partition {} waits: {}", move.partition, done.error().message));
    waits_for_ = done.error().message;
    co_await wait_until(env_, {&failover_->changed()}, env_.clock.now() + pause);
    pause = std::min(pause * 2, kTryAgainMax);
  }
}

Task<Status> PartitionMover::step(PartitionMove move) {
  const bool may_be_undone = move.state == MoveState::kWaiting || move.state == MoveState::kCopying;
  if (may_be_undone && !check_stays(*catalogue_, move.to)) return note(wire::MoveStep::CANCEL, "");
  switch (move.state) {
    case MoveState::kWaiting: return begin(move);
    case MoveState::kCopying: return copy_and_switch(move);
    default: return settle(move);
  }
}

Task<Status> PartitionMover::note(wire::MoveStep::Step step, std::string text) {
  wire::Command command;
  command.mutable_move_step()->set_move(id_);
  command.mutable_move_step()->set_step(step);
  command.mutable_move_step()->set_without_given_up(proposer_->all_know(kLevelOfMoves));
  if (!text.empty()) {
    auto* event = command.add_events();
    event->set_kind("move-undone");
    event->set_text(std::move(text));
  }
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

Task<Status> PartitionMover::begin(PartitionMove move) {
  if (catalogue_->moves_paused()) co_return fail(Code::kUnavailable, "moves are paused");
  for (PairId pair : {move.from, move.to}) {
    for (const std::string& half : halves_of(*catalogue_, pair)) {
      const ServerLink* link = links_->find(half);
      if (link == nullptr) co_return fail(Code::kUnavailable, half + " is not connected");
      if (!link->moves_partitions) co_return fail(Code::kUnavailable, half + " runs an older program");
    }
  }
  Status begun = co_await note(wire::MoveStep::BEGIN, "");
  if (begun) begun_->notify_all();
  // Its pair has nothing of the partition any more.
  if (!begun && begun.error().code == Code::kNotFound) co_return co_await note(wire::MoveStep::CANCEL, "");
  co_return begun;
}

// ---- Copying, and the switch --------------------------------------------------------------

Task<Status> PartitionMover::copy_and_switch(PartitionMove move) {
  const auto [from, source, understudy] = catalogue_->halves(move.from);
  if (source == nullptr || !failover_->monitor().serving(from->name))
    co_return fail(Code::kUnavailable, from->name + " has no acting primary");
  for (PairId pair : {move.from, move.to}) CO_RETURN_IF_ERROR(check_in_sync(*catalogue_, pair));
  // What the source cannot read comes from its partner, and would be given up without it.
  for (const std::string& half : halves_of(*catalogue_, move.from)) {
    if (!links_->peer(half)) co_return fail(Code::kUnavailable, half + " is not connected");
  }
  // Nor could a copy tell what its log lost from what retention took.
  const wire::HeartbeatRequest& heard = links_->find(source->name)->last_heartbeat;
  if (halves_of(*catalogue_, move.from).size() > 1 && (heard.seeks_past() || heard.incarnation() == 0))
    co_return fail(
        Code::kUnavailable,
        source->name + (heard.seeks_past() ? " is yet to fetch what its log lost" : " is not heard yet"));
  // Whoever registers from here on may bring what was not looked at.
  const uint64_t since = catalogue_->applied_index();
  const std::string source_name = source->name;
  const Epoch epoch = from->epoch;
  const std::string to = catalogue_->pair(move.to)->name;
  // The numbers of versions go on from there.
  if (catalogue_->pair(move.to)->epoch <= epoch) {
    CO_RETURN_IF_ERROR(check_none_leaves_first(*catalogue_, move));
    CO_RETURN_IF_ERROR(co_await failover_->renew_epoch(to));
  }
  // What came before, and is not to be counted on, is gone before it is looked at.
  CO_RETURN_IF_ERROR(co_await order(move.to, /*also_absent=*/true));
  copy_ = std::make_unique<PartitionCopy>(env_, move, source_name, halves_of(*catalogue_, move.to),
                                          catalogue_, links_, pace_, direct_);
  struct Ended {
    PartitionMover* mover;
    ~Ended() {
      if (mover->progress().advanced) mover->waits_since_ = mover->env_.clock.now();
      mover->copy_.reset();
    }
  } ended{this};
  CO_RETURN_IF_ERROR(co_await copy_->run());
  for (MoveRounds rounds(3 * slowness_ * kUsersWaitMax);;) {
    const Instant began = env_.clock.now();
    CO_ASSIGN_OR_RETURN(const uint64_t changed, co_await copy_->catch_up(/*hurry=*/false));
    if (!rounds.wants_another(changed, env_.clock.now() - began, pace_->has_slowed_since(began))) break;
  }
  CO_RETURN_IF_ERROR(co_await confirm_arrived(move.to));
  // A later primary of the source may lack what was copied, and have something else.
  if (catalogue_->pair(move.from)->epoch != epoch)
    co_return fail(Code::kUnavailable, "another primary acts by now");
  // Ahead of the switch: nothing may come between that and the word that lets writers go on.
  if (wire::Command told = copy_->told_of_other_half(); told.events_size() > 0)
    CO_RETURN_IF_ERROR(co_await propose_with_events(proposer_, std::move(told)));
  co_return co_await switch_over(move, source_name, since);
}

// No job stands for what a move brings. Without this, a copy of a half's folder from before the move would
// pass for the newest.
Task<Status> PartitionMover::confirm_arrived(PairId pair) {
  for (const std::string& half : halves_of(*catalogue_, pair)) {
    const ServerLink* link = links_->find(half);
    if (link == nullptr) co_return fail(Code::kUnavailable, half + " is not connected");
    const Incarnation asked = link->incarnation;
    auto asking = call_server<wire::ApplyReply>(links_, half, wire::APPLY, wire::ApplyRequest());
    CO_ASSIGN_OR_RETURN(const auto reply, co_await asking);
    const Server* server = catalogue_->server(half);
    if (server == nullptr || server->incarnation != asked)
      co_return fail(Code::kUnavailable, half + " has started anew");
    wire::Command command;
    command.mutable_jobs_done()->set_target(half);
    command.mutable_jobs_done()->set_confirmed_lsn(reply.lsn());
    CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(command)));
  }
  co_return Status{};
}

Task<Status> PartitionMover::hold(PartitionMove move, std::string source, Epoch epoch, bool go_on) {
  wire::HoldPartitionRequest request;
  request.set_partition(move.partition);
  request.set_epoch(number(epoch));
  request.set_go_on(go_on);
  const auto type = static_cast<wire::MessageType>(wire::HOLD_PARTITION);
  auto held = co_await call_server<wire::HoldPartitionReply>(links_, std::move(source), type, request,
                                                             slowness_ * kUsersWaitMax);
  if (!held) co_return std::unexpected(held.error());
  co_return Status{};
}

Task<void> PartitionMover::copy_rest_into(std::optional<Result<uint64_t>>* rest, Notifier* ended) {
  rest->emplace(co_await copy_->catch_up(/*hurry=*/true));
  ended->notify_all();
}

// While users wait: what does not get there in time comes while they go on.
Task<Status> PartitionMover::copy_rest(Instant until) {
  std::optional<Result<uint64_t>> rest;
  Notifier ended(env_.executor);
  TaskGroup copying(env_.executor);
  copying.spawn(copy_rest_into(&rest, &ended));
  while (!rest && env_.clock.now() < until) co_await wait_until(env_, {&ended}, until);
  copying.cancel();
  if (!rest) co_return fail(Code::kUnavailable, "more has changed than users can wait for");
  if (!*rest) co_return std::unexpected(rest->error());
  co_return Status{};
}

// From the first call to the source on its writers wait.
Task<Status> PartitionMover::switch_over(PartitionMove move, std::string source, uint64_t since) {
  const Instant began = env_.clock.now();
  wire::Command command;
  auto* step = command.mutable_move_step();
  step->set_move(id_);
  step->set_step(wire::MoveStep::SWITCH);
  step->set_held_index(since);
  step->set_without_given_up(proposer_->all_know(kLevelOfMoves));
  step->set_from_epoch(number(catalogue_->pair(move.from)->epoch));
  step->set_to_epoch(number(catalogue_->pair(move.to)->epoch));
  Status switched = co_await hold(move, source, Epoch{step->from_epoch()}, /*go_on=*/false);
  // To hold takes a few syncs and nothing else. Where they are slow, the next try needs more time too.
  const bool is_slow = env_.clock.now() - began > kUsersWaitMax / 4;
  if (switched) switched = co_await copy_rest(began + slowness_ * kUsersWaitMax);
  slowness_ = is_slow && slowness_ < kSlownessMax ? 2 * slowness_ : 1;
  if (switched) switched = check_stays(*catalogue_, move.to);
  if (switched) {
    auto outcome = co_await proposer_->propose(std::move(command));
    // Those who wait go on only when it is known where.
    if (!outcome && !co_await is_switched()) switched = std::unexpected(outcome.error());
  }
  if (switched) {
    log_info(fmt::format("partition {} went from {} to {}; its writers waited {} ms", move.partition,
                         catalogue_->pair(move.from)->name, catalogue_->pair(move.to)->name,
                         (env_.clock.now() - began) / std::chrono::milliseconds(1)));
    co_return Status{};  // settle() tells them.
  }
  while (true) {
    Status told = co_await hold(move, source, Epoch{}, /*go_on=*/true);
    // Whoever is not connected goes on when it registers.
    if (told || !links_->peer(source)) break;
    auto pause = sleep_for(env_, kTryAgainMin);
    co_await pause;
  }
  co_return switched;
}

// By the log: behind what is proposed now no switch comes that was proposed before.
Task<bool> PartitionMover::is_switched() {
  while (true) {
    wire::Command command;
    command.mutable_add_events();
    if (co_await proposer_->propose(std::move(command))) break;
    auto pause = sleep_for(env_, kTryAgainMin);
    co_await pause;
  }
  const PartitionMove* move = catalogue_->partition_move(id_);
  co_return move != nullptr && (move->state == MoveState::kSwitched || move->state == MoveState::kLettingGo);
}

// ---- Behind it ----------------------------------------------------------------------------

// Tells the halves how things stand, until they fit it. One that is away is told when it registers; if it was
// in sync, nobody else does so for it.
Task<Status> PartitionMover::order(PairId pair, bool also_absent) {
  Status all;
  const Server* acting = catalogue_->halves(pair).acting;
  std::vector<std::string> names = halves_of(*catalogue_, pair);
  // The acting primary first: nothing may seem to be on the other half alone.
  if (auto at = acting == nullptr ? names.end() : std::ranges::find(names, acting->name); at != names.end())
    std::swap(*at, names.front());
  for (const std::string& name : names) {
    const Server* server = catalogue_->server(name);
    if (server->store_id.empty()) continue;
    if (!also_absent && !server->in_sync) {
      // One that is on its way back may have been told for the last time already.
      if (links_->peer(name)) (void)co_await order_partitions(catalogue_, links_, name, kOrderedInPassing);
      continue;
    }
    Status told = co_await order_partitions(catalogue_, links_, name);
    if (!told && all) all = std::move(told);
  }
  co_return all;
}

// Who is not there drops what came when it registers (PartitionMoves::tell_new_ones).
Task<Status> PartitionMover::undo(PartitionMove move) {
  const std::string from = catalogue_->pair(move.from)->name, to = catalogue_->pair(move.to)->name;
  for (const std::string& half : halves_of(*catalogue_, move.to)) {
    Status gone = co_await order_partitions(catalogue_, links_, half);
    if (gone) gone = co_await drop_old_names(catalogue_, links_, half, move);
    if (!gone && links_->peer(half)) co_return gone;
  }
  co_return co_await note(wire::MoveStep::END,
                          fmt::format("partition {} stays at {}; what had been copied of it to {} is gone",
                                      move.partition, from, to));
}

Task<Status> PartitionMover::settle(PartitionMove move) {
  if (move.state == MoveState::kCancelled) co_return co_await undo(move);
  // Those who were held up hear first that they are to ask elsewhere.
  const Status source_told = co_await order(move.from, /*also_absent=*/false);
  CO_RETURN_IF_ERROR(co_await order(move.to, /*also_absent=*/true));
  CO_RETURN_IF_ERROR(source_told);
  if (move.state != MoveState::kSwitched) co_return co_await note(wire::MoveStep::END, "");
  CO_RETURN_IF_ERROR(check_two_have_it(*catalogue_, move.to));
  CO_RETURN_IF_ERROR(co_await confirm_arrived(move.to));
  // What got there after it has let go would stay.
  for (const std::string& half : halves_of(*catalogue_, move.from)) {
    while (failover_->worker(half)->carries(move.partition)) {
      auto ended = failover_->worker(half)->jobs_ended().wait();
      co_await ended;
    }
  }
  co_return co_await note(wire::MoveStep::LET_GO, "");
}

}  // namespace understudy
