// Scrubbing and compaction keep their rates, and come to an end all the same.
#include "common/env/pace.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class StoreRates : public testing::Test {
 protected:
  void open() {
    ss_.options.segment_size = 4 << 20;
    ss_.options.compaction_bytes_per_second = kRate;
    ASSERT_TRUE(ss_.open());
  }
  void purge(uint64_t file) {
    ss_.remove(file);
    ss_->set_retention({.deleted = 0s});
    ss_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  }
  bool scrubs_within(Duration time, uint64_t rate = kRate) {
    ss_.spawn(ss_->scrub({.bytes_per_second = rate}));
    return world_.run_until([&] { return ss_->scrub_status().last_end_us() != 0; }, time);
  }
  bool compacts_within(Duration time) {
    return world_.run_until([&] { return ss_->space().compacted() > 2 << 20; }, time);
  }

  static constexpr uint64_t kRate = 100 << 10;  // 40 s for a segment.
  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

TEST_F(StoreRates, TheScrubberKeepsItsOwnOverLargeChunks) {
  open();
  ss_.upload(1, some_bytes(1, 12 << 20));
  EXPECT_FALSE(scrubs_within(1min));
  EXPECT_NEAR(ss_->scrub_status().pass_bytes(), 60 * kRate, kChunkSizeMax);
}

TEST_F(StoreRates, CompactionKeepsItsOwnOverLargeChunks) {
  open();
  ss_.upload(1, some_bytes(1, 6 << 20));
  purge(1);
  EXPECT_FALSE(compacts_within(20s));
  EXPECT_TRUE(compacts_within(1min));
}

TEST_F(StoreRates, APassEndsAlthoughThePowerNeverLastsThatLong) {
  open();
  ss_.upload(1, some_bytes(1, 24 << 20));
  const std::string late = std::next(ss_.disk().find("/data/segments")->entries.begin(), 4)->first;
  for (const std::string& name : {std::string("0000000000000000.log"), late})
    ASSERT_TRUE(ss_.disk().flip_bit("/data/segments/" + name, 100'000));
  ASSERT_TRUE(ss_.await(ss_->close()));
  ASSERT_TRUE(ss_.reopen());
  int cuts = 0;
  for (; cuts < 10 && !scrubs_within(70s); ++cuts) {
    world_.power_cut(ss_.host());
    world_.power_on(ss_.host());
    ASSERT_TRUE(ss_.open());
  }
  EXPECT_GT(cuts, 1);
  EXPECT_EQ(ss_->scrub_status().damaged(), 2);
  EXPECT_NEAR(ss_->scrub_status().last_bytes(), (24 << 20) - 2 * kChunkSizeMax, 10'000);
}

TEST_F(StoreRates, TheScrubberReadsNothingTwice) {
  ASSERT_TRUE(ss_.open());
  ss_.upload(1, some_bytes(1, 24 << 20));
  world_.run_for(1min);
  const uint64_t before = ss_.disk().calls(sim::DiskCall::kRead);
  ASSERT_TRUE(scrubs_within(1h));
  EXPECT_LT(ss_.disk().calls(sim::DiskCall::kRead) - before, 36);  // One for each MiB, and the index.
}

TEST_F(StoreRates, NorTheRecordsOfChunkedFiles) {
  ASSERT_TRUE(ss_.open());
  for (uint64_t file = 1; file <= 100; ++file) ss_.upload(file, some_bytes(file, 70'000));
  ASSERT_TRUE(ss_.await(ss_->close()));
  ASSERT_TRUE(ss_.reopen());
  world_.run_for(1min);
  const uint64_t before = ss_.disk().calls(sim::DiskCall::kRead);
  ASSERT_TRUE(scrubs_within(1h));
  EXPECT_LT(ss_.disk().calls(sim::DiskCall::kRead) - before, 100);
}

TEST_F(StoreRates, ARepairDoesNotWaitForThatOfCompaction) {
  open();
  ss_.put(1, "stays");
  ss_.upload(2, some_bytes(2, 6 << 20));
  ss_.upload(3, some_bytes(3, 12 << 20));
  ss_.upload(4, some_bytes(4, 12 << 20));
  purge(2);
  ASSERT_TRUE(compacts_within(5min));
  world_.run_for(5min);
  purge(4);
  ASSERT_TRUE(
      world_.run_until([&] { return ss_.disk().peek("/data/segments/packing.new").has_value(); }, 1min));
  const std::string first = ss_.disk().find("/data/segments")->entries.begin()->first;
  ASSERT_TRUE(first.ends_with(".pack")) << first;
  ASSERT_TRUE(ss_.disk().flip_bit("/data/segments/" + first, 20));
  EXPECT_TRUE(scrubs_within(20s, 1 << 30));
  EXPECT_EQ(ss_->scrub_status().repaired(), 1);
}

Task<Result<Duration>> read_after_a_stall(Env& env) {
  Pace pace(env, 1000);
  co_await sleep_for(env, 20s);
  const Instant began = env.clock.now();
  for (int n = 0; n < 100; ++n) co_await pace.used(100);
  co_return env.clock.now() - began;
}

TEST_F(StoreRates, AStallIsNotMadeUpFor) {
  open();
  EXPECT_NEAR(ss_.await(read_after_a_stall(ss_.process().env())).value() / 1ms, 9000, 200);
}

}  // namespace
}  // namespace understudy
