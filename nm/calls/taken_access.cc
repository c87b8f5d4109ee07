#include "nm/calls/taken_access.h"

#include <algorithm>
#include <set>

#include "common/env/wait_until.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

// Less than a client bears silence, so that it hears why. One that needs them told asks again.
constexpr auto kToldWithin = std::chrono::seconds(3);
constexpr auto kToldYet =
    std::chrono::milliseconds(100);  // A server that did not answer may do so by itself.
constexpr size_t kToldAtOnce = 64;   // Users; a group may have thousands.

}  // namespace

Task<bool> TakenAccess::tell_one(std::string server, wire::RaiseAccessRequest request) {
  auto told = co_await call_server<wire::RaiseAccessReply>(links_, server, wire::RAISE_ACCESS, request);
  if (!told) co_return false;
  for (uint64_t file : told->written()) {
    auto node = catalogue_->node(FileId{file});
    if (!node || catalogue_->right_of(*node, request.user()) >= Right::kWrite) continue;
    wire::RaiseAccessRequest drop;
    drop.set_file_id(file);
    drop.set_access_generation(node->access_generation);
    drop.set_user(request.user());
    auto dropped = co_await call_server<wire::RaiseAccessReply>(links_, server, wire::RAISE_ACCESS, drop);
    if (!dropped) co_return false;
  }
  co_return true;
}

Task<void> TakenAccess::tell_some(std::string server, Requests* left, bool* told) {
  while (*told && !left->empty()) {
    auto telling = tell_one(server, std::move(left->back()));
    left->pop_back();
    if (!co_await telling) *told = false;
  }
}

Task<bool> TakenAccess::tell(std::string server, Requests requests) {
  bool told = true;
  TaskGroup telling(env_.executor);
  for (size_t n = std::min(requests.size(), kToldAtOnce); n > 0; --n)
    telling.spawn(tell_some(server, &requests, &told));
  co_await telling.join();
  co_return told;
}

Task<Status> TakenAccess::tell_pair(PairId id, Requests requests, uint64_t raft_index, Instant end) {
  std::set<std::string> told;
  while (true) {
    const auto [pair, acting, other] = catalogue_->halves(id);
    if (pair == nullptr) co_return Status{};
    Epoch epoch = pair->epoch;
    std::string pair_name = pair->name;
    std::string acting_name = acting == nullptr ? "" : acting->name;
    std::string other_name = other == nullptr ? "" : other->name;
    for (const std::string* name : {&acting_name, &other_name}) {
      if (name->empty() || told.contains(*name) || !links_->peer(*name)) continue;
      auto telling = tell(*name, requests);
      if (co_await telling) told.insert(*name);
    }
    bool at_primary = number(epoch) > raft_index || acting_name.empty() || told.contains(acting_name);
    bool at_other = other_name.empty() || told.contains(other_name) || !links_->peer(other_name);
    const Pair* now = catalogue_->pair(id);
    if (at_primary && at_other && now != nullptr && now->epoch == epoch) co_return Status{};
    if (env_.clock.now() >= end) {
      co_return fail(Code::kUnavailable,
                     std::string(kAccessIsTaken) + ", but a server of " + pair_name +
                         " could not be told: what was begun before ends within a minute");
    }
    co_await wait_until(env_, {&failover_->changed()}, std::min<Instant>(end, env_.clock.now() + kToldYet));
  }
}

Task<void> TakenAccess::tell_into(PairId pair, Requests requests, uint64_t raft_index, Instant end,
                                  Status* told) {
  auto telling = tell_pair(pair, std::move(requests), raft_index, end);
  Status status = co_await telling;
  if (status) {
    untold_at_.erase(pair);
  } else {
    untold_at_[pair] = env_.clock.now();
    *told = std::move(status);
  }
}

bool TakenAccess::is_still_away(PairId id) const {
  const auto untold = untold_at_.find(id);
  if (untold == untold_at_.end() || untold->second + kToldWithin < env_.clock.now()) return false;
  const auto [pair, acting, other] = catalogue_->halves(id);
  const auto is_here = [this](const Server* half) { return half != nullptr && links_->peer(half->name); };
  // One that is in sync is about to take over.
  return !is_here(acting) && !(is_here(other) && other->in_sync);
}

Task<Status> TakenAccess::end_everywhere(wire::CommandOutcome done, Sentences sentences, bool in_row) {
  if (done.taken_from().empty()) co_return Status{};
  Requests requests;
  for (const std::string& user : done.taken_from()) {
    auto& request = requests.emplace_back();
    request.set_user(user);
    request.set_taken_index(done.raft_index());
    request.set_drop(sentences.all);
    request.set_session(sentences.session);
  }
  Status told;
  TaskGroup telling(env_.executor);
  for (const auto& [id, pair] : catalogue_->pairs()) {
    const Duration wait = in_row && is_still_away(id) ? Duration::zero() : kToldWithin;
    telling.spawn(tell_into(id, requests, done.raft_index(), env_.clock.now() + wait, &told));
  }
  co_await telling.join();
  co_return told;
}

Task<Status> TakenAccess::end_at_file(wire::CommandOutcome done, std::string user) {
  auto node = catalogue_->node(FileId{done.object_id()});
  if (!node) co_return Status{};
  wire::RaiseAccessRequest request;
  request.set_file_id(done.object_id());
  request.set_access_generation(done.access_generation());
  request.set_user(std::move(user));
  // A pair that it has just left may not have heard yet that it did.
  std::vector<PairId> pairs = {node->pair};
  for (const auto& [id, move] : catalogue_->moves()) {
    const bool left = move.state == MoveState::kSwitched || move.state == MoveState::kLettingGo;
    if (left && move.to == node->pair && move.partition == partition_of(node->id)) pairs.push_back(move.from);
  }
  Status told;
  const Instant end = env_.clock.now() + kToldWithin;
  for (PairId pair : pairs) {
    auto telling = tell_pair(pair, {request}, done.raft_index(), end);
    if (Status one = co_await telling; !one) told = std::move(one);
  }
  co_return told;
}

}  // namespace understudy
