// An older copy of a catalogue made whole. Of a name the newest word counts, the copy's or a server's.
// Servers, deletions, moves and users are in the files beside this one.
#include <fmt/format.h>

#include <algorithm>

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/recovered_name.h"
#include "nm/rebuild/seen_object.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

// Names wait there for their places: no path leads to them, and the id makes each the only one of its name.
constexpr FileId kAside = kNoFile;

std::string name_aside(FileId id) { return fmt::format("{:016x}", number(id)); }

Node aside(Node node) {
  node.parent = kAside;
  node.name = name_aside(node.id);
  return node;
}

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
  if (untraced > 0)
    text += fmt::format(" ({} perhaps only moved, to a pair that is away or an older copy)", untraced);
  if (found > 0)
    text += fmt::format("; under /lost+found, because their folder is unknown or was removed: {}", found);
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

Status CatalogueRebuild::merge_objects() {
  unheard_ = unheard_half();
  take_names_from_removed();
  RETURN_IF_ERROR(note_removed_folders());
  RETURN_IF_ERROR(find_unswitched_moves());
  // Deletions first: the paths of what can be undeleted are those of the copy.
  RETURN_IF_ERROR(for_each_object(false, [this](const auto& all) { take_deletion(all); }));
  // A name without a version stays only if its place is still there, and free.
  std::vector<Node> pending;
  RETURN_IF_ERROR(drop_unlisted(&pending));
  for (const Node& node : pending) store_->update_node(node, aside(node));
  RETURN_IF_ERROR(for_each_object(false, [this](const auto& all) { merge_object(all); }));
  RETURN_IF_ERROR(place_names());
  for (const Node& node : pending) {
    const auto waiting = store_->node(node.id);
    if (!waiting) continue;
    if (store_->node(node.parent) && !store_->child(node.parent, node.name))
      store_->update_node(*waiting, node);
    else
      bury(*waiting, {});
  }
  return {};
}

void CatalogueRebuild::replace_access_list(FileId id, const wire::NameRecord& name) {
  for (const AccessRow& row : store_->people().access_list(id, "", kAccessListMax))
    store_->people().erase_access(id, row.user);
  put_access_list(id, name);
}

// An earlier merge has changed the name by itself, under the very number of a change that it did not know of.
const CatalogueRebuild::Seen* CatalogueRebuild::rival_name(const Node& known, const std::vector<Seen>& all,
                                                           const Choice& choice) {
  if (choice.named->object.name().meta_version() != known.meta_version) return nullptr;
  const auto found = std::ranges::find_if(all, [&](const Seen& seen) {
    const wire::NameRecord& name = seen.object.name();
    return members_[seen.server].late && name.meta_version() == known.meta_version && !name.shortened() &&
           check_name(name.name()) && (name.name() != known.name || FileId{name.folder_id()} != known.parent);
  });
  return found == all.end() ? nullptr : &*found;
}

void CatalogueRebuild::merge_object(const std::vector<Seen>& all) {
  Choice choice = choose(all);
  auto old = store_->node(FileId{choice.named->object.name().object_id()});
  const Seen* rival = old ? rival_name(*old, all, choice) : nullptr;
  if (rival != nullptr) choice.named = rival;
  const wire::NameRecord name = without_removed_users(*choice.named);
  const FileId id{name.object_id()};
  if (id == kTrashFolder) return;
  if (id == kRootFolder) return take_root(name);
  note_old_copies(all, choice);
  const auto buried = store_->deleted_node(id);
  if (choice.newest->object.deleted()) {
    if (buried) note_tombstones(id, all);
    if (old && old->announced > from_wire(choice.newest->object.head())) note_if_lost(*old, old->pair);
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
      auto renamed = scratch_->statement("INSERT OR REPLACE INTO renamed_deleted VALUES(?1, ?2, ?3)");
      (void)renamed.bind(number(id))
          .bind(name.meta_version())
          .bind_blob(name.SerializeAsString())
          .run();  // Damage shows when they are read.
    }
    return;  // Or the copy knows that it came back.
  }
  // Only the other half may know that it came back.
  if (buried && choice.held && from_wire(choice.held->object.head()) <= buried->announced &&
      from_wire(choice.newest->object.head()) > buried->announced)
    choice.held = choice.newest;
  auto node = chosen_node(choice);
  if (!node) {
    if (old && old->kind == NodeKind::kFile && old->announced) note_if_lost(*old, old->pair);
    if (!old || old->kind == NodeKind::kFile || name.meta_version() <= old->meta_version) return;
    ++summary_.gone;
    store_->set_durability(id, 0);
    return store_->erase_node(*old);
  }
  if (old && is_yet_to_let_go(*old, *node, all)) return;
  if (!old && !buried && is_yet_to_be_deleted(all, choice)) return;
  if (!old) {
    // It was taken for deleted because its pair had it no more, before the one to which it had moved came.
    const bool moved = buried && node->announced == buried->announced && node->pair != buried->pair;
    if (buried && node->announced <= buried->announced && !moved) {
      if (node->pair == buried->pair && buried->announced_by != kUnknownServer) missed_changes_.push_back(id);
      return;
    }
    if (buried) {
      old = store_->dig_up_node(id);
      old->state = NodeState::kUndeleting;  // Its end takes the deletion's row with it.
    }
    ++summary_.came;
    note_came(*node, kNoFile);
  }
  // The row of a deleted file has no name.
  const bool newer_name = !old || buried || rival != nullptr || name.meta_version() > old->meta_version;
  if (!newer_name) {
    node->parent = old->parent;
    node->name = old->name;
    node->owner = old->owner;
    if (node->kind != NodeKind::kFile) node->mode_and_ns = old->mode_and_ns;  // A file's go with its version.
    node->link_target = old->link_target;
    node->meta_version = old->meta_version;
    node->placed_us = old->placed_us;
  } else {
    retell_if_changed(*choice.named, name);
    if (old && !buried && old->parent != node->parent) note_came(*node, old->parent);
    if (rival != nullptr) note_own_change(*node);
    node->owner = name.owner();
    if (old) store_->people().give_requests(id, old->owner, node->owner);
    replace_access_list(id, name);
    note_users(name);
    note_removed(*node, name);
    if (name.kind() == wire::KIND_FOLDER) store_->set_durability(id, static_cast<uint8_t>(name.durability()));
  }
  if (choice.held && choice.held->object.name().meta_version() < node->meta_version)
    missed_changes_.push_back(id);
  if (old) {
    node->created_us = old->created_us;
    node->access_generation =
        std::max(node->access_generation, old->access_generation) + (newer_name ? 1 : 0);
    node->returned_index = old->returned_index;
    if (node->kind == NodeKind::kFile && old->announced >= node->announced) {
      node->mode_and_ns = old->mode_and_ns;
      node->modified_us = old->modified_us;
    }
    const auto lost = store_->lost.find(id);
    const bool has_moved = lost != store_->lost.end() && lost->second.pair != node->pair &&
                           node->announced >= lost->second.version;
    if (node->announced > old->announced || has_moved) store_->erase_lost(id);
    if (old->announced > node->announced) {
      // Only who is away can have it.
      if (old->announced > from_wire(choice.newest->object.head())) note_if_lost(*old, node->pair);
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
  node = aside(std::move(node));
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
      note_own_change(loser);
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

}  // namespace understudy
