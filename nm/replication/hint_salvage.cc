// The versions that hints go onto are lost: with both disks of a pair, or by damage. A hint that has its
// whole content needs none: it begins its file anew, as if retention had taken all before it.
#include <algorithm>
#include <array>

#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/remote_hints.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

// What stands below its list chunks shows when it is carried.
bool may_be_whole(const wire::HintRecord& hint) {
  const wire::ChangeKind kind = hint.version().kind();
  return kind != wire::CHANGE_CHECKPOINT && kind != wire::CHANGE_DELETE && !hint.version().trimmed() &&
         std::ranges::count(hint.chunk_lsns(), number(kNoLsn)) == 0;
}

Task<Result<Version>> head_at(ServerLinks* links, std::string half, FileId file) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(const auto stat,
                      co_await call_server<wire::MemberStatReply>(links, half, wire::MEMBER_STAT, ask));
  co_return from_wire(stat.head());
}

}  // namespace

Task<Status> HintDelivery::salvage(std::string target, bool damaged) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (partner == nullptr) co_return Status{};
  const bool is_alone = is_given_up(*partner) || !catalogue_->contents_known(partner->id);
  if (catalogue_->contents_known(server->id) && !(damaged && is_alone)) co_return Status{};
  const std::string other = is_given_up(*partner) ? "" : partner->name;
  if (!other.empty() && !links_->peer(other)) co_return Status{};
  lines_.try_emplace(target, env_);
  if (!other.empty()) lines_.try_emplace(other, env_);
  const std::array halves = {server->id, partner->id};
  for (const ServerId kept_for : halves) {
    for (JobPages pages(env_, catalogue_, kept_for); catalogue_->hint_totals(kept_for).hints > 0;) {
      const std::vector<Job> page = co_await pages.next();
      if (page.empty()) break;
      std::vector<Status> outcomes(page.size());
      std::vector<Task<void>> tasks;
      for (size_t i = 0; i < page.size(); ++i) {
        if (page[i].kind != JobKind::kDelete && catalogue_->has_hints(kept_for, page[i].object))
          tasks.push_back(result_into(salvage_file(target, other, page[i]), &outcomes[i]));
      }
      co_await side_by_side(&env_.executor, std::move(tasks));
      for (const Status& outcome : outcomes) CO_RETURN_IF_ERROR(outcome);
    }
  }
  co_return Status{};
}

// One that was interrupted goes on from what the target has.
Task<Status> HintDelivery::salvage_file(std::string target, std::string other, Job job) {
  CO_ASSIGN_OR_RETURN(job.from, co_await head_at(links_, target, job.object));
  Version there;
  if (!other.empty()) {
    CO_ASSIGN_OR_RETURN(there, co_await head_at(links_, other, job.object));
    if (there > job.from && there >= job.to) co_return Status{};
  }
  Done done;
  if (job.from < job.to && chain(job.target, job, 1).empty()) {
    CO_ASSIGN_OR_RETURN(done, co_await bring_first_whole(target, job));
  }
  for (done.goes_on = done.refused.empty(); done.goes_on;) {
    if (done.upto) job.from = done.upto;
    std::vector<Job> jobs = {job};
    CO_ASSIGN_OR_RETURN(const auto brought, co_await bring(target, std::move(jobs), job.target));
    done = brought[0];
  }
  if (!done.refused.empty() && done.promised)
    co_return fail(Code::kNoSpace,
                   target + ", for " + printable(catalogue_->last_path(job.object)) + ": " + done.refused);
  CO_RETURN_IF_ERROR(done.keeper);
  if (!done.upto) done.upto = job.from;
  // What they go onto may be at the partner alone, from where the file is then rescued.
  if (done.upto < std::min(job.to, there)) co_return co_await salvage_file(other, "", job);
  if (done.upto != job.to) co_return Status{};
  std::vector<Job> jobs = {job};
  std::vector<Done> ended = {done};
  co_return co_await end_jobs(target, std::move(jobs), std::move(ended));
}

Task<Result<HintDelivery::Done>> HintDelivery::bring_first_whole(std::string target, Job job) {
  const Version promised = catalogue_->last_promised(job.target, job.object);
  const std::vector<Hint> hints = catalogue_->hints(job.target, job.object);
  for (const Hint& hint : hints) {
    if (hint.version <= job.from) continue;
    if (!hint.sync && (hint.version < promised || places_->reader(hint.name_node) == nullptr)) continue;
    CO_RETURN_IF_ERROR(places_->check_there(hint.name_node));
    CO_ASSIGN_OR_RETURN(const Done done, co_await bring_whole(target, hint, job.from));
    if (done.upto || done.head || !done.refused.empty()) co_return done;
  }
  co_return Done{};
}

Task<Result<HintDelivery::Done>> HintDelivery::bring_whole(std::string target, Hint hint, Version onto) {
  std::vector<Read> read = {{.wanted = {0, hint}}};
  co_await read_hint(read.data(), /*with_chunks=*/false);
  auto& record = read[0].record;
  if (!record && record.error().code == Code::kUnavailable) co_return std::unexpected(record.error());
  const Pair* pair = catalogue_->half(target).pair;
  if (!record || !may_be_whole(*record) || pair == nullptr) co_return Done{};
  record->mutable_version()->set_parent_trimmed(true);
  *record->mutable_version()->mutable_parent() = to_wire(onto);
  wire::ApplyRequest request;
  request.set_epoch(number(pair->epoch));
  request.set_pair(pair->name);
  std::vector<Done> done(1);
  CO_RETURN_IF_ERROR(co_await apply(target, std::move(request), std::move(read), &done, {}));
  co_return done[0];
}

// Only the first: the job then goes on as if it had come in the usual way, also after a power cut right here.
Task<Status> HintDelivery::begin_anew(std::string target, ServerId id, Job job) {
  // A partner that may return brings the file's past too. With equal heads no comparison would ask for that.
  const Server* partner = catalogue_->half(target).partner;
  if (partner != nullptr && !is_given_up(*partner)) co_return Status{};
  CO_ASSIGN_OR_RETURN(const Version head, co_await head_at(links_, target, job.object));
  const std::vector<Hint> first = chain(id, job, 1);
  if (head >= job.from || first.empty() || places_->reader(first[0].name_node) == nullptr) co_return Status{};
  CO_ASSIGN_OR_RETURN(const Done done, co_await bring_whole(target, first[0], head));
  if (!done.refused.empty()) co_return fail(Code::kNoSpace, target + ": " + done.refused);
  co_return Status{};
}

}  // namespace understudy
