#include "nm/failover/lead_mover.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>

#include "common/base/log.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/long_line.h"
#include "nm/core/machines.h"
#include "nm/core/pair_monitor.h"
#include "nm/raft/raft_node.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLookEvery = 1s;
constexpr Duration kHeirAnsweredWithin = 1s;
constexpr Duration kLeadsAtLeast = 1s;
// After the lead could not be passed on. Each try stops all changes of names for a second.
constexpr Duration kTryAgainAfter = 30s;
constexpr uint32_t kEventsLookedAt = 1000;
constexpr const char* kLineBroken = "line-broken";
constexpr const char* kNameNodeEvent = "name-node";

Duration mean_of(const Contacts::RoundTrips& all, const Contacts::Names& names) {
  Duration sum{};
  for (const auto& [name, took] : all) sum += names.contains(name) ? took : Duration{};
  return sum / std::max<int64_t>(std::ssize(names), 1);
}

template <class T>
Task<void> store(Task<T> asking, T* answer) {
  *answer = co_await asking;
}

std::string first_of(const Contacts::Names& names) {
  constexpr size_t kNamed = 3;
  const size_t named = std::min(names.size(), kNamed);
  const std::string text = fmt::format(
      "{}", fmt::join(names.begin(), std::next(names.begin(), static_cast<ptrdiff_t>(named)), ", "));
  return named == names.size() ? text : fmt::format("{} and {} more", text, names.size() - named);
}

}  // namespace

LeadMover::LeadMover(Env& env, Catalogue* catalogue, Proposer* proposer, RaftNode* raft,
                     const PairMonitor* monitor, Contacts* contacts, const Machines* machines)
    : env_(env),
      catalogue_(catalogue),
      proposer_(proposer),
      raft_(raft),
      monitor_(monitor),
      contacts_(contacts),
      machines_(machines),
      keeps_lead_until_(env.clock.now() + kLeadsAtLeast),
      tasks_(env.executor) {}

std::string LeadMover::name_of(raft::MemberId member) const {
  const raft::Member* known = raft::find(raft_->raft().membership(), member);
  return known == nullptr ? "" : name_node_member(*known).name();
}

LeadMover::Heard LeadMover::heard() const {
  const Instant now = env_.clock.now();
  const Duration silence = monitor_->settings().failure_timeout;
  Heard heard;
  for (const auto& [id, server] : catalogue_->servers()) {
    const auto age = monitor_->heartbeat_age(server.name, now);
    if (age && *age < silence) {
      heard.servers.insert(server.name);
    } else if (!contacts_->greeted_lately(server.name)) {
      heard.missing.insert(server.name);
    }
  }
  for (const auto& one : raft_->raft().progress()) {
    if (one.member.id == raft_->raft().leader()) continue;
    (one.answered_at + silence > now ? heard.name_nodes : heard.missing).insert(name_of(one.member.id));
  }
  return heard;
}

// The other voters that answer and have room.
LeadMover::Heirs LeadMover::heirs() const {
  Heirs heirs;
  for (const auto& one : raft_->raft().progress()) {
    const bool answers = one.answered_at + kHeirAnsweredWithin >= env_.clock.now();
    if (one.member.role == raft::Role::kVoter && machines_->contains(one.member.id) && answers && !one.low())
      heirs.push_back({one.member.id, one.pace, one.applying});
  }
  return heirs;
}

// Beside a lone half the next sync write would pass the lead on again, so those come last.
LeadMover::Heirs LeadMover::best_first(Heirs heirs) const {
  std::set<std::string> with_lone_halves;
  for (const auto& [id, pair] : catalogue_->pairs()) {
    const auto [same, acting, other] = catalogue_->halves(id);
    if (acting != nullptr && other != nullptr && !other->in_sync)
      with_lone_halves.insert(whole_machine(acting->machine));
  }
  for (Heir& heir : heirs) heir.beside_lone_half = with_lone_halves.contains(machines_->at(heir.member));
  std::ranges::sort(heirs, {}, [this](const Heir& one) {
    return std::tuple(one.beside_lone_half, one.applying, one.pace.delay(), name_of(one.member));
  });
  return heirs;
}

Task<LeadMover::Heirs> LeadMover::ask(Heirs heirs, Names names) {
  TaskGroup asking(env_.executor);
  for (Heir& heir : heirs) asking.spawn(store(contacts_->among(names, heir.member), &heir.contacts));
  co_await asking.join();
  co_return heirs;
}

// ---- For sync writes --------------------------------------------------------------------------

LeadMover::Heirs LeadMover::heirs_elsewhere() const {
  Heirs all = heirs();
  const std::string own = whole_machine(env_.processes.self().machine);
  std::erase_if(all, [&](const Heir& one) { return machines_->at(one.member) == own; });
  return all;
}

void LeadMover::lead_elsewhere() {
  if (env_.clock.now() < keeps_lead_until_ || tasks_.size() > 0 || !can_lead_elsewhere()) return;
  if (monitor_->is_finding_out(env_.clock.now())) return;
  keeps_lead_until_ = env_.clock.now() + kLeadsAtLeast;
  log_info("a name node on another machine is to lead: it has to hold what a storage server here writes");
  Heirs heirs = best_first(heirs_elsewhere());
  if (!heirs.front().beside_lone_half) std::erase_if(heirs, std::mem_fn(&Heir::beside_lone_half));
  tasks_.spawn(pass_to_one_of(std::move(heirs)));
}

// One that is cut from a storage server would give the lead back.
Task<void> LeadMover::pass_to_one_of(Heirs heirs) {
  const Names servers = heard().servers;
  if (heirs.size() > 1) heirs = co_await ask(std::move(heirs), servers);
  const auto whole =
      std::ranges::find_if(heirs, [&](const Heir& one) { return !one.contacts || one.contacts == servers; });
  const raft::MemberId heir = (whole == heirs.end() ? heirs.front() : *whole).member;
  const Heirs still = heirs_elsewhere();
  const auto chosen = std::ranges::find(still, heir, &Heir::member);
  if (chosen != still.end() && !chosen->applying) (void)co_await raft_->transfer(heir);
}

// ---- For a broken line --------------------------------------------------------------------------

Task<BrokenLine::Heir> LeadMover::better_connected() {
  const Heard heard = this->heard();
  if (heard.missing.empty() || heirs().empty()) co_return BrokenLine::Heir();
  Names own;  // They are silent for another reason.
  TaskGroup trying(env_.executor);
  trying.spawn(store(contacts_->among(heard.missing), &own));
  Heirs asked = co_await ask(best_first(heirs()), heard.missing);
  co_await trying.join();

  BrokenLine::Heir best;
  for (Heir& heir : asked) {
    if (!heir.contacts) continue;
    std::erase_if(*heir.contacts, [&](const std::string& name) { return own.contains(name); });
    if (heir.contacts->size() <= best.gained.size()) continue;
    Names kept = own;
    kept.insert(heard.servers.begin(), heard.servers.end());
    kept.insert(heard.name_nodes.begin(), heard.name_nodes.end());
    kept.erase(name_of(heir.member));
    if (co_await contacts_->among(kept, heir.member) == kept) best = {heir.member, *heir.contacts};
  }
  co_return best;
}

Task<bool> LeadMover::can_dial_all(Names names) {
  for (const std::string& name : names) {
    if (!co_await contacts_->can_dial(name)) co_return false;
  }
  co_return true;
}

// Of the last event of that kind whose text begins so.
std::optional<Duration> LeadMover::told_ago(std::string_view kind, const std::string& beginning) const {
  std::optional<Duration> ago;
  const uint64_t last = catalogue_->last_event();
  for (const EventRow& row :
       catalogue_->events(last - std::min<uint64_t>(last, kEventsLookedAt), kEventsLookedAt)) {
    wire::Event event;
    if (event.ParseFromString(row.content) && event.kind() == kind && event.text().starts_with(beginning))
      ago = std::chrono::microseconds(catalogue_->now_us() - event.time_us());
  }
  return ago;
}

Task<void> LeadMover::tell(std::string kind, std::string text) {
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind(std::move(kind));
  event->set_server(name_of(raft_->raft().id()));
  event->set_text(std::move(text));
  (void)co_await proposer_->propose(std::move(command));
}

Task<void> LeadMover::give_way(BrokenLine::Heir heir) {
  const std::string self = name_of(raft_->raft().leader());
  const std::string broken = fmt::format("{} has no contact with {}, and ", self, first_of(heir.gained));
  BrokenLine::Facts facts{.told_ago = told_ago(kLineBroken, broken)};
  for (const std::string& name : heir.gained) {
    const Pair* pair = catalogue_->half(name).pair;
    facts.gains_server |= pair != nullptr;
    facts.unserved |= pair != nullptr && !monitor_->serving(pair->name);
  }
  const BrokenLine::Step step = line_.step(facts);
  if (step == BrokenLine::Step::kStay) co_return;

  const std::string text = broken + name_of(heir.member) + " has: that one is to lead; look at the network";
  log_warning(text);
  if (step == BrokenLine::Step::kTellAndPass) co_await tell(kLineBroken, text);
  const bool passed = (co_await raft_->transfer(heir.member)).has_value();
  line_.passed(passed);
  if (!passed) co_await sleep_for(env_, kTryAgainAfter);
}

// ---- For a long line ----------------------------------------------------------------------------

// One with a broken line would pass the lead on again.
Task<LeadMover::Nearer> LeadMover::nearer() {
  const Heard heard = this->heard();
  const auto known = contacts_->shortest_round_trips(heard.servers);
  if (known.size() < heard.servers.size() || LongLine::is_far(mean_of(known, heard.servers)))
    (void)co_await contacts_->round_trips(heard.servers);
  const Duration own = mean_of(contacts_->shortest_round_trips(heard.servers), heard.servers);
  if (!LongLine::is_far(own)) co_return Nearer();
  for (const Heir& heir : best_first(heirs())) {
    if (!LongLine::is_worth_asking(own, heir.pace.disk_delay(), heir.beside_lone_half)) continue;
    Names kept = heard.servers;
    kept.insert(heard.name_nodes.begin(), heard.name_nodes.end());
    kept.erase(name_of(heir.member));
    const auto told = co_await contacts_->round_trips(kept, heir.member);
    if (!told || told->size() < kept.size()) continue;
    if (const Duration its = mean_of(*told, heard.servers); LongLine::is_much_nearer(own, its))
      co_return Nearer{heir.member, own, its};
  }
  co_return Nearer();
}

// Contents go from half to half through the leader.
Task<void> LeadMover::give_way_to_nearer() {
  for (LongLine line;;) {
    co_await sleep_for(env_, LongLine::kLookEvery);
    if (heirs().empty()) continue;
    const Nearer heir = co_await nearer();
    if (raft_->raft().was_chosen()) co_return;
    const bool found = heir.member != raft::kNobody;
    const std::string far = name_of(raft_->raft().id()) + " is far from the storage servers";
    if (!line.gives_way(found, found ? told_ago(kNameNodeEvent, far) : std::nullopt)) continue;
    std::string text = fmt::format("{} ({} ms), so {} is to lead ({} ms)", far, heir.own / 1ms,
                                   name_of(heir.member), heir.its / 1ms);
    log_info(text);
    co_await tell(kNameNodeEvent, std::move(text));
    if (!co_await raft_->transfer(heir.member)) co_await sleep_for(env_, LongLine::kAgainAfter);
  }
}

Task<void> LeadMover::run() {
  TaskGroup beside(env_.executor);
  beside.spawn(give_way_to_nearer());
  while (true) {
    co_await sleep_for(env_, kLookEvery);
    if (raft_->raft().membership().size() < 2) continue;
    const BrokenLine::Heir heir = co_await better_connected();
    if (line_.is_confirmed_by(heir) && !co_await can_dial_all(heir.gained)) co_await give_way(heir);
  }
}

}  // namespace understudy
