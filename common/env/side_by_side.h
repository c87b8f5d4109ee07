// Many small tasks of which each waits for a round trip or a sync: one after the other they would wait for as
// many.
#pragma once

#include <vector>

#include "common/env/task.h"

namespace understudy {

// Until all have ended. They are begun in their order, `at_once` at a time.
inline Task<void> side_by_side(Executor* executor, std::vector<Task<void>> tasks, size_t at_once = 32) {
  TaskGroup group(*executor);
  for (size_t i = 0; i < tasks.size(); ++i) {
    group.spawn(std::move(tasks[i]));
    if ((i + 1) % at_once == 0) co_await group.join();
  }
  co_await group.join();
}

// `result` outlives it.
template <class T>
Task<void> result_into(Task<T> task, T* result) {
  *result = co_await task;
}

}  // namespace understudy
