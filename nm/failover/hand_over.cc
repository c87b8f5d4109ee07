#include "nm/failover/hand_over.h"

#include <utility>

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/backlog.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kFewJobs = 64;
constexpr uint64_t kFewBytes = 4 << 20;
constexpr uint32_t kLaterNamesMax = 1000;
constexpr int kPatienceFactorMax = 4;
constexpr Duration kLongTriesEvery = std::chrono::minutes(10);  // Writers wait, perhaps for a dying disk.

}  // namespace

// No failover begins while a hand-over lasts.
Status HandOver::both_there(const std::string& from, const std::string& to) {
  for (const std::string* half : {&from, &to}) {
    if (!links_->peer(*half)) return fail(Code::kUnavailable, *half + " went away");
  }
  return {};
}

// Little is left and it gets on: the time went into a few slow syncs, which take as long at the next try.
Status HandOver::ran_out(const std::string& to, std::string why) {
  Tries& tries = tries_[to];
  const Server* target = catalogue_->server(to);
  const Lag lag = target == nullptr ? Lag() : catalogue_->lag(target->id);
  const bool gets_on = std::exchange(tries.taken_lsn, links_->taken_lsn(to)) != links_->taken_lsn(to);
  const bool is_slow = gets_on && lag.jobs <= kFewJobs && lag.bytes <= kFewBytes;
  if (tries.factor == kPatienceFactorMax) tries.longer_from = env_.clock.now() + kLongTriesEvery;
  tries.factor = is_slow && env_.clock.now() >= tries.longer_from ? 2 * tries.factor : 1;
  return fail(Code::kUnavailable, std::move(why));
}

Task<Status> HandOver::nearly_catch_up(std::string from, std::string to, bool stops) {
  const Server* target = catalogue_->server(to);
  if (target == nullptr) co_return fail(Code::kInternal, to + " is unknown");
  const Server* acting = catalogue_->server(from);
  if (acting == nullptr) co_return fail(Code::kInternal, from + " is unknown");
  const ServerId id = target->id;
  const ServerId acting_id = acting->id;
  const Instant end = env_.clock.now() + patience_for(to);
  if (tries_[to].factor == 1) tries_[to].taken_lsn = links_->taken_lsn(to);
  // What was deleted while the acting primary lacked it is deleted there, or nobody does it behind the
  // hand-over.
  const uint64_t known_by_now = catalogue_->last_job_sequence();
  auto has_to_hear = [&] {
    const auto oldest = catalogue_->jobs_of_names(acting_id, 0, 1);
    return !oldest.empty() && oldest.front().sequence <= known_by_now;
  };
  while (has_to_hear()) {
    if (env_.clock.now() >= end) co_return ran_out(to, from + " has not heard of all names");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  // If what is queued now takes no longer than this, neither should what is queued by then. Unless a few
  // files are written faster than they are copied: then the sooner their writers wait, the shorter.
  const uint64_t bytes = catalogue_->lag(id).bytes;
  auto grows = [=](const Lag& lag) {
    return (stops || lag.jobs <= kFewJobs) && lag.bytes > bytes + bytes / 4;
  };
  for (Backlog backlog(catalogue_, id); !backlog.is_done() && !grows(catalogue_->lag(id));) {
    if (env_.clock.now() >= end) co_return ran_out(to, to + " is too far behind");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  co_return Status{};
}

Task<Status> HandOver::drain(std::string from, std::string to, Epoch epoch, bool stops) {
  const Server* target = catalogue_->server(to);
  if (target == nullptr) co_return fail(Code::kInternal, to + " is unknown");
  const ServerId id = target->id;
  wire::DrainRequest request;
  request.set_epoch(number(epoch));
  const Duration patience = stops ? kPatienceFactorMax * patience_ : patience_for(to);
  const Instant asked = env_.clock.now();
  auto drained = co_await call_server<wire::DrainReply>(links_, from, wire::DRAIN, request, patience);
  if (!drained && env_.clock.now() >= asked + patience) co_return ran_out(to, drained.error().message);
  if (!drained) co_return std::unexpected(drained.error());
  const Instant end = env_.clock.now() + patience;
  // Names go on changing, and an acting primary takes them as well.
  const uint64_t drained_at = catalogue_->last_job_sequence();
  const auto has_all = [&] {
    const Lag lag = catalogue_->lag(id);
    // A job that has grown while it was carried stands behind that place too.
    if (lag.files > 0 || lag.versions > 0 || lag.jobs > kLaterNamesMax) return false;
    const std::vector<Job> names = catalogue_->jobs(id, 0, kLaterNamesMax);
    // The lag also counts names that are owed, and not queued yet.
    return names.size() == lag.jobs && (names.empty() || names.front().sequence > drained_at);
  };
  while (!has_all()) {
    if (env_.clock.now() >= end) co_return ran_out(to, to + " did not catch up");
    CO_RETURN_IF_ERROR(both_there(from, to));
    co_await wait_until(env_, {&catalogue_->applied(), changed_}, end);
  }
  tries_.erase(to);
  co_return Status{};
}

}  // namespace understudy
