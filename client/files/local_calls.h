// Calls of a local file system that are made for each file of a tree. They are made on the ready loop, which
// is cheapest, unless they prove slow, as on a network share or a stick. Then workers make them: several at
// once, and no answer of a server waits behind them.
#pragma once

#include <algorithm>
#include <utility>

#include "common/env/aside.h"

namespace understudy::client {

class LocalCalls {
 public:
  explicit LocalCalls(Env& env) : env_(env) {}
  bool are_slow() const { return slow_ >= kSlowOnes; }

  // `call` owns all that it uses.
  template <class Call, class Value = std::invoke_result_t<Call>>
  Task<Value> make(Call call) {
    auto timed = [clock = &env_.clock, call = std::move(call)] {
      const Instant began = clock->now();
      Value value = call();
      return std::pair(std::move(value), clock->now() - began);
    };
    std::pair<Value, Duration> made;
    if (are_slow()) {
      made = co_await aside(env_, std::move(timed));
    } else {
      made = timed();
    }
    slow_ = std::clamp(slow_ + (made.second >= kSlow ? 2 : -1), 0, 4 * kSlowOnes);
    co_return std::move(made.first);
  }

 private:
  static constexpr Duration kSlow = std::chrono::microseconds(500);
  static constexpr int kSlowOnes = 12;

  Env& env_;
  int slow_ = 0;  // A slow one counts more: making a file may be quick where finishing it is not.
};

}  // namespace understudy::client
