// Private to common/uv: the threads that do what blocks or hashes.
//
// The loop never waits for the thread that has woken it. With libuv's pool it does, and on a busy machine
// that thread has just lost its processor to the loop (docs/decisions/0001-libraries.md).
#pragma once

#include <uv.h>

#include <list>
#include <memory>
#include <mutex>
#include <vector>

#include "common/uv/pool_queue.h"

namespace understudy {

// All calls are the loop's. A thread is started when work finds none idle.
class ThreadPool {
 public:
  explicit ThreadPool(size_t threads_max);
  ThreadPool(const ThreadPool&) = delete;
  // Only when it is not busy.
  ~ThreadPool();

  void submit(std::unique_ptr<PoolItem> item);
  // Can be read when there is something for finish().
  int event_file() const { return event_file_; }
  // Calls done() of the items whose work is over.
  void finish();
  bool busy() const { return unfinished_ > 0; }

 private:
  struct Thread {
    ThreadPool* pool = nullptr;
    uv_thread_t id{};
    uv_sem_t woken{};
  };
  void start_thread();
  void run(Thread* self);

  const size_t threads_max_;
  const int event_file_;
  std::list<Thread> threads_;
  size_t unfinished_ = 0;

  std::mutex lock_;  // Of the rest. Nobody is woken under it.
  PoolQueue waiting_;
  std::vector<std::unique_ptr<PoolItem>> worked_;
  std::vector<Thread*> idle_;  // The last one goes first: the processor's cache may still have its stack.
  bool ending_ = false;
};

}  // namespace understudy
