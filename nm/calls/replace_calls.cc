// REPLACE: what goes with a server's disk, and whether that needs force.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/amounts.h"
#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/calls/cluster_calls.h"
#include "nm/calls/deleted_versions.h"
#include "nm/calls/lone_aside.h"
#include "nm/calls/unsettled_pages.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/lost_versions.h"
#include "nm/replication/remote_hints.h"
#include "nm/replication/replication_worker.h"

namespace understudy {
namespace {

constexpr size_t kHintsCheckedAtOnce = 16;
constexpr size_t kFilesNamed = 3;  // In a refusal.
constexpr int kLostInCommand = 100;

// All but a disk that was given up, and an empty one that has got nothing yet. Of one without a store id
// nothing is known.
bool may_hold_files(const Catalogue& catalogue, const Server& server) {
  const bool got_something = std::max(server.confirmed_lsn, server.announced_lsn) != kNoLsn;
  return !server.replaced &&
         (catalogue.contents_known(server.id) || got_something || server.store_id.empty());
}

// By the log the other half has all that was deleted, unless this one failed as acting primary, or that one
// was never filled. What an earlier failover has left on one disk, only the other half can tell.
bool may_alone_hold_deleted(const Catalogue& catalogue, const std::string& name, bool other_tells) {
  const auto [server, pair, other, acting] = catalogue.half(name);
  if (pair == nullptr || !may_hold_files(catalogue, *server)) return false;
  return other_tells || server->may_have_unannounced || acting == server || other == nullptr ||
         other->replaced || !catalogue.contents_known(other->id);
}

std::string named_deleted(const std::vector<LostDeleted>& files) {
  std::string names;
  for (size_t i = 0; i < std::min(files.size(), kFilesNamed); ++i)
    names += (i == 0 ? "" : ", ") + printable(files[i].path);
  return fmt::format("{} ({}{})", counted(files.size(), "deleted file"), names,
                     files.size() > kFilesNamed ? ", ..." : "");
}

std::string keep_old_folder(const std::string& server, const std::string& other) {
  return fmt::format("{0} is away too: keep {1}'s old folder, if you have it, until {0} runs again", other,
                     server);
}

Task<Status> verify_hint(HintPlaces* places, Hint hint) {
  CO_ASSIGN_OR_RETURN(const auto record, co_await places->record_of(hint));
  CO_ASSIGN_OR_RETURN(ChunkRefs top, chunks_of(record.version()));
  HintReader* keeper = places->reader(hint.name_node);
  if (keeper == nullptr) co_return fail(Code::kUnavailable, "its name node is away");
  HintedChunks chunks;
  chunks.add(keeper, hint.sync, record);
  co_return co_await chunks.verify(std::move(top), record.version().list_level());
}

Task<void> note_if_lost(HintPlaces* places, Hint hint, std::set<FileId>* files) {
  const Status whole = co_await verify_hint(places, hint);
  if (!whole && whole.error().code != Code::kUnavailable) files->insert(hint.object);
}

}  // namespace

Task<Result<wire::ChangeReply>> ClusterCalls::replace(wire::ReplaceRequest request, std::string user,
                                                      Progress progress) {
  // A repeat would count only what is yet to be named.
  TaskGroup telling(env_.executor);
  telling.spawn(Progress::all_the_time(env_, progress));
  co_await changing_members_->acquire(1);
  const SemaphoreTurn turn(changing_members_);
  if (auto first = catalogue_->first_answer(from_wire(request.request()), user))
    co_return co_await replaced_before(request.server(), *std::move(first));
  // Versions that wait for the other half, and that only this one has.
  const Server* left = links_->peer(request.server()) ? nullptr : catalogue_->half(request.server()).partner;
  Lacking lacks;
  ServerLinks::LoneAside lone_aside;
  const std::string left_name = left == nullptr ? "" : left->name;
  if (left != nullptr) {
    const ServerId left_id = left->id;
    // Where that fails, too much is counted.
    if (catalogue_->half(left_name).acting == left && links_->peer(left_name))
      (void)co_await settle_held(env_, catalogue_, proposer_, links_, left_name);
    lacks = co_await lacking(left_id);
    lone_aside = co_await still_lone_aside(&env_.executor, links_, request.server(), left_name);
  }
  const SomeFiles& alone = lacks.alone;
  std::vector<LostDeleted> deleted;
  const bool other_tells = links_->peer(left_name) != nullptr;
  if (!links_->peer(request.server()) && may_alone_hold_deleted(*catalogue_, request.server(), other_tells)) {
    deleted = co_await deleted_only_on(env_, catalogue_, links_, request.server(), &lacks.unhinted);
  }
  SomeFiles unborn;
  if (!links_->peer(request.server())) unborn = co_await unborn_at(request.server());
  auto replacing = links_->begin(ServerLinks::Change::kReplacement, request.server());
  if (!replacing || links_->peer(request.server())) {
    co_return fail(Code::kConflict,
                   request.server() + " is connected and well; stop it first if its place is to be taken");
  }
  const auto [server, pair, other, acting] = catalogue_->half(request.server());
  const std::string other_name = other == nullptr ? "" : other->name;
  // It may come with an empty or an older folder. STALE_EPOCH: the client asks again.
  auto counting_on = links_->begin(ServerLinks::Change::kReplacement, other_name);
  if (!counting_on) co_return fail(Code::kStaleEpoch, other_name + " is just registering");
  if (links_->turned_away().contains(request.server()) && !request.force()) {
    co_return fail(Code::kConflict, fmt::format("{0}: its disk may have names that the name nodes lack (see "
                                                "EVENTS); take them over with --alone, or give "
                                                "them up with REPLACE {0} --force",
                                                request.server()));
  }
  // Jobs tell what a half lacks only if it has a disk, and if that was filled or compared.
  const bool has_files = server != nullptr && may_hold_files(*catalogue_, *server) && pair->files > 0;
  const bool is_last = other == nullptr || other->replaced;
  const bool unfilled = has_files && !is_last && !catalogue_->contents_known(other->id);
  const bool uncounted = unfilled && !failover_->worker(other_name)->is_compared();
  const bool is_hinted = uncounted && catalogue_->hint_totals(other->id).hints > 0;
  const uint64_t files = has_files ? pair->files - std::min(pair->files, lacks.wholly_hinted) : 0;
  // What a damaged half waits for has no jobs yet.
  const uint64_t awaited = other == nullptr ? 0 : failover_->damaged_halves().files_awaited(*other);
  const size_t known = is_last ? files : uncounted ? 0 : alone.count + awaited;
  const bool unannounced = pair != nullptr && (server->may_have_unannounced || pair->acting == server->id);
  if (is_last && known > 0 && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: its disk is the last one of its pair, and alone has {1}; start it with that disk, or "
            "give them up with REPLACE {0} --force",
            request.server(), counted(known, "file")));
  }
  if (is_last && catalogue_->was_not_listed(request.server()) && !server->replaced && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: its disk is the last one of its pair, and has not told its names since they were taken "
            "from "
            "the storage servers; start it with that disk, or give up what it has with REPLACE {0} --force",
            request.server()));
  }
  if (known > 0 && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format("{}: its disk alone has the newest version of {}{}; start it with that disk, or give "
                    "them up with REPLACE {} --force",
                    request.server(), awaited > 0 ? counted(known, "file") : named(alone),
                    unannounced ? ", and perhaps more that it never announced" : "", request.server()));
  }
  if (lacks.far.count > 0 && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: beside its disk only {1}, which is away, has the newest version of {2}; start one of "
            "them, or count on {1} alone with REPLACE {0} --force",
            request.server(), lacks.keeper, named(lacks.far)));
  }
  const bool both_have_disks = other != nullptr && !server->store_id.empty() && !other->store_id.empty();
  if (both_have_disks && links_->told_of_damage(other_name) && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: its disk may have the only whole copy of what is damaged on {1} (see EVENTS); start "
            "it with that disk, or give that up with REPLACE {0} --force",
            request.server(), other_name));
  }
  if (unfilled && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: {1} is yet to be filled from its disk; start it with that disk, or give up what {1} "
            "lacks with REPLACE {0} --force",
            request.server(), other_name));
  }
  if (!deleted.empty() && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: its disk alone has the last version of {1}, for UNDELETE; start it with that disk, or "
            "give them up with REPLACE {0} --force",
            request.server(), named_deleted(deleted)));
  }
  if (is_last && unborn.count > 0 && !request.force()) {
    co_return fail(Code::kConflict,
                   fmt::format("{0}: its disk is the last one of its pair, and may have {1} that it never "
                               "announced; start it with that disk, or give them up with REPLACE {0} --force",
                               request.server(), named(unborn)));
  }
  std::vector<wire::Event> lost;
  SomeFiles aside;
  for (const auto& [file, versions] : lone_aside) {
    const auto node = catalogue_->node(file);
    if (!node || pair == nullptr || node->pair != pair->id) continue;
    aside.add(file);
    for (const Version version : versions)
      lost.push_back(lost_aside_event(file, catalogue_->last_path(file), version, request.server()));
  }
  if (aside.count > 0 && !request.force()) {
    co_return fail(
        Code::kConflict,
        fmt::format(
            "{0}: its disk alone has versions of {1}, which could not be copied at its return; start it "
            "when that disk can be read, or give them up with REPLACE {0} --force",
            request.server(), named(aside)));
  }
  for (const LostDeleted& one : deleted) lost.push_back(lost_event(one, request.server()));
  // No job tells of these later, so they are named ahead of the command, or with it.
  wire::Command command;
  for (wire::Event& one : lost) {
    if (command.events_size() == kLostInCommand) {
      command.mutable_add_events();
      wire::Command some = std::exchange(command, {});
      CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(some)));
    }
    *command.add_events() = std::move(one);
  }
  *command.mutable_request() = request.request();
  command.set_user(user);
  command.mutable_replace_server()->set_server(request.server());
  auto* event = command.add_events();
  event->set_kind("replaced");
  event->set_server(request.server());
  const Pair* its_pair = catalogue_->half(request.server()).pair;
  const bool goes_on_alone = its_pair != nullptr && its_pair->retiring && !is_last;
  event->set_text(request.server() + (goes_on_alone ? " is given up: its pair retires without it"
                                                    : " is to be replaced: start it with an empty folder"));
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  links_->set_lone_aside(request.server(), {});
  replacing.reset();
  counting_on.reset();
  co_await name_lost_with(request.server());
  wire::ChangeReply reply;
  reply.set_raft_index(outcome->raft_index());
  std::string text;
  if (is_last && known > 0) {
    text = fmt::format(
        "all versions of {} are lost with its earlier disk: EVENTS and INFO name them after PROMOTE {} "
        "--force",
        counted(known, "file"), outcome->pair());
  } else if (uncounted && files > 0) {
    text = fmt::format(
        "what {} lacks of {}{} is lost with its earlier disk: EVENTS and INFO name them after PROMOTE {} "
        "--force",
        other_name, counted(files, "file"), is_hinted ? ", and no hint has," : "", outcome->pair());
  } else if (known > 0) {
    // Hints may have what a damaged half waits for.
    text = fmt::format("the newest version of {} {} lost with its earlier disk: EVENTS and INFO name them",
                       counted(known, "file"), awaited > 0 ? "may be" : "is");
  }
  if (!deleted.empty()) {
    text += text.empty() ? "" : "; ";
    text += fmt::format("the last version of {} is lost: EVENTS names them",
                        counted(deleted.size(), "deleted file"));
  }
  if (aside.count > 0) {
    text += text.empty() ? "" : "; ";
    text +=
        fmt::format("what it had set aside of {} is lost: EVENTS names them", counted(aside.count, "file"));
  }
  if (unannounced) {
    text += text.empty() ? "" : "; ";
    text +=
        "what it acknowledged last, if it failed as acting primary, and had not announced yet may be lost "
        "with its earlier disk";
  }
  if (unannounced && unborn.count > 0) text += ", such as the first version of " + named(unborn);
  // It may be the other one whose disk is gone.
  if (has_files && !is_last && !links_->peer(other_name)) {
    text += text.empty() ? "" : "; ";
    text += keep_old_folder(request.server(), other_name);
  }
  reply.set_text(text);
  co_return reply;
}

// With the acting primary here it is known at once what is lost; else with its return.
Task<void> ClusterCalls::name_lost_with(std::string replaced) {
  const auto [server, pair, other, acting] = catalogue_->half(replaced);
  if (acting != nullptr && acting == other && failover_->monitor().serving(pair->name))
    co_await failover_->name_lost(other->name, replaced);
}

// What the first answer has counted is not known any more, and a new server may have come since.
Task<Result<wire::ChangeReply>> ClusterCalls::replaced_before(std::string name, wire::CommandOutcome first) {
  if (first.code() != 0) co_return fail(code_from_number(first.code()), first.message());
  if (const Server* server = catalogue_->server(name); server != nullptr && server->replaced)
    co_await name_lost_with(name);
  const auto [server, pair, other, acting] = catalogue_->half(name);
  const bool is_last = other == nullptr || other->replaced;
  std::string text = "EVENTS and INFO tell what is lost with its earlier disk, if anything is";
  if (is_last) {
    text += ", after PROMOTE " + first.pair() + " --force";
  } else if (!links_->peer(other->name)) {
    text += "; " + keep_old_folder(name, other->name);
  }
  wire::ChangeReply reply;
  reply.set_raft_index(first.raft_index());
  reply.set_text(text);
  co_return reply;
}

void ClusterCalls::SomeFiles::add(FileId file) {
  if (++count <= kFilesNamed) first.push_back(file);
}

// The catalogue lists a hint whatever has happened to its name node's disk.
Task<std::set<FileId>> ClusterCalls::with_lost_hints(ServerId half, const std::vector<Job>* jobs) {
  std::set<FileId> files;
  if (catalogue_->hint_totals(half).hints == 0) co_return files;
  std::vector<Task<void>> tasks;
  for (const Job& job : *jobs) {
    for (const Hint& hint : catalogue_->hints(half, job.object))
      tasks.push_back(note_if_lost(hints_, hint, &files));
  }
  co_await side_by_side(&env_.executor, std::move(tasks), kHintsCheckedAtOnce);
  co_return files;
}

// The version jobs of a half that no hint would bring.
Task<ClusterCalls::Lacking> ClusterCalls::lacking(ServerId half) {
  Lacking found;
  std::set<uint64_t> away;
  for (const uint64_t keeper : catalogue_->hint_keepers()) {
    if (!hints_->away(keeper).empty()) away.insert(keeper);
  }
  for (JobPages pages(env_, catalogue_, half);;) {
    const std::vector<Job> page = co_await pages.next();
    if (page.empty()) co_return found;
    const std::set<FileId> unreadable = co_await with_lost_hints(half, &page);
    // What a half has not taken before it began to act, it gets from its partner or never.
    const Server* server = catalogue_->server(half);
    const Pair* pair = server == nullptr ? nullptr : catalogue_->half(server->name).pair;
    const bool acts = pair != nullptr && pair->acting == half && failover_->monitor().serving(pair->name);
    for (const Job& job : page) {
      const auto still = catalogue_->job(half, job.object);  // It may have taken them while they were read.
      const bool unhinted = still && still->to && (acts || unreadable.contains(job.object));
      if (unhinted && job.kind == JobKind::kDelete) found.unhinted.insert(job.object);
      if (!job.to || job.kind == JobKind::kDelete) continue;
      if (unhinted || catalogue_->held_with_hints(half, job.object, false) < job.to) {
        found.alone.add(job.object);
        continue;
      }
      if (job.from && away.empty()) continue;
      const std::vector<Hint> hints = catalogue_->hints(half, job.object);
      if (!hints.empty() && !hints.front().parent) ++found.wholly_hinted;
      const auto far =
          std::ranges::find_if(hints, [&](const Hint& hint) { return away.contains(hint.name_node); });
      if (far == hints.end()) continue;
      found.far.add(job.object);
      found.keeper = hints_->away(far->name_node);
    }
  }
}

Task<ClusterCalls::SomeFiles> ClusterCalls::unborn_at(std::string name) {
  constexpr uint32_t kInTurn = 256;
  SomeFiles found;
  for (UnsettledPages pages(NodeState::kPending, kInTurn);;) {
    const auto [server, pair, other, acting] = catalogue_->half(name);
    if (pair == nullptr || !may_hold_files(*catalogue_, *server)) co_return found;
    for (const Node& node : pages.next(catalogue_)) {
      if (node.pair != pair->id) continue;
      // Beside a partner that is gone, it has the copies of that one's sync writes.
      const bool is_last = other == nullptr || other->replaced;
      if (is_last || acting == server ||
          (server->may_have_unannounced && catalogue_->made_before(node.id, *pair)))
        found.add(node.id);
    }
    if (!pages.has_more()) co_return found;
    co_await yield_now(env_);
  }
}

std::string ClusterCalls::named(const SomeFiles& files) {
  std::string names;
  for (const FileId file : files.first) {
    auto path = catalogue_->path_of(file);
    names += (names.empty() ? "" : ", ") + (path ? printable(*path) : "one that is deleted");
  }
  return fmt::format("{} ({}{})", counted(files.count, "file"), names,
                     files.count > files.first.size() ? ", ..." : "");
}

}  // namespace understudy
