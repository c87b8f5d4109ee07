#include "nm/calls/namespace_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "common/wire/balance.pb.h"
#include "nm/access/capabilities.h"
#include "nm/calls/name_commands.h"
#include "nm/calls/tree_guard.h"
#include "nm/calls/trees.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/lost_versions.h"
#include "nm/servers/server_calls.h"
#include "nm/calls/answers.h"
#include "nm/calls/delete_files.h"

namespace understudy {
namespace {

constexpr auto kAskAgainAfter = std::chrono::milliseconds(20);
constexpr auto kLookAgainAfter = std::chrono::milliseconds(1000);
constexpr auto kRemovalPatience = std::chrono::seconds(10);

// 0: the asker takes what it may have.
Right right_wanted(const wire::LocateRequest& request) {
  return static_cast<Right>(std::min<uint32_t>(request.right(), static_cast<uint32_t>(Right::kOwn)));
}

// The announcement of a tombstone brings it to the other half, or wakes the worker who does.
bool is_yet_to_be_announced(Catalogue* catalogue, const wire::RemovedFile& removed) {
  const auto node = catalogue->node(FileId{removed.object_id()});
  const Server* acting = node ? catalogue->halves(node->pair).acting : nullptr;
  return acting != nullptr && removed.version().epoch() == removed.epoch() && Lsn{removed.lsn()} > acting->announced_lsn;
}

// The command of the log would move it to where the link points, which may be a folder that others read.
bool is_onto_dead_link(Catalogue* catalogue, const wire::MoveRequest& request) {
  const auto to = catalogue->find(request.to());
  if (!to || to->kind != NodeKind::kLink || catalogue->find(request.to(), /*follow_link=*/true)) return false;
  const auto from = catalogue->find(request.from());
  return from && from->id != to->id;
}

}  // namespace

NamespaceCalls::NamespaceCalls(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                               FailoverDriver* failover, Capabilities* capabilities, Retention retention, bool sync_by_default)
    : env_(env),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      failover_(failover),
      capabilities_(capabilities),
      retention_(retention),
      sync_by_default_(sync_by_default),
      taken_(env, catalogue, links, failover),
      new_files_(env, catalogue, proposer, links, failover),
      began_(env.clock.now()),
      objects_before_(catalogue->objects_made()) {}

wire::Location NamespaceCalls::location(const Node& node, const std::string& user, uint64_t session) {
  wire::Location location = place_of(node);
  Right right = catalogue_->right_of(node, user);
  location.set_right(static_cast<uint32_t>(right));
  const Pair* pair = node.kind == NodeKind::kFile ? catalogue_->pair(node.pair) : nullptr;
  if (pair != nullptr) location.set_capability(capabilities_->issue(node, *pair, user, location.name(), session));
  return location;
}

wire::Location NamespaceCalls::place_of(const Node& node) {
  wire::Location location;
  location.set_file_id(number(node.id));
  location.set_kind(static_cast<wire::NodeKind>(node.kind));
  *location.mutable_name() = short_name_record(*catalogue_, node);
  location.set_pending(node.kind == NodeKind::kFile && !node.announced);
  *location.mutable_announced() = to_wire(node.announced);
  FileId set_at = kNoFile;
  location.set_durability(durability_for(node, &set_at));
  if (set_at != kNoFile) location.set_durability_from(catalogue_->path_of(set_at).value_or(""));
  if (node.kind != NodeKind::kFile) return location;
  put_halves(node.pair, &location);
  const auto [pair, acting, other] = catalogue_->halves(node.pair);
  if (acting != nullptr && other != nullptr) {
    // The half that is away may have been primary, and have a version that it never came
    // to announce.
    const bool could = catalogue_->made_before(node.id, *pair);
    const bool given_up = other->replaced || (pair->lost_disk == other->name && pair->lost_before >= pair->epoch && !other->may_have_unannounced);
    bool unannounced = location.pending() && could && !other->in_sync && !given_up;
    const Version lacked = catalogue_->lacked_by_acting(node);
    if (lacked) *location.mutable_lacked() = to_wire(lacked);
    location.set_newest_absent((lacked && catalogue_->newest_on_other_half(node)) || unannounced);
  }
  return location;
}

wire::Durability NamespaceCalls::durability_for(const Node& node, FileId* from) {
  const auto set = catalogue_->durability_of(node);
  if (set.durability == 0) return sync_by_default_ ? wire::DURABILITY_SYNC : wire::DURABILITY_ASYNC;
  if (from != nullptr) *from = set.folder;
  return static_cast<wire::Durability>(set.durability);
}

void NamespaceCalls::put_halves(PairId id, wire::Location* location) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  if (pair == nullptr) return;
  location->set_pair(pair->name);
  bool serving = acting != nullptr && failover_->monitor().serving(pair->name);
  for (ServerId half : {pair->home, pair->backup}) {
    const Server* server = catalogue_->server(half);
    if (server == nullptr || server->address.empty()) continue;
    bool is_primary = server == acting;
    // The half that failed is no place to read from, unless there is nothing else.
    if (!is_primary && server->failed && (serving || location->has_other())) continue;
    *(is_primary ? location->mutable_primary() : location->mutable_other()) = catalogue_->endpoint(*server);
  }
  location->set_epoch(serving ? number(pair->epoch) : 0);
  location->set_stale(!serving);
}

// Their contents would be refused, and take the line from what the other half has yet to get.
void NamespaceCalls::hold_writers_while_draining(wire::Location* location) const {
  if (failover_->monitor().is_draining(location->pair())) location->clear_epoch();
}

Status NamespaceCalls::admit(const Node& found, const std::string& path, const std::string& user, bool to_write, Right right,
                             std::weak_ptr<Peer> peer) {
  if (to_write && found.kind == NodeKind::kFolder) return fail(Code::kIsFolder, path + ": is a folder");
  RETURN_IF_ERROR(catalogue_->check_right(found, path, user, right));
  // A content that its primary may refuse by now, or that would go with what was there before.
  const bool on_its_way = found.state == NodeState::kDeleting || found.state == NodeState::kUndeleting;
  if (to_write && on_its_way) return fail(Code::kUnavailable, path + ": is being deleted, or brought back; try again");
  // Not UNAVAILABLE, after which a client goes by the location that it knows.
  if (right == Right::kWrite && found.state == NodeState::kDeleting) return fail(Code::kStaleEpoch, path + ": is being deleted; try again");
  if (const Status fit = right == Right::kWrite ? check_hints_fit(catalogue_, found.pair, found.id) : Status{}; !fit) {
    if (durability_for(found) == wire::DURABILITY_SYNC) return fail(fit.error().code, path + ": " + fit.error().message);
  }
  if (found.state == NodeState::kPending && right >= Right::kWrite) {
    auto& [last, before] = sought_[number(found.id)];
    if (last.by.lock() != peer.lock()) before = last;
    last = {env_.clock.now(), std::move(peer)};
  }
  return {};
}

Task<Result<wire::LocateReply>> NamespaceCalls::locate(wire::LocateRequest request, Caller caller, std::weak_ptr<Peer> peer) {
  const std::string& user = caller.user;
  if (request.behind_own()) co_await leaving_.ended(user, request.path(), Progress(peer));
  const bool is_leaving = leaving_.has_at_or_above(user, request.path());
  // At once: a client that hears nothing goes by the location that it knows.
  if (is_leaving && right_wanted(request) == Right::kWrite)
    co_return fail(Code::kStaleEpoch, printable(request.path()) + ": is being deleted or moved; try again");
  wire::LocateReply reply;
  std::vector<FileId> links;
  auto found = catalogue_->find(request.path(), request.follow_link(), &links);
  for (const FileId link : links) followed_.followed(link, env_.clock.now());
  reply.set_through_link(!links.empty());
  CO_RETURN_IF_ERROR(TreeGuard(catalogue_, request.tree()).check(request.path()));
  bool create = request.create() != wire::LocateRequest::LOOK_UP;
  if (const FileId wanted{request.file_id()}; wanted != kNoFile && !create && (!found || found->id != wanted)) {
    const auto path = catalogue_->path_of(wanted);
    if (path) found = catalogue_->find(*path);
    if (!path || !found || found->id != wanted) co_return fail(Code::kNotFound, request.path() + ": was deleted meanwhile");
    reply.set_path(*path);
    request.clear_with_folder();
  }
  if (!found && !(create && found.error().code == Code::kNotFound)) co_return std::unexpected(found.error());
  if (found && !(create && request.create() == wire::LocateRequest::EXCLUSIVE)) {
    CO_RETURN_IF_ERROR(admit(*found, request.path(), user, create, right_wanted(request), peer));
    *reply.mutable_location() = location(*found, user, caller.session);
    if (request.with_folder()) tell_of_folder(request, *found, user, &reply);
    // Who is told of a greater right writes without asking again.
    if (right_wanted(request) == Right::kRead && (is_leaving || found->state == NodeState::kDeleting))
      reply.mutable_location()->set_right(wire::RIGHT_READ);
    if (right_wanted(request) == Right::kWrite) hold_writers_while_draining(reply.mutable_location());
    co_return reply;
  }
  if (found && found->kind == NodeKind::kFile && place_of(*found).newest_absent() &&
      !catalogue_->first_answer(from_wire(request.request()), user)) {
    co_return fail(Code::kUnavailable, request.path() + ": there may be one, on the half that is away; wait for it");
  }
  wire::Command command;
  *command.mutable_request() = request.request();
  command.set_user(user);
  auto* file = new_files_.one_goes_in_run() ? command.mutable_create_file_in_run() : command.mutable_create_file();
  file->set_path(request.path());
  file->set_exclusive(request.create() == wire::LocateRequest::EXCLUSIVE);
  file->set_owner(user);
  file->set_pair(new_files_.pair_for(request.path()));
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  auto node = catalogue_->node(FileId{outcome->object_id()});
  if (!node) co_return fail(Code::kNotFound, request.path() + ": removed meanwhile");
  CO_RETURN_IF_ERROR(catalogue_->check_right(*node, request.path(), user, right_wanted(request)));
  if (outcome->created()) note_made(outcome->object_id(), peer);
  *reply.mutable_location() = location(*node, user, caller.session);
  reply.mutable_location()->set_created(outcome->created());
  hold_writers_while_draining(reply.mutable_location());
  co_return reply;
}

Task<Result<wire::ChangeReply>> NamespaceCalls::change(wire::Command command, wire::RequestNumber request,
                                                       std::string user) {
  *command.mutable_request() = request;
  command.set_user(user);
  const bool changes_link = command.has_remove_link() || command.has_create_link();
  std::optional<OwnChanges::Change> leaves;
  if (command.has_remove_link()) leaves.emplace(&leaving_, user, command.remove_link().path());
  auto outcome = co_await proposer_->propose(std::move(command));
  leaves.reset();
  if (!outcome) co_return std::unexpected(outcome.error());
  failover_->wake_workers();
  if (changes_link) co_await until_link_unused(*outcome);
  wire::ChangeReply reply;
  reply.set_object_id(outcome->object_id());
  reply.set_raft_index(outcome->raft_index());
  reply.set_count(outcome->count());
  reply.set_path(outcome->path());
  co_return reply;
}

// The time is asked for once: whoever follows a changed link from now on goes by what it is.
Task<void> NamespaceCalls::until_link_unused(wire::CommandOutcome done) {
  if (done.kind() != wire::KIND_LINK || done.created()) co_return;
  const Duration left = followed_.in_use_until(FileId{done.object_id()}) - env_.clock.now();
  if (left > Duration{}) co_await sleep_for(env_, left);
}

Task<Result<wire::ChangeReply>> NamespaceCalls::create_folder(wire::CreateFolderRequest request, std::string user) {
  co_await make_way(request, user);
  co_return co_await change(command_of(request, user, *proposer_), request.request(), user);
}

Task<Result<wire::ChangeReply>> NamespaceCalls::create_link(wire::CreateLinkRequest request, std::string user) {
  co_await make_way(request.path(), user);
  co_return co_await change(command_of(request, user), request.request(), user);
}

Task<Result<wire::ChangeReply>> NamespaceCalls::move(wire::MoveRequest request, std::string user, Progress progress) {
  std::optional<OwnChanges::Change> leaves(std::in_place, &leaving_, user, request.from());
  if (is_onto_dead_link(catalogue_, request) && !catalogue_->first_answer(from_wire(request.request()), user))
    co_return fail(Code::kExists, printable(request.to()) + ": is a link that leads nowhere; DELETE it first");
  CO_RETURN_IF_ERROR(co_await check_paths_fit(env_, catalogue_, request.from(), request.to(), progress));
  co_await make_way(request, user);
  wire::Command command = command_of(request, *proposer_);
  *command.mutable_request() = request.request();
  command.set_user(user);
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  failover_->wake_workers();
  leaves.reset();
  wire::ChangeReply moved;
  moved.set_object_id(outcome->object_id());
  moved.set_raft_index(outcome->raft_index());
  moved.set_count(outcome->count());
  co_await end_access_by_old_folder(*std::move(outcome), &moved);
  if (auto path = catalogue_->path_of(FileId{moved.object_id()})) moved.set_path(*path);
  co_return moved;
}

Task<void> NamespaceCalls::end_access_by_old_folder(wire::CommandOutcome moved, wire::ChangeReply* reply) {
  if (auto told = co_await taken_.end_in_row(std::move(moved)); !told) reply->set_text(told.error().message);
}

Task<Result<wire::ChangeReply>> NamespaceCalls::set_attributes(wire::SetAttributesRequest request, std::string user) {
  return change(command_of(request), request.request(), std::move(user));
}

Task<Result<wire::ChangeReply>> NamespaceCalls::set_durability(wire::SetDurabilityRequest request, std::string user) {
  wire::Command command;
  command.mutable_set_durability()->set_path(request.path());
  command.mutable_set_durability()->set_durability(request.durability());
  return change(std::move(command), request.request(), std::move(user));
}

Task<Result<wire::ChangeReply>> NamespaceCalls::set_place(wire::SetPlaceRequest request, std::string user) {
  if (!proposer_->all_know(kLevelOfMoves)) {
    co_return fail(Code::kUnavailable, "a name node runs an older program, or is away, and would not understand it; see NAMENODES");
  }
  wire::Command command;
  command.mutable_set_place()->set_path(request.path());
  command.mutable_set_place()->set_pair(request.pair());
  CO_ASSIGN_OR_RETURN(auto reply, co_await change(std::move(command), request.request(), std::move(user)));
  const Pair* above = request.pair().empty() ? catalogue_->pair(catalogue_->wanted_place(FileId{reply.object_id()})) : nullptr;
  if (above != nullptr) reply.set_text("new files in " + printable(request.path()) + " go to " + above->name + ", by the SETPLACE of a folder above it");
  co_return reply;
}

Task<Result<wire::ChangeReply>> NamespaceCalls::remove(wire::RemoveRequest request, std::string user, std::weak_ptr<Peer> peer, Progress progress) {
  if (request.unborn_id() != 0) co_return co_await take_back(FileId{request.unborn_id()}, user, peer);
  CO_RETURN_IF_ERROR(TreeGuard(catalogue_, request.tree()).check_above(request.path()));
  // What has the name by now may not be what a repeat removed: whether it can be removed, the command says.
  auto found = catalogue_->find(request.path());
  wire::Command command;
  if (request.folder()) {
    const OwnChanges::Change leaves(&leaving_, user, request.path());
    auto* removal = command.mutable_remove_folder();
    removal->set_path(request.path());
    removal->set_recursive(request.recursive());
    removal->set_keep(request.recursive() && retention_.deleted.count() != 0);  // Also one that is just coming there.
    const bool is_folder = found && found->kind == NodeKind::kFolder;
    if (is_folder && request.recursive()) {
      // What somebody makes in it meanwhile goes with it.
      auto weighing = weigh(env_, catalogue_, found->id, catalogue_->is_administrator(user) ? "" : user, progress);
      CO_ASSIGN_OR_RETURN(Weighed tree, co_await weighing);
      // A large one is kept for a moment in any case: only then is it counted, and emptying keeps pace by that count.
      if (tree.size.files > kHouseworkAtOnce) removal->set_keep(true);
      removal->set_files(tree.size.files);
      removal->set_folders(tree.size.folders);
      removal->set_bytes(tree.size.bytes);
    } else if (is_folder && catalogue_->right_of(*found, user) == Right::kOwn) {
      co_await forget_unborn_in(found->id, user, peer, progress);
    }
    co_return co_await change(std::move(command), request.request(), user);
  }
  if (found && found->kind == NodeKind::kLink) {
    command.mutable_remove_link()->set_path(request.path());
    co_return co_await change(std::move(command), request.request(), user);
  }
  co_return co_await remove_file(request, user);
}

// Intent, tombstone at the acting primary, done. The intent carries the request: its
// repeat goes on with the removal, or finds it ended.
Task<Result<wire::ChangeReply>> NamespaceCalls::remove_file(wire::RemoveRequest request, std::string user) {
  wire::Command intent;
  *intent.mutable_request() = request.request();
  intent.set_user(user);
  intent.mutable_remove_intent()->set_path(request.path());
  std::optional<OwnChanges::Change> leaves(std::in_place, &leaving_, user, request.path());
  auto begun = co_await proposer_->propose(std::move(intent));
  leaves.reset();
  if (!begun) co_return std::unexpected(begun.error());
  auto going_on = go_on_removing(*std::move(begun), request.request(), std::move(user));
  co_return co_await going_on;
}

Task<Result<wire::ChangeReply>> NamespaceCalls::go_on_removing(wire::CommandOutcome begun, wire::RequestNumber request, std::string user) {
  wire::ChangeReply reply;
  reply.set_object_id(begun.object_id());
  reply.set_path(begun.path());
  reply.set_raft_index(begun.raft_index());
  reply.set_count(1);
  const AtWork::Busy busy(&removing_, reply.object_id());
  // With its name gone, a link's repeated DELETE looks like a file's.
  if (begun.repeat()) co_await until_link_unused(begun);
  if (came_back(begun)) co_return reply;  // Also one of many, while it waited for the others.
  if (begun.repeat()) {
    auto node = catalogue_->node(FileId{reply.object_id()});
    if (node && node->state != NodeState::kDeleting) {
      // The first one was refused at the primary, and its answer was lost.
      wire::Command again;
      again.set_user(user);
      again.mutable_remove_intent()->set_object_id(reply.object_id());
      auto begun_again = co_await proposer_->propose(std::move(again));
      if (!begun_again) co_return std::unexpected(begun_again.error());
    }
  }
  Instant end = env_.clock.now() + kRemovalPatience;
  while (true) {
    auto removed = co_await remove_at_primary(reply.object_id(), request, user, end);
    if (!removed && removed.error().code == Code::kNotFound) co_return reply;  // Housekeeping ended it.
    if (!removed && removed.error().code == Code::kUnavailable) co_return std::unexpected(removed.error());
    if (!removed) {
      auto cancelled = co_await cancel_removal(reply.object_id());
      if (!cancelled) {
        log_warning("removal not taken back: " + cancelled.error().to_string());
        co_return fail(Code::kUnavailable, "outcome unknown: the removal is begun (" + removed.error().message + ")");
      }
      co_return std::unexpected(removed.error());
    }
    const bool told_anyway = is_yet_to_be_announced(catalogue_, *removed);
    wire::Command done;
    done.set_user(user);
    *done.mutable_remove_done()->add_files() = *std::move(removed);
    auto ended = co_await proposer_->propose(std::move(done));
    // The primary was replaced meanwhile: the next one gets a tombstone too.
    if (!ended && ended.error().code == Code::kStaleEpoch) continue;
    if (!ended) co_return fail(Code::kUnavailable, "outcome unknown: the removal is begun (" + ended.error().message + ")");
    if (!told_anyway) failover_->wake_workers();
    reply.set_raft_index(ended->raft_index());
    co_return reply;
  }
}

Task<Result<wire::CommandOutcome>> NamespaceCalls::cancel_removal(uint64_t object_id) {
  wire::Command cancel;
  cancel.mutable_remove_cancel()->set_object_id(object_id);
  return proposer_->propose(std::move(cancel));
}

// Since that removal was begun.
bool NamespaceCalls::came_back(const wire::CommandOutcome& intent) {
  auto node = catalogue_->node(FileId{intent.object_id()});
  return node && node->returned_index > intent.raft_index();
}

// A primary that serves and has refused tells nobody when that passes. That one begins to serve is heard.
Task<void> NamespaceCalls::until_worth_asking(PairId id, Instant end) {
  const Pair* pair = catalogue_->pair(id);
  const bool refused = pair == nullptr || failover_->monitor().serving(pair->name);
  return wait_until(env_, {&failover_->changed()}, std::min<Instant>(end, env_.clock.now() + (refused ? kAskAgainAfter : kLookAgainAfter)));
}

// Until a primary has the tombstone, or `end`. NOT_FOUND: the file is gone, or was and came back.
Task<Result<wire::RemovedFile>> NamespaceCalls::remove_at_primary(uint64_t object_id, wire::RequestNumber request,
                                                                  std::string user, Instant end, bool only_unborn) {
  std::optional<uint64_t> generation;  // When this began: whoever brings the file back raises it.
  while (true) {
    auto node = catalogue_->node(FileId{object_id});
    if (!node) co_return fail(Code::kNotFound, "the file is gone already");
    if (!generation) generation = node->access_generation;
    // At each turn: the other half may act by now.
    if (only_unborn && place_of(*node).newest_absent()) co_return fail(Code::kUnavailable, "a version may be on the half that is away");
    const auto [pair, acting, other] = catalogue_->halves(node->pair);
    if (acting != nullptr && failover_->monitor().serving(pair->name)) {
      wire::DeleteFileRequest ask;
      ask.set_file_id(object_id);
      ask.set_epoch(number(pair->epoch));
      *ask.mutable_request() = request;
      ask.set_access_generation(node->access_generation);
      ask.set_user(user);
      ask.set_only_unborn(only_unborn);
      *ask.mutable_name() = short_name_record(*catalogue_, *node);
      auto tombstone = co_await call_server<wire::VersionReply>(links_, acting->name, wire::DELETE_FILE, ask);
      if (tombstone || tombstone.error().code == Code::kNotFound) {
        // It was announced before this answer came, and somebody may have undone it since.
        const auto now = catalogue_->node(FileId{object_id});
        const Version newest = tombstone ? from_wire(tombstone->version()) : Version{};
        const bool undone = now && now->access_generation > *generation && now->announced >= newest;
        if (!now || undone) co_return fail(Code::kNotFound, "the file is gone already");
        wire::RemovedFile removed;
        removed.set_object_id(object_id);
        removed.set_epoch(ask.epoch());
        if (tombstone) put_tombstone(removed, *tombstone, *proposer_);
        co_return removed;
      }
      Code code = tombstone.error().code;
      if (code != Code::kUnavailable && code != Code::kMoved && code != Code::kStaleEpoch) {
        co_return std::unexpected(tombstone.error());
      }
    }
    if (env_.clock.now() >= end) {
      co_return fail(Code::kUnavailable, "no acting primary in reach; the removal is begun and ends when there is one");
    }
    auto pause = until_worth_asking(node->pair, end);
    co_await pause;
  }
}

wire::Entry NamespaceCalls::entry(const Node& node, std::string name, bool with_location, const std::string& user) {
  wire::Entry entry;
  entry.set_kind(static_cast<wire::NodeKind>(node.kind));
  entry.set_name(std::move(name));
  entry.set_object_id(number(node.id));
  entry.set_owner(node.owner);
  entry.set_created_us(node.created_us);
  entry.set_size_bytes(node.size_bytes);
  put_attributes(entry, attributes_of_row(node));
  entry.set_link_target(node.link_target);
  *entry.mutable_announced() = to_wire(node.announced);
  entry.set_pending(node.kind == NodeKind::kFile && !node.announced);
  if (const Pair* pair = node.kind == NodeKind::kFile ? catalogue_->pair(node.pair) : nullptr) entry.set_pair(pair->name);
  if (with_location && node.kind == NodeKind::kFile) *entry.mutable_location() = location(node, user);
  return entry;
}

wire::Entry NamespaceCalls::listed(const Node& node, std::string name, bool with_location, const std::string& user) {
  wire::Entry listed = entry(node, std::move(name), with_location, user);
  if (!failover_->monitor().is_down(listed.pair(), env_.clock.now())) return listed;
  // A half that is left tells of what it has whole, but not whether a pending name has a version.
  const auto [pair, acting, other] = catalogue_->halves(node.pair);
  const auto can_tell = [&](const Server* half) {
    if (half == nullptr || !links_->peer(half->name)) return false;
    const auto lacks = catalogue_->job(half->id, node.id);
    return !lacks || !lacks->to;
  };
  listed.set_pair_is_down(listed.pending() || (!can_tell(acting) && !can_tell(other)));
  return listed;
}

Result<wire::EntriesReply> NamespaceCalls::list_folder(const wire::ListFolderRequest& request, const std::string& user) {
  uint32_t limit = page_size(request.limit());
  ASSIGN_OR_RETURN(std::vector<Node> nodes, catalogue_->list_folder(request.path(), request.after(), limit));
  wire::EntriesReply reply;
  for (const Node& node : nodes) *reply.add_entries() = listed(node, node.name, request.with_location(), user);
  reply.set_more(nodes.size() == limit);
  if (!nodes.empty()) reply.set_next_after(nodes.back().name);
  return reply;
}

Task<bool> NamespaceCalls::keep_house() {
  bool more = co_await end_removals();
  more = co_await keep_deleted() || more;
  co_await expire_names();
  co_return more;
}

// Each by itself: one whose primary is slow holds up no other's end.
Task<void> NamespaceCalls::end_removal(Node begun, uint64_t* ended) {
  if (removing_.contains(number(begun.id))) co_return;
  const auto now = catalogue_->node(begun.id);
  if (!now || now->state != begun.state || now->access_generation != begun.access_generation) co_return;
  auto removed = co_await remove_at_primary(number(begun.id), {}, begun.owner, env_.clock.now());
  // As for an asker who had waited: the sentence would be acknowledged, and go with the file.
  if (!removed && removed.error().code == Code::kLocked && !removing_.contains(number(begun.id)))
    (void)co_await cancel_removal(number(begun.id));
  if (!removed) co_return;
  wire::Command done;
  *done.mutable_remove_done()->add_files() = *std::move(removed);
  // What cannot be written down now is not tried again at once: a name node whose disk is full would do nothing else.
  if (co_await proposer_->propose(std::move(done))) ++*ended;
}

// Removals that were begun and not ended: the asker or the primary went away.
Task<bool> NamespaceCalls::end_removals() {
  uint64_t ended = 0;
  std::vector<Node> deleting = deleting_pages_.next(catalogue_);
  TaskGroup removals(env_.executor);
  for (const Node& node : deleting) removals.spawn(end_removal(node, &ended));
  co_await removals.join();
  if (ended > 0) failover_->wake_workers();
  co_return ended > 0 && deleting_pages_.has_more();
}

}  // namespace understudy
