#include "common/env/sync.h"

namespace understudy {

void Notifier::wake() {
  std::exchange(first_, std::nullopt)->try_set({});
  for (auto& promise : std::exchange(others_, {})) promise.try_set({});
}

}  // namespace understudy
