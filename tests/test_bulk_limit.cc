// Small records beside a stream, in a log on a slow disk.
#include <gtest/gtest.h>

#include "common/segment_log/segment_log.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kMiB = 1 << 20;

TEST(BulkLimit, FollowsTheDiskBetweenItsBounds) {
  BulkLimit limit;
  EXPECT_EQ(limit.bytes(), BulkLimit::kBytesMin);
  limit.synced(4 * kMiB, 200ms);
  EXPECT_EQ(limit.bytes(), 10 * kMiB);
  for (int i = 0; i < 100; ++i) limit.synced(4096, 20ms);
  EXPECT_EQ(limit.bytes(), 10 * kMiB);
  limit.synced(4 * kMiB, 5s);
  EXPECT_EQ(limit.bytes(), BulkLimit::kBytesMin);
  for (int i = 0; i < 10; ++i) limit.synced(4 * kMiB, 10ms);
  EXPECT_EQ(limit.bytes(), BulkLimit::kBytesMax);
}

class SlowLog : public testing::Test {
 protected:
  struct Load {
    int streams = 4;
    int small_writers = 1;
    size_t small_bytes = 100;
    Duration pause = 130ms;
    Duration time = 8s;
  };

  void play(Load load) {
    host_.disk.put("/data/placeholder", "");
    world_.start(host_, "writer", [this, load](Env& env) { return write(env, load); });
    world_.run_for(load.time + 20s);
  }

  SimWorld world_{1};
  SimHost& host_ = world_.host("ss1");
  Duration longest_{};
  uint64_t streamed_ = 0;

 private:
  Task<void> write(Env& env, Load load) {
    if (!env.disk.make_folder("/data/log")) co_return;
    const SegmentLogOptions options{.folder = "/data/log", .store_id = StoreId(32, 'a')};
    auto opening = SegmentLog::open(env, options, kNoLsn, nullptr);
    auto opened = co_await opening;
    if (!opened) co_return;
    log_ = opened->get();
    end_ = env.clock.now() + load.time;
    TaskGroup writers(env.executor);
    for (int i = 0; i < load.small_writers; ++i) writers.spawn(write_small(env, load, i * 1ms));
    for (int i = 0; i < load.streams; ++i) writers.spawn(stream(env));
    co_await writers.join();
  }

  Task<void> stream(Env& env) {
    co_await sleep_for(env, 1s);
    while (env.clock.now() < end_) {
      co_await log_->room_for(kMiB);
      log_->append({.type = 1, .body = Bytes(kMiB, 'b')}, [this, clock = &env.clock](const Status& status) {
        if (status && clock->now() < end_) streamed_ += kMiB;
      });
    }
  }

  Task<void> write_small(Env& env, Load load, Duration first) {
    for (co_await sleep_for(env, first); env.clock.now() < end_; co_await sleep_for(env, load.pause)) {
      const Instant began = env.clock.now();
      co_await log_->room_for(load.small_bytes);
      log_->append({.type = 1, .body = Bytes(load.small_bytes, 's')});
      const Status durable = co_await log_->flush();
      EXPECT_TRUE(durable);
      longest_ = std::max(longest_, env.clock.now() - began);
    }
  }

  SegmentLog* log_ = nullptr;
  Instant end_{};
};

TEST_F(SlowLog, ASmallRecordWaitsLittleAndTheDiskStaysBusy) {
  host_.disk.set_write_rate(10 * kMiB);
  play({});
  EXPECT_LT(longest_, 1200ms);
  EXPECT_GT(streamed_, 60 * kMiB);
}

TEST_F(SlowLog, SmallRecordsDoNotShutAStreamOut) {
  host_.disk.set_write_rate(6 * kMiB);
  play({.streams = 1, .small_writers = 200, .small_bytes = 60'000, .pause = {}});
  EXPECT_GE(streamed_, 2 * kMiB);
}

}  // namespace
}  // namespace understudy::sim
