// Calls of a local file system that are made for each file of a tree. They are made on the ready loop, which
// is cheapest, until they prove slow, as on a network share or a stick. From then on workers make them:
// several at once, and no answer of a server waits behind them.
#pragma once

#include <algorithm>

#include "common/env/aside.h"

namespace understudy::client {

class LocalCalls {
 public:
  explicit LocalCalls(Env& env) : env_(env) {}
  bool are_slow() const { return slow_ >= kSlowOnes; }

  // `call` owns all that it uses.
  template <class Call, class Value = std::invoke_result_t<Call>>
  Task<Value> make(Call call) {
    if (are_slow()) co_return co_await aside(env_, std::move(call));
    const Instant began = env_.clock.now();
    Value value = call();
    slow_ = std::max(0, slow_ + (env_.clock.now() - began >= kSlow ? 2 : -1));
    co_return value;
  }

 private:
  static constexpr Duration kSlow = std::chrono::microseconds(500);
  static constexpr int kSlowOnes = 12;

  Env& env_;
  int slow_ = 0;  // A slow one counts more: making a file may be quick where finishing it is not.
};

}  // namespace understudy::client
