// The threads beside the loop, and how a process asks for the processor.
#include <gtest/gtest.h>
#include <poll.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <latch>
#include <set>
#include <thread>

#include "common/uv/thread_pool.h"
#include "common/uv/uv_runtime.h"

namespace understudy {
namespace {

class ThreadPoolTest : public testing::Test {
 protected:
  struct Item final : PoolItem {
    Item(ThreadPoolTest* its_test, std::function<void()> its_job) : test(its_test), job(std::move(its_job)) {}
    void work() override {
      thread = std::this_thread::get_id();
      job();
    }
    void done() override {
      ++test->done_;
      test->threads_.insert(thread);
    }
    ThreadPoolTest* test;
    std::function<void()> job;
    std::thread::id thread;
  };

  void submit(std::function<void()> job) { pool_.submit(std::make_unique<Item>(this, std::move(job))); }
  void until_done(int count) {
    while (done_ < count) {
      pollfd event{.fd = pool_.event_file(), .events = POLLIN};
      CHECK(poll(&event, 1, 60'000) == 1);
      pool_.finish();
    }
  }

  ThreadPool pool_{3};
  int done_ = 0;
  std::set<std::thread::id> threads_;
};

TEST_F(ThreadPoolTest, WorkInTurnStaysOnOneThread) {
  for (int i = 1; i <= 500; ++i) {
    submit([] {});
    until_done(i);
  }
  EXPECT_EQ(threads_.size(), 1u);
}

TEST_F(ThreadPoolTest, WorkThatHangsHoldsNoOtherUp) {
  std::latch disk(1);
  for (int i = 0; i < 2; ++i) submit([&] { disk.wait(); });
  for (int i = 0; i < 100; ++i) submit([] {});
  until_done(100);
  EXPECT_TRUE(pool_.busy());
  disk.count_down();
  until_done(102);
  EXPECT_FALSE(pool_.busy());
  EXPECT_EQ(threads_.size(), 3u);
}

TEST_F(ThreadPoolTest, NoEndIsMissedWhileTheLoopLooks) {
  constexpr int kItems = 100'000;
  for (int i = 1; i <= kItems; ++i) {
    submit([] {});
    until_done(i - i % 7);
  }
  until_done(kItems);
  EXPECT_EQ(done_, kItems);
}

// Of the calling thread; 0 if the kernel has no such thing.
uint64_t turn_ns() {
  std::array<uint64_t, 6> attributes{};
  syscall(SYS_sched_getattr, 0, attributes.data(), sizeof attributes, 0);
  return attributes[3];
}

// Each in a thread of its own, whose settings end with it.
TEST(ShortTurns, LoopAndWorkersHaveThemAndStayAsNice) {
  if (turn_ns() == 0 || sched_getscheduler(0) != SCHED_OTHER) GTEST_SKIP() << "no turns to choose here";
  std::thread([] {
    ASSERT_EQ(setpriority(PRIO_PROCESS, 0, 19), 0);
    uint64_t of_worker = 0;
    (void)UvRuntime().env().workers.run([&] { of_worker = turn_ns(); });
    EXPECT_EQ(turn_ns(), 100'000u);
    EXPECT_EQ(of_worker, 100'000u);
    EXPECT_EQ(getpriority(PRIO_PROCESS, 0), 19);
  }).join();
}

TEST(ShortTurns, NotUnderAnotherPolicy) {
  std::thread([] {
    const sched_param none{};
    ASSERT_EQ(sched_setscheduler(0, SCHED_BATCH, &none), 0);
    const uint64_t before = turn_ns();
    const UvRuntime runtime;
    EXPECT_EQ(sched_getscheduler(0), SCHED_BATCH);
    EXPECT_EQ(turn_ns(), before);
  }).join();
}

}  // namespace
}  // namespace understudy
