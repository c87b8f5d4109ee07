#include "nm/replication/lost_versions.h"

#include <algorithm>

#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/core/rescue_plan.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/undeletes.h"
#include "nm/replication/version_pages.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr int kRecentMax = 64;  // Beyond these, a half lists only the last version of each epoch.

bool is_among(const google::protobuf::RepeatedPtrField<wire::VersionNumber>& versions, Version version) {
  return std::ranges::any_of(versions, [version](const auto& one) { return from_wire(one) == version; });
}

bool holds(const wire::MemberStatReply& stat, Version version) {
  if (from_wire(stat.head()) == version || is_among(stat.recent(), version) || is_among(stat.divergent(), version)) return true;
  if (stat.recent_size() < kRecentMax) return false;
  // What lies before all that it lists is taken to be there.
  return version < from_wire(*stat.recent().rbegin()) || is_in_line(half_view(stat), version);
}

Task<Result<wire::MemberStatReply>> stat_of(ServerLinks* links, std::string server, FileId file) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  co_return co_await call_server<wire::MemberStatReply>(links, server, wire::MEMBER_STAT, ask);
}

// What a line forgets of itself is no loss: the newest that it has of that epoch tells.
bool lacks(const wire::MemberStatReply& stat, Version version) {
  if (!stat.has_file()) return true;
  const Version head = from_wire(stat.head());
  if (head < version) return !is_among(stat.divergent(), version);
  if (head == version || stat.deleted() || is_among(stat.divergent(), version)) return false;
  Version newest = head.epoch == version.epoch ? head : Version{};
  for (const auto& one : stat.recent()) {
    if (from_wire(one).epoch == version.epoch) newest = std::max(newest, from_wire(one));
  }
  return newest && newest < version;
}

void tell_lost(Catalogue* catalogue, const Job& job, const std::string& target, const std::string& how, const wire::MemberStatReply& left,
               wire::Command* command) {
  auto* event = command->add_events();
  event->set_kind("lost");
  event->set_server(target);
  event->set_file_id(number(job.object));
  event->set_path(catalogue->last_path(job.object));
  *event->mutable_version() = to_wire(job.to);
  const bool something = left.has_file() && !left.deleted();
  event->set_text(printable(event->path()) + ": version " + job.to.to_string() + " " + how + "; " +
                  (something ? "the newest is version " + from_wire(left.head()).to_string() + " now" : "nothing is left of it"));
}

struct LookedFor {
  Result<wire::MemberStatReply> here;
  bool is_lost = false;
};

// At the source, and then at the other half, if one is named.
Task<void> look_for(ServerLinks* links, std::string source, std::string other, Job job, LookedFor* found) {
  found->here = co_await stat_of(links, std::move(source), job.object);
  found->is_lost = found->here && !holds(*found->here, job.to);
  if (!found->is_lost || other.empty()) co_return;
  auto there = co_await stat_of(links, std::move(other), job.object);
  if (!there) found->here = std::unexpected(there.error());
  found->is_lost = there && !holds(*there, job.to);
}

// Whether a rescue has brought it into that line, or has passed it. A half that is gone cannot tell that any more.
Task<bool> came_into(HeaderPages line, Version version) {
  for (bool with_gaps = false;;) {
    const auto page = co_await line.next();
    if (!page || page->empty()) co_return false;
    for (const wire::VersionRecord& record : *page) {
      const Version from = from_wire(record.came_from());
      if (from == version || (!with_gaps && from.epoch == version.epoch && from > version)) co_return true;
      with_gaps = with_gaps || is_stand_in(record);
    }
  }
}

bool is_still_listed(Catalogue* catalogue, const Job& job) {
  const auto node = catalogue->node(job.object);
  return job.kind != JobKind::kDelete && node && catalogue->newest_on_other_half(*node);
}

// Whether the content of that job's version is one that `holder` has set aside, and could not give.
Task<Result<bool>> stays_with(ServerLinks* links, std::string holder, Job job, wire::MemberStatReply at_source) {
  HeaderPages missing(links, holder, job.object, job.from, job.to);
  missing.list_damaged();
  const auto versions = co_await missing.all();
  if (!versions && versions.error().code == Code::kUnavailable) co_return std::unexpected(versions.error());
  const Version content = versions ? content_of(*versions, job.to) : job.to;
  if (!content || holds(at_source, content)) co_return false;
  // That list leaves out what has come back under another number.
  wire::ListAsideRequest ask;
  ask.set_after_file_id(number(job.object) - 1);
  ask.set_partition(partition_of(job.object));
  ask.set_limit(1);
  CO_ASSIGN_OR_RETURN(const auto aside, co_await call_server<wire::ListAsideReply>(links, holder, wire::LIST_ASIDE, ask));
  co_return !aside.files().empty() && aside.files(0).file_id() == number(job.object) && is_among(aside.files(0).versions(), content);
}

// What is to become of a row that tells of a version which the acting primary's line will never have. Nothing: it stays as it is.
struct RowFate {
  bool lost = false;
  std::optional<wire::AnnounceItem> newest{};
  Version content{};  // Of which `newest` tells.
};

wire::AnnounceItem row_of(const wire::VersionRecord& record) {
  wire::AnnounceItem row;
  row.set_size_bytes(record.size_bytes());
  row.set_time_us(record.time_us());
  put_attributes(row, attributes_of(record));
  return row;
}

// What a row is to tell of the line that ends at that head.
Task<Result<RowFate>> row_of_line(ServerLinks* links, std::string source, FileId file, wire::MemberStatReply here) {
  for (Version at = here.deleted() ? Version{} : from_wire(here.head()); at;) {
    const auto record = co_await fetch_version(links, source, file, at);
    if (!record && record.error().code == Code::kUnavailable) co_return std::unexpected(record.error());
    if (!record || from_wire(record->parent()) >= at) break;
    at = from_wire(record->parent());
    if (is_checkpoint(*record)) continue;
    co_return RowFate{.newest = row_of(*record), .content = from_wire(record->version())};
  }
  co_return RowFate();
}

// The half that is `ahead` may have announced checkpoints of that content, and never the content itself.
bool lacks_only_checkpoints_of(Catalogue* catalogue, const Node& file, const VersionRecords& ahead, Version content) {
  if (!catalogue->lacked_by_acting(file) || catalogue->lost().contains(file.id)) return false;
  const Job job = *catalogue->job(catalogue->pair(file.pair)->acting, file.id);
  return job.from >= content && content_of(ahead, job.to) == content;
}

bool may_be_checkpoint(const Fates* rescued, const Job& job) {
  return rescued == nullptr || !rescued->contains({job.object, job.to}) || !rescued->at({job.object, job.to}).tag.empty();
}

// A checkpoint has left the row as it was while that job lasted, and the announcement of its content may have come too late to count.
Task<Result<RowFate>> row_behind_checkpoint(ServerLinks* links, std::string source, Node file) {
  const auto here = co_await stat_of(links, source, file.id);
  if (!here || from_wire(here->head()) != file.announced) co_return RowFate();
  RowFate fate = (co_await row_of_line(links, source, file.id, *here)).value_or(RowFate());
  if (!fate.newest || fate.content == file.announced) co_return RowFate();
  *fate.newest->mutable_version() = to_wire(file.announced);
  co_return fate;
}

Task<Result<RowFate>> fate_of_row(ServerLinks* links, std::string source, std::string holder, Job job) {
  auto stat = co_await stat_of(links, source, job.object);
  if (stat && from_wire(stat->head()) == job.to) co_return RowFate();
  if (!holder.empty()) {
    // Also if the source has just failed: nobody looks at its jobs once the holder acts.
    CO_ASSIGN_OR_RETURN(const bool lost, co_await stays_with(links, holder, job, stat.value_or(wire::MemberStatReply())));
    if (lost) co_return RowFate{.lost = true};
  }
  CO_ASSIGN_OR_RETURN(auto here, std::move(stat));
  co_return co_await row_of_line(links, source, job.object, std::move(here));
}

}  // namespace

wire::JobDone* end_versions(const Job& job, wire::Command* command) {
  auto* item = command->mutable_jobs_done()->add_items();
  item->set_object_id(number(job.object));
  *item->mutable_to() = to_wire(job.to);
  item->set_newest_lsn(number(job.newest_lsn));
  item->set_bytes(job.bytes);
  return item;
}

Task<Status> end_settled(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string holder, std::vector<Job> jobs,
                         const Fates* rescued, wire::Command* command) {
  const std::string source = command->jobs_done().target();
  std::vector<Result<RowFate>> fates(jobs.size());
  std::vector<Task<void>> tasks;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (is_still_listed(catalogue, jobs[i])) {
      tasks.push_back(result_into(fate_of_row(links, source, holder, jobs[i]), &fates[i]));
      continue;
    }
    const auto node = catalogue->node(jobs[i].object);
    if (node && may_be_checkpoint(rescued, jobs[i]) && proposer->all_know(kLevelOfRowsAsSeen))
      tasks.push_back(result_into(row_behind_checkpoint(links, source, *node), &fates[i]));
  }
  co_await side_by_side(&env.executor, std::move(tasks));
  Status all;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!fates[i]) {
      all = std::unexpected(fates[i].error());
      continue;
    }
    RowFate& fate = *fates[i];
    wire::JobDone* item = end_versions(jobs[i], command);
    if (fate.newest && proposer->all_know(kLevelOfRenewedRows)) *item->mutable_newest() = *std::move(fate.newest);
    if (!fate.lost || !is_still_listed(catalogue, jobs[i])) continue;  // It may have been written meanwhile.
    command->mutable_jobs_done()->set_lost_disk(holder);
    item->set_lost(true);
    item->set_only_checkpoints_since(catalogue->node(jobs[i].object)->announced > jobs[i].to && proposer->all_know(kLevelOfKeptMissing));
  }
  co_return all;
}

Task<Status> settle_held(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string acting) {
  const auto [server, pair, other, acts] = catalogue->half(acting);
  if (pair == nullptr) co_return fail(Code::kInternal, acting + " is unknown");
  const Epoch epoch = pair->epoch;
  for (JobPages pages(env, catalogue, server->id);;) {
    std::vector<Job> page = co_await pages.next();
    if (page.empty()) co_return Status{};
    // A job of a comparison says what was looked up.
    std::erase_if(page, [](const Job& job) { return !job.to || job.kind == JobKind::kDelete || job.kind == JobKind::kSync; });
    std::vector<LookedFor> found(page.size());
    TaskGroup looking(env.executor);
    for (size_t i = 0; i < page.size(); ++i) looking.spawn(look_for(links, acting, "", page[i], &found[i]));
    co_await looking.join();
    wire::Command ended;
    ended.mutable_jobs_done()->set_target(acting);
    for (size_t i = 0; i < page.size(); ++i) {
      CO_ASSIGN_OR_RETURN(const auto here, std::move(found[i].here));
      bool held = is_in_line(half_view(here), page[i].to);
      if (const Version head = from_wire(here.head()); !held && !here.deleted() && head > page[i].to)
        held = co_await came_into(HeaderPages(links, acting, page[i].object, page[i].from, head), page[i].to);
      if (held) end_versions(page[i], &ended);
    }
    const Pair* now = catalogue->half(acting).pair;
    if (now == nullptr || now->epoch != epoch) co_return fail(Code::kStaleEpoch, "another epoch has begun");
    if (ended.jobs_done().items_size() > 0) CO_RETURN_IF_ERROR(co_await proposer->propose(std::move(ended)));
  }
}

Task<Status> settle_lost(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string source, std::string target,
                         bool gone) {
  const Server* acting = catalogue->server(source);
  if (acting == nullptr) co_return fail(Code::kInternal, source + " is unknown");
  ServerId id = acting->id;
  const Server* other = catalogue->server(target);
  const bool same_disk = !gone && other != nullptr && catalogue->contents_known(other->id);
  for (JobPages pages(env, catalogue, id);;) {
    std::vector<Job> page = co_await pages.next();
    if (page.empty()) co_return Status{};
    wire::Command ended;
    ended.mutable_jobs_done()->set_target(source);
    ended.mutable_jobs_done()->set_lost_disk(target);
    std::erase_if(page, [](const Job& job) { return !job.to || job.kind == JobKind::kDelete; });
    std::vector<LookedFor> found(page.size());
    TaskGroup looking(env.executor);
    for (size_t i = 0; i < page.size(); ++i) looking.spawn(look_for(links, source, gone ? "" : target, page[i], &found[i]));
    co_await looking.join();
    std::vector<Result<BackAgain>> brought_back(page.size());
    std::vector<Task<void>> tasks;
    for (size_t i = 0; i < page.size(); ++i) {
      CO_RETURN_IF_ERROR(found[i].here);
      if (!found[i].is_lost || !found[i].here->deleted()) continue;
      tasks.push_back(result_into(undelete_what_is_left(env, catalogue, links, proposer, source, page[i].object), &brought_back[i]));
    }
    co_await side_by_side(&env.executor, std::move(tasks));
    NewJobs names;
    std::vector<Job> settled;
    for (size_t i = 0; i < page.size(); ++i) {
      const Job& job = page[i];
      if (!found[i].is_lost) {
        settled.push_back(job);
        continue;
      }
      CO_ASSIGN_OR_RETURN(auto here, std::move(found[i].here));
      auto* item = end_versions(job, &ended);
      if (!here.deleted() && from_wire(here.head()) > job.to) {
        const HeaderPages since(links, source, job.object, job.from, from_wire(here.head()));
        if (co_await came_into(since, job.to)) continue;
        const auto content = co_await newest_content(since, OldContents::kPassedOver);
        item->set_only_checkpoints_since(content && *content < job.to && proposer->all_know(kLevelOfKeptMissing));
      }
      item->set_lost(true);
      // The name that an UNDELETE gave travels in its version alone.
      if (const auto node = catalogue->node(job.object); node && node->returned_index != 0) {
        wire::NewJob* name = names.Add();
        name->set_object_id(number(job.object));
        name->set_kind(wire::JOB_METADATA);
        name->set_meta_version(node->meta_version);
      }
      if (here.deleted()) {
        CO_ASSIGN_OR_RETURN(const BackAgain back, brought_back[i]);
        here.set_deleted(!back.version);
        if (back.version) *here.mutable_head() = to_wire(back.version);
        const auto node = catalogue->node(job.object);
        item->set_only_checkpoints_since(back.is_older && node && node->announced == back.version && proposer->all_know(kLevelOfKeptMissing));
      }
      // The source has lost it itself, and the target never had it.
      const bool own_loss = same_disk && job.kind == JobKind::kSync;
      const std::string how = own_loss ? "is on neither half, and is lost" : "was only on the earlier disk of " + target + ", and is lost with it";
      tell_lost(catalogue, job, target, how, here, &ended);
    }
    if (!names.empty()) CO_RETURN_IF_ERROR(co_await queue_jobs(proposer, source, std::move(names)));
    CO_RETURN_IF_ERROR(co_await end_settled(env, catalogue, proposer, links, gone ? "" : target, std::move(settled), nullptr, &ended));
    if (ended.jobs_done().items_size() == 0) continue;
    auto outcome = co_await proposer->propose(std::move(ended));
    if (!outcome) co_return std::unexpected(outcome.error());
  }
}

Status check_hints_fit(Catalogue* catalogue, PairId id, FileId file) {
  const auto [pair, acting, other] = catalogue->halves(id);
  if (acting == nullptr || other == nullptr || catalogue->hint_totals(other->id).sync_hints == 0) return {};
  const auto lacking = catalogue->job(acting->id, file);
  auto is_lost = [&](const Hint& hint) { return hint.sync && hint.version > lacking->from && hint.version <= lacking->to; };
  if (!lacking || std::ranges::none_of(catalogue->hints(other->id, file), is_lost)) return {};
  return fail(Code::kStaleEpoch, "durability sync cannot be had: " + acting->name + " has lost versions of it; start " + other->name +
                                     ", or write under another name");
}

bool lost_on_both(const wire::MemberStatReply& here, const wire::MemberStatReply& there, Version version) {
  return version && lacks(here, version) && lacks(there, version);
}

Version known_to_be_missing(Catalogue* catalogue, const Node& file) {
  const auto lost = catalogue->lost().find(file.id);
  return std::max(catalogue->lacked_by_acting(file), lost == catalogue->lost().end() ? Version{} : lost->second.version);
}

Task<Status> announce_damaged(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string source, Version head,
                              const VersionRecords* ahead, wire::VersionRecord damaged) {
  const FileId file{damaged.file_id()};
  const Version version = from_wire(damaged.version()), common = from_wire(ahead->front().parent());
  const auto is_due = [&](const std::optional<Node>& node) {
    const Server* acting = catalogue->server(source);
    if (!node || acting == nullptr || node->pair != acting->pair) return false;
    return version > known_to_be_missing(catalogue, *node) || lacks_only_checkpoints_of(catalogue, *node, *ahead, version);
  };
  const auto node = catalogue->node(file);
  if (!is_due(node) || !proposer->all_know(kLevelOfRowsAsSeen)) co_return Status{};
  // A write that was announced before the look at the row shows here. A later one keeps the job from being queued, or takes the row.
  CO_ASSIGN_OR_RETURN(const auto here, co_await stat_of(links, source, file));
  if (from_wire(here.head()) != head) co_return fail(Code::kConflict, "the file has changed at " + source);
  NewJobs jobs;
  wire::NewJob* job = jobs.Add();
  job->set_object_id(number(file));
  job->set_kind(common ? wire::JOB_WRITE : wire::JOB_CREATE);
  // No other kind moves the beginning of a job that waits.
  if (lacks_only_checkpoints_of(catalogue, *node, *ahead, version)) job->set_kind(wire::JOB_SYNC);
  *job->mutable_from() = to_wire(common);
  *job->mutable_to() = damaged.version();
  job->set_bytes(damaged.size_bytes());
  *job->mutable_unannounced() = row_of(damaged);
  *job->mutable_unannounced()->mutable_version() = to_wire(node->announced);
  const Status queued = co_await queue_jobs(proposer, source, std::move(jobs));
  if (!queued) co_return fail(Code::kUnavailable, queued.error().message);
  const auto now = catalogue->node(file);
  if (is_due(now) && now->announced != node->announced) co_return fail(Code::kUnavailable, "a file has changed during its rescue");
  co_return Status{};
}

Task<Status> tell_damaged(Catalogue* catalogue, Proposer* proposer, std::string source, Job job, wire::MemberStatReply left) {
  const auto told = catalogue->lost().find(job.object);
  if (told != catalogue->lost().end() && told->second.version == job.to) co_return Status{};
  wire::Command command;
  // No job of the acting primary's own ends by it.
  auto* done = command.mutable_jobs_done();
  done->set_target(source);
  done->set_lost_disk(source);
  auto* item = done->add_items();
  item->set_object_id(number(job.object));
  *item->mutable_to() = to_wire(job.to);
  item->set_lost(true);
  tell_lost(catalogue, job, source, "was only on " + source + ", where its log was damaged, and is lost", left, &command);
  auto outcome = co_await proposer->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

}  // namespace understudy
