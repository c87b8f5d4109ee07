#include "nm/replication/move_pace.h"

#include <algorithm>

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

// So many versions that wait for the other half are more than come and go by themselves.
constexpr uint64_t kJobsThatGoFirst = 256;
// A move is to come to an end also where users write without a pause.
constexpr Duration kGivesWayFor = std::chrono::milliseconds(500);

}  // namespace

bool MovePace::users_wait(PairId id) const {
  const Pair* pair = catalogue_->pair(id);
  if (pair == nullptr) return false;
  return std::ranges::any_of(std::array{pair->home, pair->backup}, [&](ServerId half) {
    return half != kNoServer && catalogue_->lag(half).jobs > kJobsThatGoFirst;
  });
}

LineWindow* MovePace::line(PairId from, PairId to, bool hurry) {
  LineBudget budget = LineBudget::among_servers(UINT64_MAX);
  if (hurry) budget.bytes = budget.bytes_min = 16 << 20;
  return &lines_.try_emplace({from, to, hurry}, env_, budget).first->second;
}

Task<void> MovePace::take(uint64_t bytes, PairId from, PairId to) {
  const Instant end = env_.clock.now() + kGivesWayFor;
  while (env_.clock.now() < end && (users_wait(from) || users_wait(to))) {
    gave_way_at_ = env_.clock.now();
    auto fewer = wait_until(env_, {&catalogue_->applied()}, end);
    co_await fewer;
  }
  co_await rate_.take(bytes);
}

}  // namespace understudy
