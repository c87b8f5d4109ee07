#include "common/uv/thread_pool.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <utility>

#include "common/base/result.h"

namespace understudy {

ThreadPool::ThreadPool(size_t threads_max)
    : threads_max_(threads_max), event_file_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
  CHECK(event_file_ >= 0);
}

ThreadPool::~ThreadPool() {
  CHECK(!busy());
  {
    const std::lock_guard held(lock_);
    ending_ = true;
  }
  for (Thread& thread : threads_) {
    uv_sem_post(&thread.woken);
    uv_thread_join(&thread.id);
    uv_sem_destroy(&thread.woken);
  }
  close(event_file_);
}

void ThreadPool::submit(std::unique_ptr<PoolItem> item) {
  ++unfinished_;
  std::unique_lock held(lock_);
  waiting_.add(std::move(item));
  Thread* idle = idle_.empty() ? nullptr : idle_.back();
  if (idle != nullptr) idle_.pop_back();
  held.unlock();
  if (idle != nullptr) {
    uv_sem_post(&idle->woken);
  } else if (threads_.size() < threads_max_) {
    start_thread();
  }
}

// If the system gives no more threads, those that are there do the work.
void ThreadPool::start_thread() {
  Thread& thread = threads_.emplace_back(Thread{.pool = this});
  CHECK(uv_sem_init(&thread.woken, 0) == 0);
  auto begin = [](void* self) { static_cast<Thread*>(self)->pool->run(static_cast<Thread*>(self)); };
  if (uv_thread_create(&thread.id, begin, &thread) == 0) return;
  uv_sem_destroy(&thread.woken);
  threads_.pop_back();
  CHECK(!threads_.empty());
}

// A thread counts as idle before it tells the loop, so the write that follows a write finds it.
void ThreadPool::run(Thread* self) {
  for (std::unique_ptr<PoolItem> item;;) {
    std::unique_lock held(lock_);
    if (ending_) return;
    const bool tells = item && worked_.empty();
    if (item) worked_.push_back(std::move(item));
    item = waiting_.take();
    if (!item) idle_.push_back(self);
    held.unlock();
    if (tells) CHECK(eventfd_write(event_file_, 1) == 0);
    if (item) {
      item->work();
    } else {
      uv_sem_wait(&self->woken);
    }
  }
}

void ThreadPool::finish() {
  // First: an item that ends behind the look tells anew.
  eventfd_t told = 0;
  (void)eventfd_read(event_file_, &told);
  std::unique_lock held(lock_);
  auto worked = std::exchange(worked_, {});
  held.unlock();
  for (auto& item : worked) {
    --unfinished_;
    item->done();
    item.reset();
  }
}

}  // namespace understudy
