#include "nm/failover/lead_mover.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/pair_monitor.h"
#include "nm/raft/raft_node.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLookEvery = 1s;
constexpr Duration kHeirAnsweredWithin = 1s;
constexpr Duration kLeadsAtLeast = 1s;
constexpr Duration kTryAgainAfter = 30s;  // No name is changed while a hand-over is tried.
constexpr Duration kToldAgainAfter = 10min;
constexpr uint32_t kEventsLookedAt = 1000;

Task<void> store(Task<Contacts::Names> asking, Contacts::Names* names) { *names = co_await asking; }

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
      leads_since_(env.clock.now()),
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
    // Whoever handed the lead over had a reason: an administrator, say. A name node alone does not outweigh
    // it.
    if (raft_->raft().was_handed_the_lead() && one.answered_at < leads_since_) continue;
    (one.answered_at + silence > now ? heard.name_nodes : heard.missing).insert(name_of(one.member.id));
  }
  return heard;
}

// The other voters that answer and have room; those first that can keep hints for all pairs.
std::vector<raft::MemberId> LeadMover::heirs() const {
  std::vector<raft::MemberId> heirs;
  for (const auto& one : raft_->raft().progress()) {
    const bool answers = one.answered_at + kHeirAnsweredWithin >= env_.clock.now();
    if (one.member.role == raft::Role::kVoter && machines_->contains(one.member.id) && answers && !one.low())
      heirs.push_back(one.member.id);
  }
  std::ranges::sort(heirs, {}, [this](auto one) { return std::pair(beside_lone_half(one), name_of(one)); });
  return heirs;
}

// It cannot keep hints for that pair.
bool LeadMover::beside_lone_half(raft::MemberId member) const {
  return std::ranges::any_of(catalogue_->pairs(), [&](const auto& pair) {
    const auto [same, acting, other] = catalogue_->halves(pair.first);
    return acting != nullptr && other != nullptr && !other->in_sync &&
           acting->machine == machines_->at(member);
  });
}

// ---- For sync writes --------------------------------------------------------------------------

std::vector<raft::MemberId> LeadMover::heirs_elsewhere() const {
  auto all = heirs();
  const std::string own = env_.processes.self().machine;
  std::erase_if(all, [&](raft::MemberId member) { return machines_->at(member) == own; });
  return all;
}

void LeadMover::lead_elsewhere() {
  auto heirs = heirs_elsewhere();
  if (heirs.empty() || env_.clock.now() < keeps_lead_until_ || tasks_.size() > 0) return;
  keeps_lead_until_ = env_.clock.now() + kLeadsAtLeast;
  log_info("a name node on another machine is to lead: it has to hold what a storage server here writes");
  tasks_.spawn(hand_over_to_first(std::move(heirs)));
}

// One that is cut from a storage server would give the lead back.
Task<void> LeadMover::hand_over_to_first(std::vector<raft::MemberId> heirs) {
  const Names servers = heard().servers;
  raft::MemberId first = heirs.front();
  for (const raft::MemberId heir : heirs) {
    if (heirs.size() > 1 && co_await contacts_->among(servers, heir) != servers) continue;
    first = heir;
    break;
  }
  (void)co_await raft_->transfer(first);
}

// ---- For a broken line --------------------------------------------------------------------------

// It is in contact with all whom this one is, and with more. So while the lines stay as they are, it does not
// give the lead back for the same reason.
Task<LeadMover::Heir> LeadMover::better_connected() {
  Heard heard = this->heard();
  if (heard.missing.empty()) co_return Heir();
  std::vector<Heir> asked;
  for (const raft::MemberId member : heirs()) asked.push_back({member});
  if (asked.empty()) co_return Heir();
  Names own;  // They are silent for another reason.
  TaskGroup asking(env_.executor);
  asking.spawn(store(contacts_->among(heard.missing), &own));
  for (Heir& heir : asked) asking.spawn(store(contacts_->among(heard.missing, heir.member), &heir.gained));
  co_await asking.join();

  Heir best;
  for (Heir& heir : asked) {
    std::erase_if(heir.gained, [&](const std::string& name) { return own.contains(name); });
    if (heir.gained.size() <= best.gained.size()) continue;
    Names kept = own;
    kept.insert(heard.servers.begin(), heard.servers.end());
    kept.insert(heard.name_nodes.begin(), heard.name_nodes.end());
    kept.erase(name_of(heir.member));
    if (co_await contacts_->among(kept, heir.member) == kept) best = heir;
  }
  co_return best;
}

Task<bool> LeadMover::can_dial_all(Names names) {
  for (const std::string& name : names) {
    if (!co_await contacts_->can_dial(name)) co_return false;
  }
  co_return true;
}

// Sync writes may bring the lead back again and again.
bool LeadMover::told_lately(const std::string& text) const {
  const uint64_t last = catalogue_->last_event();
  const auto events = catalogue_->events(last - std::min<uint64_t>(last, kEventsLookedAt), kEventsLookedAt);
  return std::ranges::any_of(events, [&](const EventRow& row) {
    wire::Event event;
    return event.ParseFromString(row.content) && event.text() == text &&
           catalogue_->now_us() - event.time_us() < kToldAgainAfter / 1us;
  });
}

Task<void> LeadMover::hand_over(Heir heir) {
  const std::string self = name_of(raft_->raft().leader());
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("line-broken");
  event->set_server(self);
  event->set_text(
      fmt::format("{} has no contact with {}, and {} has: that one is to lead; look at the network", self,
                  fmt::join(heir.gained, ", "), name_of(heir.member)));
  log_warning(event->text());
  if (!told_lately(event->text())) (void)co_await proposer_->propose(std::move(command));
  (void)co_await raft_->transfer(heir.member);
}

Task<void> LeadMover::run() {
  // Once is not enough: a server that starts comes to one name node after the other.
  for (raft::MemberId before = raft::kNobody;;) {
    co_await sleep_for(env_, kLookEvery);
    if (raft_->raft().membership().size() < 2) continue;
    Heir heir = co_await better_connected();
    if (std::exchange(before, heir.member) != heir.member || heir.member == raft::kNobody) continue;
    if (co_await can_dial_all(heir.gained)) continue;
    co_await hand_over(std::move(heir));
    co_await sleep_for(env_, kTryAgainAfter);
  }
}

}  // namespace understudy
