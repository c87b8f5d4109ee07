// Many changes of names in one call: one command for all, one call to each acting primary whose files are
// removed, and one command that ends the removals. What does not go smoothly at a primary goes on by itself,
// as a REMOVE of its own does.
#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <map>
#include <set>

#include "common/wire/trees.pb.h"
#include "nm/calls/delete_files.h"
#include "nm/calls/name_commands.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/queue_pace.h"
#include "nm/calls/tree_guard.h"
#include "nm/calls/trees.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"

namespace understudy {
namespace {

constexpr int kChangesMax = 1000;

void refuse(wire::ChangeNamesReply::Change* change, const Error& error) {
  change->clear_reply();
  change->set_code(static_cast<uint32_t>(error.code));
  change->set_text(error.message);
}

Status check_tree(Catalogue* catalogue, const wire::ChangeNamesRequest& request) {
  TreeGuard guard(catalogue, request.tree());
  for (const auto& change : request.changes()) {
    if (change.has_create_folder()) RETURN_IF_ERROR(guard.check_above(change.create_folder().path()));
    if (change.has_create_link()) RETURN_IF_ERROR(guard.check_above(change.create_link().path()));
    if (change.has_set_attributes()) RETURN_IF_ERROR(guard.check(change.set_attributes().path()));
    if (change.has_remove()) RETURN_IF_ERROR(guard.check_above(change.remove().path()));
    if (change.has_move()) RETURN_IF_ERROR(guard.check_above(change.move().from()));
    if (change.has_move()) RETURN_IF_ERROR(guard.check(change.move().to()));
  }
  return {};
}

}  // namespace

// A file's, behind its intent.
struct NamespaceCalls::Removal {
  Removal(AtWork* removing, wire::CommandOutcome outcome, wire::ChangeNamesReply::Change* into)
      : begun(std::move(outcome)), told(into), busy(removing, begun.object_id()) {}
  const wire::CommandOutcome begun;
  wire::ChangeNamesReply::Change* told;
  AtWork::Busy busy;
  bool ended = false;
};

Task<Result<wire::ChangeNamesReply>> NamespaceCalls::change_names(wire::ChangeNamesRequest request,
                                                                  std::string user, Progress progress) {
  if (request.changes_size() > kChangesMax)
    co_return fail(Code::kInvalid, fmt::format("at most {} names are changed at once", kChangesMax));
  CO_RETURN_IF_ERROR(check_tree(catalogue_, request));
  std::list<OwnChanges::Change> leave;
  for (const auto& change : request.changes()) {
    if (change.has_remove()) leave.emplace_back(&leaving_, user, change.remove().path());
    if (change.has_move()) leave.emplace_back(&leaving_, user, change.move().from());
  }
  wire::Command together;
  *together.mutable_request() = request.request();
  together.set_user(user);
  for (const auto& change : request.changes()) {
    wire::Command command;
    if (change.has_create_folder()) {
      co_await make_way(change.create_folder(), user);
      command = command_of(change.create_folder(), user, *proposer_);
    } else if (change.has_create_link()) {
      co_await make_way(change.create_link().path(), user);
      command = command_of(change.create_link(), user);
    } else if (change.has_set_attributes()) {
      command = command_of(change.set_attributes());
      // A link may lead to the tree.
      const FileId top{request.tree().id()};
      if (top != kNoFile && top != kRootFolder && change.set_attributes().path() == request.tree().path())
        command.mutable_set_attributes()->set_path(catalogue_->path_of(top).value_or(request.tree().path()));
    } else if (change.has_move()) {
      const wire::MoveRequest& move = change.move();
      CO_RETURN_IF_ERROR(co_await check_paths_fit(env_, catalogue_, move.from(), move.to(), progress));
      co_await make_way(move, user);
      command = command_of(move, *proposer_);
    } else if (!change.has_remove() || change.remove().folder() || change.remove().unborn_id() != 0) {
      co_return fail(Code::kInvalid, "only files and links are removed many at once");
    } else if (auto found = catalogue_->find(change.remove().path());
               found && found->kind == NodeKind::kLink) {
      command.mutable_remove_link()->set_path(change.remove().path());
    } else {
      command.mutable_remove_intent()->set_path(change.remove().path());
      // A change that is on its way into the log may make that path lead out of the tree.
      if (request.tree().id() != 0 && proposer_->all_know(kLevelOfSameNodes))
        command.mutable_remove_intent()->set_only_id(found ? number(found->id) : 0);
    }
    *together.mutable_together()->add_commands() = std::move(command);
  }
  // Such a command stays, to be refused: a repeat gets the first outcomes by their places.
  std::set<int> replaced;
  for (int i = 0; i < request.changes_size(); ++i) {
    const wire::MoveRequest& move = request.changes(i).move();
    if (move.expected_id() == 0) continue;
    if (const auto found = catalogue_->find(move.from()); !found || number(found->id) == move.expected_id())
      continue;
    replaced.insert(i);
    *together.mutable_together()->mutable_commands(i) = command_of(wire::MoveRequest(), *proposer_);
  }
  const wire::Together commands = together.together();
  CO_ASSIGN_OR_RETURN(auto outcomes, co_await propose_together(std::move(together)));
  leave.clear();
  failover_->wake_workers();

  wire::ChangeNamesReply reply;
  std::list<Removal> removals;
  std::map<PairId, std::vector<Removal*>> of_pairs;
  TaskGroup ending(env_.executor);
  for (int i = 0; i < request.changes_size(); ++i) {
    wire::CommandOutcome& outcome = outcomes[static_cast<size_t>(i)];
    auto* told = reply.add_changes();
    if (outcome.code() != 0 && replaced.contains(i)) {
      refuse(told,
             {Code::kConflict, request.changes(i).move().from() + ": another file has that name by now"});
      continue;
    }
    if (outcome.code() != 0) {
      refuse(told, {code_from_number(outcome.code()), outcome.message()});
      continue;
    }
    told->mutable_reply()->set_object_id(outcome.object_id());
    told->mutable_reply()->set_raft_index(outcome.raft_index());
    told->mutable_reply()->set_count(outcome.count());
    const wire::Command& command = commands.commands(i);
    if (command.has_remove_link() || command.has_create_link()) ending.spawn(until_link_unused(outcome));
    if (command.has_move()) ending.spawn(end_access_by_old_folder(outcome, told->mutable_reply()));
    if (request.changes(i).move().only_into())
      told->mutable_reply()->set_path(catalogue_->path_of(FileId{outcome.object_id()}).value_or(""));
    if (!command.has_remove_intent()) continue;
    auto node = catalogue_->node(FileId{outcome.object_id()});
    Removal& removal = removals.emplace_back(&removing_, std::move(outcome), told);
    of_pairs[node ? node->pair : kNoPair].push_back(&removal);
  }
  for (auto& [pair, of_pair] : of_pairs) ending.spawn(remove_all(pair, of_pair, request.request(), user));
  co_await ending.join();
  const auto changed = std::ranges::count(reply.changes(), 0u, &wire::ChangeNamesReply::Change::code);
  co_await let_queues_shrink(env_, catalogue_, static_cast<uint64_t>(changed));
  co_return reply;
}

// A repeat may find that the file came back since.
bool NamespaceCalls::is_open(const Removal& removal) {
  const auto node = catalogue_->node(FileId{removal.begun.object_id()});
  return !removal.ended && node && node->state == NodeState::kDeleting && !came_back(removal.begun);
}

Task<void> NamespaceCalls::remove_all(PairId pair, std::vector<Removal*> removals,
                                      wire::RequestNumber request, std::string user) {
  const auto open = [this](const Removal* removal) { return is_open(*removal); };
  if (!co_await remove_at_once(pair, removals, request, user) && std::ranges::any_of(removals, open)) {
    // One waits for the pair in place of all.
    Removal* first = *std::ranges::find_if(removals, open);
    co_await go_on_alone(first, request, user);
    const bool is_away = !co_await remove_at_once(pair, removals, request, user) &&
                         first->told->code() == static_cast<uint32_t>(Code::kUnavailable);
    for (Removal* removal : removals) {
      if (!is_away || !open(removal)) continue;
      *removal->told = *first->told;
      removal->ended = true;
    }
  }
  TaskGroup alone(env_.executor);
  for (Removal* removal : removals) {
    if (!removal->ended) alone.spawn(go_on_alone(removal, request, user));
  }
  co_await alone.join();
}

Task<bool> NamespaceCalls::remove_at_once(PairId id, std::vector<Removal*> removals,
                                          wire::RequestNumber request, std::string user) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  if (acting == nullptr || !failover_->monitor().serving(pair->name)) co_return false;
  std::vector<Node> files;
  std::map<uint64_t, Removal*> by_id;
  for (Removal* removal : removals) {
    auto node = catalogue_->node(FileId{removal->begun.object_id()});
    if (!is_open(*removal) || node->pair != id) continue;
    by_id[number(node->id)] = removal;
    files.push_back(*std::move(node));
  }
  if (files.empty()) co_return false;
  auto deleting = delete_files_at(env_, catalogue_, proposer_, links_, acting->name, std::move(files),
                                  {.epoch = pair->epoch, .user = user, .request = request});
  const auto removed = co_await deleting;
  wire::Command done;
  done.set_user(user);
  for (const wire::RemovedFile& file : removed) *done.mutable_remove_done()->add_files() = file;
  if (removed.empty() || !co_await proposer_->propose(std::move(done))) co_return false;
  for (const wire::RemovedFile& file : removed) by_id[file.object_id()]->ended = true;
  failover_->wake_workers();
  co_return true;
}

Task<void> NamespaceCalls::go_on_alone(Removal* removal, wire::RequestNumber request, std::string user) {
  auto going_on = go_on_removing(removal->begun, request, std::move(user));
  auto removed = co_await going_on;
  removal->ended = true;
  if (removed) {
    *removal->told->mutable_reply() = *std::move(removed);
  } else {
    refuse(removal->told, removed.error());
  }
}

}  // namespace understudy
