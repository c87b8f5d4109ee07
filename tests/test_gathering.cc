// When a log waits before a sync, and what writers have of it on a slow disk.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/segment_log/gathering.h"
#include "common/segment_log/segment_log.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

constexpr Duration kSlowSync = 8ms;

class GatheringTest : public testing::Test {
 protected:
  // Each begins with `waiting` records, and one more comes at each of those times. The wait of the last one.
  Duration rounds(int count, size_t waiting, const std::vector<Duration>& times, Duration sync = kSlowSync) {
    Duration wait{};
    for (int i = 0; i < count; ++i) {
      wait = gathering_.begin(waiting, now_);
      for (const Duration time : times) gathering_.record_came(now_ + time);
      gathering_.synced(sync);
      now_ += wait + sync;
    }
    return wait;
  }

  Gathering gathering_;
  Instant now_{1h};
};

TEST_F(GatheringTest, WaitsUntilThoseWhoComeSoonAreThere) { EXPECT_EQ(rounds(30, 2, {300us, 900us}), 1ms); }

TEST_F(GatheringTest, ManyDoNotWaitLongForOne) { EXPECT_EQ(rounds(30, 6, {200us, 3ms}), 250us); }

TEST_F(GatheringTest, RecordsThatComeAtRandomAreHardlyWaitedFor) {
  constexpr int kRounds = 2000;
  SimRandom random(1);
  Duration waited{};
  std::vector<Duration> times;
  for (int i = 0; i < kRounds; ++i) {
    const size_t waiting = std::max<size_t>(std::exchange(times, {}).size(), 1);
    for (int writer = 0; writer < 100; ++writer) {
      if (const Duration at = random.between(Duration{}, 25 * kSlowSync); at < kSlowSync) times.push_back(at);
    }
    waited += rounds(1, waiting, times);
  }
  EXPECT_LT(waited / kRounds, kSlowSync / 50);
}

TEST_F(GatheringTest, AfterARestNobodyIsExpected) {
  ASSERT_GT(rounds(30, 1, {900us}), 0ms);
  now_ += 2s;
  EXPECT_EQ(rounds(1, 1, {}), 0ms);
}

TEST_F(GatheringTest, AQuickDiskIsNotWaitedFor) { EXPECT_EQ(rounds(30, 1, {10us, 20us}, 1900us), 0ms); }

TEST_F(GatheringTest, WhoIsLeftAloneStopsWaiting) {
  ASSERT_GT(rounds(30, 1, {900us, 900us, 900us}), 0ms);
  EXPECT_EQ(rounds(25, 1, {}), 0ms);
}

TEST_F(GatheringTest, ADiskThatHangsMakesNoLongWait) {
  rounds(30, 1, {900us, 900us});
  EXPECT_EQ(rounds(3, 1, {900us, 900us}, 800ms), 1ms);
  EXPECT_LT(rounds(30, 1, {900us, 100ms}, 800ms), Gathering::kSyncMax);
}

void slow_down(SimHost& host) {
  host.disk.set_latency({10us, 20us}, {kSlowSync, kSlowSync + 200us}, {10us, 20us});
}

using Heads = std::set<Bytes>;

Task<void> append_on(Env& env, SegmentLog* log, int writer, Heads* acknowledged) {
  for (int n = 0;; ++n) {
    co_await sleep_for(env, writer * 200us);
    const Bytes head = fmt::format("{}.{}", writer, n);
    log->append({.type = 1, .head = head});
    auto durable = log->flush();
    if (!co_await durable) co_return;
    acknowledged->insert(head);
  }
}

Task<void> open_and_append(Env& env, int writers, Heads* found, Heads* acknowledged) {
  auto opening = SegmentLog::open(env, {.folder = "/data/log", .store_id = StoreId(32, 'a')}, kNoLsn,
                                  [found](LogRecord record) {
                                    found->insert(std::move(record.head));
                                    return Status{};
                                  });
  auto log = co_await opening;
  CHECK(log.has_value());
  TaskGroup tasks(env.executor);
  for (int writer = 1; writer <= writers; ++writer)
    tasks.spawn(append_on(env, log->get(), writer, acknowledged));
  co_await tasks.join();
}

TEST(GatheringLog, APowerCutAnywhereInARoundKeepsWhatWasAcknowledged) {
  for (int cut = 0; cut < 50; ++cut) {
    Heads found, acknowledged;
    SimWorld world(cut);
    SimHost& host = world.host("a");
    slow_down(host);
    world.start(host, "log", [&](Env& env) { return open_and_append(env, 4, &found, &acknowledged); });
    world.run_for(50 * kSlowSync + cut * 200us);
    world.power_cut(host);
    ASSERT_GT(acknowledged.size(), 3 * 50 - 20u) << "they did not gather";
    world.start(host, "log", [&](Env& env) { return open_and_append(env, 0, &found, nullptr); });
    world.run_for(1s);
    ASSERT_TRUE(std::ranges::includes(found, acknowledged)) << cut;
  }
}

class SlowSyncs : public OnePair {
 protected:
  enum class Writes : uint8_t { kOneFile, kNewFiles };

  Task<void> write_on(SimClient* client, std::string name, Writes writes) {
    for (int n = 0;; n += writes == Writes::kNewFiles) {
      auto putting = client->session().put(fmt::format("/{}.{}", name, n), "content", {});
      const auto put = co_await putting;
      if (!put) co_return;
      ++written_;
    }
  }
  // How long a write takes, in syncs.
  double syncs_for(Writes writes, int writers, const std::string& prefix = "writer") {
    start();
    for (const char* host : {"nm", "ss1", "ss1_backup"}) slow_down(world_.host(host));
    for (int i = 0; i < writers; ++i) {
      const std::string name = prefix + std::to_string(i);
      SimClient& client = cluster_.client(name);
      client.spawn(write_on(&client, name, writes));
    }
    world_.run_for(1s);
    written_ = 0;
    world_.run_for(200 * kSlowSync);
    return 200.0 * writers / written_;
  }

  int written_ = 0;
};

TEST_F(SlowSyncs, OneWriterWaitsForNobody) { EXPECT_LT(syncs_for(Writes::kOneFile, 1), 1.15); }
TEST_F(SlowSyncs, EightWritersShareOneSync) { EXPECT_LT(syncs_for(Writes::kOneFile, 8), 1.3); }
TEST_F(SlowSyncs, TwoShareThoseOfTheirNewNames) { EXPECT_LT(syncs_for(Writes::kNewFiles, 2), 2.6); }
TEST_F(SlowSyncs, AndThoseOfTheOtherHalf) { EXPECT_LT(syncs_for(Writes::kNewFiles, 2, "sync-"), 3.8); }

}  // namespace
}  // namespace understudy::sim
