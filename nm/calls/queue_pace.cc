#include "nm/calls/queue_pace.h"

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr uint64_t kNamesOfManyMin = 100;
// Keeps the workers busy, and leaves room for the steps that are under way together.
constexpr uint64_t kJobsAheadMax = JobTable::kFewMax / 4;
constexpr Duration kShrinkWithin = std::chrono::milliseconds(50);

}  // namespace

// Behind a half that is busy the queues outgrow the memory within a few steps. From then on nobody waits.
Task<void> let_queues_shrink(Env& env, Catalogue* catalogue, uint64_t names) {
  if (names < kNamesOfManyMin) co_return;
  const Instant end = env.clock.now() + kShrinkWithin;
  while (catalogue->jobs_of_those_in_sync() > kJobsAheadMax &&
         catalogue->jobs_queued() <= JobTable::kFewMax && env.clock.now() < end) {
    auto applied = wait_until(env, {&catalogue->applied()}, end);
    co_await applied;
  }
}

}  // namespace understudy
