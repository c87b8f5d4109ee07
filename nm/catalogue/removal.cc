// Commands that take names away. A file's removal has two steps, since the acting
// primary decides about its versions: intent, then done with the tombstone.
#include <fmt/format.h>

#include "nm/catalogue/change.h"

namespace understudy {

void Catalogue::remove_intent(const wire::RemoveIntent& command, Change& change) {
  std::optional<Node> there;
  if (command.object_id() != 0) {
    there = store_->node(FileId{command.object_id()});
    if (!there) return change.refuse(Code::kNotFound, "no such file");
  } else {
    auto found = place(command.path(), false);
    if (!found) return change.refuse(found.error());
    if (!found->there) return change.refuse(no_such(command.path()));
    there = std::move(found->there);
  }
  const std::string& path = command.object_id() != 0 ? there->name : command.path();
  if (there->kind == NodeKind::kFolder) {
    return change.refuse(Code::kIsFolder, printable(path) + ": is a folder; DELETEFOLDER removes it");
  }
  if (there->kind == NodeKind::kLink) return change.refuse(Code::kInvalid, printable(path) + ": is a link");
  if (auto may = check_right(*there, path, change.user, Right::kOwn); !may) return change.refuse(may.error());
  if (command.has_only_id() && number(there->id) != command.only_id())
    return change.refuse(Code::kConflict, printable(path) + ": another file has that name by now");
  Node node = *there;
  if (node.state != NodeState::kDeleting) {
    node.state = NodeState::kDeleting;
    ++node.access_generation;
    store_->update_node(*there, node);
    store_->note_deleter(node.id, change.user);
  }
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(wire::KIND_FILE);
  change.outcome.set_access_generation(node.access_generation);
  *change.outcome.mutable_version() = to_wire(node.announced);
  if (auto* pair = this->pair(node.pair)) change.outcome.set_pair(pair->name);
}

void Catalogue::remove_done(const wire::RemoveDone& command, Change& change) {
  for (const auto& file : command.files()) {
    auto node = store_->node(FileId{file.object_id()});
    if (!node && file.purged()) node = store_->deleted_node(FileId{file.object_id()});
    if (!node) continue;
    if (node->kind != NodeKind::kFile) return change.refuse(Code::kInvalid, "only a file is removed in two steps");
    const Pair* pair = this->pair(node->pair);
    // A tombstone of a primary that was replaced meanwhile may be unknown to the one that acts now.
    if (file.epoch() != 0 && pair && file.epoch() != number(pair->epoch)) {
      return change.refuse(Code::kStaleEpoch, fmt::format("the epoch of {} is {} by now", pair->name, number(pair->epoch)));
    }
  }
  uint64_t gone = 0;
  TreeSize size;
  for (const auto& file : command.files()) {
    if (change.outcome.object_id() == 0) change.outcome.set_object_id(file.object_id());
    auto node = store_->node(FileId{file.object_id()});
    if (!node && file.purged()) node = store_->deleted_node(FileId{file.object_id()});
    if (!node) continue;  // Its tombstone was announced before.
    if (file.purged()) {
      purge_file(*node, from_wire(file.version()), Lsn{file.lsn()}, change);
    } else {
      Erasing how{.has_parent = file.has_parent(), .from_own_line = file.from_own_line(), .parent = {}};
      if (file.has_stands_on()) how.parent = from_wire(file.stands_on());
      erase_file(*node, from_wire(file.version()), Lsn{file.lsn()}, change, how);
    }
    ++gone;
    ++size.files;
    size.bytes += node->size_bytes;
  }
  if (command.removed_folder() != 0) store_->shrink_removed(FileId{command.removed_folder()}, size);
  change.outcome.set_kind(wire::KIND_FILE);
  change.outcome.set_count(gone);
}

// The last version of a file that its acting primary lacks as it deletes it; or none.
Version Catalogue::missed_by_tombstone(const Node& node, Version parent) {
  if (parent > node.announced) return {};  // It was written since.
  if (const auto gone = lost().find(node.id); gone != lost().end()) return gone->second.version;
  return newest_on_other_half(node);
}

void Catalogue::erase_file(const Node& node, Version tombstone, Lsn lsn, const Change& change, Erasing how) {
  const Pair* pair = this->pair(node.pair);
  ServerId target = pair ? pair->other_half(pair->acting) : kNoServer;
  const Version missed = how.parent ? missed_by_tombstone(node, *how.parent) : Version{};
  Version from = node.announced;
  // Nothing goes onto a version that is lost.
  const auto gone = how.parent ? lost().find(node.id) : lost().end();
  if (gone != lost().end() && gone->second.version >= from) from = *how.parent < from ? *how.parent : Version{};
  if (how.from_own_line && target != kNoServer) {
    const auto lacking = store_->job(pair->acting, node.id);
    if (lacking && lacking->to && lacking->to >= node.announced) from = lacking->from;
  }
  if (auto waiting = target == kNoServer ? std::nullopt : store_->job(target, node.id)) {
    if (waiting->to) from = waiting->from;
  }
  // What was promised two machines is to come back from any of them as long as it can be undeleted.
  const bool removal_queued = tombstone && target != kNoServer;
  drop_jobs(node.id, /*but_promised=*/removal_queued);
  bury(node, tombstone, how.has_parent, missed, change);
  if (!removal_queued) return;
  queue({.target = target,
         .object = node.id,
         .kind = JobKind::kDelete,
         .from = from,
         .to = tombstone,
         .oldest_lsn = lsn,
         .newest_lsn = lsn,
         .created_us = change.now_us});
}

void Catalogue::erase_name(const Node& node, const Change& change) {
  store_->set_durability(node.id, 0);
  drop_jobs(node.id);
  store_->erase_node(node);
  folders_.forget(node.id);
  for (const auto& [id, server] : store_->servers) {
    queue({.target = id,
           .object = node.id,
           .kind = JobKind::kDelete,
           .meta_version = change.index,
           .created_us = change.now_us});
  }
}

void Catalogue::remove_cancel(const wire::RemoveCancel& command, Change& change) {
  auto there = store_->node(FileId{command.object_id()});
  if (!there || there->state != NodeState::kDeleting) return;
  Node node = *there;
  node.state = node.announced ? NodeState::kLive : NodeState::kPending;
  store_->note_deleter(node.id, "");
  store_->update_node(*there, node);
  change.outcome.set_object_id(number(node.id));
}

void Catalogue::remove_folder(const wire::RemoveFolder& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (!found->there) return change.refuse(no_such(command.path()));
  const Node& there = *found->there;
  if (there.id == kRootFolder) return change.refuse(Code::kInvalid, "the root cannot be removed");
  if (there.kind != NodeKind::kFolder) {
    return change.refuse(Code::kNotFolder, printable(command.path()) + ": is not a folder");
  }
  if (auto may = check_right(there, command.path(), change.user, Right::kOwn); !may) return change.refuse(may.error());
  change.outcome.set_object_id(number(there.id));
  change.outcome.set_kind(wire::KIND_FOLDER);
  change.outcome.set_count(1);
  if (!command.keep() && !store_->has_children(there.id)) return erase_name(there, change);
  if (!command.recursive()) {
    change.outcome.Clear();
    change.outcome.set_raft_index(change.index);
    return change.refuse(Code::kNotEmpty, printable(command.path()) + ": is not empty; -r removes what is in it too");
  }
  if (auto path = path_of(there.id)) {
    RemovedFolder removed{.id = there.id, .path = *path};
    if (command.keep()) {
      removed.fate = RemovedFolder::Fate::kKept;
      removed.removed_us = change.now_us;
      removed.removed_by = change.user;
      removed.owner = there.owner;
      removed.size = {.files = command.files(), .folders = command.folders() + 1, .bytes = command.bytes()};
    }
    store_->put_removed(removed);
  }
  Node node = there;
  node.parent = kTrashFolder;
  node.name = fmt::format("{:016x}", number(node.id));
  node.meta_version = change.index;
  store_->update_node(there, node);
  folders_.forget(there.id);
  reach_.clear();
  queue_name(node, change);
}

void Catalogue::remove_link(const wire::RemoveLink& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (!found->there) return change.refuse(no_such(command.path()));
  if (found->there->kind == NodeKind::kFolder) {
    return change.refuse(Code::kIsFolder, printable(command.path()) + ": is a folder");
  }
  if (found->there->kind == NodeKind::kFile) {
    return change.refuse(Code::kInvalid, printable(command.path()) + ": is a file, no link");
  }
  if (auto may = check_right(*found->there, command.path(), change.user, Right::kOwn); !may) return change.refuse(may.error());
  change.outcome.set_object_id(number(found->there->id));
  change.outcome.set_kind(wire::KIND_LINK);
  change.outcome.set_count(1);
  erase_name(*found->there, change);
}

void Catalogue::purge_nodes(const wire::PurgeNodes& command, Change& change) {
  uint64_t gone = 0, folders = 0;
  for (uint64_t id : command.object_ids()) {
    auto node = store_->node(FileId{id});
    if (!node || node->kind == NodeKind::kFile || node->id == kTrashFolder) continue;
    if (!is_under(node->id, kTrashFolder) || store_->has_children(node->id)) continue;
    erase_name(*node, change);
    ++gone;
    folders += node->kind == NodeKind::kFolder;
  }
  if (command.removed_folder() != 0) store_->shrink_removed(FileId{command.removed_folder()}, {.files = 0, .folders = folders, .bytes = 0});
  change.outcome.set_count(gone);
}

}  // namespace understudy
