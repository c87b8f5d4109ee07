#include "client/session/name_nodes.h"

#include <algorithm>

#include "client/session/patience.h"
#include "common/env/sync.h"
#include "common/wire/peer_crowd.h"
#include "common/wire/trees.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {
namespace {

// Each time that none of those that were dialled answers for so long, twice as many are dialled at once.
constexpr Duration kDialMore = std::chrono::milliseconds(100);
// One that leads and is silent for so long may lead no more.
constexpr Duration kSilentLeader = std::chrono::milliseconds(300);
constexpr size_t kNameNodesMax = 32;
constexpr Duration kNamedAgain = std::chrono::milliseconds(10);
constexpr int kHopsMax = 4;
// So often a call may get on and then fail, as behind a change of the leader, before its time runs out.
constexpr int kFreshStartsMax = 5;

// What a name node says of the others tells more than their silence.
bool names_the_missing(const std::string& refusal) { return refusal.starts_with("no majority"); }

// Its greeting says who leads, and it tells when that changes.
Task<void> listen_to(Links* links_outliving, Address name_node) {
  auto reaching = links_outliving->reach(std::move(name_node));
  (void)co_await reaching;
}

}  // namespace

NameNodes::NameNodes(Awake* awake, Links* links, std::vector<Address> addresses, Duration timeout)
    : env_(awake->env()), awake_(awake), links_(links), addresses_(std::move(addresses)), timeout_(timeout) {
  CHECK(!addresses_.empty());
  links_->on_leadership([this](const Address& from, const wire::Leadership& told) { hear(from, told); });
}

size_t NameNodes::place_of(const Address& address) {
  const auto at = std::ranges::find(addresses_, address);
  if (at == addresses_.end()) {
    addresses_.push_back(address);
    links_->add_name_node(address);
    return addresses_.size() - 1;
  }
  return static_cast<size_t>(at - addresses_.begin());
}

void NameNodes::hear(const Address& from, const wire::Leadership& told) {
  for (const std::string& address : told.name_nodes()) {
    if (addresses_.size() < kNameNodesMax) place_of(address);
  }
  followers_.erase(from);
  if (!told.here()) followers_.insert(from);
  if (told.term() >= term_) leader_ = told.here() ? from : told.leader();
  if (on_heard_) on_heard_(from);
  if (on_known_) {
    std::vector<Address> all(told.name_nodes().begin(), told.name_nodes().end());
    if (std::erase(all, leader_) > 0) all.insert(all.begin(), leader_);
    on_known_(std::move(all));
  }
  if (told.term() < term_) return;
  const bool later = told.term() > std::exchange(term_, told.term());
  // What the one before was asked meanwhile is asked again.
  if (later && !led_.empty() && led_ != leader_) links_->hang_up(std::exchange(led_, {}));
  if (leader_.empty()) return;
  if (std::exchange(led_, leader_) != leader_) new_leader_.notify_all();
  if (addresses_.size() < kNameNodesMax) answering_ = place_of(leader_);
}

Task<void> NameNodes::look_elsewhere(Address asked) {
  auto silence = sleep_for(env_, kSilentLeader);
  co_await silence;
  TaskGroup greeting(env_.executor);
  for (const Address& other : std::vector(addresses_)) {
    if (other != asked) greeting.spawn(listen_to(links_, other));
  }
  // A follower that is well refuses at once.
  co_await sleep_for(env_, links_->round_trip_max(asked));
  while (followers_.contains(asked)) {
    if (leader_ != asked && links_->connected_to(leader_)) {
      answering_ = place_of(leader_);
      co_return links_->hang_up(asked);
    }
    if (!leader_.empty()) greeting.spawn(listen_to(links_, leader_));
    co_await sleep_for(env_, kDialMore);
  }
  co_await greeting.join();
}

struct NameNodes::Search {
  explicit Search(Env& env) : changed(env.executor), tasks(env.executor) {}
  std::optional<size_t> found;
  std::optional<Error> refusal;
  size_t under_way = 0;
  Notifier changed;
  TaskGroup tasks;  // Last: its tasks use the rest.
};

Task<void> NameNodes::try_one(size_t which, Search* search) {
  auto reaching = links_->reach(addresses_[which]);
  Status reached = co_await reaching;
  --search->under_way;
  if (reached) {
    if (!search->found) search->found = which;
  } else if (!search->refusal ||
             (may_pass(reached.error().code) && !names_the_missing(search->refusal->message))) {
    // One that may be there later counts more than one that never will be.
    search->refusal = std::move(reached).error();
  }
  search->changed.notify_all();
}

Task<Result<size_t>> NameNodes::find() {
  for (int hops = 0; hops < kHopsMax; ++hops) {
    if (addresses_.size() == 1 || links_->connected_to(addresses_[answering_])) co_return answering_;
    Search search(env_);
    size_t dialled = 0;
    const size_t first = answering_, all = addresses_.size();
    Instant more_at = env_.clock.now() + kDialMore;
    for (size_t at_once = 1; !search.found;) {
      while (dialled < all && search.under_way < at_once) {
        ++search.under_way;
        search.tasks.spawn(try_one((first + dialled++) % all, &search));
      }
      if (search.found) break;
      if (search.under_way == 0) co_return std::unexpected(*search.refusal);
      co_await wait_until(env_, &search.changed, more_at);
      if (env_.clock.now() < more_at) continue;
      at_once *= 2;
      more_at = env_.clock.now() + kDialMore;
    }
    // It may have named another one that leads.
    if (leader_.empty() || leader_ == addresses_[*search.found]) co_return *search.found;
    const Address named = leader_;
    const size_t follows = *search.found;
    ++search.under_way;
    search.tasks.spawn(try_one(place_of(named), &search));
    // One that is gone, or hangs, is named until the others have noticed; then they say so.
    while (leader_ == named && !links_->connected_to(named) && search.under_way > 0) {
      co_await wait_until(env_, &search.changed, env_.clock.now() + kNamedAgain);
    }
    // One that is not there is asked by nobody; the one that follows says when there is another.
    answering_ =
        leader_.empty() || (leader_ == named && !links_->connected_to(named)) ? follows : place_of(leader_);
  }
  co_return answering_;
}

Task<CallOutcome> NameNodes::ask_once(uint16_t type, Bytes request, Duration timeout, bool hang_up) {
  const Instant end = env_.clock.now() + timeout;
  auto finding = find();
  auto found = co_await finding;
  if (!found) co_return CallOutcome{std::unexpected(std::move(found).error()), false};
  const size_t asked = answering_ = *found;
  const Duration left = std::max<Duration>(end - env_.clock.now(), kDialMore);
  wire::Endpoint name_node;
  name_node.set_address(addresses_[asked]);
  TaskGroup beside(env_.executor);
  if (addresses_.size() > 1) beside.spawn(look_elsewhere(addresses_[asked]));
  auto outcome = co_await links_->call(std::move(name_node), type, std::move(request), {}, left);
  const Code code = outcome.result ? Code::kInternal : outcome.result.error().code;
  if (outcome.result || (code != Code::kUnavailable && code != Code::kMoved)) {
    answered_at_ = env_.clock.now();
    co_return outcome;
  }
  // A machine that lost its power says nothing, not even that it forgot the connection.
  if (hang_up && code == Code::kUnavailable && env_.clock.now() >= end) links_->hang_up(addresses_[asked]);
  if (asked == answering_) answering_ = (asked + 1) % addresses_.size();
  co_return outcome;
}

// If a change was sent and not answered, its outcome is unknown. A look-up tells whether a name is there now.
Patience NameNodes::patience_for(uint16_t type) const {
  if (type == wire::LOCATE || type == wire::LOCATE_FILES) return Patience(awake_, timeout_, "", false);
  return Patience(awake_, timeout_, type);
}

Task<Result<Reply>> NameNodes::ask(uint16_t type, Bytes request, Duration patience,
                                   Patience* before_outliving) {
  Patience own = patience_for(type);
  Patience& waiting = before_outliving ? *before_outliving : own;
  waiting.progressed();
  std::string missing, of_leader;
  Address led = led_;
  for (int fresh_starts = 0;;) {
    // They know a request for an hour.
    if (waiting.sent_ago() > std::chrono::minutes(50)) co_return std::unexpected(waiting.too_long_ago());
    Duration attempt = std::min<Duration>(timeout_, kNameNodeSilence) + patience;
    std::optional<Awake::Silence> silence;
    if (patience == Duration(0)) silence.emplace(awake_, "the name node");
    const uint64_t progress = links_->progress_heard();
    auto outcome = co_await ask_once(type, request, attempt, true);
    silence.reset();
    if (links_->progress_heard() != progress && ++fresh_starts <= kFreshStartsMax) waiting.progressed();
    if (outcome.result) co_return std::move(outcome.result);
    Code code = outcome.result.error().code;
    if (code == Code::kInvalid && outcome.result.error().message.ends_with(" is not a name node's"))
      outcome.result.error().message += "; its program is older than this one, so upgrade it";
    if (!may_pass(code) || code == Code::kUnauthenticated) {
      co_return std::unexpected(waiting.because(std::move(outcome.result.error())));
    }
    // A stale epoch means that nothing happened, and so does one that does not lead.
    if (outcome.sent && code != Code::kStaleEpoch && code != Code::kMoved) waiting.was_sent();
    std::string reason = std::move(outcome.result.error().message);
    if (names_the_missing(reason)) missing = reason;
    if (outcome.sent && code != Code::kMoved) of_leader = reason;
    const bool refers = code == Code::kMoved && !leader_.empty() && reason.ends_with(leader_);
    if (refers && links_->connected_to(leader_) && !of_leader.empty()) reason = of_leader;
    if (refers && !links_->connected_to(leader_))
      reason += ", which " + std::string(links_->is_crowded(leader_) ? kTakesNoMoreClients
                                                                     : "cannot be reached from here");
    if (!missing.empty() && !outcome.sent) reason = missing;
    // Users know servers by their names, and this one by none.
    if (!outcome.sent) reason = "no name node: " + reason;
    if (const std::string why = !outcome.sent && why_unreached_ ? why_unreached_() : ""; !why.empty())
      reason += "; " + why;
    // A new leader is named a moment before it is ready.
    if (std::exchange(led, led_) != led_) waiting.hurry();
    waiting.shares(links_->attempts(), "a name node");
    auto going_on = waiting.again(std::move(reason), &new_leader_);
    if (!co_await going_on) co_return std::unexpected(waiting.error());
  }
}

}  // namespace understudy::client
