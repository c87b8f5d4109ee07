// What a merge makes of servers and pairs: who acts, who is in sync, and which of the copy's jobs still hold.
#include <algorithm>

#include "nm/catalogue/starts.h"
#include "nm/rebuild/seen_object.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr int kJobsReadAtOnce = 1000;

void for_each_job(auto& store, ServerId target, const auto& visit) {
  for (auto page = store.jobs(target, 0, kJobsReadAtOnce); !page.empty();
       page = store.jobs(target, page.back().sequence, kJobsReadAtOnce))
    std::ranges::for_each(page, visit);
}

}  // namespace

std::vector<std::string> CatalogueRebuild::known_servers() const {
  std::vector<std::string> names;
  for (const auto& [id, server] : store_->servers) {
    // Another one may have taken the place of a replaced one since.
    if (!server.store_id.empty() || server.replaced) names.push_back(server.name);
  }
  return names;
}

Status CatalogueRebuild::keep_only(const std::set<std::string>& listed) {
  for (const auto& [name, member] : members_) {
    if (listed.contains(name)) continue;
    RETURN_IF_ERROR(scratch_->statement("DELETE FROM seen WHERE server = ?1").bind_text(name).run());
  }
  std::erase_if(members_, [&](const auto& one) { return !listed.contains(one.first); });
  return {};
}

void CatalogueRebuild::merge_members() {
  auto& cluster = store_->cluster;
  // Starts of name nodes that this catalogue has heard of from storage servers only, when it was made whole
  // before.
  std::set<uint64_t> lost_starts;
  for (const auto& [id, row] : store_->listed) lost_starts.insert(row.start);
  uncompared_.insert(store_->unfilled.begin(), store_->unfilled.end());
  for (auto& [name, member] : members_) {
    member.late = is_behind(*store_, member.request, member.mark, /*alone=*/true);
    if (!member.late) continue;
    const Server* known = store_->server_named(name);
    const auto row = known == nullptr ? store_->listed.end() : store_->listed.find(known->id);
    const bool was_absent = row != store_->listed.end() && row->second.absent;
    if (!was_absent && !lost_starts.contains(member.mark.start())) summary_.was_older = true;
    summary_.late += (summary_.late.empty() ? "" : ", ") + name;
  }
  // Marks are up to a second old; names tell of that last second too.
  if (summary_.late.empty() && greatest_ > cluster.applied_index) summary_.was_older = true;
  choose_witness();
  // The copy's last start ends here, whatever index comes next: a mark beyond it is of what the copy lacks.
  store_->put_start({.first_index = cluster.applied_index + 1, .start = static_cast<uint64_t>(now_us_)});
  for (auto& [name, member] : members_) {
    greatest_ = std::max(greatest_, member.mark.index());
    Server& server = store_->servers[place_member(name, member).id];
    const auto& request = member.request;
    const bool same_store = server.store_id == request.store_id();
    const bool is_shorter =
        request.log_end_lsn() < number(std::max(server.announced_lsn, server.confirmed_lsn));
    const bool all_there = !is_shorter && !request.damaged();
    member.had_failed = server.failed;
    member.set_back = same_store && is_shorter && !request.damaged();
    if (request.empty()) {
      server.in_sync = false;
      store_->set_unfilled(server.id, true);
      if (Pair& pair = store_->pairs[server.pair]; pair.acting == server.id) pair.acting = kNoServer;
    }
    if (same_store && all_there && !store_->unfilled.contains(server.id)) whole_.insert(name);
    if (!same_store && !server.store_id.empty()) store_->retired_stores[server.store_id] = name;
    take_registration(server, member);
    server.replaced = false;
    server.may_have_unannounced = false;
  }
  for (auto& [id, server] : store_->servers) {
    if (server.store_id.empty() || members_.contains(server.name)) continue;
    server.failed = true;
    store_->put_listed(id, {.absent = true});
    server.may_have_unannounced |= may_have_acted(server);
    // Its jobs are dropped, and with them what tells which files it lacks.
    if (auto lag = store_->lags.find(id); lag != store_->lags.end() && lag->second.files > 0)
      store_->set_unfilled(id, true);
    summary_.absent += (summary_.absent.empty() ? "" : ", ") + server.name;
  }
  cluster.next_object = std::max(cluster.next_object, greatest_object_) + kRebuildMargin;
  for (auto& [id, pair] : store_->pairs) {
    if (may_be_set_back(pair)) set_back_.insert(id);
    choose_acting(pair);
  }
}

// Since a copy was made it always may: its partner would not have heard of that, being dead or cut off. A
// catalogue that only takes in a late server knows of all epochs but those which that server tells of.
bool CatalogueRebuild::may_have_acted(const Server& absent) {
  if (store_->is_copy || summary_.was_older) return true;
  const Pair& pair = store_->pairs[absent.pair];
  const auto other = store_->servers.find(pair.other_half(absent.id));
  const auto partner = other == store_->servers.end() ? members_.end() : members_.find(other->second.name);
  return partner == members_.end() || Epoch{partner->second.request.epoch()} != pair.epoch;
}

// A half that has all, by the copy, while its partner's folder is older than that.
const CatalogueRebuild::Member* CatalogueRebuild::whole_beside_old_copy(const Pair& pair) const {
  const Member* whole = nullptr;
  bool has_old_copy = false;
  for (const auto& [name, member] : members_) {
    if (member.pair != pair.id) continue;
    has_old_copy |= member.set_back && Epoch{member.request.epoch()} <= pair.epoch;
    if (whole_.contains(name) && store_->servers.at(member.id).in_sync) whole = &member;
  }
  return has_old_copy ? whole : nullptr;
}

// Who served last has what was acknowledged last. With the other half away nobody knows whether it was that
// one, unless the one that is here has held its epoch all the time.
void CatalogueRebuild::choose_acting(Pair& pair) {
  const Member* best = nullptr;
  for (ServerId half : {pair.home, pair.backup}) {
    auto server = store_->servers.find(half);
    auto member = server == store_->servers.end() ? members_.end() : members_.find(server->second.name);
    if (member != members_.end() && !member->second.request.empty() &&
        (best == nullptr || member->second.request.epoch() > best->request.epoch()))
      best = &member->second;
  }
  if (best == nullptr) return;  // It is settled when one of them comes.
  const Member* in_its_place = whole_beside_old_copy(pair);
  const bool passed_over = in_its_place != nullptr;
  if (passed_over) best = in_its_place;
  Server& first = store_->servers[best->id];
  auto other = store_->servers.find(pair.other_half(best->id));
  const bool other_exists = other != store_->servers.end() && !other->second.store_id.empty();
  const bool other_here = other_exists && members_.contains(other->second.name);
  // Nothing has happened since the copy was made: what it says of them still holds.
  const bool newest = summary_.late.empty() && summary_.absent.empty();
  // If nobody here has served the last epoch, promised versions may be in hints alone. A half gets those
  // before it acts, not afterwards.
  const bool other_is_lost = other != store_->servers.end() &&
                             (!other_exists || (other_here && members_[other->second.name].request.empty()));
  const bool missed_epoch = Epoch{best->request.epoch()} < pair.epoch;
  const bool both_old =
      missed_epoch && other_here &&
      (has_promise_without_base(first, other->second) || has_promise_without_base(other->second, first));
  if (both_old || (missed_epoch && (other_is_lost || (other_here && !newest)) &&
                   store_->hint_totals[best->id].sync_hints > 0)) {
    pair.acting = kNoServer;
    first.in_sync = false;
    if (both_old) store_->set_unfilled(best->id, true);
    if (!other_is_lost) {
      other->second.in_sync = false;
      store_->set_unfilled(other->first, true);  // It is an old copy.
    }
    return;
  }
  // One that hung or was cut off still holds an epoch that is over.
  const bool superseded = missed_epoch && pair.acting != best->id;
  const bool in_doubt = other_exists && !other_here && (!best->request.serving() || superseded);
  pair.epoch = std::max(pair.epoch, Epoch{best->request.epoch()});
  pair.objects_before = store_->cluster.next_object;
  if (newest && pair.acting != kNoServer && !passed_over) {
    // But its jobs are dropped, and the last writes never had any: the other half has to be compared.
    auto second = store_->servers.find(pair.other_half(pair.acting));
    if (second == store_->servers.end() || !store_->servers[pair.acting].in_sync) return;
    second->second.in_sync = false;
    store_->set_unfilled(second->first, true);
    return;
  }
  pair.acting = in_doubt ? other->first : best->id;
  first.in_sync = !in_doubt;
  // No job tells what either lacks.
  store_->set_unfilled(best->id, in_doubt);
  if (!other_exists) return;
  other->second.in_sync = in_doubt;
  store_->set_unfilled(other->first, true);
}

wire::ListedObject CatalogueRebuild::listed_object(const std::string& server, FileId file) {
  auto row = scratch_->statement("SELECT content FROM seen WHERE id = ?1 AND server = ?2");
  row.bind(number(file)).bind_text(server);
  wire::ListedObject object;
  if (row.step().value_or(false)) (void)object.ParseFromString(Bytes(row.column_bytes(0)));
  return object;
}

Version CatalogueRebuild::listed_head(const std::string& server, FileId file) {
  return from_wire(listed_object(server, file).head());
}

// By any server, with this version or a later one.
bool CatalogueRebuild::is_listed(FileId file, Version version) {
  return std::ranges::any_of(members_,
                             [&](const auto& member) { return listed_head(member.first, file) >= version; });
}

// A promised hint onto a version that neither half has, of a file that has not moved to another pair since.
// It can come only whole, which needs a pair that waits.
bool CatalogueRebuild::has_promise_without_base(const Server& server, const Server& partner) {
  if (store_->hint_totals[server.id].sync_hints == 0) return false;
  bool found = false;
  for_each_job(*store_, server.id, [&](const Job& job) {
    const std::vector<Hint> hints = store_->hints(server.id, job.object);
    if (job.kind == JobKind::kDelete || std::ranges::none_of(hints, &Hint::sync)) return;
    const Version held =
        std::max(listed_head(server.name, job.object), listed_head(partner.name, job.object));
    found |= held < hints.front().parent && !is_listed(job.object, hints.back().version);
  });
  return found;
}

// The jobs which tell that only its partner has a version. Those of a late one may be long done.
std::vector<Job> CatalogueRebuild::lacking_alone(const Member& acting) {
  std::vector<Job> kept;
  for_each_job(*store_, acting.id, [&](const Job& job) {
    const auto node = job.to && job.kind != JobKind::kDelete ? store_->node(job.object) : std::nullopt;
    if (node && node->pair == acting.pair &&
        (!acting.late || listed_head(acting.request.server(), job.object) < job.to))
      kept.push_back(job);
  });
  return kept;
}

// Of which nothing else is left in the catalogue, and which that server may still have to hear of.
std::vector<Job> CatalogueRebuild::unheard_deletions(const Server& server) {
  std::vector<Job> kept;
  const bool is_here = members_.contains(server.name);
  for_each_job(*store_, server.id, [&](const Job& job) {
    if (job.kind != JobKind::kDelete || store_->node(job.object) || store_->deleted_node(job.object)) return;
    const Version head = listed_head(server.name, job.object);
    if (!is_here || !job.to || (head && head < job.to)) kept.push_back(job);
  });
  return kept;
}

// A key may have been renewed since, and an older name node told no mark of that for up to a second. The name
// then belongs to the key that the server has shown; with no key at all any token would get that name.
void CatalogueRebuild::take_keys() {
  for (const auto& [name, member] : members_) {
    const bool may_be_newer = !summary_.onto || store_->is_copy || summary_.was_older || member.late;
    if (member.absent || !may_be_newer) continue;
    const ServerKeyRow known = store_->server_key(name).value_or(ServerKeyRow{});
    if (member.key.empty()) {
      store_->forget_server_key(name);
    } else if (member.key != known.key && member.key != known.previous) {
      store_->put_server_key(name, {.key = member.key});
    }
  }
}

bool CatalogueRebuild::is_filled_by_acting(const Server& server) {
  const auto acting = store_->servers.find(store_->pairs[server.pair].acting);
  return members_.contains(server.name) && acting != store_->servers.end() &&
         members_.contains(acting->second.name);
}

// What the copy keeps for a half may be all that there is: the acting primary may be away, an old copy, or
// have damage that nobody knows of yet.
bool CatalogueRebuild::keeps_hints(const Server& server) {
  if (!is_filled_by_acting(server)) return true;
  const Server& acting = store_->servers[store_->pairs[server.pair].acting];
  return store_->hint_totals[server.id].sync_hints > 0 || !whole_.contains(acting.name);
}

// Where servers know more than the catalogue, a file may have moved or gone since, or the half has it by now.
void CatalogueRebuild::drop_outdated_hints(const Server& server) {
  const auto other = store_->servers.find(store_->pairs[server.pair].other_half(server.id));
  const std::string partner = other == store_->servers.end() ? "" : other->second.name;
  for_each_job(*store_, server.id, [&](const Job& job) {
    const std::vector<Hint> hints = store_->hints(server.id, job.object);
    if (hints.empty()) return;
    const auto node =
        job.kind == JobKind::kDelete ? store_->deleted_node(job.object) : store_->node(job.object);
    const bool has_left =
        hints.front().parent && !listed_head(server.name, job.object) && !listed_head(partner, job.object);
    if (node && node->pair == server.pair && !has_left &&
        listed_head(server.name, job.object) < hints.back().version)
      return;
    for (const Hint& hint : hints) store_->erase_hint(hint);
  });
}

// Of a pair that waits only these are surely done with: another pair has the file, with that version.
void CatalogueRebuild::drop_hints_of_moved(const Server& server) {
  for_each_job(*store_, server.id, [&](const Job& job) {
    const std::vector<Hint> hints = store_->hints(server.id, job.object);
    if (hints.empty()) return;
    auto node = store_->node(job.object);
    if (!node) node = store_->deleted_node(job.object);
    const bool is_there = node && std::ranges::any_of(members_, [&](const auto& member) {
                            return member.second.pair == node->pair &&
                                   listed_head(member.first, job.object) >= hints.back().version;
                          });
    if (!is_there || node->pair == server.pair) return;
    for (const Hint& hint : hints) store_->erase_hint(hint);
  });
}

// What the copy must not bring back to life.
void CatalogueRebuild::end_copy() {
  if (summary_.was_older) store_->forget_secrets();
  for (const auto& [id, server] : store_->servers) {
    const auto partner = store_->servers.find(store_->pairs[server.pair].other_half(id));
    const bool alone = is_filled_by_acting(server) && store_->pairs[server.pair].acting == id &&
                       partner != store_->servers.end() && !members_.contains(partner->second.name);
    std::vector<Job> kept = unheard_deletions(server);
    if (alone) std::ranges::copy(lacking_alone(members_[server.name]), std::back_inserter(kept));
    const bool keeps = keeps_hints(server);
    const bool may_be_outdated = keeps && (summary_.was_older || !summary_.late.empty());
    if (may_be_outdated && is_filled_by_acting(server)) {
      drop_outdated_hints(server);
    } else if (may_be_outdated) {
      drop_hints_of_moved(server);
    }
    store_->forget_jobs(id, /*hints_too=*/!keeps);
    for (const Job& job : kept) store_->put_job(store_->job(id, job.object), job);
  }
  queue_unequal_tombstones();
  queue_missed_changes();
  store_->forget_gaps();
  store_->set_copy(false, true);
}

}  // namespace understudy
