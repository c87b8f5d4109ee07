#include "nm/failover/hand_over.h"

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/backlog.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kFewJobs = 64;

}  // namespace

// No failover begins while a hand-over lasts.
Status HandOver::both_there(const std::string& from, const std::string& to) {
  for (const std::string* half : {&from, &to}) {
    if (!links_->peer(*half)) return fail(Code::kUnavailable, *half + " went away");
  }
  return {};
}

Task<Status> HandOver::nearly_catch_up(std::string from, std::string to) {
  const Server* target = catalogue_->server(to);
  if (target == nullptr) co_return fail(Code::kInternal, to + " is unknown");
  const Server* acting = catalogue_->server(from);
  if (acting == nullptr) co_return fail(Code::kInternal, from + " is unknown");
  const ServerId id = target->id;
  const ServerId acting_id = acting->id;
  const Instant end = env_.clock.now() + patience_;
  // What was deleted while the acting primary lacked it is deleted there, or nobody does it behind the
  // hand-over.
  const uint64_t known_by_now = catalogue_->last_job_sequence();
  auto has_to_hear = [&] {
    const auto oldest = catalogue_->jobs_of_names(acting_id, 0, 1);
    return !oldest.empty() && oldest.front().sequence <= known_by_now;
  };
  while (has_to_hear()) {
    if (env_.clock.now() >= end) co_return fail(Code::kUnavailable, from + " has not heard of all names");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  // If what is queued now takes no longer than this, neither should what is queued by then. Unless a few
  // files are written faster than they are copied: then the sooner their writers wait, the shorter.
  const uint64_t bytes = catalogue_->lag(id).bytes;
  auto grows = [bytes](const Lag& lag) { return lag.jobs <= kFewJobs && lag.bytes > bytes + bytes / 4; };
  for (Backlog backlog(catalogue_, id); !backlog.is_done() && !grows(catalogue_->lag(id));) {
    if (env_.clock.now() >= end) co_return fail(Code::kUnavailable, to + " is too far behind");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  co_return Status{};
}

Task<Status> HandOver::drain(std::string from, std::string to, Epoch epoch) {
  const Server* target = catalogue_->server(to);
  if (target == nullptr) co_return fail(Code::kInternal, to + " is unknown");
  const ServerId id = target->id;
  wire::DrainRequest request;
  request.set_epoch(number(epoch));
  auto drained = co_await call_server<wire::DrainReply>(links_, from, wire::DRAIN, request, patience_);
  if (!drained) co_return std::unexpected(drained.error());
  const Instant end = env_.clock.now() + patience_;
  while (catalogue_->lag(id).jobs > 0) {
    if (env_.clock.now() >= end) co_return fail(Code::kUnavailable, to + " did not catch up");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  co_return Status{};
}

}  // namespace understudy
