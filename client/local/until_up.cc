#include "client/local/until_up.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/local/local_cluster.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

bool is_here(const wire::MemberStatus& member) {
  return member.state() != wire::MemberStatus::ABSENT && member.state() != wire::MemberStatus::FAILED;
}

// Of a pair: both halves are there, and neither is known to have everything, as with old copies of both
// folders. That does not pass by itself.
bool needs_force(const wire::PairStatus& pair) {
  return pair.members_size() == 2 && !pair.serving() &&
         std::ranges::none_of(pair.members(),
                              [](const auto& member) { return member.in_sync() || !is_here(member); });
}

// A half without room whose partner is in sync is soon replaced by it.
bool needs_a_person(const wire::PairStatus& pair) {
  return needs_force(pair) || (std::ranges::any_of(pair.members(), &wire::MemberStatus::no_room_to_act) &&
                               !std::ranges::all_of(pair.members(), &wire::MemberStatus::in_sync));
}

// What a cluster that was just started lacks; empty: nothing.
std::string missing(const wire::StatusReply& status, uint32_t pairs) {
  for (const auto& pair : status.pairs()) {
    for (const auto& member : pair.members()) {
      if (member.no_room_to_act())
        return member.server() + " takes no writes until you make room on its disk";
      if (!is_here(member)) return member.server() + " is not connected";
    }
    if (pair.members_size() < 2) return "pair " + pair.pair() + " has one server only";
    if (needs_force(pair)) {
      return fmt::format(
          "pair {} takes no writes, because neither half is known to have everything: PROMOTE {} --force "
          "goes on with what "
          "is there, and says what may be lost",
          pair.pair(), pair.pair());
    }
    if (!pair.serving()) return "pair " + pair.pair() + " takes no writes";
  }
  if (static_cast<uint32_t>(status.pairs_size()) < pairs)
    return fmt::format("{} of {} pairs are not there", pairs - status.pairs_size(), pairs);
  return "";
}

// Until a name node that joins votes, the loss of another one may leave no majority.
bool is_being_filled(const wire::NameNodeStatus& node, Duration waited) {
  const auto silent = node.silent_ms() < 0 ? waited : std::chrono::milliseconds(node.silent_ms());
  return !node.leader() && !node.votes() && silent < 10s;
}

bool has_somebody(const wire::PairStatus& pair) { return std::ranges::any_of(pair.members(), is_here); }

}  // namespace

Task<Status> wait_until_up(Env& env, Session* session, Awaited awaited, Duration timeout) {
  const Instant began = env.clock.now(), limit = began + timeout;
  Instant hopeful_at = env.clock.now();
  for (bool may_see = true;;) {
    CO_ASSIGN_OR_RETURN(const bool registered, have_registered(awaited.data, awaited.started));
    std::string lacking = "not all storage servers are connected";
    bool hopeful = true, filling = false;
    if (may_see) {
      auto asking = session->ask<wire::StatusReply>(wire::STATUS, {});
      auto reply = co_await asking;
      may_see = reply || reply.error().code != Code::kUnauthenticated;
      if (!may_see) continue;
      if (!reply) {
        // A name node that is rebuilt answers nobody while a server is missing.
        CO_RETURN_IF_ERROR(have_registered(awaited.data, awaited.started));
        co_return std::unexpected(std::move(reply).error());
      }
      if (!awaited.pairs && std::ranges::any_of(reply->pairs(), has_somebody)) co_return Status{};
      lacking = missing(*reply, pairs_in_service(awaited.data, awaited.pairs.value_or(0)));
      hopeful = std::ranges::none_of(reply->pairs(), needs_a_person);
      filling = std::ranges::any_of(reply->name_nodes(), [&](const auto& node) {
        return is_being_filled(node, env.clock.now() - began);
      });
    }
    if (hopeful) hopeful_at = env.clock.now();
    if (lacking.empty() && filling && !awaited.started.empty() && env.clock.now() < limit) {
      co_await sleep_for(env, 20ms);
      continue;
    }
    if (may_see ? lacking.empty() : registered) co_return Status{};
    if (env.clock.now() > limit || env.clock.now() > hopeful_at + 5s) {
      co_return fail(Code::kUnavailable,
                     "the servers run, but " + lacking + "; see STATUS, and the log in each server's folder");
    }
    auto pause = sleep_for(env, 20ms);
    co_await pause;
  }
}

}  // namespace understudy::client
