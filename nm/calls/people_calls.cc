#include "nm/calls/people_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/server_calls.h"
#include "nm/calls/answers.h"
#include "nm/calls/queue_pace.h"
#include "nm/calls/trees.h"

namespace understudy {
namespace {

constexpr size_t kGivenAtOnce = 500;
constexpr int kWalksMax = 8;

Result<wire::ChangeReply> change_reply(const Result<wire::CommandOutcome>& outcome, std::string path) {
  if (!outcome) return std::unexpected(outcome.error());
  wire::ChangeReply reply;
  reply.set_object_id(outcome->object_id());
  reply.set_raft_index(outcome->raft_index());
  reply.set_count(outcome->count());
  reply.set_path(std::move(path));
  return reply;
}

// Whether something of `top`'s owner may have been moved behind a walk that began at that index.
bool slipped_past(Catalogue* catalogue, const Node& top, uint64_t index, uint64_t objects_made) {
  const auto counts = [&](const RecentMoves::Move& move) {
    const auto node = catalogue->node(move.node);
    const bool is_new = (number(move.node) & kObjectCountMask) >= objects_made;
    return node && !is_new && (node->kind == NodeKind::kFolder || node->owner == top.owner) && catalogue->is_under(node->parent, top.id);
  };
  const RecentMoves& moves = catalogue->recent_moves();
  return !moves.has_all_behind(index) || std::ranges::any_of(moves.behind(index), counts);
}

}  // namespace

Task<Result<wire::CommandOutcome>> PeopleCalls::change(wire::Command command, wire::RequestNumber request, std::string user) {
  *command.mutable_request() = request;
  command.set_user(user);
  auto outcome = co_await proposer_->propose(std::move(command));
  failover_->wake_workers();
  co_return outcome;
}

Task<Result<wire::ChangeReply>> PeopleCalls::add_user(wire::AddUserRequest request, std::string user) {
  // What is refused anyway costs no hash.
  CO_RETURN_IF_ERROR(check_user_name(request.name()));
  if (!catalogue_->is_administrator(user)) co_return fail(Code::kDenied, user + " may not add users; an administrator may");
  auto hash = co_await sessions_->hash(request.password());
  if (!hash) co_return std::unexpected(hash.error());
  wire::Command command;
  auto* added = command.mutable_add_user();
  added->set_name(request.name());
  added->set_administrator(request.administrator());
  added->set_same_person(proposer_->all_know(kLevelOfSamePersons));
  *added->mutable_password() = *std::move(hash);
  auto outcome = co_await change(std::move(command), request.request(), user);
  co_return change_reply(outcome, "");
}

Task<Result<wire::ChangeReply>> PeopleCalls::set_password(wire::SetPasswordRequest request, std::string user, LoginFrom from) {
  if (user != request.user() && !catalogue_->is_administrator(user)) {
    co_return fail(Code::kDenied, user + " may not set another's password; an administrator may");
  }
  const auto before = catalogue_->user(request.user());
  if (!before) co_return fail(Code::kNotFound, request.user() + ": no such user; LIST shows them");
  if (user == request.user()) CO_RETURN_IF_ERROR(co_await sessions_->check_password(user, request.old_password(), std::move(from)));
  auto hash = co_await sessions_->hash(request.password());
  if (!hash) co_return std::unexpected(hash.error());
  wire::Command command;
  command.mutable_set_password()->set_name(request.user());
  *command.mutable_set_password()->mutable_password() = *std::move(hash);
  // The old password that was checked may have been taken away since.
  if (user == request.user() && proposer_->all_know(kLevelOfCheckedPasswords)) command.mutable_set_password()->set_of_generation(before->generation);
  CO_ASSIGN_OR_RETURN(auto outcome, co_await change(std::move(command), request.request(), user));
  co_return co_await password_changed(std::move(outcome));
}

Task<Result<wire::ChangeReply>> PeopleCalls::password_changed(wire::CommandOutcome outcome) {
  TaskGroup remembering(env_.executor);
  remembering.spawn(marks_->tell_all());
  auto reply = co_await session_over(std::move(outcome), 0);
  co_await remembering.join();
  co_return reply;
}

// First nobody is that user any more; then what was theirs goes, some of it at a time; then the name. Cut short, it is
// done again.
Task<Result<wire::ChangeReply>> PeopleCalls::remove_user(wire::RemoveUserRequest request, std::string user, Progress progress) {
  if (auto may = catalogue_->check_removal(request.name(), request.give_to(), user); !may) {
    if (may.error().code != Code::kNotFound) co_return std::unexpected(may.error());
    co_return co_await end_removal(std::move(request), user, 0);  // A repeat of one that is done has its answer there.
  }
  auto owns = find_held(&Catalogue::owned_by, request.name(), /*first_only=*/request.give_to().empty(), progress);
  auto owned = co_await owns;
  if (!owned.empty() && request.give_to().empty()) {
    auto path = catalogue_->path_of(FileId{owned.front()});
    co_return fail(Code::kConflict, request.name() + " owns " + (path ? printable(*path) : "deleted files that can come back") +
                                        "; say whose it is to be: DELUSER " + request.name() + " --give-to USER");
  }
  wire::Command locked;
  locked.set_user(user);
  locked.mutable_set_password()->set_name(request.name());
  locked.mutable_set_password()->mutable_password()->set_leaving(proposer_->all_know(kLevelOfWholeRemovals));
  auto lock = co_await proposer_->propose(std::move(locked));
  if (!lock) co_return std::unexpected(lock.error());
  CO_ASSIGN_OR_RETURN(const auto ended, co_await session_over(*std::move(lock), 0));
  uint64_t count = 0;
  // What was under way when the name was locked may still have made something.
  for (int pass = 0; pass < 2; ++pass) {
    for (auto look : {&Catalogue::owned_by, &Catalogue::accessible_to}) {
      auto looking = find_held(look, request.name(), false, progress);
      auto held = co_await looking;
      if (look == &Catalogue::owned_by) count += held.size();
      for (size_t at = 0; at < held.size(); at += kGivenAtOnce) {
        wire::Command step;
        step.set_user(user);
        auto* given = step.mutable_remove_user();
        given->set_name(request.name());
        given->set_give_to(request.give_to());
        given->set_with_removed_folders(proposer_->all_know(kLevelOfWholeRemovals));
        for (size_t i = at; i < std::min(held.size(), at + kGivenAtOnce); ++i) given->add_objects(held[i]);
        auto done = co_await proposer_->propose(std::move(step));
        if (!done) co_return std::unexpected(done.error());
        failover_->wake_workers();
        progress.made(env_);
      }
    }
  }
  auto reply = co_await end_removal(std::move(request), user, count);
  if (reply) reply->set_text(ended.text());
  co_return reply;
}

Task<Result<wire::ChangeReply>> PeopleCalls::end_removal(wire::RemoveUserRequest request, std::string user, uint64_t count) {
  wire::Command last;
  last.mutable_remove_user()->set_name(request.name());
  last.mutable_remove_user()->set_give_to(request.give_to());
  auto outcome = co_await change(std::move(last), request.request(), user);
  if (outcome) outcome->set_count(count);
  if (outcome) co_await marks_->tell_all();
  co_return change_reply(outcome, "");
}

Task<std::vector<uint64_t>> PeopleCalls::find_held(Look look, std::string user, bool first_only, Progress progress) {
  std::vector<uint64_t> found;
  std::optional<int64_t> after = INT64_MIN;
  while (after && !(first_only && !found.empty())) {
    auto held = (catalogue_->*look)(user, *after);
    found.insert(found.end(), held.objects.begin(), held.objects.end());
    after = held.next_after;
    progress.made(env_);
    auto others = yield_now(env_);
    co_await others;
  }
  co_return found;
}

wire::ListUsersReply PeopleCalls::list_users(const wire::ListUsersRequest& request) {
  uint32_t limit = page_size(request.limit());
  wire::ListUsersReply reply;
  for (const UserRow& row : catalogue_->users(request.after(), limit)) {
    auto* entry = reply.add_users();
    entry->set_name(row.name);
    entry->set_administrator(row.administrator);
    entry->set_created_us(row.created_us);
    entry->set_removed(row.removed);
    entry->set_leaving(row.leaving());
  }
  reply.set_more(static_cast<uint32_t>(reply.users_size()) == limit);
  return reply;
}

Task<Result<wire::ChangeReply>> PeopleCalls::set_access(wire::SetAccessRequest request, std::string user) {
  wire::Command command;
  command.mutable_set_access()->set_path(request.path());
  command.mutable_set_access()->set_user(request.user());
  command.mutable_set_access()->set_right(request.right());
  auto outcome = co_await change(std::move(command), request.request(), user);
  if (!outcome) co_return std::unexpected(outcome.error());
  if (outcome->count() > 0 && outcome->kind() == wire::KIND_FILE) {
    CO_RETURN_IF_ERROR(co_await taken_.end_at_file(*outcome, request.user()));
  }
  CO_RETURN_IF_ERROR(co_await taken_.end(*outcome, {}));
  auto reply = change_reply(outcome, request.path());
  reply->set_text(what_else_gives(FileId{outcome->object_id()}, request, outcome->count() > 0));
  co_return reply;
}

// What a list does not say the one of a folder above may.
std::string PeopleCalls::what_else_gives(FileId object, const wire::SetAccessRequest& request, bool took_some) {
  auto node = catalogue_->node(object);
  if (!node) return {};
  for (const auto& grant : catalogue_->who_may(*node)) {
    if (grant.user != request.user() || grant.right <= static_cast<Right>(request.right()) || grant.from == object) continue;
    const std::string folder = printable(catalogue_->path_of(grant.from).value_or(""));
    return fmt::format("{} may {} it all the same, by {}", grant.user, grant.right == Right::kRead ? "read" : "write",
                       grant.owner ? "owning " + folder : "the list of " + folder);
  }
  const auto left = static_cast<Right>(request.right());
  // Groups stand in lists by their own names.
  if (!request.user().starts_with('@')) {
    if (catalogue_->is_administrator(request.user())) return request.user() + " has access all the same, as an administrator";
    // That everybody may make names at the top opens nothing below it.
    if (object != kRootFolder && catalogue_->right_of(*node, request.user()) > left) return request.user() + " has access all the same, by a group";
  }
  const bool took = left == Right::kNone || took_some;
  return took && node->kind == NodeKind::kFolder ? what_stays_open(object, request.user(), left) : "";
}

// What somebody has made in a shared folder stays theirs. Nobody is to wait for a walk through a large tree.
std::string PeopleCalls::what_stays_open(FileId folder, const std::string& who, Right left) {
  constexpr uint32_t kLookedAt = 1000;
  const bool group = who.starts_with('@');
  std::set<std::string> users{who};
  for (const GroupRow& row : group ? catalogue_->groups() : std::vector<GroupRow>()) {
    if (row.name == who.substr(1)) users = {row.members.begin(), row.members.end()};
  }
  if (const auto top = catalogue_->node(folder); top && group)
    std::erase_if(users, [&](const std::string& user) { return catalogue_->right_of(*top, user) == Right::kOwn; });
  TreePieces tree(catalogue_, folder);
  for (const auto& [node, path_size] : tree.next(kLookedAt)) {
    const bool owns = users.contains(node.owner);
    if (!owns && (group || node.kind == NodeKind::kLink || catalogue_->right_of(node, who) <= left)) continue;
    const std::string path = printable(catalogue_->path_of(node.id).value_or(""));
    if (owns) return fmt::format("{} still owns {}, and perhaps more in there; GIVE changes that", node.owner, path);
    return fmt::format("{} still has access to {}, and perhaps to more in there; INFO says why", who, path);
  }
  if (!tree.more()) return "";
  return group ? "what its members own in there stays open to them" : fmt::format("what {} owns in there, or was given access to separately, stays open", who);
}

Task<Result<wire::ChangeReply>> PeopleCalls::set_owner(wire::SetOwnerRequest request, std::string user, Progress progress) {
  std::optional<OwnChanges::Change> gives(std::in_place, &giving_, user, request.path());
  co_await gives->turn(progress);
  auto there = catalogue_->find(request.path());
  const bool of_tree = request.recursive() && there && there->kind == NodeKind::kFolder && there->id != kRootFolder;
  uint64_t count = 0;
  // The folder itself comes last: its owner tells whose the rest was, if this is cut short and done again.
  if (of_tree && there->owner != request.owner()) {
    CO_RETURN_IF_ERROR(catalogue_->check_right(*there, request.path(), user, Right::kOwn));
    for (int walks = 1;; ++walks) {
      const uint64_t index = catalogue_->applied_index(), objects_made = catalogue_->objects_made();
      auto giving = give_all_in(there->id, there->owner, request.owner(), user, progress);
      CO_ASSIGN_OR_RETURN(const uint64_t given, co_await giving);
      count += given;
      if (!slipped_past(catalogue_, *there, index, objects_made)) break;
      if (walks == kWalksMax) co_return fail(Code::kConflict, printable(request.path()) + ": only a part was given, because names in it are being moved; repeat it");
    }
  }
  wire::Command command;
  command.mutable_set_owner()->set_path(request.path());
  command.mutable_set_owner()->set_owner(request.owner());
  if (request.recursive() && proposer_->all_know(kLevelOfSameNodes)) command.mutable_set_owner()->set_top(there ? number(there->id) : 0);
  CO_ASSIGN_OR_RETURN(auto outcome, co_await change(std::move(command), request.request(), user));
  count += outcome.count();
  gives.reset();
  const bool was_theirs = of_tree && there->owner == request.owner() && !outcome.repeat();
  auto reply = co_await less_than_before(std::move(outcome));
  if (was_theirs && reply.text().empty()) reply.set_text("it had that owner already, so nothing in it was given");
  if (there && there->kind == NodeKind::kLink && reply.text().empty()) reply.set_text("it is a link, and what it leads to was not given");
  reply.set_count(count);
  reply.set_path(request.path());
  co_return reply;
}

Task<wire::ChangeReply> PeopleCalls::less_than_before(wire::CommandOutcome outcome) {
  wire::ChangeReply reply;
  reply.set_object_id(outcome.object_id());
  reply.set_raft_index(outcome.raft_index());
  auto told = co_await taken_.end_in_row(std::move(outcome));
  if (!told) reply.set_text(told.error().message);
  co_return reply;
}

// Some hundred names at a time, so that nobody waits.
Task<Result<uint64_t>> PeopleCalls::give_all_in(FileId top, std::string from, std::string to, std::string user, Progress progress) {
  uint64_t count = 0;
  bool telling = true;  // A pair that is away is waited for once. The command for the folder itself tells everybody again.
  for (TreePieces tree(catalogue_, top); tree.more(); progress.made(env_)) {
    wire::Command command;
    command.set_user(user);
    auto* step = command.mutable_set_owner();
    step->set_owner(to);
    step->set_from(from);
    if (proposer_->all_know(kLevelOfSameNodes)) step->set_top(number(top));
    for (const auto& found : tree.next(kGivenAtOnce)) {
      if (found.node.owner == from) step->add_objects(number(found.node.id));
    }
    if (step->objects().empty()) {
      auto others = yield_now(env_);
      co_await others;
      continue;
    }
    CO_ASSIGN_OR_RETURN(auto outcome, co_await proposer_->propose(std::move(command)));
    count += outcome.count();
    failover_->wake_workers();
    const uint64_t given = outcome.count();
    if (telling) telling = (co_await taken_.end(std::move(outcome), {})).has_value();
    co_await let_queues_shrink(env_, catalogue_, given);
  }
  co_return count;
}

Task<Result<wire::ChangeReply>> PeopleCalls::set_group(wire::SetGroupRequest request, std::string user) {
  wire::Command command;
  auto* group = command.mutable_set_group();
  group->set_group(request.group());
  *group->mutable_add() = request.add();
  *group->mutable_remove() = request.remove();
  group->set_drop(request.drop());
  group->set_tells_servers(request.drop() && proposer_->all_know(kLevelOfToldGroupEnds));
  CO_ASSIGN_OR_RETURN(auto outcome, co_await change(std::move(command), request.request(), user));
  const uint64_t count = outcome.count();
  TaskGroup remembering(env_.executor);
  if (request.drop() || request.remove_size() > 0) remembering.spawn(marks_->tell_all());
  auto reply = co_await less_than_before(std::move(outcome));
  reply.set_count(count);
  co_await remembering.join();
  co_return reply;
}

wire::ListGroupsReply PeopleCalls::list_groups(const wire::ListGroupsRequest&) {
  wire::ListGroupsReply reply;
  for (GroupRow& row : catalogue_->groups()) {
    auto* group = reply.add_groups();
    group->set_name(std::move(row.name));
    for (std::string& member : row.members) group->add_members(std::move(member));
  }
  return reply;
}

Task<Result<wire::ChangeReply>> PeopleCalls::session_over(wire::CommandOutcome ended, uint64_t session) {
  wire::ChangeReply reply;
  reply.set_raft_index(ended.raft_index());
  TakenAccess::Sentences sentences;
  sentences.all = session == 0;
  sentences.session = session;
  auto telling = taken_.end(std::move(ended), sentences);
  auto told = co_await telling;
  if (!told) reply.set_text(told.error().message);
  co_return reply;
}

Task<Result<wire::ChangeReply>> PeopleCalls::request_access(wire::RequestAccessRequest request, std::string user) {
  wire::Command command;
  command.mutable_ask_access()->set_path(request.path());
  command.mutable_ask_access()->set_right(request.right());
  command.mutable_ask_access()->set_numbers_anew(proposer_->all_know(kLevelOfRequestsAnew));
  auto outcome = co_await change(std::move(command), request.request(), user);
  co_return change_reply(outcome, request.path());
}

wire::ListRequestsReply PeopleCalls::list_requests(const wire::ListRequestsRequest& request, const std::string& user) {
  uint32_t limit = page_size(request.limit());
  wire::ListRequestsReply reply;
  const std::string of = catalogue_->is_administrator(user) ? "" : user;
  uint64_t after = request.after();
  // The client goes on behind the last one that it got, so no page may be empty but the last.
  do {
    const auto rows = catalogue_->access_requests(of, after, limit);
    for (const AccessRequestRow& row : rows) {
      after = row.id;
      auto path = catalogue_->path_of(row.object);
      if (!path) continue;  // On its way out, with the folder that it was in.
      auto* entry = reply.add_requests();
      entry->set_id(row.id);
      entry->set_object_id(number(row.object));
      entry->set_path(*std::move(path));
      entry->set_user(row.user);
      entry->set_right(static_cast<wire::Right>(row.right));
      entry->set_time_us(row.time_us);
      entry->set_own(row.user == user);
    }
    reply.set_more(rows.size() == limit);
  } while (reply.more() && reply.requests().empty());
  return reply;
}

Task<Result<wire::ChangeReply>> PeopleCalls::answer_request(wire::AnswerRequestRequest request, std::string user) {
  wire::Command command;
  command.mutable_answer_access()->set_id(request.id());
  command.mutable_answer_access()->set_approve(request.approve());
  auto outcome = co_await change(std::move(command), request.request(), user);
  std::string path;
  if (outcome) path = catalogue_->path_of(FileId{outcome->object_id()}).value_or("");
  co_return change_reply(outcome, std::move(path));
}

}  // namespace understudy
