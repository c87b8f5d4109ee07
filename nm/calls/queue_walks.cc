#include "nm/calls/queue_walks.h"

#include <algorithm>

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kUsualJob = 4us;
// A turn lasts so many times as long as its page takes.
constexpr int kUrgentTurn = 4, kOtherTurn = 16;
// Turns that nobody took are kept for so long, so that one waiter alone is not slowed.
constexpr Duration kTurnsKept = 300ms;
// Once something is found the rest gives a figure only.
constexpr uint32_t kPagesBehindAFindMax = 20;
constexpr size_t kFoundKept = 256;  // A batch of the queue's worker.

Duration turn_for(Duration page, bool urgent) { return page * (urgent ? kUrgentTurn : kOtherTurn); }

Duration usual_page(uint64_t jobs) { return kUsualJob * std::min<uint64_t>(jobs, Catalogue::kJobsInPage); }

}  // namespace

// Only who comes again gets a turn behind `end`: an older client begins each call with a new walk.
Task<bool> QueueWalks::take_turn(Waiters waiters, Walk* walk, Instant end) {
  const auto [half, urgent] = waiters;
  const uint64_t jobs = catalogue_->lag(half).jobs;
  if (jobs > 0 && !walk->turn) {
    const Instant now = env_.clock.now();
    Instant& next = next_turn_.try_emplace(waiters, Instant::min()).first->second;
    const Instant turn = std::max(now - kTurnsKept, next);
    if (turn <= std::max(now, end) || walk->missed_one) {
      walk->turn = turn;
      next = turn + turn_for(usual_page(jobs), urgent);
    }
  }
  while (catalogue_->lag(half).jobs > 0 && (!walk->turn || env_.clock.now() < *walk->turn)) {
    if (env_.clock.now() >= end) {
      walk->missed_one = true;
      co_return false;
    }
    co_await wait_until(env_, {&catalogue_->applied()}, std::min(end, walk->turn.value_or(end)));
  }
  walk->turn.reset();
  co_return true;
}

Lag QueueWalks::read(const Question& question, uint64_t after, Walk* walk) {
  return catalogue_->jobs_left(question.half, question.queued, question.scope, after, [walk](const Job& job) {
    if (walk->found.size() < kFoundKept) walk->found.push_back(job);
  });
}

Lag QueueWalks::read_page(Waiters waiters, const Question& question, Walk* walk) {
  const Instant began = env_.clock.now();
  const Lag page = read(question, walk->so_far.go_on_after, walk);
  const Duration longer = env_.clock.now() - began - usual_page(Catalogue::kJobsInPage);
  // Not without a limit: the process may have been stopped.
  if (longer > 0s) next_turn_[waiters] += turn_for(std::min<Duration>(longer, 100ms), waiters.second);
  return page;
}

Task<std::optional<Lag>> QueueWalks::left(Question question, Walk* walk, Instant end) {
  if (!catalogue_->has_many_jobs(question.scope)) co_return read(question, 0, walk);
  auto has_finds = [&question](const Lag& lag) { return lag.*question.finds > 0; };
  auto is_long = [&] { return catalogue_->lag(question.half).jobs >= Catalogue::kJobsInPage; };
  // What has come since was written meanwhile.
  if (walk->last && !has_finds(*walk->last) && !walk->last->cut_short && is_long()) co_return walk->last;
  Lag& all = walk->so_far;
  do {
    const Waiters waiters{question.half, question.urgent && !has_finds(all)};
    if (!co_await take_turn(waiters, walk, end)) break;
    if (!is_long()) all = {};  // What was found before may be done by now.
    const Lag page = read_page(waiters, question, walk);
    all.jobs += page.jobs;
    all.files += page.files;
    all.versions += page.versions;
    all.bytes += page.bytes;
    all.cut_short = page.cut_short;
    all.go_on_after = page.go_on_after;
    if (all.go_on_after == 0 || (has_finds(all) && ++walk->pages_behind_a_find == kPagesBehindAFindMax)) {
      walk->pages_behind_a_find = 0;
      co_return walk->last = std::exchange(all, {});
    }
    walk->first_pages += waiters.second && !walk->last;
    auto others = yield_now(env_);
    co_await others;
  } while (env_.clock.now() < end);
  if (walk->last && has_finds(*walk->last)) co_return walk->last;
  co_return has_finds(all) ? std::optional(all) : std::nullopt;
}

}  // namespace understudy
