// An index is made anew from a log that has lost chunks.
#include <fmt/format.h>

#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

const std::string kSegments = "/data/segments";
const std::vector<std::string> kSmallSegments = {"--segment-size", "131072"};
const std::array<std::string, 2> kHalves = {"ss1", "ss1_backup"};

class NewIndex : public OnePair {
 protected:
  void SetUp() override {
    start(kSmallSegments);
    put("/big", content_);
    for (uint64_t n = 0; n < 10; ++n) put("/" + std::to_string(n), some_bytes(n, 100'000));
    perform("WAIT");
    // The next pass of the scrubbers is days away.
    world_.run_for(30s);
  }
  SimDisk& disk(const std::string& host) { return world_.host(host).disk; }
  void stop(const std::string& half) {
    ASSERT_TRUE(cluster_.stop(half));
    ASSERT_TRUE(world_.run_until([&] { return cluster_.result(half).has_value(); }, 1min));
  }
  void remove_index(const std::string& half) {
    ASSERT_TRUE(disk(half).remove("/data/index.db"));
    (void)disk(half).remove("/data/index.db-wal");
  }
  // The first one with bytes of /big, behind `from`.
  std::string segment_with(const std::string& half, size_t from) {
    for (const auto& [name, entry] : disk(half).find(kSegments)->entries) {
      const std::string path = fmt::format("{}/{}", kSegments, name);
      if (disk(half).peek(path)->contains(content_.substr(from, 32))) return path;
    }
    ADD_FAILURE() << half << " has no such bytes";
    return {};
  }
  void lose_a_chunk_on_both() {
    for (const std::string& half : kHalves) stop(half);
    for (const std::string& half : kHalves) {
      const std::string path = segment_with(half, kInTheMiddle);
      disk(half).flip_bit(path, disk(half).peek(path)->find(content_.substr(kInTheMiddle, 32)));
      remove_index(half);
      cluster_.start(half, kSmallSegments);
    }
    world_.run_for(5min);
  }
  bool is_safe() {
    CommandRun& run = cluster_.client("admin").begin("STATUS");
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 1min));
    return run.output().starts_with("all data is on both machines\n");
  }
  bool becomes_safe(Duration within) {
    for (; within > 0s; within -= 100ms) {
      if (is_safe()) return true;
      world_.run_for(100ms);
    }
    return false;
  }

  static constexpr size_t kInTheMiddle = 500'000;
  const Bytes content_ = some_bytes(77, 1'000'000);
};

TEST_F(NewIndex, WhatBothHalvesLackIsDamageUntilItsFileIsGone) {
  lose_a_chunk_on_both();
  ASSERT_EQ(read("bob", "/big"), "CORRUPT");
  EXPECT_FALSE(is_safe());
  EXPECT_TRUE(perform("EVENTS").contains("is lost here, and its partner cannot give it"))
      << perform("EVENTS");
  for (const std::string& half : kHalves) stop(half);
  for (const std::string& half : kHalves) cluster_.start(half, kSmallSegments);
  EXPECT_FALSE(becomes_safe(2min));
  perform("DELETE /big");
  perform("PURGE");
  EXPECT_TRUE(becomes_safe(3min)) << perform("STATUS");
}

TEST_F(NewIndex, PuttingTheFileAgainMendsItsPastToo) {
  lose_a_chunk_on_both();
  put("/big", content_);
  EXPECT_TRUE(becomes_safe(3min)) << perform("STATUS");
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(5s);
  EXPECT_TRUE(read("bob", "/big") == content_);
}

// Which half, and at which write or sync of its start the power goes out; 0: at none.
class WithoutFirstSegments : public NewIndex,
                             public testing::WithParamInterface<std::tuple<std::string, int>> {};

TEST_P(WithoutFirstSegments, NothingIsCalledSafeBeforeTheHalfIsFilled) {
  const auto [half, cut_at] = GetParam();
  stop(half);
  const std::string last_gone = segment_with(half, kInTheMiddle);
  for (std::string path; path != last_gone;) {
    path = kSegments + "/" + disk(half).find(kSegments)->entries.begin()->first;
    ASSERT_TRUE(disk(half).remove(path));
  }
  remove_index(half);
  ASSERT_TRUE(disk(half).sync_folder(kSegments) && disk(half).sync_folder("/data"));
  disk(half).cut_power_at(cut_at);
  cluster_.start(half, kSmallSegments);
  if (cut_at > 0) {
    ASSERT_TRUE(world_.run_until([&] { return !world_.host(half).powered; }, 1min));
    world_.power_on(world_.host(half));
    cluster_.start(half, kSmallSegments);
  }
  world_.run_for(1s);
  ASSERT_TRUE(becomes_safe(3min)) << perform("STATUS");
  // The loss is looked for once.
  stop(half);
  cluster_.start(half, kSmallSegments);
  world_.run_for(500ms);
  const auto status = cluster_.status();
  for (const auto& member : status->pairs(0).members()) EXPECT_EQ(member.scrub().damaged(), 0u);
  ASSERT_TRUE(becomes_safe(10s));
  world_.kill(*world_.find_process(half == "ss1" ? "ss1_backup" : "ss1"));
  world_.run_for(5s);
  EXPECT_TRUE(read("bob", "/big") == content_);
}

INSTANTIATE_TEST_SUITE_P(Cuts, WithoutFirstSegments,
                         testing::Combine(testing::ValuesIn(kHalves), testing::Range(0, 80, 3)));

}  // namespace
}  // namespace understudy::sim
