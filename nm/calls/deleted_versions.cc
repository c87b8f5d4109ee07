#include "nm/calls/deleted_versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/path.h"
#include "common/env/sync.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/replication/queue_jobs.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kDeletedInPage = 256;
constexpr auto kHalfAnswersWithin = std::chrono::seconds(2);

// The versions that one epoch makes of a file are numbered without a gap.
Version last_version(const DeletedFile& deleted, Version tombstone) {
  if (deleted.missed) return deleted.missed;
  return tombstone.counter > 1 ? Version{tombstone.epoch, tombstone.counter - 1} : Version{};
}

Task<Result<wire::MemberStatReply>> ask_half(ServerLinks* links, std::string server, FileId file) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  auto asking = call_server<wire::MemberStatReply>(links, server, wire::MEMBER_STAT, ask, kHalfAnswersWithin);
  co_return co_await asking;
}

enum class Has : uint8_t { kNo, kBesideItsLine, kYes };

Has half_has(const wire::MemberStatReply& stat, Version version) {
  auto leads_to_it = [version](const wire::VersionNumber& one) {
    return from_wire(one).epoch == version.epoch && from_wire(one) >= version;
  };
  if (leads_to_it(stat.head()) || std::ranges::any_of(stat.recent(), leads_to_it) ||
      std::ranges::any_of(stat.came_back(), leads_to_it))
    return Has::kYes;
  return std::ranges::any_of(stat.divergent(), leads_to_it) ? Has::kBesideItsLine : Has::kNo;
}

Version newest_below(const wire::MemberStatReply& stat, Version version) {
  Version newest = from_wire(stat.head()) < version ? from_wire(stat.head()) : Version{};
  for (const auto& one : stat.recent()) {
    if (from_wire(one) < version) newest = std::max(newest, from_wire(one));
  }
  return newest;
}

struct DeletedInDoubt {
  LostDeleted file;
  bool is_lost = false;  // As far as the log tells, until the half does.
};

Task<void> ask_about_deleted(ServerLinks* links, std::string server, DeletedInDoubt* one, bool* answers) {
  const auto stat = co_await ask_half(links, std::move(server), one->file.file);
  if (stat) one->is_lost = half_has(*stat, one->file.version) == Has::kNo;
  *answers = *answers && stat.has_value();
}

// Nothing: it loses nothing with that disk.
std::optional<DeletedInDoubt> doubt_of(Catalogue* catalogue, const std::string& name,
                                       const DeletedFile& deleted, bool hints_count) {
  const auto [server, pair, other, acting] = catalogue->half(name);
  const auto node = deleted.kind == NodeKind::kFile ? catalogue->deleted_node(deleted.id) : std::nullopt;
  if (pair == nullptr || !node || node->pair != pair->id) return std::nullopt;
  const LostDeleted file{deleted.id, deleted.path, last_version(deleted, node->announced)};
  if (other == nullptr || other->replaced) {
    const auto hints = other == nullptr ? std::vector<Hint>() : catalogue->hints(other->id, file.file);
    const bool hinted =
        hints_count && !hints.empty() && !hints.front().parent && hints.back().version >= file.version;
    return hinted ? std::nullopt : std::optional(DeletedInDoubt{file, true});
  }
  const auto job = catalogue->job(other->id, file.file);
  const Version held =
      job && !hints_count ? job->from : catalogue->held_with_hints(other->id, file.file, false);
  if (!file.version || held >= file.version) return std::nullopt;
  if (acting == other && node->announced.epoch == pair->epoch && !deleted.missed)
    return std::nullopt;  // It deleted the file itself.
  if (job && job->to) return DeletedInDoubt{file, true};
  // What is missing of these went with an earlier disk, or with one of the pair where they were.
  const bool written_here =
      node->announced_by == kNoServer || node->announced_by == server->id || node->announced_by == other->id;
  if (!written_here || file.version.epoch < pair->lost_before) return std::nullopt;
  return DeletedInDoubt{file, false};
}

}  // namespace

Task<std::vector<LostDeleted>> deleted_only_on(Env& env, Catalogue* catalogue, ServerLinks* links,
                                               std::string server, const std::set<FileId>* unhinted) {
  const Server* partner = catalogue->half(server).partner;
  const std::string other = partner == nullptr ? "" : partner->name;
  bool answers = partner != nullptr && !partner->replaced;
  std::vector<LostDeleted> lost;
  for (DeletedFile after;;) {
    const std::vector<DeletedFile> page = catalogue->deleted(after.deleted_us, after.id, "", kDeletedInPage);
    std::vector<DeletedInDoubt> doubts;
    for (const DeletedFile& deleted : page) {
      if (auto doubt = doubt_of(catalogue, server, deleted, !unhinted->contains(deleted.id)))
        doubts.push_back(*std::move(doubt));
    }
    if (answers) {
      TaskGroup asking(env.executor);
      for (DeletedInDoubt& one : doubts) asking.spawn(ask_about_deleted(links, other, &one, &answers));
      co_await asking.join();
    }
    for (DeletedInDoubt& one : doubts) {
      if (one.is_lost) lost.push_back(std::move(one.file));
    }
    if (page.size() < kDeletedInPage) co_return lost;
    after = page.back();
    auto others = yield_now(env);
    co_await others;
  }
}

wire::Event lost_event(const LostDeleted& lost, const std::string& server) {
  wire::Event event;
  event.set_kind("lost");
  event.set_server(server);
  event.set_file_id(number(lost.file));
  event.set_path(lost.path);
  if (lost.version) *event.mutable_version() = to_wire(lost.version);
  event.set_text(fmt::format(
      "{}: {} was only on the earlier disk of {}, and is lost with it; the file is deleted, and UNDELETE "
      "brings an older version at best",
      printable(lost.path), lost.version ? "version " + lost.version.to_string() : "its last version",
      server));
  return event;
}

static std::string older_note(Version last, const std::string& where) {
  return fmt::format("this is an older content: its last version, {}, {}", last.to_string(), where);
}

OlderContent older_than_damaged(Version last, const std::string& half, bool may_pass) {
  if (may_pass) return {older_note(last, "is on " + half + ", whose disk cannot read now")};
  return {older_note(last, "is damaged on " + half + " (see EVENTS)"), last};
}

Task<OlderContent> older_content(ServerLinks* links, std::string acting, std::string other, DeletedFile file,
                                 Version tombstone) {
  const Version last = last_version(file, tombstone);
  if (!last) co_return OlderContent{};
  const auto note = [last](const std::string& where, Version lost = {}) {
    return OlderContent{older_note(last, where), lost};
  };
  const auto here = co_await ask_half(links, acting, file.id);
  if (!here) co_return OlderContent{};
  const Has has = half_has(*here, last);
  // Behind another tombstone it comes from there (Rescue::find_deleted).
  if (has == Has::kBesideItsLine && from_wire(here->head()) == tombstone)
    co_return note("is among its checkpoints");
  if (has != Has::kNo) co_return OlderContent{};
  if (!other.empty()) {
    const auto there = co_await ask_half(links, other, file.id);
    if (!there) {
      OlderContent older = note("may be on " + other + ", which is away");
      older.away = last;
      older.before = newest_below(*here, last);
      co_return older;
    }
    if (half_has(*there, last) != Has::kNo) co_return OlderContent{};
  }
  co_return note("is lost (see EVENTS)", last);
}

Task<void> note_missing(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, FileId file,
                        Version back, OlderContent older) {
  const auto node = catalogue->node(file);
  if (!node || node->announced != back) co_return;
  const auto [pair, acting, other] = catalogue->halves(node->pair);
  if (acting == nullptr) co_return;
  // Only the comparison at that half's return, or its REPLACE, ends such a job.
  if (older.away && pair->epoch == back.epoch && other != nullptr && other->failed &&
      !links->peer(other->name)) {
    NewJobs jobs;
    wire::NewJob* job = jobs.Add();
    job->set_object_id(number(file));
    job->set_kind(wire::JOB_WRITE);
    *job->mutable_from() = to_wire(older.before);
    *job->mutable_to() = to_wire(older.away);
    (void)co_await queue_jobs(proposer, acting->name, std::move(jobs));
  }
  if (!older.lost || !proposer->all_know(kLevelOfKeptMissing)) co_return;
  wire::Command command;
  auto* done = command.mutable_jobs_done();
  done->set_target(acting->name);
  done->set_lost_disk(pair->lost_disk.empty() ? pair->name : pair->lost_disk);
  auto* item = done->add_items();
  item->set_object_id(number(file));
  *item->mutable_to() = to_wire(older.lost);
  item->set_lost(true);
  item->set_only_checkpoints_since(true);
  (void)co_await proposer->propose(std::move(command));
}

}  // namespace understudy
