// UNDELETE and what belongs to it: deleted files that can come back.
#include <algorithm>
#include <array>
#include <utility>

#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/calls/deleted_page.h"
#include "nm/calls/deleted_versions.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/trees.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/rescue.h"
#include "nm/replication/undeletes.h"
#include "nm/servers/server_calls.h"
#include "nm/access/sessions.h"
#include "nm/calls/answers.h"

namespace understudy {
namespace {

constexpr uint32_t kAtOnce = 256;
constexpr auto kPatience = std::chrono::seconds(10);
constexpr auto kAnnouncedWithin = std::chrono::seconds(1);

// The version that brought the file back carries only a part of such an access list, and a rebuilding goes by its newest name.
Task<void> queue_long_list(Catalogue* catalogue, Proposer* proposer, FileId file) {
  const auto node = catalogue->node(file);
  const Pair* pair = node ? catalogue->pair(node->pair) : nullptr;
  if (pair == nullptr || catalogue->access_list(file, "", kNameRecordListMax + 1).size() <= kNameRecordListMax) co_return;
  NewJobs jobs;
  wire::NewJob* job = jobs.Add();
  job->set_object_id(number(file));
  job->set_kind(wire::JOB_METADATA);
  job->set_meta_version(node->meta_version);
  for (const ServerId half : std::array{pair->home, pair->backup}) {
    if (const Server* server = catalogue->server(half)) (void)co_await queue_jobs(proposer, server->name, jobs);
  }
}

// False: not by `end`.
Task<bool> until_return_is_announced(Env& env, Catalogue* catalogue, FileId file, Instant end) {
  while (true) {
    const auto node = catalogue->node(file);
    if (!node || node->state != NodeState::kUndeleting) co_return true;
    if (env.clock.now() >= end) co_return false;
    co_await wait_until(env, {&catalogue->applied()}, end);
  }
}

// The last that was deleted under a path, by itself or with a folder; of `owner`, unless that is empty.
struct LastDeleted {
  std::optional<DeletedFile> file;
  std::optional<Catalogue::RemovedNode> removed;

  LastDeleted(Catalogue* catalogue, const std::string& path, const std::string& owner = "")
      : file(catalogue->deleted_at(path, owner)), removed(catalogue->removed_at(path, owner)) {
    if (file && removed) file->deleted_us > removed->folder.removed_us ? removed.reset() : file.reset();
  }
  std::optional<int64_t> deleted_us() const {
    if (file) return file->deleted_us;
    return removed ? std::optional(removed->folder.removed_us) : std::nullopt;
  }
  bool concerns(const std::string& user) const {
    if (file) return file->owner == user || file->deleted_by == user;
    return removed && (removed->node.owner == user || removed->folder.removed_by == user);
  }
};

// What was deleted is kept under its real path, to which the typed one may lead through a link. What is kept under
// the typed path itself comes first, unless the other may have been deleted through that link since.
std::string path_of_deleted(Catalogue* catalogue, const std::string& typed) {
  const auto names = split_path(typed);
  if (!names || names->empty()) return typed;
  std::vector<FileId> links;
  const auto folder = catalogue->find(folder_of(typed), /*follow_link=*/true, &links);
  if (!folder || links.empty()) return typed;
  const auto above = catalogue->path_of(folder->id);
  if (!above) return typed;
  const std::string real = (*above == "/" ? "" : *above) + "/" + names->back();
  std::optional<int64_t> first_until_us = LastDeleted(catalogue, typed).deleted_us();
  if (const auto link = catalogue->node(links.front()); link && first_until_us) first_until_us = std::max(*first_until_us, link->created_us);
  return LastDeleted(catalogue, real).deleted_us() > first_until_us ? real : typed;
}

// The user, if what is theirs under that path is hidden by somebody else's, or by a later folder without it. Else empty.
std::string owner_to_ask_for(Catalogue* catalogue, const std::string& path, const std::string& user) {
  const LastDeleted last(catalogue, path);
  if (last.concerns(user) || (last.deleted_us() && catalogue->is_administrator(user))) return "";
  return LastDeleted(catalogue, path, user).concerns(user) ? user : "";
}

// Who asked for it is not there to hear the note.
Task<void> tell_of_older_content(Catalogue* catalogue, Proposer* proposer, FileId file, std::string note) {
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("undeleted");
  event->set_file_id(number(file));
  event->set_path(catalogue->path_of(file).value_or(""));
  event->set_text(printable_whole(event->path()) + " is back, but " + note);
  (void)co_await proposer->propose(std::move(command));
}

// No link is followed.
wire::NodeKind kind_at(Catalogue* catalogue, const wire::PathInRemoved& wanted) {
  const auto names = split_path(wanted.path());
  if (!names) return wire::KIND_NONE;
  std::optional<Node> node;
  for (const std::string& name : *names) {
    node = catalogue->child_named(node ? node->id : FileId{wanted.folder_id()}, name);
    if (!node) break;
  }
  return node && node->state != NodeState::kPending ? static_cast<wire::NodeKind>(node->kind) : wire::KIND_NONE;
}

Task<bool> is_deleting_in(Env& env, Catalogue* catalogue, std::string top) {
  constexpr uint32_t kInTurn = 256;
  if (!top.ends_with('/')) top += '/';
  for (UnsettledPages pages(NodeState::kDeleting, kInTurn);;) {
    for (const Node& node : pages.next(catalogue)) {
      if (const auto path = catalogue->path_of(node.id); path && (*path + '/').starts_with(top)) co_return true;
    }
    if (!pages.has_more()) co_return false;
    co_await yield_now(env);
  }
}

}  // namespace

// Intent, the acting primary's version, end; what is cut short goes on with housekeeping.
Task<Result<wire::ChangeReply>> NamespaceCalls::undelete(wire::UndeleteRequest request, std::string user, Progress progress) {
  co_await leaving_.ended(user, request.path(), progress);
  if (const auto there = catalogue_->find(request.path());
      there && there->state == NodeState::kDeleting && !catalogue_->first_answer(from_wire(request.request()), user))
    co_return fail(Code::kStaleEpoch, printable(request.path()) + ": is being deleted, and can come back once that has ended");
  while ((co_await forget_expired()).value_or(false) && has_expired(path_of_deleted(catalogue_, request.path()))) progress.made(env_);
  request.set_path(path_of_deleted(catalogue_, request.path()));
  co_await make_way(request.path(), user);
  std::string owner = proposer_->all_know(kLevelOfOwnDeleted) ? owner_to_ask_for(catalogue_, request.path(), user) : "";
  if (LastDeleted(catalogue_, request.path(), owner).removed) {
    auto bringing = undelete_folder(std::move(request), std::move(user), std::move(owner), progress);
    co_return co_await bringing;
  }
  const bool sync = is_sync(request);
  if (auto refusal = sync ? no_second_copy(request.path(), owner) : std::string(); !refusal.empty()) {
    co_return fail(Code::kStaleEpoch, printable(request.path()) + ": durability sync cannot be had: " + refusal);
  }
  wire::Command intent;
  *intent.mutable_request() = request.request();
  intent.set_user(user);
  intent.mutable_undelete_intent()->set_path(request.path());
  intent.mutable_undelete_intent()->set_of_owner(owner);
  intent.mutable_undelete_intent()->set_also_deleter(proposer_->all_know(kLevelOfDeleters));
  auto begun = co_await proposer_->propose(std::move(intent));
  if (!begun) co_return std::unexpected(begun.error());
  auto reply = co_await end_undelete(begun->object_id(), from_wire(begun->version()), request.request(), user,
                                     env_.clock.now() + kPatience, sync);
  if (!reply && (reply.error().code == Code::kNotFound || reply.error().code == Code::kConflict || reply.error().code == Code::kNoSpace)) {
    const auto next = reply.error().code == Code::kNotFound ? catalogue_->deleted_at(request.path(), owner) : std::nullopt;
    const char* advice = next && number(next->id) != begun->object_id() ? "; an earlier file had that name too: UNDELETE again for it" : "";
    co_return fail(reply.error().code, printable(request.path()) + ": " + reply.error().message + advice);
  }
  co_return reply;
}

Task<Result<wire::ChangeReply>> NamespaceCalls::undelete_folder(wire::UndeleteRequest request, std::string user, std::string owner,
                                                                Progress progress) {
  wire::Command command;
  auto* back = command.mutable_undelete_folder();
  back->set_path(request.path());
  back->set_also_deleter(proposer_->all_know(kLevelOfDeleters));
  back->set_of_owner(owner);
  const auto removed = catalogue_->removed_at(request.path(), owner);
  if (removed && removed->node.kind == NodeKind::kFile) {
    back->set_files(1);
    back->set_bytes(removed->node.size_bytes);
  } else if (removed && removed->node.kind == NodeKind::kFolder && removed->node.id != removed->folder.id) {
    auto weighing = weigh(env_, catalogue_, removed->node.id, "", progress);
    CO_ASSIGN_OR_RETURN(Weighed tree, co_await weighing);
    back->set_files(tree.size.files);
    back->set_folders(tree.size.folders + 1);
    back->set_bytes(tree.size.bytes);
  }
  const Version version = removed ? removed->node.announced : Version{};
  auto changing = change(std::move(command), request.request(), std::move(user));
  CO_ASSIGN_OR_RETURN(wire::ChangeReply reply, co_await changing);
  if (version) *reply.mutable_version() = to_wire(version);
  co_return reply;
}

Task<Result<wire::ChangeReply>> NamespaceCalls::end_undelete(uint64_t object_id, Version deleted,
                                                             wire::RequestNumber request, std::string user, Instant end,
                                                             bool sync) {
  wire::ChangeReply reply;
  reply.set_object_id(object_id);
  reply.set_count(1);
  wire::Command ended;
  ended.set_user(user);
  ended.mutable_undelete_end()->set_object_id(object_id);
  const AtWork::Busy busy(&returning_, object_id);
  const DeletedFile noted = catalogue_->deletion(FileId{object_id}).value_or(DeletedFile{.id = FileId{object_id}});
  Epoch looked_under = noted.missed ? kNoEpoch : deleted.epoch;  // Who made the tombstone has what it stands on.
  OlderContent older;
  while (true) {
    auto node = catalogue_->node(FileId{object_id});
    const auto buried = node ? std::nullopt : catalogue_->deleted_node(FileId{object_id});
    // It came back; whatever became of it since is another request's. Whether a sync one is on two machines, the
    // acting primary says.
    const bool came_back = node && node->announced > deleted;
    const bool second_copy_unknown = came_back && sync && node->state == NodeState::kLive;
    if ((came_back && !second_copy_unknown) || (buried && buried->announced > deleted)) break;
    if (buried) co_return fail(Code::kConflict, "nothing was changed: who may have its content is away");
    if (!node) co_return fail(Code::kNotFound, "nothing of it is kept any more");
    if (node->state != NodeState::kUndeleting && !second_copy_unknown) break;  // Its version is yet to be announced, or it is deleted again.
    const auto [pair, acting, other] = catalogue_->halves(node->pair);
    if (acting != nullptr && failover_->monitor().serving(pair->name)) {
      // One whose disk was given up has nothing of it.
      const std::string may_have = other != nullptr && !other->store_id.empty() ? other->name : "";
      if (std::exchange(looked_under, pair->epoch) != pair->epoch && !second_copy_unknown) {
        const bool given_up = noted.missed && noted.missed.epoch < pair->lost_before;
        auto looking = older_content(links_, acting->name, given_up ? "" : may_have, noted, deleted);
        older = co_await looking;
        reply.set_text(older.note);
        if (older.lost || older.away) end = std::max<Instant>(end, env_.clock.now() + kPatience);  // note_missing() has to follow its announcement.
        continue;
      }
      const bool disk_lost = pair->lost_before != kNoEpoch;
      wire::UndeleteFileRequest ask;
      ask.set_file_id(object_id);
      ask.set_epoch(number(pair->epoch));
      *ask.mutable_request() = request;
      ask.set_user(user);
      *ask.mutable_name() = short_name_record(*catalogue_, *node);
      ask.set_durability(sync ? wire::DURABILITY_SYNC : place_of(*node).durability());
      bool stays_deleted = false;
      auto bringing = second_copy_unknown ? call_server<wire::VersionReply>(links_, acting->name, wire::UNDELETE_FILE, ask)
                             : bring_back(*node, acting->name, may_have, ask, &stays_deleted, &older);
      auto version = co_await bringing;
      reply.set_text(older.note);
      if (version) {
        *reply.mutable_version() = version->version();
        reply.set_durability(version->durability());
        reply.set_second_holder(version->second_holder());
      }
      if (version && request.client() == 0 && !reply.text().empty())
        co_await tell_of_older_content(catalogue_, proposer_, FileId{object_id}, reply.text());
      if (version && second_copy_unknown) break;
      const bool gone = !version && version.error().code == Code::kNotFound;
      const auto after = catalogue_->node(FileId{object_id});
      if (version && (!after || after->state == NodeState::kDeleting)) {
        const auto since = catalogue_->deleted_node(FileId{object_id});
        if (since && since->announced > from_wire(version->version())) break;  // Behind what came back.
        co_await remove_again(catalogue_, links_, proposer_, ask);
        co_return fail(Code::kNotFound, "it was deleted again meanwhile");
      }
      const bool return_announced = second_copy_unknown || (after && after->announced > deleted);  // If it is returning by now, then for another request.
      if (return_announced && (version || !sync)) break;
      // Its announcement ends it. Without one nobody would miss that version if its disk were lost.
      if (version && version->version().epoch() == ask.epoch() && from_wire(version->version()) > deleted) {
        const Instant soon = std::min<Instant>(end, env_.clock.now() + kAnnouncedWithin);
        if (co_await until_return_is_announced(env_, catalogue_, FileId{object_id}, soon)) break;
        if (soon == end) co_return fail(Code::kUnavailable, "outcome unknown: the return is begun, and its server has not confirmed it");
        // Who acts next may answer otherwise.
        reply.clear_version();
        reply.clear_durability();
        reply.clear_second_holder();
        continue;
      }
      if (!return_announced && (version || gone || stays_deleted)) {
        ended.mutable_undelete_end()->set_gone(gone);
        ended.mutable_undelete_end()->set_stays_deleted(stays_deleted);
        auto done = co_await proposer_->propose(std::move(ended));
        if (!done) co_return fail(Code::kUnavailable, "outcome unknown: the return is begun (" + done.error().message + ")");
        if (gone && disk_lost) co_return fail(Code::kNotFound, "its content is kept no more: it was lost with a disk (see EVENTS), or its time is over");
        if (gone) co_return fail(Code::kNotFound, "its content is kept no more, the time for that is over");
        if (stays_deleted) co_return std::unexpected(version.error());
        break;
      }
      const Code code = version.error().code;
      const bool passing = return_announced || code == Code::kUnavailable || code == Code::kMoved || code == Code::kStaleEpoch ||
                           code == Code::kConflict || code == Code::kExists;
      if (!passing) {
        co_return fail(Code::kUnavailable, "outcome unknown: the return is begun (" + version.error().message + ")");
      }
    }
    if (env_.clock.now() >= end && second_copy_unknown) {
      co_return fail(Code::kUnavailable, "outcome unknown: it is back, and not on two machines yet");
    }
    if (env_.clock.now() >= end) {
      co_return fail(Code::kUnavailable, "outcome unknown: no acting primary in reach; the file comes back when there is one");
    }
    auto pause = until_worth_asking(node->pair, end);
    co_await pause;
  }
  if (older.lost || older.away) co_await note_missing(catalogue_, proposer_, links_, FileId{object_id}, from_wire(reply.version()), older);
  co_await queue_long_list(catalogue_, proposer_, FileId{object_id});
  failover_->wake_workers();
  if (auto path = catalogue_->path_of(FileId{object_id})) reply.set_path(*path);
  co_return reply;
}

// Each half may have what the other one lacks, if the one that deleted it failed right then.
Task<Result<wire::VersionReply>> NamespaceCalls::bring_back(Node node, std::string acting, std::string other,
                                                            wire::UndeleteFileRequest ask, bool* stays_deleted, OlderContent* older) {
  Rescue rescue(&env_.executor, other, catalogue_, proposer_, links_, [this](const std::string& name) { return failover_->worker(name); });
  auto found = co_await rescue.find_deleted(acting, node.id, node.announced);
  if (found && found->damaged) *older = older_than_damaged(found->damaged, other, found->may_pass);
  if (found && found->version) co_return co_await rescue.undelete(acting, *std::move(found), std::move(ask));
  const bool asked_for = ask.request().client() != 0;  // Else a return that was begun goes on, and waits for room.
  auto version = co_await call_server<wire::VersionReply>(links_, acting, wire::UNDELETE_FILE, ask);
  if (!version && version.error().code == Code::kNoSpace && asked_for) {
    *stays_deleted = true;  // Refused before anything was appended: it stays deleted.
    co_return version;
  }
  if (!version && version.error().code == Code::kCorrupt) {
    *stays_deleted = true;
    co_return fail(Code::kConflict, "nothing was changed: its content is damaged on " + acting +
                                        "; UNDELETE it again when the other half has repaired that (see EVENTS)");
  }
  const bool asked = other.empty() || (found && found->asked);
  if (version || version.error().code != Code::kNotFound || asked) co_return version;
  *stays_deleted = true;
  co_return fail(Code::kConflict, "nothing was changed: " + acting + " has no content of it, and " + other +
                                         ", which may have it, is away; UNDELETE it again when " + other + " is back");
}

// That of the folder, or what was asked for.
bool NamespaceCalls::is_sync(const wire::UndeleteRequest& request) {
  if (request.durability() == wire::DURABILITY_SYNC) return true;
  auto folder = catalogue_->find(folder_of(request.path()), /*follow_link=*/true);
  return folder && place_of(*folder).durability() == wire::DURABILITY_SYNC;
}

// Why the file of that path cannot be written on two machines now; empty: it can, or there is none.
std::string NamespaceCalls::no_second_copy(const std::string& path, const std::string& owner) {
  auto deleted = catalogue_->deleted_at(path, owner);
  auto node = deleted ? catalogue_->deleted_node(deleted->id) : std::nullopt;
  const Server* acting = node ? catalogue_->halves(node->pair).acting : nullptr;
  return acting == nullptr || !second_copy_refusal_ ? "" : second_copy_refusal_(acting->name);
}

Task<Result<wire::ListDeletedReply>> NamespaceCalls::list_deleted(wire::ListDeletedRequest request, std::string user) {
  wire::ListDeletedReply reply;
  if (static_cast<uint32_t>(request.look_for_size()) > kAtOnce)
    co_return fail(Code::kInvalid, "more than " + std::to_string(kAtOnce) + " paths to look for at once");
  for (const auto& wanted : request.look_for()) reply.add_found(kind_at(catalogue_, wanted));
  if (const std::string& top = request.deleting_in(); !top.empty())
    reply.set_deleting(leaving_.has(user, top) || co_await is_deleting_in(env_, catalogue_, top));
  const uint32_t limit = page_size(request.limit());
  DeletedPage page = co_await deleted_page(env_, catalogue_, request, request.all() ? "" : user, limit);
  for (auto& file : page.files) {
    auto* deleted = reply.add_files();
    deleted->set_path(std::move(file.path));
    deleted->set_object_id(number(file.id));
    deleted->set_deleted_us(file.deleted_us);
    deleted->set_deleted_by(std::move(file.deleted_by));
    deleted->set_owner(std::move(file.owner));
    deleted->set_size_bytes(file.size_bytes);
    deleted->set_kind(static_cast<wire::NodeKind>(file.kind));
    deleted->set_files(file.files);
    if (retention_.deleted.count() >= 0)
      deleted->set_until_us(file.deleted_us + catalogue_->jumped_since_us(file.deleted_us) + retention_.deleted.count() * 1000);
  }
  reply.set_more(page.more);
  co_return reply;
}

// Ends returns that were begun, and forgets the names of those whose time is over.
Task<bool> NamespaceCalls::keep_deleted() {
  for (const Node& node : returning_pages_.next(catalogue_)) {
    if (returning_.contains(number(node.id))) continue;
    (void)co_await end_undelete(number(node.id), node.announced, {}, node.owner, env_.clock.now());
  }
  co_return (co_await forget_expired()).value_or(false);
}

// Something that is still kept at that path has outlived its time.
bool NamespaceCalls::has_expired(const std::string& path) {
  const auto is_over = [this](int64_t us) { return us < catalogue_->age_now_us(us) - retention_.deleted.count() * 1000; };
  const auto removed = catalogue_->removed_at(path);
  const auto deleted = catalogue_->deleted_at(path);
  return (removed && is_over(removed->folder.removed_us)) || (deleted && is_over(deleted->deleted_us));
}

Task<Result<bool>> NamespaceCalls::forget_expired() {
  if (retention_.deleted.count() < 0) co_return false;
  const int64_t after_us = catalogue_->expiry_spares_upto_us();
  if (after_us != INT64_MIN && !proposer_->all_know(kLevelOfSparedDeleted)) co_return false;
  const auto oldest = catalogue_->oldest_deleted_us(after_us);
  if (!oldest) co_return false;
  const int64_t before_us = catalogue_->age_now_us(*oldest) - retention_.deleted.count() * 1000;
  if (*oldest >= before_us) co_return false;
  wire::Command command;
  if (after_us != INT64_MIN) command.mutable_forget_deleted()->set_after_us(after_us);
  command.mutable_forget_deleted()->set_before_us(before_us);
  command.mutable_forget_deleted()->set_limit(kAtOnce);
  CO_ASSIGN_OR_RETURN(const auto forgotten, co_await proposer_->propose(std::move(command)));
  co_return forgotten.count() == kAtOnce;
}

}  // namespace understudy
