#include "nm/failover/forced_promotion.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/amounts.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/missing_versions.h"

namespace understudy {

namespace {

// Nothing happened, and the client asks again by itself.
std::unexpected<Error> hints_wait(const std::string& server, const Error& why) {
  return fail(Code::kStaleEpoch,
              "what is kept for " + server + " cannot be brought to it now (" + why.message + ")");
}

// `other`: who may hold more.
wire::PromoteReply reply_of(const Pair& pair, const std::string& name, const std::string& other,
                            uint64_t maybe_lost) {
  wire::PromoteReply reply;
  reply.set_acting_primary(name);
  reply.set_epoch(number(pair.epoch));
  reply.set_files_maybe_lost(maybe_lost);
  std::string text = name + " is acting primary by force";
  if (!other.empty()) {
    text += "; what only " + other + " holds is missing until it returns: the newest of " +
            counted(maybe_lost, "file") + ", and perhaps more that it never announced";
  }
  reply.set_text(std::move(text));
  return reply;
}

}  // namespace

// The one that is here and holds more. CONFLICT: it is to be filled yet, and who is away has what it lacks.
Result<const Server*> ForcedPromotion::half_to_force(const Pair& pair) const {
  // Whether all that it confirmed once is still there, and whether anything is.
  auto filled = [&](const Server& server) {
    const bool holds_some = std::max(server.confirmed_lsn, server.announced_lsn) != kNoLsn ||
                            catalogue_->hint_totals(server.id).hints > 0;
    return std::pair(catalogue_->contents_known(server.id), holds_some);
  };
  auto rank = [&](const Server& server) {
    return std::tuple(server.in_sync, filled(server), catalogue_->hint_totals(server.id).hints,
                      server.confirmed_lsn);
  };
  const Server* candidate = nullptr;
  for (ServerId id : {pair.home, pair.backup}) {
    const Server* server = catalogue_->server(id);
    if (server == nullptr || !links_->peer(server->name)) continue;
    if (candidate == nullptr || rank(*server) > rank(*candidate)) candidate = server;
  }
  // Nothing happened, and the client asks again by itself.
  if (candidate == nullptr)
    return fail(Code::kStaleEpoch, pair.name + ": neither half is connected; start one");
  const Server* rest = catalogue_->half(candidate->name).partner;
  const bool fuller = rest != nullptr && !rest->store_id.empty() && !links_->peer(rest->name) &&
                      filled(*rest) > filled(*candidate);
  if (candidate->in_sync || catalogue_->contents_known(candidate->id) || !fuller) return candidate;
  return fail(Code::kConflict, candidate->name + " is yet to be filled, and " + rest->name +
                                   " has files that it lacks; start " + rest->name +
                                   ", or give them up with REPLACE " + rest->name + " --force");
}

// It is here, and nobody knows what of all that it once had is still there.
bool ForcedPromotion::is_set_back(const Server* half) const {
  return half != nullptr && links_->peer(half->name) && !half->in_sync &&
         !catalogue_->contents_known(half->id);
}

Task<Result<std::string>> ForcedPromotion::choose(std::string pair_name) {
  const Pair* pair = catalogue_->pair(pair_name);
  CO_ASSIGN_OR_RETURN(const Server* candidate, half_to_force(*pair));
  const Server* home = catalogue_->server(pair->home);
  const Server* backup = catalogue_->server(pair->backup);
  if (!is_set_back(home) || !is_set_back(backup)) co_return candidate->name;
  // Positions in two logs do not compare, so it is counted which of them lacks less.
  const std::string first = home->name, second = backup->name;
  for (const auto count : {count_missing, count_unknown}) {
    CO_ASSIGN_OR_RETURN(const uint64_t first_lacks, co_await count(env_, catalogue_, links_, first));
    CO_ASSIGN_OR_RETURN(const uint64_t second_lacks, co_await count(env_, catalogue_, links_, second));
    if (first_lacks != second_lacks) co_return second_lacks < first_lacks ? second : first;
    if (first_lacks == 0) break;
  }
  co_return first;
}

Task<Status> ForcedPromotion::bring_hints(std::string server) {
  auto restored = co_await delivery_->restore(server, /*by_force=*/true);
  // What no hint has does not come by asking again.
  const bool passes =
      !restored && (restored.error().code == Code::kUnavailable || restored.error().code == Code::kNoSpace);
  if (!passes) co_return Status{};
  co_return hints_wait(server, restored.error());
}

Task<Result<wire::PromoteReply>> ForcedPromotion::promote(wire::PromoteRequest request, std::string user,
                                                          Progress progress) {
  std::shared_ptr<UnderWay> under_way = under_way_[request.pair()];
  if (!under_way) {
    under_way = under_way_[request.pair()] = std::make_shared<UnderWay>(Notifier(env_.executor));
    tasks_.spawn(carry_out(request, std::move(user), under_way));
  }
  TaskGroup telling(env_.executor);
  telling.spawn(Progress::all_the_time(env_, progress));
  while (!under_way->outcome) {
    auto ended = under_way->ended.wait();
    co_await ended;
  }
  co_return *under_way->outcome;
}

Task<void> ForcedPromotion::carry_out(wire::PromoteRequest request, std::string user,
                                      std::shared_ptr<UnderWay> under_way) {
  under_way->outcome = co_await force(request, std::move(user));
  under_way_.erase(request.pair());
  under_way->ended.notify_all();
}

std::optional<wire::PromoteReply> ForcedPromotion::answer_again(const wire::PromoteRequest& request,
                                                                const std::string& user) const {
  const auto first = catalogue_->first_answer(from_wire(request.request()), user);
  const auto [pair, acting, other] = catalogue_->halves(request.pair());
  if (!first || first->code() != 0 || acting == nullptr) return std::nullopt;
  const bool is_away = other != nullptr && !links_->peer(other->name);
  if (is_away) return reply_of(*pair, acting->name, other->name, catalogue_->lag(acting->id).files);
  // Their jobs may have ended since.
  const uint64_t maybe_lost = catalogue_->lag(acting->id).files + catalogue_->lost_files(pair->id);
  wire::PromoteReply reply = reply_of(*pair, acting->name, "", maybe_lost);
  if (maybe_lost > 0) reply.mutable_text()->append("; EVENTS and INFO name what is lost");
  return reply;
}

Task<Result<wire::PromoteReply>> ForcedPromotion::force(wire::PromoteRequest request, std::string user) {
  if (auto again = answer_again(request, user)) co_return *std::move(again);
  const std::string& pair_name = request.pair();
  const Pair* pair = catalogue_->pair(pair_name);
  if (pair == nullptr) co_return fail(Code::kNotFound, pair_name + ": no such pair");
  if (failover_->monitor().serving(pair->name)) {
    co_return fail(Code::kConflict, pair->name + " has an acting primary: nothing to force");
  }
  CO_ASSIGN_OR_RETURN(const std::string name, co_await choose(pair_name));
  const auto [candidate, of, partner, acting] = catalogue_->half(name);
  const bool waits = failover_->damaged_halves().files_awaited(*candidate) > 0;
  // Of two that were set back, the one that registers last is still named to act.
  const bool other_acted = acting != nullptr && acting != candidate && !is_set_back(acting);
  const std::string other = waits || other_acted ? partner->name : "";
  // A log that lost its last records tells of no damage.
  const bool damaged =
      failover_->is_damaged(name, candidate->incarnation) || failover_->damaged_halves().is_held(*candidate);
  const ServerId id = candidate->id;
  const bool has_partner = partner != nullptr;
  // Nothing happened, and the client asks again by itself.
  CO_RETURN_IF_ERROR(failover_->lease_is_over(pair_name));
  if (!candidate->in_sync && catalogue_->hint_totals(id).hints > 0)
    CO_RETURN_IF_ERROR(co_await bring_hints(name));
  if (damaged) {
    // Before its jobs are queued: it waits for nothing that they name, and this may be refused.
    const Status back = co_await delivery_->bring_what_it_lost(name);
    if (!back) co_return hints_wait(name, back.error());
  }
  if (const Status saved = co_await delivery_->salvage(name, damaged); !saved)
    co_return hints_wait(name, saved.error());
  uint64_t maybe_lost = catalogue_->lag(id).files;
  const bool looked = damaged || !catalogue_->contents_known(id);
  if (looked) {
    // Its jobs tell of what was announced while it was away, not of what it had and lost.
    CO_ASSIGN_OR_RETURN(maybe_lost, co_await queue_missing(env_, catalogue_, proposer_, links_, name));
  }
  CO_RETURN_IF_ERROR(co_await failover_->begin_by_force(pair_name, name, request.request(), std::move(user)));
  wire::PromoteReply reply = reply_of(*catalogue_->pair(pair_name), name, other, maybe_lost);
  if (other.empty() && looked && maybe_lost > 0) {
    reply.mutable_text()->append(has_partner
                                     ? "; EVENTS and INFO name what the other half does not have either"
                                     : "; EVENTS and INFO name what is lost");
  }
  co_return reply;
}

}  // namespace understudy
