#include "common/env/sync.h"

namespace understudy {

// At least half of the room is free after each look, so that a wait takes constant time on average.
Future<Unit> Notifier::wait_beside() {
  if (others_.size() == others_.capacity()) {
    std::erase_if(others_, [](const Promise<Unit>& promise) { return promise.is_abandoned(); });
    others_.reserve(2 * others_.size());
  }
  return others_.emplace_back(*executor_).future();
}

void Notifier::wake() {
  std::exchange(first_, std::nullopt)->try_set({});
  for (auto& promise : std::exchange(others_, {})) promise.try_set({});
}

}  // namespace understudy
