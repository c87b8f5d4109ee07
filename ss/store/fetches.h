// Records that are fetched from the partner side by side: one at first, and more while they come quickly.
#pragma once

#include <algorithm>

#include "common/env/line_window.h"

namespace understudy {

class Fetches {
 public:
  explicit Fetches(Env& env) : line_(env, kBudget), tasks_(env.executor) {}

  // Returns once it is begun, or with the error of an earlier one.
  Task<Status> add(uint64_t bytes, Task<Status> fetch) {
    auto share = co_await line_.take(std::max(bytes, kBytesMin));
    if (status_) tasks_.spawn(run(std::move(fetch), std::move(share)));
    if (!status_) co_await tasks_.join();
    co_return status_;
  }
  Task<Status> finish() {
    co_await tasks_.join();
    co_return status_;
  }

 private:
  static constexpr uint64_t kBytesMin = 16 << 10;
  static constexpr LineBudget kBudget{1, 1, 1 << 20, std::chrono::milliseconds(200)};

  Task<void> run(Task<Status> fetch, std::unique_ptr<LineWindow::Share> share) {
    Status status = co_await fetch;
    if (status_) status_ = std::move(status);
    share.reset();
  }

  LineWindow line_;
  Status status_;
  TaskGroup tasks_;  // Last: its tasks use the rest.
};

}  // namespace understudy
