#include "nm/calls/balancer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/commands.pb.h"
#include "nm/calls/new_files.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/moves/partition_moves.h"

namespace understudy {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kLookEvery = seconds(1);
constexpr Duration kQueueLookedAtEvery = milliseconds(50);
constexpr auto kPlanAgainBehind = seconds(60);
constexpr int kRestsPerPlanning = 10;        // And so many times as long as the last plan took.
constexpr size_t kQueued = 64;               // Moves that wait at once; the plan has the others.
constexpr uint64_t kBytesOfAFile = 512;      // Beside its content, so that files without any count too.
constexpr uint64_t kBytesOfAMove = 1 << 20;  // Could be copied in the time that an empty partition takes.
constexpr uint32_t kEventsLookedAt = 10'000;
constexpr int64_t kRetiredShownUs = int64_t{7 * 24 * 3600} * 1'000'000;

Error not_all_know() {
  return {Code::kUnavailable,
          "a name node runs an older program, or is away, and would not understand it; see NAMENODES"};
}

std::string partitions(uint64_t count) { return counted(count, "partition"); }

constexpr const char* kStoppedWords = "partitions move no more, but for pairs that retire";
constexpr const char* kPausedWords = "; paused, until BALANCE resume";

std::string nothing_to_move(const BalancePlan& plan) {
  if (plan.uneven && plan.lacks_room) return "the pairs are as even as their room allows";
  return plan.uneven ? "the pairs are as even as large files and SETPLACE allow" : "each pair has its share";
}

bool has_both(const Pair& pair) { return pair.home != kNoServer && pair.backup != kNoServer; }

bool is_doubled(const Catalogue& catalogue) {
  return std::ranges::any_of(catalogue.pairs(), [](const auto& one) { return has_both(one.second); });
}

// Whether it may have come under an earlier leader, and still be due its share. A pair can get new files from
// its first server on, but its share only with the second.
bool may_be_joining(const Catalogue& catalogue, const Pair& pair) {
  return pair.files == 0 || (!has_both(pair) && is_doubled(catalogue));
}

std::vector<wire::Event> last_events(Catalogue* catalogue) {
  std::vector<wire::Event> events;
  const uint64_t last = catalogue->last_event();
  for (const EventRow& row :
       catalogue->events(last - std::min<uint64_t>(last, kEventsLookedAt), kEventsLookedAt)) {
    if (!events.emplace_back().ParseFromString(row.content)) events.pop_back();
  }
  return events;
}

// The servers that had come when balancing was last stopped. A retired pair's name may be another one's now.
std::set<std::string> there_at_last_stop(Catalogue* catalogue) {
  std::set<std::string> there, at_stop;
  for (const wire::Event& event : last_events(catalogue)) {
    if (event.kind() == "registered") there.insert(event.server());
    if (event.kind() == "balance" && event.text() == kStoppedWords) at_stop = there;
    if (event.kind() != "retired") continue;
    there.erase(event.pair());
    at_stop.erase(event.pair());
  }
  return at_stop;
}

// Whether the balancing that is under way was begun by a BALANCE. A restore may have forgotten a SETPLACE
// since.
bool was_asked_for(Catalogue* catalogue) {
  bool asked = false;
  for (const wire::Event& event : last_events(catalogue)) {
    if (event.kind() == "balancing") asked = event.pair().empty();
    if (event.kind() == "stays" || event.kind() == "restored" || event.kind() == "rebuilt") asked = false;
  }
  return asked;
}

// 0: not known.
uint64_t stored_by(const Catalogue& catalogue, ServerLinks* links, PairId pair) {
  const Server* acting = catalogue.halves(pair).acting;
  const ServerLink* link = acting == nullptr ? nullptr : links->find(acting->name);
  return link == nullptr ? 0 : link->last_heartbeat.space().live();
}

// Copies under way count in full, although a part of them is on the disk already.
uint64_t room_for_moves(const Catalogue& catalogue, const PairRoom& room) {
  uint64_t taken = nearly_full_bytes(room.size_bytes);
  for (const auto& [id, move] : catalogue.moves())
    taken += move.state == MoveState::kCopying && number(move.to) == room.pair ? move.bytes : 0;
  return room.free_bytes - std::min(room.free_bytes, taken);
}

// What does not fit on the other pairs' disks of all that a pair stores: the catalogue, by which moves are
// planned, knows the sizes of the newest versions only. `to_the_brim`: also where copies stop by themselves.
uint64_t bytes_beyond_room(const Catalogue& catalogue, ServerLinks* links, const FailoverDriver& failover,
                           const std::string& retires, bool to_the_brim) {
  uint64_t stored = 0, free_bytes = 0;
  for (const PairRoom& room : rooms_of_pairs(catalogue, links, failover)) {
    const Pair* pair = catalogue.pair(PairId{room.pair});
    if (!pair->retiring && pair->name != retires) {
      free_bytes +=
          room.free_bytes - std::min(room.free_bytes, to_the_brim ? 0 : nearly_full_bytes(room.size_bytes));
    } else {
      stored += stored_by(catalogue, links, pair->id);
    }
  }
  return stored - std::min(stored, free_bytes);
}

}  // namespace

Balancer::Balancer(Env& env, Options options, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                   FailoverDriver* failover, PartitionMoves* moves)
    : env_(env),
      options_(options),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      failover_(failover),
      moves_(moves),
      asked_(catalogue->is_balancing() && was_asked_for(catalogue)),
      wake_(env.executor) {
  std::optional<std::set<std::string>> stopped;
  for (const auto& [id, pair] : catalogue->pairs()) {
    const bool may_join = may_be_joining(*catalogue, pair);
    if (may_join && !stopped) stopped = there_at_last_stop(catalogue);
    const auto was_stopped = [&](ServerId half) { return stopped->contains(catalogue->server(half)->name); };
    if (!may_join || (has_both(pair) && was_stopped(pair.home) && was_stopped(pair.backup))) seen_.insert(id);
  }
}

// ---- Looking --------------------------------------------------------------------------

std::vector<BalancePair> Balancer::look_at_pairs(const std::string& retires) const {
  std::vector<BalancePair> pairs;
  const bool doubled = is_doubled(*catalogue_);
  for (const PairRoom& room : rooms_of_pairs(*catalogue_, links_, *failover_)) {
    const Pair& pair = *catalogue_->pair(PairId{room.pair});
    const bool retiring = pair.retiring || pair.name == retires;
    bool whole = room.serving && room.size_bytes > 0 && (!doubled || retiring || has_both(pair));
    for (ServerId half : {pair.home, pair.backup}) {
      const Server* server = catalogue_->server(half);
      // What retires is emptied from the other half, if this one does not come back.
      if (server == nullptr || (retiring && is_given_up(*server))) continue;
      const ServerLink* link = links_->find(server->name);
      whole = whole && server->in_sync && !server->failed && link != nullptr && link->moves_partitions;
    }
    pairs.push_back({.pair = room.pair,
                     .size_bytes = room.size_bytes,
                     .retiring = retiring,
                     .away = !whole,
                     .stored_bytes = stored_by(*catalogue_, links_, pair.id),
                     .room_bytes = room_for_moves(*catalogue_, room)});
  }
  return pairs;
}

std::set<uint64_t> Balancer::taking_part() const {
  std::set<uint64_t> found;
  for (const BalancePair& pair : look_at_pairs("")) {
    if (!pair.away) found.insert(pair.pair);
  }
  return found;
}

std::string Balancer::names_of_absent() const {
  std::string names;
  for (const BalancePair& pair : look_at_pairs("")) {
    if (pair.away) names += (names.empty() ? "" : ", ") + catalogue_->pair(PairId{pair.pair})->name;
  }
  return names;
}

// Of the sample's partitions exactly, of the others by what is left. In between everybody else has their
// turn.
Task<std::vector<BalanceUnit>> Balancer::look_at_partitions(Look look) {
  std::vector<BalanceUnit> units;
  std::map<PairId, TreeSize> seen;
  uint64_t files = 0;
  uint32_t partition = 0;
  for (; partition < kPartitions && (look == Look::kAtAll || files < options_.files_sampled); ++partition) {
    const Instant began = env_.clock.now();
    const auto sizes = catalogue_->sizes_of_partition(partition);
    for (const auto& [id, pair] : catalogue_->pairs()) {
      if (!catalogue_->places().holds(id, partition)) continue;
      auto size = sizes.find(id);
      const TreeSize found = size == sizes.end() ? TreeSize() : size->second;
      units.push_back({number(id), partition, found.bytes + found.files * kBytesOfAFile});
      seen[id].files += found.files;
      seen[id].bytes += found.bytes;
      files += found.files;
    }
    if (const Duration took = env_.clock.now() - began; took > milliseconds(1)) {
      auto pause = sleep_for(env_, 4 * took);
      co_await pause;
    }
  }
  for (const auto& [id, pair] : catalogue_->pairs()) {
    uint64_t count = 0;
    for (uint32_t other = partition; other < kPartitions; ++other)
      count += catalogue_->places().holds(id, other);
    if (count == 0) continue;
    const TreeSize& known = seen[id];
    const uint64_t bytes = pair.bytes - std::min(pair.bytes, known.bytes) +
                           (pair.files - std::min(pair.files, known.files)) * kBytesOfAFile;
    for (uint32_t other = partition; other < kPartitions; ++other) {
      if (catalogue_->places().holds(id, other)) units.push_back({number(id), other, bytes / count});
    }
  }
  // What is being copied is to be there.
  for (const auto& [id, move] : catalogue_->moves()) {
    if (move.state != MoveState::kCopying) continue;
    for (BalanceUnit& unit : units) {
      if (unit.pair == number(move.from) && unit.partition == move.partition) unit.pair = number(move.to);
    }
  }
  co_return units;
}

Task<Balancer::Planned> Balancer::make_plan(std::string retires, Aim aim, Look look) {
  auto looking = look_at_partitions(look);
  const std::vector<BalanceUnit> units = co_await looking;
  Planned planned{.pairs = look_at_pairs(retires), .bytes = {}, .plan = {}};
  for (BalancePair& pair : planned.pairs)
    pair.named = aim != Aim::kAsked || catalogue_->is_wanted_place(PairId{pair.pair});
  for (const BalanceUnit& unit : units) planned.bytes[unit.pair] += unit.bytes;
  for (const auto& [id, move] : catalogue_->moves()) planned.under_way += move.state == MoveState::kCopying;
  BalanceOptions options;
  if (aim == Aim::kOnlyRetiring) options.tolerance = 1e9;
  planned.plan = plan_balance(planned.pairs, units, options);
  co_return planned;
}

// ---- Carrying out -----------------------------------------------------------------------

Task<Result<wire::CommandOutcome>> Balancer::propose(wire::Command command, std::string kind,
                                                     std::string pair, std::string text) {
  auto* event = command.add_events();
  event->set_kind(std::move(kind));
  event->set_pair(std::move(pair));
  event->set_text(std::move(text));
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) log_warning("balance: " + outcome.error().to_string());
  wake_.notify_all();
  co_return outcome;
}

bool Balancer::is_wanted() const {
  return catalogue_->is_balancing() ||
         std::ranges::any_of(catalogue_->pairs(), [](const auto& one) { return one.second.retiring; });
}

Task<void> Balancer::run() {
  while (true) {
    const Instant now = env_.clock.now();
    const bool goes_fast = !left_.empty() && now < queued_at_ + kLookEvery;
    co_await wait_until(env_, {&wake_}, now + (goes_fast ? kQueueLookedAtEvery : kLookEvery));
    if (!proposer_->all_know(kLevelOfMoves)) continue;
    co_await notice_joined();
    co_await step();
  }
}

Task<void> Balancer::notice_joined() {
  bool joined = false;
  const auto part = taking_part();
  if (part.size() < 2) co_return;  // Nobody is there yet to share with.
  for (const uint64_t id : part) joined |= seen_.insert(PairId{id}).second;
  uint64_t bytes = 0;
  for (const auto& [id, pair] : catalogue_->pairs()) bytes += pair.bytes + pair.files * kBytesOfAFile;
  if (!joined || !options_.by_itself || catalogue_->is_balancing() || bytes < BalanceOptions().least_bytes)
    co_return;
  auto planning = make_plan("", Aim::kByItself);
  const Planned planned = co_await planning;
  if (planned.plan.moves.empty()) co_return;
  const Pair* pair = catalogue_->pair(PairId{planned.plan.moves.front().to});
  if (pair == nullptr) co_return;
  wire::Command command;
  command.mutable_set_balance()->set_wanted(true);
  const std::string name = pair->name;
  co_await propose(
      std::move(command), "balancing", name,
      fmt::format("{} has joined, and gets its share: {} to move", name, format_size(planned.plan.bytes)));
}

// A SETPLACE may have come since the plan was made.
Task<void> Balancer::heed_new_places() {
  const auto stays = [this](PairId from, uint32_t partition) {
    const Pair* pair = catalogue_->pair(from);
    return stays_in_place(partition) && pair != nullptr && !pair->retiring &&
           catalogue_->is_wanted_place(from);
  };
  for (const BalanceMove& move : left_) planned_ = planned_ && !stays(PairId{move.from}, move.partition);
  const auto wrong = std::ranges::find_if(catalogue_->moves(), [&](const auto& one) {
    const PartitionMove& move = one.second;
    return (!move.is_begun() || move.state == MoveState::kCopying) && stays(move.from, move.partition);
  });
  if (wrong == catalogue_->moves().end()) co_return;
  planned_ = false;
  began_left_ = {};
  (void)co_await stop_moving(catalogue_->pair(wrong->second.from)->name);
}

Task<void> Balancer::step() {
  if (!is_wanted()) {
    planned_ = false;
    left_.clear();
    waits_for_.clear();
    began_left_ = {};
    co_return;
  }
  if (asked_) co_await heed_new_places();
  const auto part = taking_part();
  if (part != took_part_) planned_ = false;
  const bool idle = left_.empty() && catalogue_->moves().empty();
  if (planned_ && idle && env_.clock.now() < plan_again_at_) co_return;
  if (!planned_ || idle) {
    took_part_ = part;
    planned_ = true;
    const Instant began = env_.clock.now();
    auto planning = catalogue_->is_balancing()
                        ? make_plan("", asked_ ? Aim::kAsked : Aim::kByItself, Look::kAtAll)
                        : make_plan("", Aim::kOnlyRetiring);
    Planned planned = co_await planning;
    if (!planned_) co_return;
    anew_ = true;
    left_.assign(planned.plan.moves.begin(), planned.plan.moves.end());
    bytes_of_.clear();
    for (const BalanceMove& move : left_) bytes_of_[{move.from, move.partition}] = move.bytes;
    if (left_.empty() && catalogue_->moves().empty()) {
      const Instant now = env_.clock.now();
      plan_again_at_ = now + std::max<Duration>(kPlanAgainBehind, kRestsPerPlanning * (now - began));
      co_return co_await finish(std::move(planned.plan));
    }
    waits_for_.clear();
    plan_again_at_ = {};
    if (began_left_.moves == 0) {
      began_ = env_.clock.now();
      // What waits in the queue is planned anew.
      began_left_ = {.moves = left_.size(), .bytes = planned.plan.bytes};
      for (const auto& [id, move] : catalogue_->moves()) {
        began_left_.moves += move.is_begun();
        began_left_.bytes += move.state == MoveState::kCopying ? move.bytes : 0;
      }
    }
  }
  const auto waiting = static_cast<size_t>(
      std::ranges::count_if(catalogue_->moves(), [](const auto& one) { return !one.second.is_begun(); }));
  if (anew_ || waiting < kQueued / 2) co_await queue_moves(anew_ ? kQueued : kQueued - waiting);
}

Task<void> Balancer::queue_moves(size_t count) {
  wire::Command command;
  auto* wanted = command.mutable_plan_moves();
  wanted->set_anew(anew_);
  for (; count > 0 && !left_.empty(); left_.pop_front()) {
    const BalanceMove& move = left_.front();
    const Pair* from = catalogue_->pair(PairId{move.from});
    const Pair* to = catalogue_->pair(PairId{move.to});
    if (from == nullptr || to == nullptr) continue;
    auto* one = wanted->add_moves();
    one->set_partition(move.partition);
    one->set_from(from->name);
    one->set_to(to->name);
    --count;
  }
  if (!std::exchange(anew_, false) && wanted->moves().empty()) co_return;
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) {
    planned_ = false;
    co_return;
  }
  queued_at_ = env_.clock.now();
  moves_->wake();
}

// Nothing is left to move, or can be moved now.
Task<void> Balancer::finish(BalancePlan plan) {
  const std::string absent = names_of_absent();
  std::string halves;
  for (const auto& [id, pair] : catalogue_->pairs()) {
    const std::string half = pair.retiring ? waits_for_half(pair) : "";
    if (!half.empty()) halves += (halves.empty() ? "" : "; ") + half;
  }
  const bool taker_away = std::ranges::any_of(
      look_at_pairs(""), [](const BalancePair& one) { return one.away && !one.retiring; });
  waits_for_ = !halves.empty() ? halves
               : plan.no_room_bytes > 0 && !taker_away
                   ? "room for " + format_size(plan.no_room_bytes) + " on the pairs that stay"
               : absent.empty() || catalogue_->pairs().size() < 2
                   ? ""
                   : "both servers of " + absent + " to be there, in sync, and of this release";
  std::vector<std::string> empty;
  for (const auto& [id, pair] : catalogue_->pairs()) {
    if (pair.retiring && catalogue_->places().count_at(id) == 0) empty.push_back(pair.name);
  }
  for (const std::string& pair : empty) co_await drop(pair);
  if (!catalogue_->is_balancing() || !waits_for_.empty()) co_return;
  wire::Command command;
  command.mutable_set_balance()->set_wanted(false);
  std::string text = nothing_to_move(plan);
  if (began_left_.bytes > 0) {
    const auto took = std::chrono::duration_cast<milliseconds>(env_.clock.now() - began_).count();
    text += fmt::format(": {} moved in {}", format_size(began_left_.bytes), format_age(took));
  }
  asked_ = false;
  co_await propose(std::move(command), "balanced", "", std::move(text));
  began_left_ = {};
}

Task<void> Balancer::drop(std::string name) {
  const Pair* pair = catalogue_->pair(name);
  std::vector<std::string> servers;
  for (ServerId half : {pair->home, pair->backup}) {
    if (const Server* server = catalogue_->server(half)) servers.push_back(server->name);
  }
  wire::Command command;
  command.mutable_drop_pair()->set_pair(name);
  auto dropped =
      co_await propose(std::move(command), "retired", name,
                       name + " holds nothing any more, and is no part of the cluster: " +
                           fmt::format("{}", fmt::join(servers, " and ")) + " may be switched off");
  if (!dropped) co_return;
  failover_->facts_changed();
  // They come again, and are told that nobody needs them.
  for (const std::string& server : servers) {
    if (auto peer = links_->peer(server)) peer->close();
  }
}

// ---- What people ask ----------------------------------------------------------------------

wire::BalanceReply Balancer::reply_for(const Planned& planned) const {
  wire::BalanceReply reply;
  std::map<uint64_t, uint64_t> then = planned.bytes;
  for (const BalanceMove& move : planned.plan.moves) {
    then[move.from] -= move.bytes;
    then[move.to] += move.bytes;
  }
  uint64_t all = 0;
  for (const BalancePair& one : planned.pairs) {
    const Pair* pair = catalogue_->pair(PairId{one.pair});
    if (pair == nullptr) continue;
    auto* told = reply.add_pairs();
    told->set_pair(pair->name);
    told->set_bytes(planned.bytes.contains(one.pair) ? planned.bytes.at(one.pair) : 0);
    told->set_bytes_then(then[one.pair]);
    told->set_disk_bytes(one.size_bytes);
    told->set_retiring(one.retiring);
    all += told->bytes();
  }
  reply.set_partitions(planned.plan.moves.size());
  reply.set_bytes(planned.plan.bytes);
  reply.set_no_room_bytes(planned.plan.no_room_bytes);
  const std::string absent = names_of_absent();
  reply.set_text(planned.plan.moves.empty() ? nothing_to_move(planned.plan)
                                            : fmt::format("{} with {} to move, of {} that are stored",
                                                          partitions(reply.partitions()),
                                                          format_size(reply.bytes()), format_size(all)));
  if (planned.plan.lacks_room && planned.plan.uneven && !planned.plan.moves.empty())
    reply.set_text(reply.text() + "; for more there is no room");
  if (planned.under_way > 0)
    reply.set_text(fmt::format("{}; this counts on {} that STATUS shows on the way", reply.text(),
                               partitions(planned.under_way)));
  if (catalogue_->moves_paused()) reply.set_text(reply.text() + kPausedWords);
  if (!absent.empty())
    reply.set_text(reply.text() +
                   "; left out, because not both servers are there, in sync and of this release: " + absent);
  return reply;
}

Task<Result<wire::BalanceReply>> Balancer::balance(wire::BalanceRequest request, std::string user) {
  if (!proposer_->all_know(kLevelOfMoves)) co_return std::unexpected(not_all_know());
  using Request = wire::BalanceRequest;
  const auto action = request.action();
  const bool pauses = action == Request::PAUSE || action == Request::RESUME;
  if (action != Request::LOOK) {
    wire::Command command;
    *command.mutable_request() = request.request();
    command.set_user(user);
    if (pauses) {
      command.mutable_plan_moves()->set_paused(action == Request::PAUSE);
    } else {
      asked_ = action == Request::BEGIN;
      command.mutable_set_balance()->set_wanted(asked_);
    }
    const char* text = action == Request::PAUSE ? "no further partition begins to move until BALANCE resume"
                       : action == Request::RESUME ? "partitions move again"
                       : action == Request::STOP   ? kStoppedWords
                                                   : "partitions move until each pair has its share";
    CO_RETURN_IF_ERROR(
        co_await propose(std::move(command), action == Request::BEGIN ? "balancing" : "balance", "", text));
    planned_ = planned_ && pauses;
    if (action == Request::STOP) CO_RETURN_IF_ERROR(co_await stop_moving(""));
    if (action != Request::BEGIN) {
      wire::BalanceReply reply;
      reply.set_text(text);
      co_return reply;
    }
  }
  auto planning = make_plan("", Aim::kAsked);
  const Planned planned = co_await planning;
  co_return reply_for(planned);
}

Task<Result<wire::ChangeReply>> Balancer::retire(wire::RetireRequest request, std::string user) {
  if (!proposer_->all_know(kLevelOfMoves)) co_return std::unexpected(not_all_know());
  const Pair* pair = catalogue_->pair(request.pair());
  std::string text = request.pair() + (request.back() ? " stays" : " has retired");
  if (pair != nullptr && !request.back()) {
    auto planning = make_plan(request.pair(), Aim::kOnlyRetiring);
    const Planned planned = co_await planning;
    const bool others =
        std::ranges::any_of(planned.pairs, [](const BalancePair& one) { return !one.retiring; });
    const uint64_t no_room_bytes =
        std::max(planned.plan.no_room_bytes,
                 bytes_beyond_room(*catalogue_, links_, *failover_, request.pair(), /*to_the_brim=*/true));
    const bool is_repeat = catalogue_->first_answer(from_wire(request.request()), user).has_value();
    if (others && no_room_bytes > 0 && !is_repeat) {
      for (const BalancePair& one : planned.pairs) {
        if (one.retiring || !one.away) continue;
        co_return fail(Code::kConflict,
                       fmt::format("{}: its files have no place until both servers of {} are there, in sync "
                                   "and of this release; see STATUS",
                                   request.pair(), catalogue_->pair(PairId{one.pair})->name));
      }
      co_return fail(
          Code::kNoSpace,
          fmt::format("{}: for {} of its files there is no room on the other pairs; add a pair first",
                      request.pair(), format_size(no_room_bytes)));
    }
    const Pair* now = catalogue_->pair(request.pair());
    uint64_t bytes = is_repeat ? planned.plan.no_room_bytes : 0;
    for (const BalanceMove& move : planned.plan.moves)
      bytes += now != nullptr && move.from == number(now->id) ? move.bytes : 0;
    text =
        fmt::format("{} is being emptied: {} to move to the other pairs", request.pair(), format_size(bytes));
    const std::string half = now == nullptr ? "" : waits_for_half(*now);
    if (!half.empty()) text = request.pair() + " is to be emptied, and waits for " + half;
    if (bytes > 0 &&
        bytes_beyond_room(*catalogue_, links_, *failover_, request.pair(), /*to_the_brim=*/false) > 0)
      text += "; the other pairs will be nearly full before that is done, and it then waits for room";
    if (catalogue_->moves_paused()) text += kPausedWords;
  }
  wire::Command command;
  *command.mutable_request() = request.request();
  command.set_user(user);
  command.mutable_set_retiring()->set_pair(request.pair());
  command.mutable_set_retiring()->set_retiring(!request.back());
  CO_ASSIGN_OR_RETURN(
      auto outcome,
      co_await propose(std::move(command), request.back() ? "stays" : "retiring", request.pair(), text));
  planned_ = false;
  if (request.back()) {
    // What is yet to leave it stays; and what has left comes back as its share.
    CO_RETURN_IF_ERROR(co_await stop_moving(request.pair()));
    wire::Command evenly;
    evenly.mutable_set_balance()->set_wanted(true);
    if (options_.by_itself) CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(evenly)));
  }
  wire::ChangeReply reply;
  reply.set_raft_index(outcome.raft_index());
  reply.set_text(text);
  co_return reply;
}

// What waits is not moved, and what is being copied from there stays; no `from`: from all that do not retire.
Task<Status> Balancer::stop_moving(std::string from) {
  wire::Command none;
  none.mutable_plan_moves()->set_anew(true);
  auto emptied = co_await proposer_->propose(std::move(none));
  if (!emptied) co_return std::unexpected(emptied.error());
  std::vector<uint64_t> copied;
  for (const auto& [id, move] : catalogue_->moves()) {
    const Pair& pair = *catalogue_->pair(move.from);
    if (move.state == MoveState::kCopying && (from.empty() ? !pair.retiring : pair.name == from))
      copied.push_back(id);
  }
  for (uint64_t id : copied) {
    wire::Command command;
    command.mutable_move_step()->set_move(id);
    command.mutable_move_step()->set_step(wire::MoveStep::CANCEL);
    auto given_up = co_await proposer_->propose(std::move(command));
    // Or it has been switched meanwhile, and has moved.
    if (!given_up && given_up.error().code == Code::kUnavailable) co_return std::unexpected(given_up.error());
  }
  co_return Status{};
}

// What only a half that is away may have is not left behind: its disk comes back, or somebody gives it up.
std::string Balancer::waits_for_half(const Pair& pair) const {
  if (pair.epoch == kNoEpoch && pair.home == kNoServer)
    return pair.name + ", which has never run: start it anywhere with an empty folder";
  const auto is_gone = [this](ServerId half) {
    return catalogue_->server(half) == nullptr || is_given_up(*catalogue_->server(half));
  };
  if (is_gone(pair.home) && is_gone(pair.backup) && catalogue_->places().count_at(pair.id) > 0)
    return fmt::format(
        "{0}, which has no disk left: start it anywhere with an empty folder, and say PROMOTE {0} --force",
        pair.name);
  for (ServerId half : {pair.home, pair.backup}) {
    const Server* server = catalogue_->server(half);
    if (is_gone(half) || (server->in_sync && !server->failed)) continue;
    if (!server->failed && is_gone(pair.other_half(half)))
      return fmt::format("{}, which nobody can fill: say PROMOTE {} --force", server->name, pair.name);
    if (!server->failed) return server->name + ", which is being filled";
    return fmt::format("{0}, which is away: start it, or say REPLACE {0} if it does not come back",
                       server->name);
  }
  return {};
}

Balancer::ToMove Balancer::left_to_move() const {
  ToMove left{.moves = left_.size() + catalogue_->moves().size()};
  for (const BalanceMove& move : left_) left.bytes += move.bytes;
  for (const auto& [id, move] : catalogue_->moves()) {
    if (move.state != MoveState::kWaiting) continue;
    auto known = bytes_of_.find({number(move.from), move.partition});
    if (known != bytes_of_.end()) left.bytes += known->second;
  }
  return left;
}

void Balancer::describe(wire::StatusReply* status) const {
  status->set_balancing(is_wanted());
  for (wire::PairStatus& told : *status->mutable_pairs()) {
    const Pair* pair = catalogue_->pair(told.pair());
    if (pair == nullptr) continue;
    told.set_retiring(pair->retiring);
    told.set_partitions(catalogue_->places().count_at(pair->id));
  }
  for (const RetiredPairRow& row : catalogue_->retired_pairs()) {
    if (catalogue_->now_us() - row.time_us > kRetiredShownUs) continue;
    // Servers of these names have joined anew, and are needed.
    if (catalogue_->pair(row.name) != nullptr) continue;
    auto* told = status->add_retired();
    told->set_pair(row.name);
    told->set_time_us(row.time_us);
    for (size_t at = 0; at < row.servers.size();) {
      const size_t comma = std::min(row.servers.find(',', at), row.servers.size());
      told->add_servers(row.servers.substr(at, comma - at));
      at = comma + 1;
    }
  }
  if (!is_wanted()) return;
  ToMove left = left_to_move();
  int64_t left_ms = -1;
  for (const auto& move : status->moves()) {
    left.bytes += move.bytes_left();
    left_ms = std::max(left_ms, move.left_ms());
  }
  status->set_balance_bytes_left(left.bytes);
  status->set_balance_waits_for(proposer_->all_know(kLevelOfMoves)
                                    ? waits_for_
                                    : "a name node that is away or has an older program; see NAMENODES");
  auto work = [](ToMove some) { return static_cast<double>(some.bytes + some.moves * kBytesOfAMove); };
  if (work(left) < work(began_left_)) {
    const double elapsed = std::chrono::duration<double, std::milli>(env_.clock.now() - began_).count();
    left_ms =
        std::max(left_ms, static_cast<int64_t>(elapsed * work(left) / (work(began_left_) - work(left))));
  }
  const auto waits = [](const auto& move) { return !move.waits_for().empty(); };
  const bool stands = !status->moves().empty() && std::ranges::all_of(status->moves(), waits);
  status->set_balance_left_ms(stands ? -1 : left_ms);
}

}  // namespace understudy
