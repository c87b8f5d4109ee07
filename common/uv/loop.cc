#include "common/uv/loop.h"

#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <system_error>

#include "common/base/log.h"

namespace understudy {
namespace {

// So many resumptions at most between two polls: a busy queue must not starve the sockets.
constexpr int kResumptionsMax = 2000;
constexpr Duration kHeldUp = std::chrono::seconds(1);

void start_shutdown(uv_handle_t* handle, void*) {
  if (!uv_is_closing(handle) && handle->data) static_cast<HandleOwner*>(handle->data)->shutdown();
}

void watch(uv_loop_t* loop, uv_poll_t* handle, int file, uv_poll_cb readable) {
  CHECK(file >= 0 && uv_poll_init(loop, handle, file) == 0);
  handle->data = nullptr;
  CHECK(uv_poll_start(handle, UV_READABLE, readable) == 0);
}

UvLoop* loop_of(uv_poll_t* handle) { return static_cast<UvLoop*>(uv_loop_get_data(handle->loop)); }

}  // namespace

UvLoop::UvLoop() : timer_file_(timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC)) {
  // libuv looks names up on half of its own threads. A name that hangs is not to hold the others up.
  setenv("UV_THREADPOOL_SIZE", std::to_string(pool_threads()).c_str(), 0);
  CHECK(uv_loop_init(&loop_) == 0);
  uv_loop_set_data(&loop_, this);
  auto fired = [](uv_poll_t* timer, int, int) {
    UvLoop* loop = loop_of(timer);
    uint64_t times = 0;
    if (read(loop->timer_file_, &times, sizeof times) > 0) loop->armed_.reset();
  };
  watch(&loop_, &timer_, timer_file_, fired);
  watch(&loop_, &pool_events_, pool_.event_file(), [](uv_poll_t* events, int, int) { loop_of(events)->pool_.finish(); });
}

UvLoop::~UvLoop() { CHECK(shutting_down_); }

void UvLoop::shut_down() {
  shutting_down_ = true;
  flush();
  uv_walk(&loop_, start_shutdown, nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
  while (pool_.busy()) uv_run(&loop_, UV_RUN_ONCE);
  uv_close(reinterpret_cast<uv_handle_t*>(&pool_events_), nullptr);
  uv_run(&loop_, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop_) == 0);
  close(timer_file_);
}

void UvLoop::poll() {
  bool more = !ready_.empty();
  if (auto next = timers_.next(); !more && next) {
    if (*next <= boot_time()) {
      more = true;
    } else {
      arm_timer();
    }
  }
  uv_run(&loop_, more ? UV_RUN_NOWAIT : UV_RUN_ONCE);
  turn_began_ = boot_time();
  if (timers_.next()) timers_.run_due(turn_began_);
}

void UvLoop::drain() {
  int budget = kResumptionsMax;
  while (budget > 0 && !(ready_.empty() && dirty_.empty())) {
    for (; !ready_.empty() && budget > 0; --budget) {
      auto next = std::move(ready_.front());
      ready_.pop_front();
      next->resume();
    }
    // What a flush completes is ready at once and may write again: go round before polling.
    flush();
  }
  // Whoever reads the log after heartbeats were missed is to know where to look.
  const Duration held_up = boot_time() - turn_began_;
  if (held_up >= kHeldUp && turn_began_ != Instant{}) {
    log_warning("one turn of the server took " +
                std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(held_up).count()) +
                " ms: its processor or its disk is overloaded, or the process was stopped");
  }
}

void UvLoop::flush() {
  auto dirty = std::exchange(dirty_, {});
  for (Flushable* what : dirty) what->flush();
}

void UvLoop::arm_timer() {
  Instant next = *timers_.next();
  // Armed for something earlier that was cancelled since: it wakes us once for nothing.
  if (armed_ && *armed_ <= next) return;
  armed_ = next;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(next.time_since_epoch());
  const std::chrono::nanoseconds rest = next.time_since_epoch() - seconds;
  const itimerspec at{.it_interval = {}, .it_value = {seconds.count(), rest.count()}};
  CHECK(timerfd_settime(timer_file_, TFD_TIMER_ABSTIME, &at, nullptr) == 0);
}

Instant boot_time() {
  timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return Instant(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

Error system_error(Code code, const std::string& what, int error_number) {
  return Error{code, what + ": " + std::generic_category().message(error_number)};
}

std::string uv_words(int status) { return uv_strerror(status); }

namespace {

class UvClock final : public Clock {
 public:
  explicit UvClock(UvLoop& loop) : loop_(loop) {}
  Instant now() const override { return boot_time(); }
  WallTime wall() const override {
    return std::chrono::time_point_cast<WallTime::duration>(std::chrono::system_clock::now());
  }
  TimerId schedule(Instant at, std::function<void()> callback) override {
    return loop_.timers().add(at, std::move(callback));
  }
  void cancel(TimerId timer) override { loop_.timers().cancel(timer); }

 private:
  UvLoop& loop_;
};

}  // namespace

std::unique_ptr<Clock> make_clock(UvLoop& loop) { return std::make_unique<UvClock>(loop); }

}  // namespace understudy
