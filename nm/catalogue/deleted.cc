// Deleted files that can come back: where their names stay until they are forgotten, and
// the two steps of a return. As with a removal, the acting primary decides about
// versions: the intent gives the name back, then the primary the content, then the end.
#include <fmt/format.h>

#include <algorithm>

#include "nm/catalogue/change.h"

namespace understudy {

// With that of its folder, if that was removed; empty: not known.
std::string path_when_deleted(CatalogueStore& store, const Node& node) {
  std::vector<std::string> names;
  for (Node at = node;;) {
    if (at.parent == kTrashFolder) {
      auto folder = store.removed_folder(at.id);
      if (!folder || !folder->path.starts_with('/')) return {};
      std::ranges::reverse(names);
      return folder->path + (names.empty() ? "" : join_path(names));
    }
    names.push_back(at.name);
    if (at.parent == kRootFolder) break;
    auto folder = store.node(at.parent);
    if (!folder) return {};
    at = *std::move(folder);
  }
  std::ranges::reverse(names);
  return join_path(names);
}

// Under the path that it had when it was deleted, or its folder was.
void Catalogue::bury(Node node, Version tombstone, bool has_parent, Version missed, const Change& change) {
  const std::string deleter = change.user.empty() ? store_->deleter(node.id) : change.user;
  store_->note_deleter(node.id, "");
  // The half that is away may have versions that it never came to announce.
  const auto [pair, acting, other] = halves(node.pair);
  const bool unannounced = other != nullptr && !other->in_sync && made_before(node.id, *pair);
  const bool had_versions = node.announced || has_parent || tombstone.counter > 1;  // The announcement may be on its way.
  if (!had_versions && !unannounced) return store_->erase_node(node);
  const std::string path = path_when_deleted(*store_, node);
  // Nobody could ask for it by name.
  if (path.empty()) return store_->erase_node(node);
  const Node before = node;
  node.announced = std::max(node.announced, tombstone);
  store_->update_node(before, node);
  // The log's time stands still while a clock was set back; what went last under a name comes back first all the same.
  auto earlier = store_->deleted_at(path);
  const int64_t now_us = earlier ? std::max(change.now_us, earlier->deleted_us + 1) : change.now_us;
  store_->bury_node(node, {.id = node.id, .path = path, .deleted_us = now_us, .deleted_by = deleter,
                           .owner = node.owner, .size_bytes = node.size_bytes, .missed = missed});
}

// Of a file that is being brought back: what the other half has of its line, if that is not the tombstone.
std::optional<Version> Catalogue::apart_since(const Node& node) {
  const auto noted = node.state == NodeState::kUndeleting ? store_->deletion(node.id) : std::nullopt;
  return noted ? noted->apart_since : std::nullopt;
}

// To own the folder is not enough: anybody may have made one under that path since. Nor is the name of a user.
bool Catalogue::takes_back_own_deletion(const std::string& deleter, int64_t deleted_us, FileId into, const Change& change) {
  const auto asker = deleter == change.user ? user(deleter) : std::nullopt;
  return asker && asker->created_us <= deleted_us && check_right(into, deleter, Right::kOwn);
}

void Catalogue::undelete_intent(const wire::UndeleteIntent& command, Change& change) {
  const std::string shown = printable(command.path());
  auto deleted = store_->deleted_at(command.path(), command.of_owner());
  auto found = place(command.path(), false);
  if (!deleted && (!found || !found->there)) {
    return change.refuse(Code::kNotFound, shown + ": no deleted file of that name is kept; VIEW --deleted lists them");
  }
  if (!found && found.error().code == Code::kNotFound) {
    return change.refuse(Code::kNotFound, found.error().message + " any more; make it with CREATEFOLDER -p, then UNDELETE again");
  }
  if (!found) return change.refuse(found.error());
  if (found->there && found->there->state == NodeState::kUndeleting) {
    if (auto may = check_right(*found->there, command.path(), change.user, Right::kOwn); !may) return change.refuse(may.error());
    change.outcome.set_object_id(number(found->there->id));  // Somebody began it, and did not come to the end.
    *change.outcome.mutable_version() = to_wire(found->there->announced);
    return;
  }
  if (!deleted) {
    return change.refuse(Code::kExists, shown + ": is there, and nothing deleted of that name is kept; VIEW --deleted lists what is");
  }
  if (found->there) {
    return change.refuse(Code::kExists, shown + ": the name is taken; MOVE what has it away first");
  }
  const bool as_deleter = command.also_deleter() && takes_back_own_deletion(deleted->deleted_by, deleted->deleted_us, found->folder, change);
  if (deleted->owner != change.user && !is_administrator(change.user) && !as_deleter) {
    return change.refuse(Code::kDenied, shown + ": it was " + deleted->owner + "'s, who may bring it back");
  }
  if (auto may = check_right(found->folder, change.user, Right::kWrite); !may) return change.refuse(may.error());
  auto old = store_->dig_up_node(deleted->id);
  if (!old) return change.refuse(Code::kNotFound, shown + ": its name is kept no more");
  Node node = *old;
  node.parent = found->folder;
  node.name = found->name;
  node.state = NodeState::kUndeleting;
  node.meta_version = change.index;
  ++node.access_generation;
  node.returned_index = change.index;
  store_->update_node(*old, node);
  // What comes back comes behind the tombstone, which then is a version like others.
  for (const Job& job : store_->jobs_of(node.id)) {
    if (job.kind != JobKind::kDelete) continue;
    Job write = job;
    write.kind = JobKind::kWrite;
    store_->put_job(job, write);
  }
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(wire::KIND_FILE);
  *change.outcome.mutable_version() = to_wire(node.announced);
  if (const Pair* pair = this->pair(node.pair)) change.outcome.set_pair(pair->name);
}

void Catalogue::undelete_end(const wire::UndeleteEnd& command, Change& change) {
  auto there = store_->node(FileId{command.object_id()});
  change.outcome.set_object_id(command.object_id());
  if (!there || there->state != NodeState::kUndeleting) return;
  const bool noted = !store_->deleted_path(there->id).empty();
  if (command.gone() || (command.stays_deleted() && !noted)) return store_->erase_node(*there);
  if (command.stays_deleted()) {
    for (const Job& job : store_->jobs_of(there->id)) {
      if (job.kind != JobKind::kWrite || job.to != there->announced) continue;
      Job removal = job;
      removal.kind = JobKind::kDelete;
      store_->put_job(job, removal);
    }
    return store_->hide_node(*there);
  }
  Node node = *there;
  node.state = NodeState::kLive;
  store_->update_node(*there, node);
}

void Catalogue::forget_deleted(const wire::ForgetDeleted& command, Change& change) {
  const int64_t after_us = command.has_after_us() ? command.after_us() : INT64_MIN;
  const std::vector<FileId> forgotten = store_->forget_deleted(after_us, command.before_us(), command.limit());
  for (FileId id : forgotten) {
    for (const Job& job : store_->jobs_of(id)) end_hints(job.target, id, job.to);
  }
  change.outcome.set_count(forgotten.size());
}

}  // namespace understudy
