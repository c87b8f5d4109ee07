#include "nm/replication/lost_versions.h"

#include <algorithm>

#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/undeletes.h"
#include "nm/replication/version_pages.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr int kRecentMax = 64;  // Beyond these, a half lists only the last version of each epoch.

bool holds(const wire::MemberStatReply& stat, Version version) {
  auto is_it = [&](const auto& one) { return from_wire(one) == version; };
  if (is_it(stat.head()) || std::ranges::any_of(stat.recent(), is_it) || std::ranges::any_of(stat.divergent(), is_it)) return true;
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
  auto is_it = [&](const auto& one) { return from_wire(one) == version; };
  if (head < version) return std::ranges::none_of(stat.divergent(), is_it);
  if (head == version || stat.deleted() || std::ranges::any_of(stat.divergent(), is_it)) return false;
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

}  // namespace

wire::JobDone* end_versions(const Job& job, wire::Command* command) {
  auto* item = command->mutable_jobs_done()->add_items();
  item->set_object_id(number(job.object));
  *item->mutable_to() = to_wire(job.to);
  item->set_newest_lsn(number(job.newest_lsn));
  item->set_bytes(job.bytes);
  return item;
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
      if (is_in_line(half_view(here), page[i].to)) end_versions(page[i], &ended);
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
    std::vector<Result<Version>> brought_back(page.size());
    std::vector<Task<void>> tasks;
    for (size_t i = 0; i < page.size(); ++i) {
      CO_RETURN_IF_ERROR(found[i].here);
      if (!found[i].is_lost || !found[i].here->deleted()) continue;
      tasks.push_back(result_into(undelete_again(catalogue, links, proposer, source, page[i].object), &brought_back[i]));
    }
    co_await side_by_side(&env.executor, std::move(tasks));
    NewJobs names;
    for (size_t i = 0; i < page.size(); ++i) {
      const Job& job = page[i];
      const bool is_lost = found[i].is_lost;
      CO_ASSIGN_OR_RETURN(auto here, std::move(found[i].here));
      auto* item = end_versions(job, &ended);
      item->set_lost(is_lost);
      if (!is_lost) continue;
      if (!here.deleted() && from_wire(here.head()) > job.to && proposer->all_know(kLevelOfKeptMissing)) {
        const HeaderPages since(links, source, job.object, job.from, from_wire(here.head()));
        const auto content = co_await newest_content(since, OldContents::kPassedOver);
        item->set_only_checkpoints_since(content && *content < job.to);
      }
      // The name that an UNDELETE gave travels in its version alone.
      if (const auto node = catalogue->node(job.object); node && node->returned_index != 0) {
        wire::NewJob* name = names.Add();
        name->set_object_id(number(job.object));
        name->set_kind(wire::JOB_METADATA);
        name->set_meta_version(node->meta_version);
      }
      if (here.deleted()) {
        CO_ASSIGN_OR_RETURN(const Version back, brought_back[i]);
        here.set_deleted(!back);
        if (back) *here.mutable_head() = to_wire(back);
      }
      // The source has lost it itself, and the target never had it.
      const bool own_loss = same_disk && job.kind == JobKind::kSync;
      const std::string how = own_loss ? "is on neither half, and is lost" : "was only on the earlier disk of " + target + ", and is lost with it";
      tell_lost(catalogue, job, target, how, here, &ended);
    }
    if (ended.jobs_done().items_size() == 0) continue;
    if (!names.empty()) CO_RETURN_IF_ERROR(co_await queue_jobs(proposer, source, std::move(names)));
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
