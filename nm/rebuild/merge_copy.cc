// An older copy of a catalogue made whole. Of a name the newest word counts, the copy's or a server's; what
// was deleted since stays deleted, also where every trace of it is gone by now. Users are in take_people.cc.
#include <fmt/format.h>

#include <algorithm>

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/recovered_name.h"
#include "nm/catalogue/starts.h"
#include "nm/rebuild/seen_object.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr int kNodesAtOnce = 1000;
// Names wait there for their places: no path leads to them, and the id makes each the only one of its name.
constexpr FileId kAside = kNoFile;

std::string name_aside(FileId id) { return fmt::format("{:016x}", number(id)); }

std::string counted(uint64_t count, std::string_view what) {
  return fmt::format("{} {}{}", count, what, count == 1 ? "" : "s");
}

}  // namespace

std::string RebuildSummary::words_of_copy() const {
  std::string text =
      was_older
          ? "this name node's folder was an older copy, and is whole again: from the storage servers came "
      : late.empty()
          ? "this name node's folder was a copy, the newest as far as anybody knows; from the storage "
            "servers came "
          : late + " came later than the others since this name node's folder was set back, and brought ";
  text += fmt::format("{}, {} changed, {} deleted since", counted(came, "name"), changed, gone);
  if (found > 0) text += fmt::format("; under /lost+found, whose folder or name nobody knew: {}", found);
  if (renamed > 0) text += fmt::format("; renamed, because two had one name: {}", renamed);
  if (!absent.empty()) text += "; what only these know comes with them: " + absent;
  if (was_older) text += "; everybody has to log in anew";
  if (was_older && !people_known)
    text += "; whoever was removed since the copy was made can log in again: see LIST, and DELUSER";
  if (left_groups > 0) text += "; " + counted(left_groups, "membership") + " had ended: see GROUPS";
  text += words_of_users();
  return text;
}

Result<std::unique_ptr<CatalogueRebuild>> CatalogueRebuild::begin_onto(Env& env, std::string path,
                                                                       std::string scratch) {
  std::unique_ptr<CatalogueRebuild> rebuild(new CatalogueRebuild());
  ASSIGN_OR_RETURN(rebuild->store_, CatalogueStore::open(std::move(path), env.disk.sqlite_vfs(), ""));
  RETURN_IF_ERROR(rebuild->open_scratch(env, std::move(scratch)));
  auto& store = *rebuild->store_;
  {
    // A folder that was copied while a name node ran may be a mixture.
    auto check = store.db().statement("PRAGMA quick_check(1)");
    ASSIGN_OR_RETURN(bool found, check.step());
    if (!found || check.column_bytes(0) != "ok") {
      return fail(Code::kCorrupt,
                  store.db().path() +
                      ": is damaged, perhaps because it was copied while a name node ran (BACKUP makes "
                      "copies that are whole)");
    }
  }
  // One transaction for all, larger than memory if need be.
  RETURN_IF_ERROR(store.db().execute("PRAGMA cache_spill=ON"));
  rebuild->cluster_id_ = store.cluster.cluster_id;
  rebuild->greatest_ = store.cluster.applied_index;
  rebuild->greatest_object_ = store.cluster.next_object;
  rebuild->summary_.onto = true;
  rebuild->summary_.database_id = store.database_id();
  return rebuild;
}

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

// ---- Servers and pairs ------------------------------------------------------------------

void CatalogueRebuild::merge_members() {
  auto& cluster = store_->cluster;
  // Starts of name nodes that this catalogue has heard of from storage servers only, when it was made whole
  // before.
  std::set<uint64_t> lost_starts;
  for (const auto& [id, row] : store_->listed) lost_starts.insert(row.start);
  uncompared_.insert(store_->unfilled.begin(), store_->unfilled.end());
  for (auto& [name, member] : members_) {
    member.late = is_behind(*store_, member.request, member.mark);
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
    const bool all_there =
        request.log_end_lsn() >= number(std::max(server.announced_lsn, server.confirmed_lsn)) &&
        !request.damaged();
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
  for (auto& [id, pair] : store_->pairs) choose_acting(pair);
}

// Since the copy was made. Only its partner can tell that no epoch has begun.
bool CatalogueRebuild::may_have_acted(const Server& absent) {
  const Pair& pair = store_->pairs[absent.pair];
  const auto other = store_->servers.find(pair.other_half(absent.id));
  const auto partner = other == store_->servers.end() ? members_.end() : members_.find(other->second.name);
  return partner == members_.end() || Epoch{partner->second.request.epoch()} != pair.epoch;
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
  Server& first = store_->servers[best->id];
  auto other = store_->servers.find(pair.other_half(best->id));
  const bool other_exists = other != store_->servers.end() && !other->second.store_id.empty();
  const bool other_here = other_exists && members_.contains(other->second.name);
  // Promised versions may be in hints alone, and end_copy() drops the hints of a pair that has an acting
  // primary.
  const bool other_is_lost = other != store_->servers.end() &&
                             (!other_exists || (other_here && members_[other->second.name].request.empty()));
  if (other_is_lost && store_->hint_totals[best->id].sync_hints > 0 &&
      Epoch{best->request.epoch()} < pair.epoch) {
    pair.acting = kNoServer;
    first.in_sync = false;
    return;
  }
  // Nothing has happened since the copy was made: what it says of them still holds.
  const bool newest = summary_.late.empty() && summary_.absent.empty();
  const bool in_doubt = other_exists && !other_here && !best->request.serving();
  pair.epoch = std::max(pair.epoch, Epoch{best->request.epoch()});
  pair.objects_before = store_->cluster.next_object;
  if (newest && pair.acting != kNoServer) {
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

// ---- Names ------------------------------------------------------------------------------

Status CatalogueRebuild::merge_objects() {
  unheard_ = unheard_half();
  RETURN_IF_ERROR(find_unswitched_moves());
  // Deletions first: the paths of what can be undeleted are those of the copy.
  RETURN_IF_ERROR(for_each_object(false, [this](const auto& all) { take_deletion(all); }));
  RETURN_IF_ERROR(drop_unlisted());
  RETURN_IF_ERROR(for_each_object(false, [this](const auto& all) { merge_object(all); }));
  RETURN_IF_ERROR(place_names());
  retell_names();
  return {};
}

// A server that had it, by the copy, lists it no more.
bool CatalogueRebuild::forgotten(const Node& node, const std::vector<Seen>& all) {
  // Or it moved to another pair since.
  const bool moved = std::ranges::any_of(all, [&](const Seen& seen) {
    return members_[seen.server].pair != node.pair && from_wire(seen.object.head());
  });
  if (node.kind == NodeKind::kFile && moved) return false;
  // Or it is still to be rescued from the half that had it alone.
  if (node.kind == NodeKind::kFile && uncompared_.contains(node.announced_by)) return false;
  return std::ranges::any_of(whole_, [&](const std::string& name) {
    const Member& member = members_[name];
    const bool keeps_it = node.kind != NodeKind::kFile || (node.pair == member.pair && node.announced);
    return keeps_it && std::ranges::find(all, name, &Seen::server) == all.end() &&
           !store_->job(member.id, node.id);
  });
}

void CatalogueRebuild::take_deletion(const std::vector<Seen>& all) {
  auto node = store_->node(FileId{all.front().object.name().object_id()});
  if (!node || node->kind != NodeKind::kFile) return;
  const Choice choice = choose(all);
  const Version newest = from_wire(choice.newest->object.head());
  const bool deleted = choice.newest->object.deleted() && newest >= node->announced;
  if (deleted) return bury(*node, newest);
  if (newest <= node->announced && forgotten(*node, all) && !wait_for_unheard(*node)) bury(*node, {});
}

void CatalogueRebuild::bury(const Node& node, Version tombstone) {
  ++summary_.gone;
  const std::string path = node.announced ? path_when_deleted(*store_, node) : "";
  if (path.empty()) return store_->erase_node(node);
  Node buried = node;
  buried.announced = std::max(node.announced, tombstone);
  if (!tombstone) buried.announced_by = kUnknownServer;
  store_->update_node(node, buried);
  keep_deleted(buried, path, std::nullopt);
}

void CatalogueRebuild::keep_deleted(const Node& node, std::string path,
                                    const std::optional<DeletedFile>& before) {
  DeletedFile deleted{.id = node.id,
                      .path = std::move(path),
                      .deleted_us = now_us_,
                      .deleted_by = "",
                      .owner = node.owner,
                      .size_bytes = node.size_bytes};
  if (before) {
    deleted.missed = before->missed;
    deleted.apart_since = before->apart_since;
  }
  store_->bury_node(node, deleted);
}

void CatalogueRebuild::note_tombstones(FileId id, const std::vector<Seen>& all) {
  std::map<ServerId, Version> tombstones;
  for (const Seen& seen : all) {
    if (seen.object.deleted()) tombstones[members_[seen.server].id] = from_wire(seen.object.head());
  }
  const auto differs = [&](const auto& one) { return one.second != tombstones.begin()->second; };
  if (std::ranges::any_of(tombstones, differs)) unequal_tombstones_[id] = std::move(tombstones);
}

// No comparison of halves tells tombstones apart. A job that does not fit notes what both halves have: a hint
// of an UNDELETE has to go onto that. Until then hints begin where the job does, at the file's first version.
void CatalogueRebuild::queue_unequal_tombstones() {
  for (const auto& [id, tombstones] : unequal_tombstones_) {
    const auto node = store_->deleted_node(id);
    if (!node || !store_->pairs.contains(node->pair)) continue;
    const Pair& pair = store_->pairs[node->pair];
    const auto acting = tombstones.find(pair.acting), other = tombstones.find(pair.other_half(pair.acting));
    if (acting == tombstones.end() || other == tombstones.end() || acting->second == other->second) continue;
    store_->put_job(store_->job(other->first, id), {.target = other->first,
                                                    .object = id,
                                                    .sequence = store_->cluster.next_job++,
                                                    .kind = JobKind::kDelete,
                                                    .from = {},
                                                    .to = acting->second,
                                                    .created_us = now_us_});
  }
}

void CatalogueRebuild::replace_access_list(FileId id, const wire::NameRecord& name) {
  for (const AccessRow& row : store_->people().access_list(id, "", kAccessListMax))
    store_->people().erase_access(id, row.user);
  put_access_list(id, name);
}

Status CatalogueRebuild::drop_unlisted() {
  std::vector<Node> names;             // Folders last: they are in the paths of files.
  uint64_t after = uint64_t{1} << 63;  // Ids above 2^63 sort below zero.
  for (bool more = true; more;) {
    std::vector<FileId> ids;
    {
      auto rows =
          store_->db().statement("SELECT id FROM nodes WHERE id > ?1 AND state != 3 ORDER BY id LIMIT ?2");
      rows.bind(after).bind(uint64_t{kNodesAtOnce});
      while (true) {
        ASSIGN_OR_RETURN(bool found, rows.step());
        if (!found) break;
        ids.push_back(FileId{rows.column_uint64(0)});
      }
    }
    more = ids.size() == kNodesAtOnce;
    for (FileId id : ids) {
      after = number(id);
      if (id == kRootFolder || id == kTrashFolder) continue;
      auto seen = scratch_->statement("SELECT 1 FROM seen WHERE id = ?1 LIMIT 1");
      seen.bind(number(id));
      ASSIGN_OR_RETURN(bool listed, seen.step());
      auto node = listed ? std::nullopt : store_->node(id);
      if (!node) continue;
      const bool unborn = node->kind == NodeKind::kFile && !node->announced;
      const bool pair_is_here =
          std::ranges::any_of(members_, [&](const auto& one) { return one.second.pair == node->pair; });
      if (unborn ? !pair_is_here : !forgotten(*node, {})) continue;
      if (node->kind != NodeKind::kFile) {
        names.push_back(*std::move(node));
      } else if (unborn || !wait_for_unheard(*node)) {
        bury(*node, {});
      }
    }
  }
  for (const Node& node : names) {
    ++summary_.gone;
    store_->set_durability(node.id, 0);
    store_->erase_node(node);
  }
  return {};
}

void CatalogueRebuild::merge_object(const std::vector<Seen>& all) {
  const Choice choice = choose(all);
  const wire::NameRecord name = without_removed_users(*choice.named);
  const FileId id{name.object_id()};
  if (id == kTrashFolder) return;
  if (id == kRootFolder) return take_root(name);
  auto old = store_->node(id);
  note_old_copies(all, choice);
  const auto buried = store_->deleted_node(id);
  if (choice.newest->object.deleted()) {
    if (buried) note_tombstones(id, all);
    // It comes back from the pair to which it has moved since.
    const PairId pair = members_[choice.newest->server].pair;
    const Version tombstone = from_wire(choice.newest->object.head());
    if (buried && buried->pair != pair && tombstone >= buried->announced) {
      Node moved = *store_->dig_up_node(id);
      moved.pair = pair;
      moved.announced = tombstone;
      if (moved.announced_by == kUnknownServer) moved.announced_by = members_[choice.newest->server].id;
      store_->update_node(*buried, moved);
      store_->hide_node(moved);
    }
    if (buried && name.meta_version() > buried->meta_version && check_name(name.name())) {
      auto renamed = scratch_->statement("INSERT OR REPLACE INTO renamed_deleted VALUES(?1, ?2)");
      (void)renamed.bind(number(id))
          .bind_blob(name.SerializeAsString())
          .run();  // Damage shows when they are read.
    }
    return;  // Or the copy knows that it came back.
  }
  auto node = chosen_node(choice);
  if (!node) {
    if (!old || old->kind == NodeKind::kFile || name.meta_version() <= old->meta_version) return;
    ++summary_.gone;
    store_->set_durability(id, 0);
    return store_->erase_node(*old);
  }
  if (old && is_yet_to_let_go(*old, *node, all)) return;
  if (!old) {
    // It was taken for deleted because its pair had it no more, before the one to which it had moved came.
    const bool moved = buried && node->announced == buried->announced && node->pair != buried->pair;
    if (buried && node->announced <= buried->announced && !moved) return;
    if (buried) {
      old = store_->dig_up_node(id);
      old->state = NodeState::kUndeleting;  // Its end takes the deletion's row with it.
    }
    ++summary_.came;
  }
  // The row of a deleted file has no name.
  const bool newer_name = !old || buried || name.meta_version() > old->meta_version;
  if (!newer_name) {
    node->parent = old->parent;
    node->name = old->name;
    node->owner = old->owner;
    if (node->kind != NodeKind::kFile) node->mode_and_ns = old->mode_and_ns;  // A file's go with its version.
    node->link_target = old->link_target;
    node->meta_version = old->meta_version;
    node->placed_us = old->placed_us;
  } else {
    const wire::NameRecord& told = choice.named->object.name();
    if (name.owner() != told.owner() ||
        name.readers_size() + name.writers_size() != told.readers_size() + told.writers_size())
      retold_.push_back(id);
    node->owner = name.owner();
    replace_access_list(id, name);
    note_users(name);
    note_removed(*node, name);
    if (name.kind() == wire::KIND_FOLDER) store_->set_durability(id, static_cast<uint8_t>(name.durability()));
  }
  if (old) {
    node->created_us = old->created_us;
    node->access_generation =
        std::max(node->access_generation, old->access_generation) + (newer_name ? 1 : 0);
    node->returned_index = old->returned_index;
    if (node->kind == NodeKind::kFile && old->announced >= node->announced) {
      node->mode_and_ns = old->mode_and_ns;
      node->modified_us = old->modified_us;
    }
    if (old->announced > node->announced) {
      // Only who is away can have it.
      node->announced = old->announced;
      node->size_bytes = old->size_bytes;
      node->announced_by = old->announced_by;
      node->announced_lsn = old->announced_lsn;
    }
    if (old->state != NodeState::kUndeleting && (newer_name || node->announced != old->announced))
      ++summary_.changed;
  }
  if (node->name.empty() || !check_name(node->name)) {
    node->name = name_aside(id);
    if (name.name().empty()) node->parent = kNoFile;
  }
  if (old && old->parent == node->parent && old->name == node->name) return store_->update_node(*old, *node);
  put_aside(old, *std::move(node));
}

// Until every name is known: what has its place now may have moved away.
void CatalogueRebuild::put_aside(const std::optional<Node>& old, Node node) {
  auto placed = scratch_->statement("INSERT OR REPLACE INTO placed VALUES(?1, ?2, ?3, ?4)");
  placed.bind(number(node.id)).bind(node.meta_version).bind(number(node.parent)).bind_text(node.name);
  (void)placed.run();  // Without its row it stays without a place, and is brought to /lost+found.
  node.parent = kAside;
  node.name = name_aside(node.id);
  old ? store_->update_node(*old, node) : store_->insert_node(node);
}

Status CatalogueRebuild::place_names() {
  auto rows = scratch_->statement("SELECT id, folder, name FROM placed ORDER BY meta_version, id");
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return store_->error() ? std::unexpected(*store_->error()) : Status();
    auto aside = store_->node(FileId{rows.column_uint64(0)});
    if (!aside) continue;
    Node node = *aside;
    node.parent = FileId{rows.column_uint64(1)};
    node.name = rows.column_bytes(2);
    if (auto there = store_->child(node.parent, node.name); there && there->id != node.id) {
      // One of them was renamed or removed, and nobody who is here was told: the newer one keeps the name.
      Node loser = there->meta_version > node.meta_version ? node : *there;
      loser.name = recovered_name(loser);
      loser.meta_version = greatest_ + kRebuildMargin;
      ++summary_.renamed;
      if (loser.id == node.id) {
        node = loser;
      } else {
        store_->update_node(*there, loser);
      }
    }
    store_->update_node(*aside, node);
  }
}

// A deleted file comes back with its last content, so also with its last place, owner and access list.
// No folders may be in a circle any more.
Status CatalogueRebuild::rename_deleted() {
  auto rows = scratch_->statement("SELECT name FROM renamed_deleted ORDER BY id");
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return {};
    wire::NameRecord name;
    const BytesView record = rows.column_bytes(0);
    if (!name.ParseFromArray(record.data(), static_cast<int>(record.size())))
      return fail(Code::kCorrupt, "the scratch database of the rebuilding cannot be read");
    const FileId id{name.object_id()};
    std::string path = store_->deleted_path(id);
    const auto before = store_->deletion(id);
    const auto buried = store_->dig_up_node(id);
    if (!buried) continue;
    if (std::string last = path_when_deleted(*store_, node_of(name)); !last.empty()) path = std::move(last);
    Node node = *buried;
    node.owner = name.owner();
    node.meta_version = name.meta_version();
    node.placed_us = name.placed_us();
    node.access_generation = std::max(node.access_generation, name.access_generation());
    store_->update_node(*buried, node);
    replace_access_list(id, name);
    keep_deleted(node, std::move(path), before);
  }
}

// The jobs which tell that only its partner has a version. Those of a late one may be long done.
std::vector<Job> CatalogueRebuild::lacking_alone(const Member& acting) {
  auto listed_head = [&](FileId file) {
    auto row = scratch_->statement("SELECT content FROM seen WHERE id = ?1 AND server = ?2");
    row.bind(number(file)).bind_text(acting.request.server());
    wire::ListedObject object;
    if (row.step().value_or(false)) (void)object.ParseFromString(Bytes(row.column_bytes(0)));
    return from_wire(object.head());
  };
  std::vector<Job> kept;
  for (auto page = store_->jobs(acting.id, 0, kNodesAtOnce); !page.empty();
       page = store_->jobs(acting.id, page.back().sequence, kNodesAtOnce)) {
    for (const Job& job : page) {
      const auto node = job.to && job.kind != JobKind::kDelete ? store_->node(job.object) : std::nullopt;
      if (node && node->pair == acting.pair && (!acting.late || listed_head(job.object) < job.to))
        kept.push_back(job);
    }
  }
  return kept;
}

// What the copy must not bring back to life.
void CatalogueRebuild::end_copy() {
  if (summary_.was_older) store_->forget_secrets();
  for (const auto& [id, server] : store_->servers) {
    // Its certificate may have been renewed since.
    if (auto member = members_.find(server.name);
        member != members_.end() && (summary_.was_older || member->second.late))
      store_->forget_server_key(server.name);
    // With the acting primary here everybody is filled from it; else what the copy keeps for a half may be
    // all that there is.
    const auto acting = store_->servers.find(store_->pairs[server.pair].acting);
    const bool filled = members_.contains(server.name) && acting != store_->servers.end() &&
                        members_.contains(acting->second.name);
    const auto partner = store_->servers.find(store_->pairs[server.pair].other_half(id));
    const bool alone = filled && acting->first == id && partner != store_->servers.end() &&
                       !members_.contains(partner->second.name);
    const std::vector<Job> lacking = alone ? lacking_alone(members_[server.name]) : std::vector<Job>();
    store_->forget_jobs(id, filled);
    for (const Job& job : lacking) store_->put_job(std::nullopt, job);
  }
  queue_unequal_tombstones();
  store_->forget_gaps();
  store_->set_copy(false, true);
}

}  // namespace understudy
