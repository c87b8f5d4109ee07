// Commands that make and move names.
#include <fmt/format.h>

#include "nm/catalogue/change.h"
#include "nm/catalogue/recovered_name.h"

namespace understudy {
namespace {

constexpr int kLinksFollowedMax = 16;

std::string shown(std::string_view path) { return printable(path); }

Error is_going(std::string_view path) { return {Code::kUnavailable, shown(path) + ": is being deleted; try again"}; }

// What a link at the end of `names` up to `count` means there, as names.
Result<std::vector<std::string>> linked(const std::vector<std::string>& names, size_t count, const std::string& target) {
  auto folder = join_path({names.begin(), names.begin() + static_cast<std::ptrdiff_t>(count) - 1});
  auto path = resolve_path(folder, target);
  auto found = path ? split_path(*path) : std::unexpected(path.error());
  if (!found) return fail(Code::kNotFound, shown(target) + ": a link that leads nowhere");
  found->insert(found->end(), names.begin() + static_cast<std::ptrdiff_t>(count), names.end());
  return found;
}

}  // namespace

// ---- Paths ------------------------------------------------------------------------------

std::optional<Node> Catalogue::child(FileId folder, std::string_view name) {
  auto there = store_->child(folder, name);
  if (there && there->kind == NodeKind::kFolder) folders_.add(folder, name, {there->id, there->meta_version});
  return there;
}

FileId Catalogue::folder_above(FileId folder) {
  if (auto known = folders_.above(folder)) return *known;
  auto node = store_->node(folder);
  if (!node) return kNoFile;
  if (node->kind == NodeKind::kFolder && node->parent != kNoFile) folders_.add(node->parent, node->name, {folder, node->meta_version});
  return node->parent;
}

Catalogue::Walk Catalogue::walk_folders(const std::vector<std::string>& names) {
  Walk walk;
  for (; walk.names + 1 < names.size(); ++walk.names) {
    if (auto known = folders_.child(walk.folder, names[walk.names])) {
      walk.folder = known->id;
    } else if (auto next = child(walk.folder, names[walk.names]); next && next->kind == NodeKind::kFolder) {
      walk.folder = next->id;
    } else {
      walk.stop = std::move(next);
      break;
    }
  }
  return walk;
}

Result<Catalogue::Place> Catalogue::place(std::string_view path, bool follow_link, std::vector<FileId>* links) {
  ASSIGN_OR_RETURN(auto names, split_path(path));
  for (int followed = 0; followed <= kLinksFollowedMax; ++followed) {
    if (names.empty()) return Place{.folder = kNoFile, .name = "", .there = store_->node(kRootFolder)};
    auto [folder, walked, there] = walk_folders(names);
    const bool is_last = walked + 1 == names.size();
    if (is_last) there = child(folder, names.back());
    if (there && there->kind == NodeKind::kLink && (follow_link || !is_last)) {
      if (links != nullptr) links->push_back(there->id);
      ASSIGN_OR_RETURN(names, linked(names, walked + 1, there->link_target));
      continue;
    }
    if (!is_last) {
      names.resize(walked + 1);
      if (!there) return fail(Code::kNotFound, shown(join_path(names)) + ": no such folder");
      return fail(Code::kNotFolder, shown(join_path(names)) + ": is a file, not a folder");
    }
    size_t size = 0;
    for (const auto& name : names) size += 1 + name.size();
    return Place{.folder = folder, .name = names.back(), .there = std::move(there), .path_size = size};
  }
  return fail(Code::kInvalid, shown(path) + ": too many links, one may lead back to itself");
}

FileId Catalogue::next_id() { return make_file_id(store_->cluster.next_object++); }

bool Catalogue::made_before(FileId file, const Pair& pair) const {
  return (number(file) & kObjectCountMask) < pair.objects_before;
}

Node Catalogue::new_node(const Place& place, NodeKind kind, const Change& change) {
  Node node;
  node.id = next_id();
  node.parent = place.folder;
  node.name = place.name;
  node.kind = kind;
  node.owner = change.user;
  node.created_us = change.now_us;
  node.modified_us = change.now_us;
  node.meta_version = change.index;
  return node;
}

// ---- Commands ---------------------------------------------------------------------------

void Catalogue::create_file(const wire::CreateFile& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (const auto& there = found->there) {
    auto path = shown(command.path());
    if (there->kind == NodeKind::kFolder) return change.refuse(Code::kIsFolder, path + ": is a folder");
    if (there->kind == NodeKind::kLink) return change.refuse(Code::kExists, path + ": is a link");
    if (there->state == NodeState::kDeleting) return change.refuse(is_going(command.path()));
    // Of a name that never got a version only the acting primary knows whether it is taken.
    bool taken = there->state != NodeState::kPending;
    if (command.exclusive() && taken) return change.refuse(Code::kExists, path + ": there is such a file already");
    change.outcome.set_object_id(number(there->id));
    change.outcome.set_kind(wire::KIND_FILE);
    return;
  }
  if (auto may = check_right(found->folder, change.user, Right::kWrite); !may) return change.refuse(may.error());
  if (store_->pairs.empty()) {
    return change.refuse(Code::kUnavailable, "no storage server has registered yet; start one and try again");
  }
  const PairId wanted = wanted_place(found->folder);
  const Pair* chosen = command.pair().empty() ? nullptr : store_->pair_named(command.pair());
  const PairId pair = wanted != kNoPair ? wanted : chosen != nullptr ? chosen->id : next_in_turn();
  const bool beside = change.beside != kNoFile && wanted == kNoPair && places().holds(pair, partition_of(change.beside));
  if (!beside) pass_over_ids(pair, wanted != kNoPair);
  Node node = new_node(*found, NodeKind::kFile, change);
  if (beside) node.id = FileId{(number(change.beside) & ~kObjectCountMask) | (number(node.id) & kObjectCountMask)};
  node.state = NodeState::kPending;
  node.pair = place_for(pair, node.id);
  set_attributes_of_row(node, attributes_of(command));
  if (!command.owner().empty()) node.owner = command.owner();
  store_->insert_node(node);
  note_path(found->path_size);
  inherit(node.parent, node, change);
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(wire::KIND_FILE);
  change.outcome.set_pair(this->pair(node.pair)->name);
  change.outcome.set_created(true);
  change.outcome.set_count(1);
}

void Catalogue::create_folder(const wire::CreateFolder& command, Change& change) {
  auto names = split_path(command.path());
  if (!names) return change.refuse(names.error());
  auto up_to = [&](size_t name) { return join_path({names->begin(), names->begin() + static_cast<std::ptrdiff_t>(name) + 1}); };
  // Down to the first name that is missing, one step each; from there on nothing can be in the way.
  FileId folder = kRootFolder;
  size_t made_from = 0;
  size_t path_size = 0;
  for (; made_from < names->size(); ++made_from) {
    const std::string& name = (*names)[made_from];
    if (auto known = folders_.child(folder, name)) {
      folder = known->id;
      path_size += 1 + name.size();
      continue;
    }
    bool last = made_from + 1 == names->size();
    auto there = child(folder, name);
    size_t size = path_size + 1 + name.size();
    if (there && there->kind == NodeKind::kLink && !last) {
      auto found = place(up_to(made_from), true);
      if (!found) return change.refuse(found.error());
      if (!found->there && command.links_must_lead()) return change.refuse(Code::kNotFound, shown(up_to(made_from)) + ": a link that leads nowhere");
      // In older logs the folder gets the link's name, in the place of its target.
      if (!found->there) folder = found->folder, path_size = found->path_size;
      there = std::move(found->there);
      size = found->path_size;
    }
    if (!there) break;
    if (there->kind != NodeKind::kFolder) {
      return change.refuse(last ? Code::kExists : Code::kNotFolder, shown(up_to(made_from)) + ": is there, and is no folder");
    }
    folder = there->id;
    path_size = size;
  }
  change.outcome.set_kind(wire::KIND_FOLDER);
  if (made_from == names->size()) {
    if (!command.parents() && !command.exist_ok()) {
      return change.refuse(Code::kExists, shown(command.path()) + ": there is such a folder already");
    }
    change.outcome.set_object_id(number(folder));
    return;
  }
  if (made_from + 1 < names->size() && !command.parents()) {
    return change.refuse(Code::kNotFound, shown(up_to(made_from)) + ": no such folder");
  }
  if (auto may = check_right(folder, change.user, Right::kWrite); !may) return change.refuse(may.error());
  // Older programs ended over two of one name, and may have logged more that counts on the new folder.
  if (const auto taken = store_->child(folder, (*names)[made_from])) {
    Node aside = *taken;
    aside.name = recovered_name(aside);
    aside.meta_version = change.index;
    store_->update_node(*taken, aside);
    folders_.forget(aside.id);
    queue_name(aside, change);
  }
  for (size_t i = made_from; i < names->size(); ++i) {
    Node node = new_node({.folder = folder, .name = (*names)[i]}, NodeKind::kFolder, change);
    if (!command.owner().empty()) node.owner = command.owner();
    if (i + 1 == names->size()) set_attributes_of_row(node, attributes_of(command));
    store_->insert_node(node);
    folders_.add(folder, node.name, {node.id, node.meta_version});
    path_size += 1 + node.name.size();
    inherit(node.parent, node, change);
    queue_name(node, change);
    folder = node.id;
  }
  note_path(path_size);
  change.outcome.set_object_id(number(folder));
  change.outcome.set_created(true);
  change.outcome.set_count(names->size() - made_from);
}

void Catalogue::create_link(const wire::CreateLink& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (command.target().empty() || command.target().size() > kPathSizeMax) {
    return change.refuse(Code::kInvalid, fmt::format("a link's target has 1 to {} bytes", kPathSizeMax));
  }
  change.outcome.set_kind(wire::KIND_LINK);
  if (found->there) {
    if (found->there->kind != NodeKind::kLink || !command.replace()) {
      return change.refuse(found->there->kind == NodeKind::kFolder ? Code::kIsFolder : Code::kExists,
                           shown(command.path()) + ": is there already");
    }
    if (auto may = check_right(*found->there, command.path(), change.user, Right::kOwn); !may) return change.refuse(may.error());
    Node node = *found->there;
    node.link_target = command.target();
    set_attributes_of_row(node, {.modified = attributes_of(command).modified.value_or(FileTime{change.now_us})});
    node.meta_version = change.index;
    store_->update_node(*found->there, node);
    queue_name(node, change);
    change.outcome.set_object_id(number(node.id));
    return;
  }
  if (auto may = check_right(found->folder, change.user, Right::kWrite); !may) return change.refuse(may.error());
  Node node = new_node(*found, NodeKind::kLink, change);
  node.link_target = command.target();
  if (!command.owner().empty()) node.owner = command.owner();
  set_attributes_of_row(node, attributes_of(command));
  store_->insert_node(node);
  note_path(found->path_size);
  queue_name(node, change);
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_created(true);
  change.outcome.set_count(1);
}

void Catalogue::move(const wire::MoveNode& command, Change& change) {
  auto from = place(command.from(), false);
  if (!from) return change.refuse(from.error());
  if (!from->there) return change.refuse(no_such(command.from()));
  if (from->there->id == kRootFolder) return change.refuse(Code::kInvalid, "the root cannot be moved");
  if (from->there->state == NodeState::kDeleting) return change.refuse(is_going(command.from()));
  if (auto may = check_right(*from->there, command.from(), change.user, Right::kOwn); !may) return change.refuse(may.error());
  auto to = place(command.to(), false);
  if (to && to->there && to->there->kind == NodeKind::kLink && to->there->id != from->there->id) {
    to = place(command.to(), true);
  }
  if (command.only_into() && !(to && to->there && to->there->kind == NodeKind::kFolder))
    return change.refuse(Code::kNotFolder, shown(command.to()) + ": is no folder any more");
  if (!to) return change.refuse(to.error());
  Node node = *from->there;
  bool onto_itself = to->there && to->there->id == node.id;
  const bool into = to->there && to->there->kind == NodeKind::kFolder && !onto_itself;
  if (into) {
    node.parent = to->there->id;
    to->there = store_->child(node.parent, node.name);
    onto_itself = to->there && to->there->id == node.id;
  } else {
    node.parent = to->folder;
    node.name = to->name;
  }
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(static_cast<wire::NodeKind>(node.kind));
  if (onto_itself) return;
  if (to->there) {
    const std::string inside = into ? (command.to().ends_with('/') ? "" : "/") + node.name : "";
    return change.refuse(Code::kExists, shown(command.to() + inside) + ": there is such a name already");
  }
  if (auto may = check_right(node.parent, change.user, Right::kWrite); !may) return change.refuse(may.error());
  if (node.kind == NodeKind::kFolder && is_under(node.parent, node.id)) {
    return change.refuse(Code::kInvalid, shown(command.to()) + ": a folder cannot be moved into itself");
  }
  node.meta_version = change.index;
  const bool elsewhere = node.parent != from->there->parent && store_->cluster.lists_in_tree;
  Rights before;
  if (elsewhere) {
    before = rights_from_above(*from->there, node.parent, change);
    node.placed_us = std::max(change.now_us, change.clock_us);  // It is compared with log time too.
    store_->people().erase_limits(node.id);
  }
  store_->update_node(*from->there, node);
  std::vector<FileId> above;
  for (FileId at = from->there->parent; at != kNoFile; at = folder_above(at)) above.push_back(at);
  recent_moves_.add({change.index, node.id, node.parent, std::move(above)});
  if (elsewhere) came_into_folder(node, before, change);
  folders_.forget(node.id);
  const size_t size = to->path_size + (node.parent == to->folder ? 0 : 1 + node.name.size());
  note_path(size);
  // What is in it moved by as much.
  if (node.kind == NodeKind::kFolder && size > from->path_size) note_path(store_->cluster.path_size_max + size - from->path_size);
  queue_name(node, change);
  change.outcome.set_count(1);
}

void Catalogue::note_path(size_t size) { store_->cluster.path_size_max = std::max<uint64_t>(store_->cluster.path_size_max, size); }

std::optional<Catalogue::Journey> Catalogue::journey(std::string_view from, std::string_view to) {
  auto start = place(from, false);
  auto end = place(to, true);
  if (!start || !start->there || start->there->id == kRootFolder || !end) return std::nullopt;
  const bool into = end->there && end->there->kind == NodeKind::kFolder && end->there->id != start->there->id;
  const size_t size = end->path_size + (into ? 1 + start->there->name.size() : 0);
  const uint64_t longest = store_->cluster.path_size_max;
  return Journey{std::move(*start->there), start->path_size, size, size > start->path_size ? longest + size - start->path_size : longest};
}

void Catalogue::set_attributes(const wire::SetAttributes& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (!found->there) return change.refuse(no_such(command.path()));
  if (found->there->id == kRootFolder) return change.refuse(Code::kInvalid, "the root has no attributes");
  if (auto may = check_right(*found->there, command.path(), change.user, Right::kWrite); !may) return change.refuse(may.error());
  Node node = *found->there;
  set_attributes_of_row(node, attributes_of(command));
  node.meta_version = change.index;
  store_->update_node(*found->there, node);
  queue_name(node, change);
  change.outcome.set_object_id(number(node.id));
  change.outcome.set_kind(static_cast<wire::NodeKind>(node.kind));
}

}  // namespace understudy
