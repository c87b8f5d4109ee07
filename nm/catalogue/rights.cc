// Who may do what. A user may do with a file or folder what its own list says, and what the list of any
// folder above it says; whoever owns a folder owns all that is in it. A user's command is checked where it is
// applied, so nothing can come between. docs/security.md has the table.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/wire/identity.pb.h"
#include "nm/catalogue/change.h"
#include "nm/catalogue/tree_lists.h"

namespace understudy {
namespace {

constexpr uint32_t kFolderListMax = 1000;
constexpr uint32_t kRequestsOfUserMax = 1000;
// Of an entry from before lists counted for all that is in a folder, once it was given again: it counts as
// new, and the past stays readable.
constexpr int64_t kAlways = 1;

std::string_view doing(Right right, NodeKind kind) {
  bool folder = kind == NodeKind::kFolder;
  switch (right) {
    case Right::kRead: return "may not read it";
    case Right::kWrite: return folder ? "may not make or change names in it" : "may not write it";
    default: return "is not its owner";
  }
}

bool is_group(std::string_view name) { return name.starts_with('@'); }

}  // namespace

// ---- Questions --------------------------------------------------------------------------

bool Catalogue::is_administrator(std::string_view name) {
  if (name.empty() || name == kFirstUser) return true;
  auto row = user(name);
  return row && row->administrator;
}

// What stands at `node` itself, behind what the folders above give.
void Catalogue::add_own(const Node& node, std::string_view user, Reach* reach) {
  auto& people = store_->people();
  if (auto most = people.limit(node.id, user)) reach->limit(*most);
  reach->placed(node.placed_us);
  if (node.owner == user) reach->own();
  if (node.kind == NodeKind::kLink) return;
  reach->add(people.access_of(node.id, user));
  for (const GroupAccess& group : people.access_by_groups(node.id, user))
    reach->add(group.entry, group.member_us);
}

Reach Catalogue::reach_of(FileId folder, std::string_view user) {
  std::vector<Node> way;  // The deepest first.
  Reach reach;
  for (FileId at = folder; at != kNoFile;) {
    if (const Reach* known = reach_.find(at, user)) {
      reach = *known;
      break;
    }
    auto node = store_->node(at);
    if (!node) break;
    at = node->parent;
    way.push_back(*std::move(node));
  }
  for (auto node = way.rbegin(); node != way.rend(); ++node) {
    add_own(*node, user, &reach);
    reach_.add(node->id, user, reach);
  }
  return reach;
}

Catalogue::Standing Catalogue::standing(const Node& node, std::string_view user) {
  if (node.owner == user || is_administrator(user)) return {.right = Right::kOwn};
  Standing standing;
  if (store_->cluster.lists_in_tree) {
    Reach reach = node.parent == kNoFile ? Reach() : reach_of(node.parent, user);
    add_own(node, user, &reach);
    standing.right = reach.right();
    if (node.kind == NodeKind::kLink && standing.right != Right::kOwn) standing.right = Right::kNone;
    if (standing.right == Right::kRead) standing.past_from_us = reach.since_us();
  } else {
    standing.right = store_->people().access(node.id, user);
  }
  check_store();
  // What is made in the root belongs to its makers; so anybody may begin.
  if (node.id == kRootFolder) standing.right = std::max(standing.right, Right::kWrite);
  return standing;
}

Catalogue::Standing Catalogue::standing_in(FileId folder, std::string_view user) {
  if (is_administrator(user)) return {.right = Right::kOwn};
  if (!store_->cluster.lists_in_tree) return {};
  Reach reach = reach_of(folder, user);
  if (store_->people().has_limits()) reach.old = {};
  Standing standing{.right = reach.right()};
  // Never all of the past: of a file that came here from elsewhere, only its own capability says how much.
  if (standing.right == Right::kRead) standing.past_from_us = std::max(reach.since_us(), kAlways);
  check_store();
  return standing;
}

std::optional<std::pair<FileId, size_t>> Catalogue::readable_tree(std::string_view path,
                                                                  std::string_view user) {
  const auto names = split_path(path);
  if (!names || names->empty() || join_path(*names) != path) return std::nullopt;
  const Walk walk = answered(walk_folders(*names));
  if (walk.names + 1 < names->size()) return std::nullopt;
  // Rights only grow on the way down.
  std::optional<std::pair<FileId, size_t>> tree;
  size_t size = path.rfind('/');
  for (FileId at = walk.folder; at != kNoFile && standing_in(at, user).right >= Right::kRead;
       at = folder_above(at)) {
    tree = {at, size};
    if (size > 0) size = path.rfind('/', size - 1);
  }
  return tree;
}

Status Catalogue::check_right(const Node& node, std::string_view path, std::string_view user, Right wanted) {
  if (right_of(node, user) >= wanted) return {};
  std::string shown = printable(path);
  std::string text = fmt::format("{}: {} {}; ", shown, user, doing(wanted, node.kind));
  if (node.owner.empty()) {
    text += "it belongs to the administrators";
  } else if (wanted == Right::kOwn) {
    text += "ask " + node.owner + ", whose it is";
  } else {
    text += fmt::format("it belongs to {}: REQUESTACCESS -{} {} asks for it", node.owner,
                        wanted == Right::kRead ? "R" : "W", shown);
  }
  return fail(Code::kDenied, std::move(text));
}

Status Catalogue::check_right(FileId folder, std::string_view user, Right wanted) {
  auto node = store_->node(folder);
  if (!node) return fail(Code::kNotFound, "no such folder any more");
  if (right_of(*node, user) >= wanted) return {};
  auto path = path_of(folder);
  return check_right(*node, path ? *path : node->name, user, wanted);
}

std::vector<Catalogue::Grant> Catalogue::who_may(const Node& node) {
  std::map<std::string, Grant> all;
  std::map<std::string, Right> limits;  // Of those below where it looks.
  auto add = [&](const std::string& user, Right right, const Node& from, bool owner, int64_t since_us) {
    if (auto most = limits.find(user); since_us == 0 && most != limits.end())
      right = std::min(right, most->second);
    if (right == Right::kNone) return;
    Grant& known = all[user];
    if (right > known.right) known = {.user = user, .right = right, .from = from.id, .owner = owner};
  };
  for (std::optional<Node> at = node; at;
       at = at->parent == kNoFile ? std::nullopt : store_->node(at->parent)) {
    if (!at->owner.empty()) add(at->owner, Right::kOwn, *at, true, 0);
    if (node.kind != NodeKind::kLink) {
      for (const AccessRow& row : store_->people().access_list(at->id, "", kAccessListMax)) {
        add(row.user, row.right, *at, false, row.since_us);
      }
    }
    if (!store_->cluster.lists_in_tree) break;
    for (const AccessRow& limit : store_->people().limits(at->id)) {
      auto [known, fresh] = limits.try_emplace(limit.user, limit.right);
      if (!fresh) known->second = std::min(known->second, limit.right);
    }
  }
  check_store();
  std::vector<Grant> grants;
  for (auto& [user, grant] : all) {
    if (node.kind != NodeKind::kLink || grant.right == Right::kOwn) grants.push_back(std::move(grant));
  }
  std::ranges::sort(grants, [](const Grant& one, const Grant& other) {
    return one.right != other.right ? one.right > other.right : one.user < other.user;
  });
  return grants;
}

// ---- What is taken from somebody ------------------------------------------------------------

void Catalogue::rights_changed(const Change& change) {
  reach_.clear();
  last_grant_ = change.index;
}

// Capabilities from before this command count no more, whatever they are of.
void Catalogue::take_from(const std::string& user, Change& change) {
  if (is_group(user)) {
    for (const std::string& member : store_->people().members(user.substr(1))) take_from(member, change);
    return;
  }
  const auto row = store_->people().user(user);
  if (!row || row->taken_index == change.index) return;
  store_->people().set_taken_index(user, change.index);
  change.outcome.add_taken_from(user);
}

// Everybody to whom the folders above give something that they may lack in `going_to`.
Catalogue::Rights Catalogue::rights_from_above(const Node& node, FileId going_to, Change& change) {
  Rights rights;
  std::vector<FileId> before, after;
  // Without limits, rights only grow on the way down: whatever stands above the new place counts there.
  if (!store_->people().has_limits()) {
    after.push_back(node.id);
    for (FileId at = going_to; at != kNoFile; at = folder_above(at)) after.push_back(at);
  }
  const std::set<FileId> stay(after.begin(), after.end());
  for (FileId at = node.parent; at != kNoFile && !stay.contains(at);) {
    const auto folder = store_->node(at);
    if (!folder) break;
    if (!folder->owner.empty()) rights[folder->owner];
    before.push_back(std::exchange(at, folder->parent));
  }
  if (!change.losers) change.losers.emplace(&store_->people());
  for (const std::string& user : change.losers->between(before, after)) rights[user];
  for (auto& [user, right] : rights) right = right_of(node, user);
  return rights;
}

// `node` came from another folder. `before`: rights_from_above() there.
void Catalogue::came_into_folder(const Node& node, const Rights& before, Change& change) {
  if (node.kind == NodeKind::kFolder) rights_changed(change);
  for (const auto& [user, right] : before) {
    if (right_of(node, user) >= right) continue;
    take_from(user, change);
    change.losers->note_lost(user);
  }
}

// ---- Commands ---------------------------------------------------------------------------

void Catalogue::follow_tree(const wire::FollowTree& command, Change& change) {
  if (std::exchange(store_->cluster.lists_in_tree, true)) return;
  auto all = [](FileId) { return true; };
  // Storage servers are told, so that a catalogue that is rebuilt has no entries that a folder took back
  // since.
  take_over_lists(*store_, command.with_deleted(), all, [&](const Node& there) {
    Node node = there;
    node.meta_version = change.index;
    store_->update_node(there, node);
    queue_name(node, change);
  });
  rights_changed(change);
}

void Catalogue::set_access(const wire::SetAccess& command, Change& change) {
  auto found = place(command.path(), false);
  if (!found) return change.refuse(found.error());
  if (!found->there)
    return change.refuse(Code::kNotFound, printable(command.path()) + ": no such file or folder");
  const Node& there = *found->there;
  if (auto may = check_right(there, command.path(), change.user, Right::kOwn); !may)
    return change.refuse(may.error());
  if (there.kind == NodeKind::kLink)
    return change.refuse(Code::kInvalid, printable(command.path()) + ": is a link; name what it leads to");
  auto& people = store_->people();
  auto shown = printable(command.user());
  if (command.user() == there.owner)
    return change.refuse(Code::kInvalid, shown + " is the owner, and may always");
  const AccessRow before = people.access_of(there.id, command.user());
  Right after = static_cast<Right>(command.right());
  if (after == Right::kNone && before.right == Right::kNone)
    return change.refuse(Code::kNotFound, why_no_entry(there, command));
  if (after != Right::kNone && is_group(command.user())) {
    if (!people.has_group(command.user().substr(1))) {
      return change.refuse(Code::kNotFound, shown + ": no such group; GROUPS shows them");
    }
  } else if (after != Right::kNone && !people.user(command.user())) {
    return change.refuse(Code::kNotFound, shown + ": no such user; LIST shows them");
  }
  if (auto stays = after == Right::kNone ? Status() : check_not_leaving(command.user()); !stays)
    return change.refuse(stays.error());
  if (after > Right::kWrite) return change.refuse(Code::kInvalid, "access is to read or to write");
  change.outcome.set_object_id(number(there.id));
  change.outcome.set_kind(static_cast<wire::NodeKind>(there.kind));
  change.outcome.set_access_generation(there.access_generation);
  // Given again, an entry counts for what limits kept from it.
  const bool lifts = store_->cluster.lists_in_tree && before.since_us == 0 &&
                     there.kind == NodeKind::kFolder && people.has_limits();
  if (before.right == after && !lifts) return;
  uint32_t most = there.kind == NodeKind::kFolder ? kFolderListMax : kAccessListMax;
  if (before.right == Right::kNone && people.access_list(there.id, "", most).size() >= most) {
    return change.refuse(Code::kOutOfRange,
                         fmt::format("{}: its list has {} users already, the most there can be",
                                     printable(command.path()), most));
  }
  change_access(there, command.user(), after, change);
}

// What there is to take back may stand in a folder's list.
std::string Catalogue::why_no_entry(const Node& node, const wire::SetAccess& command) {
  const std::string shown = printable(command.path());
  std::vector<std::string> names{command.user()};
  for (const AccessRow& group : store_->people().groups_of(command.user())) names.push_back(group.user);
  for (const Grant& grant : who_may(node)) {
    if (std::ranges::find(names, grant.user) == names.end()) continue;
    const std::string from = printable(path_of(grant.from).value_or(""));
    if (grant.user != command.user()) {
      return fmt::format(
          "{}: {} has access as one of {}, by the list of {}; REMACCESS {} {}, or REMGROUP {} {}, takes it "
          "away",
          shown, printable(command.user()), grant.user, from, from, grant.user, grant.user,
          printable(command.user()));
    }
    if (grant.owner) return fmt::format("{}: {} owns {}, and all that is in it", shown, grant.user, from);
    return fmt::format(
        "{}: {} has access by the list of {}; REMACCESS {} {} takes it away for all that is in it", shown,
        grant.user, from, from, grant.user);
  }
  return fmt::format("{}: {} has no access", shown, printable(command.user()));
}

// Whoever is left with less than before loses the capabilities given out so far.
void Catalogue::change_access(const Node& there, const std::string& user, Right after, Change& change) {
  auto& people = store_->people();
  const AccessRow before = people.access_of(there.id, user);
  const bool in_tree = store_->cluster.lists_in_tree;
  if (after == Right::kNone) {
    people.erase_access(there.id, user);
  } else {
    AccessRow row{.user = user, .right = after};
    if (in_tree)
      row.since_us = before.right == Right::kNone ? change.clock_us : std::max(before.since_us, kAlways);
    people.put_access(there.id, row);
  }
  rights_changed(change);
  if (auto asked = people.request_of(there.id, user); asked && asked->right <= after)
    people.erase_request(asked->id);
  Node node = there;
  node.meta_version = change.index;
  if (after < before.right) ++node.access_generation;
  store_->update_node(there, node);
  queue_name(node, change);
  change.outcome.set_access_generation(node.access_generation);
  change.outcome.set_count(after < before.right ? 1 : 0);
  if (auto* pair = this->pair(node.pair)) change.outcome.set_pair(pair->name);
  const bool anywhere = there.kind == NodeKind::kFolder || is_group(user);
  if (in_tree && anywhere && after < before.right) take_from(user, change);
}

void Catalogue::change_owner(const Node& there, const std::string& owner, Change& change) {
  if (there.state == NodeState::kUndeleting) {
    store_->people().give(there.id, there.owner, owner);  // It may stay deleted.
  } else {
    store_->people().give_requests(there.id, there.owner, owner);
  }
  store_->people().erase_access(there.id, owner);
  Node node = there;
  node.owner = owner;
  node.meta_version = change.index;
  ++node.access_generation;
  store_->update_node(there, node);
  queue_name(node, change);
}

void Catalogue::set_owner(const wire::SetOwner& command, Change& change) {
  auto& people = store_->people();
  const std::string to = printable(command.owner());
  if (!people.user(command.owner()))
    return change.refuse(Code::kNotFound, to + ": no such user; LIST shows them");
  if (auto stays = check_not_leaving(command.owner()); !stays) return change.refuse(stays.error());
  std::vector<Node> nodes;
  const FileId top{command.top()};
  if (command.objects().empty()) {
    auto found = place(top == kNoFile ? command.path() : path_of(top).value_or(command.path()), false);
    if (!found) return change.refuse(found.error());
    if (!found->there || (command.has_top() && found->there->id != top))
      return change.refuse(no_such(command.path()));
    if (found->there->id == kRootFolder)
      return change.refuse(Code::kInvalid, "the root belongs to the administrators, for good");
    if (auto may = check_right(*found->there, command.path(), change.user, Right::kOwn); !may)
      return change.refuse(may.error());
    nodes.push_back(*std::move(found->there));
  }
  for (uint64_t id : command.objects()) {
    auto node = store_->node(FileId{id});
    if (!node || (command.has_top() && node->id != top && !is_under(node->parent, top))) continue;
    if (node->owner == command.from() && right_of(*node, change.user) == Right::kOwn)
      nodes.push_back(*std::move(node));
  }
  std::set<std::string> before;
  for (const Node& there : nodes) {
    change.outcome.set_object_id(number(there.id));
    change.outcome.set_kind(static_cast<wire::NodeKind>(there.kind));
    if (there.owner == command.owner()) continue;
    before.insert(there.owner);
    change_owner(there, command.owner(), change);
    change.outcome.set_count(change.outcome.count() + 1);
  }
  rights_changed(change);
  for (const std::string& owner : before) take_from(owner, change);
}

void Catalogue::ask_access(const wire::AskAccess& command, Change& change) {
  auto found = place(command.path(), true);
  if (!found) return change.refuse(found.error());
  if (!found->there)
    return change.refuse(Code::kNotFound, printable(command.path()) + ": no such file or folder");
  Right wanted = static_cast<Right>(command.right());
  if (wanted != Right::kRead && wanted != Right::kWrite)
    return change.refuse(Code::kInvalid, "access is to read or to write");
  const Node& there = *found->there;
  if (right_of(there, change.user) >= wanted) {
    return change.refuse(
        Code::kExists, fmt::format("{}: {} has that access already", printable(command.path()), change.user));
  }
  if (there.owner.empty())
    return change.refuse(Code::kDenied, printable(command.path()) + ": belongs to the administrators");
  auto& people = store_->people();
  auto before = people.request_of(there.id, change.user);
  if (!before && people.count_requests_of(change.user, kRequestsOfUserMax) >= kRequestsOfUserMax) {
    return change.refuse(Code::kConflict, fmt::format("{} requests of {} wait for an answer already",
                                                      kRequestsOfUserMax, change.user));
  }
  // The owner approves by a number, and may have seen the request before.
  if (before && before->right != wanted && command.numbers_anew())
    people.erase_request(std::exchange(before, {})->id);
  uint64_t id = people.put_request({.id = before ? before->id : 0,
                                    .object = there.id,
                                    .user = change.user,
                                    .owner = there.owner,
                                    .right = wanted,
                                    .time_us = change.now_us});
  change.outcome.set_object_id(number(there.id));
  change.outcome.set_count(id);
}

void Catalogue::answer_access(const wire::AnswerAccess& command, Change& change) {
  auto& people = store_->people();
  auto asked = people.request(command.id());
  auto there = asked ? store_->node(asked->object) : std::nullopt;
  // Of what is not one's own nothing is told, not even that it is there.
  if (!there || right_of(*there, change.user) < Right::kOwn) {
    return change.refuse(
        Code::kNotFound,
        fmt::format("{}: no such request for you to answer; VIEWREQUESTS shows them", command.id()));
  }
  if (auto stays = command.approve() ? check_not_leaving(asked->user) : Status(); !stays)
    return change.refuse(stays.error());
  people.erase_request(asked->id);
  change.outcome.set_object_id(number(there->id));
  change.outcome.set_user(asked->user);
  if (!command.approve()) return;
  Right before = people.access(there->id, asked->user);
  if (asked->right > before) change_access(*there, asked->user, asked->right, change);
}

// Before lists counted for all that is in a folder, what was made in one got a copy.
void Catalogue::inherit(FileId folder, const Node& made, const Change& change) {
  if (folder == kTrashFolder || store_->cluster.lists_in_tree) return;
  auto& people = store_->people();
  uint64_t entries = people.copy_access(folder, made.id, made.owner);
  auto from = folder == kRootFolder ? std::nullopt : store_->node(folder);
  if (from && !from->owner.empty() && from->owner != made.owner) {
    people.put_access(made.id, {.user = from->owner, .right = Right::kWrite});
    ++entries;
  }
  // A list that does not fit beside every version comes as a record of its own.
  if (entries > kNameRecordListMax && made.kind == NodeKind::kFile) queue_name(made, change);
}

}  // namespace understudy
