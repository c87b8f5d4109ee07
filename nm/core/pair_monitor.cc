#include "nm/core/pair_monitor.h"

#include <algorithm>
#include <utility>

#include "common/base/result.h"

namespace understudy {
namespace {

// An upload that begins longer than this after a hand-back was due does not hold it up. A stream of them would for ever.
constexpr Duration kLaterUploads = std::chrono::hours(1);
// A quota does not show in the free space of a disk, nor does its end.
constexpr Duration kSparedFor = std::chrono::minutes(10);
constexpr Duration kToActOnIt = std::chrono::seconds(1);  // On the end of the earlier name node's leases.

}  // namespace

std::string to_string(const Effect& effect) {
  switch (effect.kind) {
    case EffectKind::kBeginEpoch:
      return "begin-epoch " + effect.server + (effect.other_failed ? " other-failed" : "");
    case EffectKind::kMemberFailed: return "member-failed " + effect.server;
    case EffectKind::kServe: return "serve " + effect.server + " epoch " + std::to_string(number(effect.epoch));
    case EffectKind::kResync: return "resync " + effect.server;
    case EffectKind::kHandOver: return "hand-over to " + effect.server;
  }
  return "?";
}

PairMonitor::PairMonitor(MonitorSettings settings, Instant started)
    : settings_(settings),
      started_(started),
      last_look_(started),
      earlier_leases_end_(started + std::max(settings.earlier_timeout, settings.failure_timeout)) {}

// Were we asleep ourselves, or did our clock leap, the silence was ours: heartbeats may lie
// unread. The margin between a lease and the failure timeout bears what is not noticed.
void PairMonitor::observe(Instant now) {
  const Duration unnoticed = settings_.failure_timeout / 10;
  const Duration asleep = now - last_look_ - unnoticed;
  last_look_ = now;
  had_event_ = true;
  if (asleep <= Duration::zero()) return;
  for (auto& [name, m] : members_) m.last_answer = std::min(now, m.last_answer + asleep);
  for (auto& [name, pair] : pairs_) {
    if (pair.former_lease_end != Instant{}) pair.former_lease_end += asleep;
    if (pair.refused_since) *pair.refused_since += asleep;
  }
  earlier_leases_end_ += asleep;
}

void PairMonitor::set_facts(const PairFacts& facts) {
  Pair& pair = pairs_[facts.pair];
  pair.name = facts.pair;
  if (pair.epoch != facts.epoch || pair.acting != facts.acting_primary) {
    if (facts.acting_primary.empty() && facts.epoch != kNoEpoch && !pair.acting_has_no_lease) {
      // Its place is to be taken. It may be cut off from here only, and hold its lease.
      const Member* last = member(pair.acting);
      pair.former_lease_end = last == nullptr ? earlier_leases_end_ : last->last_answer + settings_.failure_timeout;
      if (pair.inherited) pair.former_lease_end = std::max(pair.former_lease_end, earlier_leases_end_);
    }
    pair.inherited = !had_event_ || (pair.inherited && pair.acting == facts.acting_primary);
    if (pair.acting != facts.acting_primary) pair.refused_since.reset();
    // A fresh name node finds an epoch in its log whose holder may be serving: it
    // counts as serving when it registers and says so.
    pair.acting = facts.acting_primary;
    pair.epoch = facts.epoch;
    pair.acting_has_no_lease = false;
  }
  pair.preferred = facts.preferred.empty() ? facts.pair : facts.preferred;
  pair.members.clear();
  for (const auto& fact : facts.members) {
    pair.members.push_back(fact.server);
    auto [at, fresh] = members_.try_emplace(fact.server);
    Member& m = at->second;
    if (fresh) m.last_answer = started_;
    m.server = fact.server;
    m.pair = facts.pair;
    m.in_sync = fact.in_sync;
    m.failed = fact.failed;
    if (fact.failed) m.failing = false;
  }
}

void PairMonitor::keep_only(const std::set<std::string>& pairs) {
  std::erase_if(pairs_, [&](const auto& one) { return !pairs.contains(one.first); });
  std::erase_if(members_, [&](const auto& one) { return !pairs.contains(one.second.pair); });
}

PairMonitor::Member* PairMonitor::member(const std::string& server) {
  auto at = members_.find(server);
  return at == members_.end() ? nullptr : &at->second;
}

const PairMonitor::Member* PairMonitor::member(const std::string& server) const {
  auto at = members_.find(server);
  return at == members_.end() ? nullptr : &at->second;
}

PairMonitor::Member* PairMonitor::other_than(const Pair& pair, const std::string& server) {
  for (const auto& name : pair.members) {
    if (name != server) return member(name);
  }
  return nullptr;
}

Instant PairMonitor::lease_over_at(const Pair& pair) const {
  if (pair.acting.empty() || pair.acting_has_no_lease) return pair.former_lease_end;
  const Member* acting = member(pair.acting);
  if (acting == nullptr) return pair.former_lease_end;
  Instant over = std::min(acting->last_answer, pair.refused_since.value_or(Instant::max())) + settings_.failure_timeout;
  return std::max(pair.inherited ? std::max(over, earlier_leases_end_) : over, pair.former_lease_end);
}

bool PairMonitor::lease_may_live(const Pair& pair, Instant now) const { return now < lease_over_at(pair); }

Instant PairMonitor::lease_over_at(const std::string& name) const {
  auto at = pairs_.find(name);
  return at == pairs_.end() ? Instant{} : lease_over_at(at->second);
}

Effects PairMonitor::registered(const std::string& server, Incarnation incarnation, Epoch holds, Instant now) {
  observe(now);
  Effects effects;
  Member* m = member(server);
  CHECK(m != nullptr);
  Pair& pair = pairs_[m->pair];
  bool same_process = m->incarnation == incarnation;
  m->incarnation = incarnation;
  m->alive = true;
  m->failing = false;
  m->last_heartbeat = now;
  if (!same_process) m->resyncing = m->stopping = false;
  if (!same_process) m->refused_at.reset();
  if (server == pair.acting && pair.serve != Serve::kProposing) {
    if (holds == pair.epoch && holds != kNoEpoch && !pair.acting_has_no_lease) {
      if (!pair.handing_over) pair.serve = Serve::kServing;
      pair.refused_since.reset();
    } else if (!(same_process && pair.serve == Serve::kSending)) {
      // A drained one holds no lease; neither does a new process, which proves the old one
      // dead, since both need the folder's lock. One that only missed its newest epoch may.
      pair.acting_has_no_lease |= !same_process || holds == kNoEpoch;
      pair.serve = Serve::kNeedsEpoch;
    }
  } else if (server == pair.acting && !same_process && holds == kNoEpoch) {
    pair.acting_has_no_lease = pair.proposed_without_leases = true;
  }
  m->last_answer = std::max(m->last_answer, now);
  evaluate(pair, now, effects);
  return effects;
}

void PairMonitor::fail(Pair& pair, Member& m, Effects& effects) {
  m.alive = false;
  m.resyncing = false;
  if (!m.failed && !m.failing) {
    m.failing = true;
    effects.push_back({EffectKind::kMemberFailed, pair.name, m.server});
  }
}

void PairMonitor::not_failed(const std::string& server) {
  if (Member* m = member(server)) m->failing = false;
}

Effects PairMonitor::died(const std::string& server, Incarnation incarnation, Instant now) {
  observe(now);
  Effects effects;
  Member* m = member(server);
  if (m == nullptr || (m->incarnation != 0 && m->incarnation != incarnation)) return effects;
  Pair& pair = pairs_[m->pair];
  m->incarnation = 0;
  if (pair.acting == server) {
    pair.acting_has_no_lease = true;
    if (pair.serve != Serve::kProposing) pair.serve = Serve::kNeedsEpoch;
  }
  fail(pair, *m, effects);
  evaluate(pair, now, effects);
  return effects;
}

Effects PairMonitor::tick(Instant now) {
  constexpr int kTimeoutsToRegister = 4;
  observe(now);
  Effects effects;
  for (auto& [name, m] : members_) {
    if (now < m.last_answer + settings_.failure_timeout * (m.registering > 0 ? kTimeoutsToRegister : 1)) continue;
    if (m.alive || !m.failed) fail(pairs_[m.pair], m, effects);
  }
  for (auto& [name, pair] : pairs_) evaluate(pair, now, effects);
  return effects;
}

void PairMonitor::propose_epoch(Pair& pair, const Member& m, bool other_failed, Instant now, Effects& effects) {
  pair.serve = Serve::kProposing;
  pair.took_place = m.server == pair.acting ? pair.took_place : !m.in_sync && !other_failed;
  pair.proposed_without_leases = !lease_may_live(pair, now);
  effects.push_back({EffectKind::kBeginEpoch, pair.name, m.server, kNoEpoch, other_failed});
}

bool PairMonitor::waits_for_upload(const Pair& pair, const Member& acting) {
  const bool may_wait = pair.hand_back_due && !pair.move_asked_for && !acting.stopping;
  return may_wait && acting.uploading_since && *acting.uploading_since < *pair.hand_back_due + kLaterUploads;
}

void PairMonitor::evaluate(Pair& pair, Instant now, Effects& effects) {
  if (pair.serve == Serve::kProposing || pair.handing_over) return;
  Member* acting = pair.acting.empty() ? nullptr : member(pair.acting);
  if (acting == nullptr) {
    // Never had a primary (the home primary begins), or its place is to be taken by
    // an empty one (whoever has everything goes on).
    if (lease_may_live(pair, now)) return;
    for (const auto& name : pair.members) {
      Member* m = member(name);
      if (!m->alive || !m->in_sync || (name != pair.name && pair.epoch == kNoEpoch)) continue;
      propose_epoch(pair, *m, false, now, effects);
      return;
    }
    return;
  }
  Member* partner = other_than(pair, pair.acting);
  if (pair.acting == pair.preferred) pair.move_asked_for = false;
  if (pair.acting == pair.preferred || partner == nullptr || !partner->in_sync) pair.hand_back_due.reset();
  if (!acting->alive || (pair.serve == Serve::kNeedsEpoch && !acting->in_sync)) {
    if (partner != nullptr && partner->alive && partner->in_sync && !lease_may_live(pair, now)) {
      propose_epoch(pair, *partner, true, now, effects);
    }
    return;
  }
  if (pair.serve == Serve::kNeedsEpoch && pair.refused_since) {
    const bool partner_can = partner != nullptr && partner->alive && partner->in_sync && (!partner->short_of_space || pair.took_place) && !partner->stopping;
    if (partner_can && !lease_may_live(pair, now)) return propose_epoch(pair, *partner, true, now, effects);
    if (now < pair.epoch_at) return;
  }
  // The same member again: whatever lease it may hold is its own.
  if (pair.serve == Serve::kNeedsEpoch) return propose_epoch(pair, *acting, false, now, effects);
  if (pair.serve != Serve::kServing || partner == nullptr || !partner->alive) return;
  // One that serves is out of sync if it registered anew with a shorter log than was known. Only as a backup is it compared.
  const bool refused = partner->refused_at && now < *partner->refused_at + kSparedFor;
  const bool is_fuller = (partner->full && !acting->full) || (partner->short_of_space && !acting->short_of_space);
  const bool spared = !pair.move_asked_for && (refused || partner->refuses_versions || is_fuller);
  const bool should_change = (partner->server == pair.preferred && !spared) || acting->stopping || !acting->in_sync;
  if (!partner->in_sync) {
    if (!partner->resyncing && now >= partner->resync_at) {
      partner->resyncing = true;
      effects.push_back({EffectKind::kResync, pair.name, partner->server, pair.epoch});
    }
  } else if (now >= pair.hand_over_at && !partner->stopping && should_change) {
    if (!pair.hand_back_due) pair.hand_back_due = now;
    if (waits_for_upload(pair, *acting)) return;
    pair.handing_over = true;
    pair.hand_over_to = partner->server;
    effects.push_back({EffectKind::kHandOver, pair.name, partner->server, pair.epoch});
  }
}

Effects PairMonitor::epoch_begun(const std::string& name, bool committed, Instant now) {
  observe(now);
  Effects effects;
  auto at = pairs_.find(name);
  if (at == pairs_.end()) return effects;
  Pair& pair = at->second;
  if (!committed) {
    pair.serve = Serve::kNeedsEpoch;
    return effects;  // The next tick looks again.
  }
  // Until SERVE is confirmed nobody can have a lease of the new epoch; the member that had the
  // one before may still have a lease of that.
  pair.acting_has_no_lease = pair.proposed_without_leases;
  pair.inherited &= !pair.acting_has_no_lease;
  Member* acting = member(pair.acting);
  if (acting != nullptr && acting->alive) {
    pair.serve = Serve::kSending;
    effects.push_back({EffectKind::kServe, name, pair.acting, pair.epoch});
  } else {
    pair.serve = Serve::kNeedsEpoch;
    evaluate(pair, now, effects);
  }
  return effects;
}

// Null: its answer comes too late.
PairMonitor::Member* PairMonitor::asked_to_serve(const std::string& server, Epoch epoch) {
  Member* m = member(server);
  if (m == nullptr) return nullptr;
  const Pair& pair = pairs_[m->pair];
  return pair.acting == server && pair.epoch == epoch && pair.serve == Serve::kSending ? m : nullptr;
}

Effects PairMonitor::served(const std::string& server, Epoch epoch, bool ok, Instant now) {
  observe(now);
  Effects effects;
  Member* m = asked_to_serve(server, epoch);
  if (m == nullptr) return effects;
  Pair& pair = pairs_[m->pair];
  if (ok && m->alive) {
    pair.serve = Serve::kServing;
    pair.acting_has_no_lease = false;
    pair.took_place = false;
    pair.refused_since.reset();
    m->refused_at.reset();
    m->last_answer = now;
    evaluate(pair, now, effects);
  } else {
    pair.serve = Serve::kNeedsEpoch;  // The next registration or tick looks again.
  }
  return effects;
}

Effects PairMonitor::refused_for_space(const std::string& server, Epoch epoch, Instant now) {
  observe(now);
  Effects effects;
  Member* m = asked_to_serve(server, epoch);
  if (m == nullptr) return effects;
  Pair& pair = pairs_[m->pair];
  pair.serve = Serve::kNeedsEpoch;
  pair.refused_since = pair.refused_since.value_or(now);
  pair.epoch_at = now + settings_.heartbeat_interval;
  m->refused_at = now;
  evaluate(pair, now, effects);
  return effects;
}

void PairMonitor::short_of_space(const std::string& server, bool is_short) {
  Member* m = member(server);
  if (m != nullptr && std::exchange(m->short_of_space, is_short) && !is_short) m->refused_at.reset();
}

void PairMonitor::full(const std::string& server, bool is_full) {
  if (Member* m = member(server)) m->full = is_full;
}

void PairMonitor::refuses_versions(const std::string& server, bool refuses) {
  if (Member* m = member(server)) m->refuses_versions = refuses;
}

bool PairMonitor::takes_place(const std::string& server, Instant now) {
  const Member* m = member(server);
  if (m == nullptr || !m->alive || m->stopping || !serving(m->pair)) return false;
  Pair& pair = pairs_[m->pair];
  if (pair.handing_over || pair.acting == server || (m->short_of_space && !member(pair.acting)->short_of_space)) return false;
  if (m->refused_at && now < *m->refused_at + kSparedFor) return false;
  pair.handing_over = pair.to_filled_one = true;
  pair.hand_over_to = server;
  return true;
}

Effects PairMonitor::caught_up(const std::string& server, bool ok, Instant now) {
  observe(now);
  Effects effects;
  Member* m = member(server);
  if (m == nullptr) return effects;
  m->resyncing = false;
  if (!ok) m->resync_at = now + settings_.heartbeat_interval;
  evaluate(pairs_[m->pair], now, effects);
  return effects;
}

void PairMonitor::draining(const std::string& name) {
  auto at = pairs_.find(name);
  if (at != pairs_.end()) at->second.draining = at->second.handing_over;
}

Effects PairMonitor::handed_over(const std::string& name, bool ok, Instant now) {
  observe(now);
  Effects effects;
  auto at = pairs_.find(name);
  if (at == pairs_.end() || !at->second.handing_over) return effects;
  Pair& pair = at->second;
  // Put off before anything was asked of the acting primary: it serves on as it is.
  if (ok || pair.draining) pair.serve = Serve::kNeedsEpoch;
  pair.handing_over = pair.draining = false;
  pair.hand_over_at = now + settings_.failure_timeout;
  Member* next = member(pair.hand_over_to);
  const bool is_filled = std::exchange(pair.to_filled_one, false);
  if (ok && next != nullptr && next->alive && (next->in_sync || is_filled)) {
    pair.acting_has_no_lease = true;  // Drained: it gave its lease back.
    propose_epoch(pair, *next, false, now, effects);
  } else {
    evaluate(pair, now, effects);
  }
  return effects;
}

void PairMonitor::registers(const std::string& server, bool waits) {
  if (Member* m = member(server)) m->registering = std::max(0, m->registering + (waits ? 1 : -1));
}

void PairMonitor::uploading(const std::string& server, std::optional<Instant> since) {
  if (Member* m = member(server)) m->uploading_since = since;
}

Effects PairMonitor::move_wanted(const std::string& name, Instant now) {
  Effects effects;
  auto at = pairs_.find(name);
  if (at == pairs_.end()) return effects;
  at->second.hand_over_at = now;
  at->second.move_asked_for = true;
  evaluate(at->second, now, effects);
  return effects;
}

Effects PairMonitor::renew(const std::string& name, Instant now) {
  Effects effects;
  auto at = pairs_.find(name);
  if (at == pairs_.end() || at->second.serve != Serve::kServing || at->second.handing_over) return effects;
  const Member* acting = member(at->second.acting);
  if (acting != nullptr && acting->alive) propose_epoch(at->second, *acting, false, now, effects);
  return effects;
}

Effects PairMonitor::stopping(const std::string& server, Incarnation incarnation, Instant now) {
  Member* m = member(server);
  if (m == nullptr || m->incarnation != incarnation) return {};
  m->stopping = true;
  return move_wanted(m->pair, now);
}

Effects PairMonitor::force(const std::string& name, const std::string& server, Instant now) {
  observe(now);
  Effects effects;
  auto at = pairs_.find(name);
  Member* m = member(server);
  if (at == pairs_.end() || m == nullptr || m->pair != name || !m->alive) return effects;
  Pair& pair = at->second;
  if (pair.serve == Serve::kProposing || pair.handing_over || lease_may_live(pair, now)) return effects;
  propose_epoch(pair, *m, true, now, effects);
  return effects;
}

PairMonitor::HeartbeatAnswer PairMonitor::heartbeat(const std::string& server, Incarnation incarnation, Epoch epoch,
                                                    Instant now) {
  observe(now);
  Member* m = member(server);
  if (m == nullptr || m->incarnation != incarnation || !m->alive) return {.register_again = true};
  m->last_heartbeat = now;
  HeartbeatAnswer answer;
  Pair& pair = pairs_[m->pair];
  // While another epoch is being proposed, or the primary is being drained, no lease
  // is given; an epoch of a proposal that fails is then simply renewed.
  if (pair.acting == server && pair.serve == Serve::kServing && !pair.draining && epoch == pair.epoch) {
    answer.lease_epoch = pair.epoch;
  }
  m->last_answer = now;
  return answer;
}

MemberState PairMonitor::state(const std::string& server) const {
  const Member* m = member(server);
  if (m == nullptr) return MemberState::kAbsent;
  if (!m->alive) return m->failed || m->failing ? MemberState::kFailed : MemberState::kAbsent;
  auto at = pairs_.find(m->pair);
  if (!m->in_sync && at != pairs_.end() && at->second.acting != server) return MemberState::kReturning;
  return MemberState::kAlive;
}

std::optional<Duration> PairMonitor::heartbeat_age(const std::string& server, Instant now) const {
  const Member* m = member(server);
  if (m == nullptr || !m->last_heartbeat) return std::nullopt;
  return now - *m->last_heartbeat;
}

bool PairMonitor::is_stopping(const std::string& server) const {
  const Member* m = member(server);
  return m != nullptr && m->stopping;
}

bool PairMonitor::is_draining(const std::string& name) const {
  auto at = pairs_.find(name);
  return at != pairs_.end() && at->second.draining;
}

bool PairMonitor::handing_over(const std::string& name) const {
  auto at = pairs_.find(name);
  return at != pairs_.end() && at->second.handing_over;
}

std::optional<Instant> PairMonitor::refused_at(const std::string& server) const {
  const Member* m = member(server);
  return m == nullptr ? std::nullopt : m->refused_at;
}

bool PairMonitor::hand_back_waits(const std::string& name) const {
  if (!serving(name) || handing_over(name)) return false;
  const Pair& pair = pairs_.at(name);
  return state(pair.preferred) == MemberState::kAlive && waits_for_upload(pair, *member(pair.acting));
}

bool PairMonitor::is_down(const std::string& name, Instant now) const {
  const auto at = pairs_.find(name);
  if (at == pairs_.end() || serving(name)) return false;
  return std::ranges::none_of(at->second.members, [&](const std::string& server) {
    const Member* m = member(server);
    const bool may_act = m->in_sync || server == at->second.acting;
    return may_act && (m->alive || m->registering > 0 || now < m->last_answer + 2 * settings_.failure_timeout);
  });
}

bool PairMonitor::is_finding_out(Instant now) const {
  if (now >= earlier_leases_end_ + kToActOnIt) return false;
  return std::ranges::any_of(members_, [&](const auto& one) {
    const Member& m = one.second;
    return m.alive ? !serving(m.pair) && pairs_.at(m.pair).epoch != kNoEpoch : !m.failed;
  });
}

bool PairMonitor::serving(const std::string& name) const {
  auto at = pairs_.find(name);
  if (at == pairs_.end() || at->second.serve != Serve::kServing) return false;
  const Member* acting = member(at->second.acting);
  return acting != nullptr && acting->alive;
}

}  // namespace understudy
