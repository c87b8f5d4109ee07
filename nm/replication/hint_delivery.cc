#include "nm/replication/hint_delivery.h"

#include <algorithm>
#include <span>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/missing_versions.h"
#include "nm/replication/remote_hints.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_chunks.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesAtOnce = 4 << 20;
constexpr uint32_t kJobsAtOnce = 256;

bool taken(const wire::ApplyOutcome& outcome) {
  return outcome.outcome() == wire::ApplyOutcome::APPLIED || outcome.outcome() == wire::ApplyOutcome::ALREADY;
}

Error keeper_is_away(const std::string& target) { return {Code::kUnavailable, "the name node that keeps hints for " + target + " is away"}; }

Status none_refused(const std::string& target, const std::vector<HintDelivery::Done>& done, bool only_promised = false) {
  for (const auto& one : done) {
    if (!one.refused.empty() && (one.promised || !only_promised)) return fail(Code::kNoSpace, target + ": " + one.refused);
  }
  return {};
}

}  // namespace

// The hints of a job from what the target has on, without a gap.
std::vector<Hint> HintDelivery::chain(ServerId target, const Job& job) {
  std::vector<Hint> usable;
  Version behind = job.from;
  for (const Hint& hint : catalogue_->hints(target, job.object)) {
    if (hint.version <= behind) continue;
    if (hint.parent != behind || hint.version > job.to) break;
    behind = hint.version;
    usable.push_back(hint);
  }
  return usable;
}

Task<Status> HintDelivery::carry_hint(std::string target, const Read* hint) {
  HintReader* keeper = places_->reader(hint->wanted.hint.name_node);
  if (keeper == nullptr) co_return std::unexpected(keeper_is_away(target));
  HintedChunks from(keeper, hint->wanted.hint.sync, hint->record);
  ServerChunks to(links_, target, hint->record.version());
  co_return co_await carry_chunks(&env_.executor, &from, &to, hint->record.version(), {.lists = 1, .line = &lines_.at(target).chunks});
}

Task<Result<std::vector<HintDelivery::Done>>> HintDelivery::bring(std::string target, std::vector<Job> jobs, ServerId kept_for) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (pair == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  std::vector<Done> done(jobs.size());
  std::vector<Wanted> wanted;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!jobs[i].to) continue;
    for (const Hint& hint : chain(kept_for == kNoServer ? server->id : kept_for, jobs[i])) {
      if (places_->reader(hint.name_node) == nullptr) break;
      wanted.push_back({i, hint});
    }
  }
  const std::string pair_name = pair->name;
  const uint64_t epoch = number(pair->epoch);
  LineBudget* budget = &lines_.try_emplace(target, env_).first->second.apply;
  auto is_of_no_use = [&](const Wanted& one, const Error& why) {
    log_warning("a hint for " + target + " is of no use: " + why.to_string());
    done[one.job].diverged = true;  // Nothing behind it fits either.
    done[one.job].refused = why.code == Code::kNoSpace ? why.message : "";
    done[one.job].promised = one.hint.sync;
  };
  for (size_t at = 0; at < wanted.size();) {
    wire::ApplyRequest apply;
    apply.set_epoch(epoch);
    apply.set_pair(pair_name);
    std::vector<Read> read;
    uint64_t bytes = 0, in_call = 0;
    for (; at < wanted.size() && bytes < kBytesAtOnce && in_call < budget->bytes; ++at) {
      const Wanted one = wanted[at];
      if (done[one.job].diverged) continue;
      HintReader* keeper = places_->reader(one.hint.name_node);
      if (keeper == nullptr) co_return std::unexpected(keeper_is_away(target));
      auto hint = co_await keeper->version(one.hint.sync, one.hint.lsn);
      if (!hint && hint.error().code == Code::kUnavailable) co_return std::unexpected(hint.error());
      if (!hint) {
        is_of_no_use(one, hint.error());
        continue;
      }
      bytes += one.hint.bytes;
      in_call += hint->version().ByteSizeLong();
      read.push_back({one, *std::move(hint)});
    }
    std::vector<const wire::VersionRecord*> versions;
    for (const Read& hint : read) versions.push_back(&hint.record.version());
    auto carry = [&](const wire::VersionRecord& version) {
      return carry_hint(target, read.data() + (std::ranges::find(versions, &version) - versions.begin()));
    };
    const NotCarried failed = co_await carry_files(&env_.executor, versions, carry, Rows::kOneByOne);
    std::vector<Wanted> sent;
    std::optional<size_t> cut_short;  // A job.
    for (auto& [one, record] : read) {
      if (cut_short == one.job) continue;
      if (const auto why = failed.find(&record.version()); why != failed.end()) {
        if (why->second.code == Code::kUnavailable) co_return std::unexpected(why->second);
        is_of_no_use(one, why->second);
        cut_short = one.job;
        continue;
      }
      *apply.add_items()->mutable_version() = std::move(*record.mutable_version());
      sent.push_back(one);
    }
    if (sent.empty()) continue;
    const Instant left = env_.clock.now();
    auto applied = co_await call_server<wire::ApplyReply>(links_, target, wire::APPLY, apply);
    budget->carried(in_call, env_.clock.now() - left, applied && in_call >= budget->bytes);
    if (!applied) co_return std::unexpected(applied.error());
    if (applied->outcomes_size() != apply.items_size()) co_return fail(Code::kInternal, "an answer with other versions");
    cut_short.reset();
    for (int i = 0; i < applied->outcomes_size(); ++i) {
      const Wanted& wanted_one = sent[static_cast<size_t>(i)];
      Done& one = done[wanted_one.job];
      if (cut_short == wanted_one.job) continue;
      if (taken(applied->outcomes(i))) {
        one.upto = wanted_one.hint.version;
        ++delivered_[target].hints;
        delivered_[target].bytes += wanted_one.hint.bytes;
      } else {
        log_info("a hint for " + target + " is not taken: " + applied->outcomes(i).text());
        one.diverged = true;
        one.head = from_wire(applied->outcomes(i).head());
        one.refused = applied->outcomes(i).outcome() == wire::ApplyOutcome::REFUSED ? applied->outcomes(i).text() : "";
        one.promised = wanted_one.hint.sync;
        cut_short = wanted_one.job;
      }
    }
  }
  co_return done;
}

// Whether all are there that keep something that was promised to `kept_for`.
Status HintDelivery::check_keepers(ServerId kept_for, const std::vector<Job>& jobs) {
  for (const Job& job : jobs) {
    for (const Hint& hint : catalogue_->hints(kept_for, job.object)) {
      if (hint.sync) RETURN_IF_ERROR(places_->check_there(hint.name_node));
    }
  }
  return {};
}

// As bring(), and what is in their way is set aside. NO_SPACE: the target refuses one.
Task<Result<std::vector<HintDelivery::Done>>> HintDelivery::bring_past_own(std::string target, ServerId id, std::vector<Job> jobs) {
  CO_ASSIGN_OR_RETURN(auto done, co_await bring(target, jobs));
  CO_RETURN_IF_ERROR(none_refused(target, done));
  std::vector<std::pair<Job, Version>> diverged;  // With the head that is there instead.
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (done[i].diverged && !done[i].upto && !catalogue_->hints(id, jobs[i].object).empty()) diverged.emplace_back(jobs[i], done[i].head);
  }
  if (diverged.empty()) co_return done;
  for (const auto& one : diverged) {
    auto aside = co_await set_aside(target, {one});
    // NOT_FOUND: an older copy of its folder, which lacks what the hints go onto. The other files still get theirs.
    if (!aside && aside.error().code != Code::kNotFound) co_return std::unexpected(aside.error());
  }
  CO_ASSIGN_OR_RETURN(done, co_await bring(target, jobs));
  CO_RETURN_IF_ERROR(none_refused(target, done));
  co_return done;
}

Task<Status> HintDelivery::restore(std::string target) {
  // Two at once would each bring everything.
  Semaphore* one = &lines_.try_emplace(target, env_).first->second.restoring;
  co_await one->acquire(1);
  const SemaphoreTurn turn(one);
  const Server* server = catalogue_->server(target);
  if (server == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  const ServerId id = server->id;
  bool all = true;
  Status keepers;  // Whether all are there that keep something that was promised.
  for (JobPages pages(env_, catalogue_, id);;) {
    std::vector<Job> page = co_await pages.next();
    if (page.empty()) break;
    // Of a deleted file what was promised two machines, so that it can be undeleted.
    auto nothing = [&](const Job& job) { return job.kind == JobKind::kDelete && catalogue_->hints(id, job.object).empty(); };
    std::erase_if(page, [&](const Job& job) { return !job.to || nothing(job); });
    if (page.empty()) continue;
    if (keepers) keepers = check_keepers(id, page);
    auto done = co_await bring_past_own(target, id, page);
    if (!done) co_return std::unexpected(done.error());
    for (size_t i = 0; i < page.size(); ++i) {
      all = all && ((*done)[i].upto == page[i].to || page[i].kind == JobKind::kDelete);
    }
    CO_RETURN_IF_ERROR(co_await end_jobs(target, std::move(page), *std::move(done)));
  }
  CO_RETURN_IF_ERROR(keepers);
  // More may have been queued behind a page meanwhile.
  for (JobPages pages(env_, catalogue_, id); all;) {
    const std::vector<Job> page = co_await pages.next();
    if (page.empty()) break;
    all = std::ranges::none_of(page, [](const Job& job) { return job.to && job.kind != JobKind::kDelete; });
  }
  if (!catalogue_->contents_known(id)) co_return fail(Code::kConflict, target + " is not filled");
  if (!all) co_return fail(Code::kConflict, "no hint has all that " + target + " lacks");
  co_return Status{};
}

Task<Status> HintDelivery::bring_what_partner_lost(std::string target) {
  const Status brought = co_await try_what_partner_lost(target);
  waits_for_[target] = brought ? "" : brought.error().message;
  co_return brought;
}

Task<Status> HintDelivery::try_what_partner_lost(std::string target) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (partner == nullptr || catalogue_->hint_totals(server->id).hints == 0) co_return Status{};
  const ServerId id = server->id, source = partner->id;
  for (JobPages pages(env_, catalogue_, source);;) {
    const std::vector<Job> missing = co_await pages.next();
    if (missing.empty()) co_return Status{};
    std::vector<Job> jobs;
    for (const Job& one : missing) {
      const auto job = one.kind == JobKind::kDelete ? std::nullopt : catalogue_->job(id, one.object);
      auto is_lost = [&](const Hint& hint) { return hint.version > job->from && hint.version <= one.to; };
      if (job && std::ranges::any_of(catalogue_->hints(id, one.object), is_lost)) jobs.push_back(*job);
    }
    if (jobs.empty()) continue;
    CO_RETURN_IF_ERROR(check_keepers(id, jobs));
    CO_ASSIGN_OR_RETURN(auto done, co_await bring_past_own(target, id, jobs));
    CO_RETURN_IF_ERROR(check_keepers(id, jobs));  // One may have gone while something was set aside.
    CO_RETURN_IF_ERROR(co_await end_jobs(target, std::move(jobs), std::move(done)));
  }
}

Task<Status> HintDelivery::bring_what_it_lost(std::string target) {
  const Server* partner = catalogue_->half(target).partner;
  if (partner == nullptr || catalogue_->hint_totals(partner->id).hints == 0) co_return Status{};
  const ServerId kept_for = partner->id;
  CO_ASSIGN_OR_RETURN(const std::vector<Job> missing, co_await missing_with_hints(env_, catalogue_, links_, target));
  for (size_t at = 0; at < missing.size(); at += kJobsAtOnce) {
    const auto some = std::span(missing).subspan(at, std::min<size_t>(kJobsAtOnce, missing.size() - at));
    std::vector<Job> jobs(some.begin(), some.end());
    for (const Job& job : jobs) {
      for (const Hint& hint : chain(kept_for, job)) {
        if (hint.sync) CO_RETURN_IF_ERROR(places_->check_there(hint.name_node));
      }
    }
    CO_ASSIGN_OR_RETURN(auto done, co_await bring(target, jobs, kept_for));
    CO_RETURN_IF_ERROR(none_refused(target, done, /*only_promised=*/true));
    CO_RETURN_IF_ERROR(co_await end_jobs(target, std::move(jobs), std::move(done)));  // It may have some from before.
  }
  co_return Status{};
}

// What the target made itself and nobody else has stays there, beside what was
// acknowledged since.
Task<Status> HintDelivery::set_aside(std::string target, std::vector<std::pair<Job, Version>> jobs) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (pair == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  wire::SetAsideRequest aside;
  aside.set_epoch(number(pair->epoch));
  for (const auto& [job, head] : jobs) {
    auto* item = aside.add_items();
    item->set_file_id(number(job.object));
    *item->mutable_keep() = to_wire(job.from);
    *item->mutable_head() = to_wire(head);
  }
  auto reply = co_await call_server<wire::SetAsideReply>(links_, target, wire::SET_ASIDE, aside);
  if (!reply) co_return std::unexpected(reply.error());
  wire::Command told;
  told.mutable_add_events();
  for (const auto& file : reply->files()) add_set_aside_events(*catalogue_, target, file, {}, &told);
  if (told.events_size() == 0) co_return Status{};
  auto noted = co_await proposer_->propose(std::move(told));
  if (!noted) co_return std::unexpected(noted.error());
  co_return Status{};
}

Task<Status> HintDelivery::end_jobs(std::string target, std::vector<Job> jobs, std::vector<Done> done) {
  wire::Command command;
  auto* jobs_done = command.mutable_jobs_done();
  jobs_done->set_target(target);
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!done[i].upto) continue;
    auto* item = jobs_done->add_items();
    item->set_object_id(number(jobs[i].object));
    *item->mutable_to() = to_wire(done[i].upto);
    const bool whole = done[i].upto == jobs[i].to;
    item->set_newest_lsn(whole ? number(jobs[i].newest_lsn) : 0);
    item->set_bytes(whole ? jobs[i].bytes : 0);
    item->set_partial(!whole);
  }
  if (jobs_done->items_size() == 0) co_return Status{};
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

}  // namespace understudy
