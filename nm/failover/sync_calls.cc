#include "nm/failover/sync_calls.h"

#include <algorithm>
#include <map>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/chunk_carrier.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/machines.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/held_versions.h"
#include "nm/failover/hint_keeper.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/lost_versions.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kHeldYet = 50ms;  // A refusal may pass by itself.
constexpr Duration kPatience = 20s;
constexpr uint64_t kRoomOfAHalf = uint64_t{1} << 60;  // For a storage server, which adds to it.

}  // namespace

// Who has both halves on one machine was promised no second one.
bool SyncCalls::is_second_machine(const Server& source, const Server& target) const {
  const std::string machine = whole_machine(env_.processes.self().machine);
  return machine.empty() || whole_machine(source.machine) != machine || whole_machine(target.machine) == machine;
}

Status SyncCalls::hints_back_up(const Server& source, const Server& target) {
  RETURN_IF_ERROR(hints_->possible(target.name));
  if (is_second_machine(source, target) || (can_lead_elsewhere_ && can_lead_elsewhere_())) return {};
  return fail(Code::kUnavailable, source.name + " shares its machine with the name node, so nobody else could hold what is written");
}

// About, and with the past that is queued: other changes of a big file than a PUT share most of its chunks.
uint64_t SyncCalls::bytes_as_hints(const Server& target, const wire::ApplyRequest& apply) {
  std::map<FileId, uint64_t> of_files;
  for (const auto& item : apply.items()) {
    const wire::VersionRecord& version = item.version();
    of_files[FileId{version.file_id()}] += hint_record_bytes(version) + (is_big_put(version) ? version.size_bytes() : 0);
  }
  uint64_t all = 0;
  for (const auto& [file, bytes] : of_files) all += std::max(bytes, catalogue_->job(target.id, file).value_or(Job{}).bytes);
  return all;
}

// Hints go first: a half that is being filled is busy, and has failed not long ago.
bool SyncCalls::goes_to_returning(const Server& source, const Server& target, uint64_t hint_bytes) {
  return failover_->returning().holds(target) || !is_second_machine(source, target) || !hints_->possible(target.name) ||
         hint_bytes > hints_->room_bytes(target.name);
}

wire::SecondCopy SyncCalls::second_copy(const std::string& name) {
  wire::SecondCopy route;
  route.set_direct(settings_.direct);
  const auto [server, pair, other, acting] = catalogue_->half(name);
  if (pair == nullptr) return route;
  if (other == nullptr) {
    route.set_refusal(pair->name + " has one server only; start its other half");
    return route;
  }
  *route.mutable_other() = catalogue_->endpoint(*other);
  route.set_in_sync(other->in_sync);
  if (other->in_sync) return route;
  route.set_catches_up(failover_->returning().can_hold(*other) && goes_to_returning(*server, *other, 0));
  if (route.catches_up()) return route;
  if (auto hints = hints_back_up(*server, *other); !hints) route.set_refusal(other->name + " is not in sync, and " + hints.error().message);
  return route;
}

bool SyncCalls::are_files_of(const Pair& pair, const wire::ApplyRequest& apply) const {
  return std::ranges::all_of(apply.items(), [&](const wire::ApplyItem& item) {
    const auto node = catalogue_->node(FileId{item.version().file_id()});
    return node && node->pair == pair.id;
  });
}

Task<Result<wire::ReplicateReply>> SyncCalls::replicate(wire::ReplicateRequest request, bool is_side_call) {
  const Instant end = env_.clock.now() + kPatience;
  const Epoch epoch{request.epoch()};
  const std::string source = request.server();
  wire::ApplyRequest apply;
  apply.set_epoch(number(epoch));
  for (auto& version : *request.mutable_versions()) *apply.add_items()->mutable_version() = std::move(version);
  if (request.has_enclosed()) *apply.mutable_enclosed() = std::move(*request.mutable_enclosed());
  ReturningHalves& returning = failover_->returning();
  for (bool passes = request.single();; passes = false) {
    const auto [server, pair, other, acting] = catalogue_->half(source);
    if (pair == nullptr || pair->acting != server->id || pair->epoch != epoch || server->incarnation != request.incarnation()) {
      co_return fail(Code::kStaleEpoch, source + " does not act in that epoch");
    }
    if (other == nullptr) co_return fail(Code::kUnavailable, pair->name + " has one server only; start its other half");
    // Its sender may have given up on it long ago.
    if (is_side_call && !are_files_of(*pair, apply)) co_return fail(Code::kMoved, "a file is not this pair's any more");
    const std::string target = other->name;
    Result<wire::ReplicateReply> reply = fail(Code::kUnavailable, target + " does not answer");
    if (!other->in_sync && apply.items().empty() && returning.can_hold(*other)) {
      // It asks how much room there is.
      reply = wire::ReplicateReply();
      reply->set_room_bytes(kRoomOfAHalf);
    } else if (other->in_sync) {
      apply.set_pair(pair->name);
      if (links_->peer(target)) reply = co_await relay(source, target, &apply, passes);
    } else if (returning.can_hold(*other) && goes_to_returning(*server, *other, bytes_as_hints(*other, apply))) {
      apply.set_pair(pair->name);
      reply = co_await relay_to_returning(source, *other, &apply, passes);
    } else if (!returning.is_finishing(target)) {
      if (auto possible = hints_back_up(*server, *other); !possible) {
        co_return fail(Code::kUnavailable, target + " is not in sync, and " + possible.error().message);
      }
      // Without versions it only asks how much room there is.
      if (apply.items().empty() || is_second_machine(*server, *other)) {
        std::vector<wire::VersionRecord> versions;
        for (const auto& item : apply.items()) versions.push_back(item.version());
        reply = co_await hint(source, target, epoch, std::move(versions), apply.has_enclosed());
      } else {
        lead_elsewhere_();  // The storage server asks that one again.
      }
      // It came to be in sync meanwhile.
      if (!reply && reply.error().code == Code::kConflict) reply = fail(Code::kUnavailable, reply.error().message);
      const Server* half = catalogue_->server(target);
      const bool can_hold = half != nullptr && returning.can_hold(*half);
      if (can_hold && !reply && reply.error().code == Code::kNoSpace) {
        returning.let_hold(*half);
        continue;
      }
      if (reply) reply->set_room_bytes(can_hold ? kRoomOfAHalf : hints_->room_bytes(target));
      if (reply && half != nullptr && request.asks_of() != 0)
        *reply->mutable_held() = to_wire(hints_->held_by_promise(*half, FileId{request.asks_of()}));
    }
    if (reply || reply.error().code != Code::kUnavailable || env_.clock.now() >= end) co_return reply;
    co_await wait_until(env_, {&catalogue_->applied(), &failover_->changed()}, std::min<Instant>(end, env_.clock.now() + kHeldYet));
  }
}

Task<Status> SyncCalls::carry_big(std::string source, std::string target, wire::VersionRecord version) {
  return failover_->worker(target)->carry_awaited(std::move(source), std::move(version));
}

Task<Result<wire::ReplicateReply>> SyncCalls::relay(std::string source, std::string target, const wire::ApplyRequest* apply, bool passes) {
  const Epoch epoch{apply->epoch()};
  const Instant asked = env_.clock.now();
  std::vector<const wire::VersionRecord*> big;
  for (const auto& item : apply->items()) {
    if (is_big(item.version())) big.push_back(&item.version());
  }
  if (!big.empty() && !apply->has_enclosed()) {
    auto carrying = carry_all(&env_.executor, std::move(big), std::bind_front(&SyncCalls::carry_big, this, source, target),
                              failover_->worker(target)->line());
    const Status chunks = co_await carrying;
    if (!chunks && chunks.error().code == Code::kNoSpace) co_return co_await set_behind(target, epoch, chunks.error().message, asked);
    if (!chunks) co_return std::unexpected(chunks.error());
  }
  auto applying = passes ? side_call_server<wire::ApplyReply>(links_, target, wire::APPLY, *apply)
                         : call_server<wire::ApplyReply>(links_, target, wire::APPLY, *apply);
  auto applied = co_await applying;
  if (!applied) {
    Code code = applied.error().code;
    // It does not know yet that the file's partition has come back.
    if (code == Code::kMoved) co_return fail(Code::kUnavailable, applied.error().message);
    if (code == Code::kNoSpace || code == Code::kCorrupt || code == Code::kInternal) {
      co_return co_await set_behind(target, epoch, applied.error().message, asked);
    }
    co_return std::unexpected(applied.error());
  }
  for (const auto& outcome : applied->outcomes()) {
    if (outcome.outcome() == wire::ApplyOutcome::REFUSED) co_return co_await set_behind(target, epoch, outcome.text(), asked);
  }
  wire::ReplicateReply reply;
  *reply.mutable_outcomes() = std::move(*applied->mutable_outcomes());
  reply.set_holder(target);
  reply.set_holder_lsn(applied->lsn());
  co_return reply;
}

Task<Result<wire::ReplicateReply>> SyncCalls::relay_to_returning(std::string source, Server target, const wire::ApplyRequest* apply, bool passes) {
  failover_->returning().let_hold(target);
  CO_ASSIGN_OR_RETURN(auto reply, co_await relay(source, target.name, apply, passes));
  for (int i = 0; i < std::min(apply->items_size(), reply.outcomes_size()); ++i) {
    if (reply.outcomes(i).outcome() != wire::ApplyOutcome::NOT_ON_HEAD) continue;
    // Its own tombstone, say: only the job sets that right.
    const auto job = catalogue_->job(target.id, FileId{apply->items(i).version().file_id()});
    if (job && job->to && job->from != from_wire(reply.outcomes(i).head())) failover_->worker(target.name)->hurry(job->object);
  }
  const Status noted = co_await note_held(catalogue_, proposer_, announcements_, {source, target.name, target.incarnation, apply, &reply});
  // Beside a full name node a half that is in sync holds them unannounced too.
  if (!noted && noted.error().code != Code::kNoSpace) co_return fail(Code::kUnavailable, noted.error().message);
  co_return reply;
}

// It is there, and does not take what it is promised to hold: writes go on with hints, and it
// is compared anew. The answer is that of this attempt.
Task<Result<wire::ReplicateReply>> SyncCalls::set_behind(std::string target, Epoch epoch, std::string why, Instant asked) {
  failover_->returning().note_refusal(target, why, asked);
  const auto refusal = fail(Code::kUnavailable, target + ": " + why);
  const auto [server, pair, other, acting] = catalogue_->half(target);
  if (pair == nullptr || pair->epoch != epoch || !server->in_sync) co_return refusal;
  log_warning(target + " does not take a version: " + why);
  wire::Command command;
  command.mutable_member_failed()->set_server(target);
  command.mutable_member_failed()->set_incarnation(server->incarnation);
  command.mutable_member_failed()->set_connected(true);
  auto* event = command.add_events();
  event->set_kind("behind");
  event->set_server(target);
  event->set_text(target + " does not take what is written, and is not in sync any more: " + why);
  failover_->worker(target)->set_compared(false);
  (void)co_await proposer_->propose(std::move(command));
  failover_->facts_changed();
  co_return refusal;
}

Task<Result<wire::ReplicateReply>> SyncCalls::hint(std::string source, std::string target, Epoch epoch,
                                                   std::vector<wire::VersionRecord> versions, bool enclosed) {
  const Server* server = catalogue_->server(target);
  if (server == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  wire::ReplicateReply reply;
  reply.set_holder(holder_);
  reply.set_hinted(true);
  std::vector<wire::VersionRecord> kept;
  std::map<uint64_t, Version> held;  // With what is kept by now.
  for (auto& version : versions) {
    auto* outcome = reply.add_outcomes();
    auto [at, fresh] = held.try_emplace(version.file_id());
    if (fresh) at->second = hints_->held_by_promise(*server, FileId{version.file_id()});
    Version& behind = at->second;
    *outcome->mutable_head() = to_wire(behind);
    if (from_wire(version.version()) <= behind) {
      outcome->set_outcome(wire::ApplyOutcome::ALREADY);
    } else if (from_wire(version.parent()) != behind) {
      const Status fit = check_hints_fit(catalogue_, server->pair, FileId{version.file_id()});
      outcome->set_outcome(fit ? wire::ApplyOutcome::NOT_ON_HEAD : wire::ApplyOutcome::REFUSED);
      outcome->set_text(fit ? "what " + target + " lacks before goes first" : fit.error().message);
    } else if (enclosed && is_big(version)) {
      // Its hint may need far more than the other half would have, and small writes wait for this answer.
      outcome->set_outcome(wire::ApplyOutcome::CHUNK_MISSING);
    } else {
      outcome->set_outcome(wire::ApplyOutcome::APPLIED);
      behind = from_wire(version.version());
      kept.push_back(std::move(version));
    }
  }
  if (kept.empty()) co_return reply;
  const size_t count = kept.size();
  auto done = co_await hints_->keep(target, source, epoch, /*sync=*/true, std::move(kept), {});
  if (!done) co_return std::unexpected(done.error());
  // What the target has changed between the look and the log; look again.
  if (*done != count) co_return fail(Code::kUnavailable, "what " + target + " has changed meanwhile");
  co_return reply;
}

}  // namespace understudy
