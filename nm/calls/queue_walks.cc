#include "nm/calls/queue_walks.h"

#include <algorithm>
#include <utility>

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// To look at a job takes 3 or 4 us.
constexpr Duration kUrgentJob = 15us, kOtherJob = 60us;
// Once something is found the rest gives a figure only.
constexpr uint32_t kPagesBehindAFindMax = 20;

}  // namespace

Task<bool> QueueWalks::take_turn(ServerId half, Duration each_job, Instant end) {
  const uint64_t jobs = std::min<uint64_t>(catalogue_->lag(half).jobs, Catalogue::kJobsInPage);
  if (jobs == 0) co_return true;
  const Instant now = env_.clock.now();
  const Instant turn = std::max(now, next_turn_[half]);
  const bool in_time = turn <= std::max(now, end);
  if (in_time) next_turn_[half] = turn + each_job * jobs;
  for (const Instant until = std::min(turn, end); env_.clock.now() < until;) {
    co_await wait_until(env_, {&catalogue_->applied()}, until);
    if (catalogue_->lag(half).jobs == 0) co_return true;
  }
  co_return in_time;
}

Task<Lag> QueueWalks::left(Question question, Walk* walk, Instant end) {
  const auto& [half, queued, scope, urgent] = question;
  if (!catalogue_->has_many_jobs(scope)) co_return catalogue_->jobs_left(half, queued, scope);
  Lag& all = walk->so_far;
  while (co_await take_turn(half, urgent && all.jobs == 0 ? kUrgentJob : kOtherJob, end)) {
    // What was found before may be done by now.
    if (catalogue_->lag(half).jobs < Catalogue::kJobsInPage) *walk = {.last = walk->last};
    const Lag page = catalogue_->jobs_left(half, queued, scope, all.go_on_after);
    all.jobs += page.jobs;
    all.files += page.files;
    all.versions += page.versions;
    all.bytes += page.bytes;
    all.cut_short = page.cut_short;
    all.go_on_after = page.go_on_after;
    if (all.go_on_after != 0 && (all.jobs == 0 || ++walk->pages_behind_a_find < kPagesBehindAFindMax))
      continue;
    *walk = {.last = all};
    co_return *walk->last;
  }
  Lag about = walk->last.value_or(all);
  about.cut_short = true;
  co_return about;
}

}  // namespace understudy
