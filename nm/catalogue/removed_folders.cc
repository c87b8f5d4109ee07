// Folders that were removed with all that was in them. Each hangs under the trash as it was, and can come
// back by one command, whole or in part, until it is forgotten; then what is in it goes, some at a time.
#include <fmt/format.h>

#include "nm/catalogue/change.h"
#include "nm/catalogue/children.h"

namespace understudy {

Catalogue::Trash Catalogue::trash(uint32_t limit, std::optional<FileId> behind, const Trash* passed) {
  Trash trash;
  auto folder = store_->next_to_empty(behind);
  auto top = folder ? store_->node(folder->id) : std::nullopt;
  check_store();
  if (!top) return trash;
  trash.folder = folder->id;
  trash.purged = folder->fate == RemovedFolder::Fate::kPurged;
  struct Level {
    Node folder;
    Children<Node> children;
    std::string last{};
  };
  std::vector<Level> open;
  open.push_back({*std::move(top), Children<Node>(store_.get(), trash.folder)});
  if (passed != nullptr && passed->folder == trash.folder) {
    for (const std::string& name : passed->rest_behind) {
      const FileId at = open.back().folder.id;
      open.back().children = Children<Node>(store_.get(), at, name);
      open.back().last = name;
      auto below = &name == &passed->rest_behind.back() ? std::nullopt : store_->child(at, name);
      if (!below) break;
      const FileId id = below->id;
      open.push_back({*std::move(below), Children<Node>(store_.get(), id)});
    }
  }
  while (!open.empty() && trash.nodes.size() < limit) {
    auto child = open.back().children.next();
    if (child) open.back().last = child->name;
    if (!child) {
      trash.nodes.push_back(std::move(open.back().folder));
      open.pop_back();
    } else if (const FileId id = child->id; child->kind == NodeKind::kFolder) {
      open.push_back({*std::move(child), Children<Node>(store_.get(), id)});
    } else {
      trash.nodes.push_back(*std::move(child));
    }
  }
  for (Level& level : open) trash.rest_behind.push_back(std::move(level.last));
  check_store();
  return trash;
}

std::optional<Catalogue::RemovedNode> Catalogue::removed_at(std::string_view path, std::string_view owner) {
  auto names = split_path(path);
  if (!names) return std::nullopt;
  std::optional<RemovedNode> last;
  std::string prefix;
  for (size_t i = 0; i < names->size(); ++i) {
    prefix += "/" + (*names)[i];
    auto folder = store_->removed_from(prefix);
    while (folder && !(last && last->folder.removed_us >= folder->removed_us)) {
      auto node = store_->node(folder->id);
      for (size_t below = i + 1; node && below < names->size(); ++below)
        node = store_->child(node->id, (*names)[below]);
      if (node && (owner.empty() || node->owner == owner)) last = RemovedNode{*folder, *std::move(node)};
      if (owner.empty()) break;
      folder = store_->removed_from(prefix, &*folder);
    }
  }
  return answered(std::move(last));
}

void Catalogue::undelete_folder(const wire::UndeleteFolder& command, Change& change) {
  const std::string shown = printable(command.path());
  auto removed = removed_at(command.path(), command.of_owner());
  if (!removed)
    return change.refuse(Code::kNotFound,
                         shown + ": nothing deleted of that name is kept; VIEW --deleted lists what is");
  const Node& old = removed->node;
  const bool whole = old.id == removed->folder.id;
  auto found = place(command.path(), false);
  if (!found && found.error().code == Code::kNotFound) {
    return change.refuse(
        Code::kNotFound,
        fmt::format(
            "{} any more; {}make it with CREATEFOLDER -p, then UNDELETE again", found.error().message,
            whole ? "" : "UNDELETE " + printable(removed->folder.path) + " brings all of it back, or "));
  }
  if (!found) return change.refuse(found.error());
  if (found->there)
    return change.refuse(Code::kExists, shown + ": the name is taken; MOVE what has it away first");
  if (old.state == NodeState::kDeleting)
    return change.refuse(Code::kUnavailable, shown + ": is being deleted; try again");
  const bool as_deleter =
      command.also_deleter() &&
      takes_back_own_deletion(removed->folder.removed_by, removed->folder.removed_us, found->folder, change);
  if (old.owner != change.user && !is_administrator(change.user) && !as_deleter) {
    return change.refuse(Code::kDenied, shown + ": it was " + old.owner + "'s, who may bring it back");
  }
  if (auto may = check_right(found->folder, change.user, Right::kWrite); !may)
    return change.refuse(may.error());
  Node node = old;
  node.parent = found->folder;
  node.name = found->name;
  node.meta_version = change.index;
  store_->update_node(old, node);
  folders_.forget(old.id);
  rights_changed(change);
  if (whole) {
    store_->erase_removed(old.id);
  } else {
    store_->shrink_removed(
        removed->folder.id,
        {.files = command.files(), .folders = command.folders(), .bytes = command.bytes()});
  }
  queue_name(node, change);
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(static_cast<wire::NodeKind>(node.kind));
  change.outcome.set_count(1);
  *change.outcome.mutable_version() = to_wire(node.announced);
}

void Catalogue::forget_folders(const wire::ForgetFolders& command, Change& change) {
  uint64_t forgotten = 0;
  for (uint64_t id : command.object_ids()) {
    auto folder = store_->removed_folder(FileId{id});
    if (!folder || folder->fate != RemovedFolder::Fate::kKept) continue;
    folder->fate = RemovedFolder::Fate::kPurged;
    store_->put_removed(*folder);
    ++forgotten;
  }
  change.outcome.set_count(forgotten);
}

// Nothing of it is kept, whether it was deleted before or not.
void Catalogue::purge_file(const Node& node, Version tombstone, Lsn lsn, const Change& change) {
  const auto [pair, acting, other] = halves(node.pair);
  Version from = node.announced;
  if (auto waiting = other == nullptr ? std::nullopt : store_->job(other->id, node.id);
      waiting && waiting->to)
    from = waiting->from;
  drop_jobs(node.id);
  if (!store_->erase_deleted(node.id)) store_->erase_node(node);
  if (!tombstone || other == nullptr) return;
  queue({.target = other->id,
         .object = node.id,
         .kind = JobKind::kDelete,
         .from = from,
         .to = tombstone,
         .oldest_lsn = lsn,
         .newest_lsn = lsn,
         .created_us = change.now_us});
}

}  // namespace understudy
