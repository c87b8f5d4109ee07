// What a half's segments lose comes back from its partner, all of it: afterwards the half serves alone.
#include <fmt/format.h>

#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class DamagedSegments : public OnePair {};

TEST_F(DamagedSegments, DamageInCompressedSegmentsIsRepaired) {
  start({"--segment-size", "131072", "--scrub-interval", "3s"});
  auto text = [](int n) { return some_text(n, n % 3 == 0 ? 100'000 : 50'000); };
  for (int n = 0; n < 9; ++n) put(fmt::format("/t{}", n), text(n));
  world_.run_for(10s);
  SimDisk& disk = world_.host("ss1").disk;
  int damaged = 0;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    if (name.ends_with(".pack"))
      damaged += disk.flip_bit("/data/segments/" + name, inode->content.size() / 3);
  }
  ASSERT_GE(damaged, 4);
  world_.run_for(20s);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "repaired", &wire::Event::kind), damaged);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 9; ++n) EXPECT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

// As a file system leaves a file that lost its last blocks, or all.
class SegmentCutShort : public DamagedSegments,
                        public testing::WithParamInterface<std::tuple<std::string, uint64_t>> {};

TEST_P(SegmentCutShort, TheScrubberBringsTheRestBack) {
  const auto& [compress, size] = GetParam();
  start({"--segment-size", "131072", "--scrub-interval", "3s", "--compress", compress});
  auto text = [](int n) { return some_text(n, 2'000); };
  for (int n = 0; n < 200; ++n) put(fmt::format("/t{}", n), text(n));
  world_.run_for(10s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(5s);
  SimDisk& disk = world_.host("ss1").disk;
  const std::string path = "/data/segments/" + disk.find("/data/segments")->entries.begin()->first;
  ASSERT_EQ(path.ends_with(".pack"), compress == "on");
  disk.put(path, disk.peek(path)->substr(0, size));
  cluster_.start("ss1", {"--segment-size", "131072", "--scrub-interval", "3s"});
  world_.run_for(30s);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 200; ++n) ASSERT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

INSTANTIATE_TEST_SUITE_P(At, SegmentCutShort,
                         testing::Combine(testing::Values("on", "off"),
                                          testing::Values(0, 64, 96, 8192, 8195)));

// One lost block reaches over several files, and somebody reads one of them. No scrubber comes by.
TEST_F(DamagedSegments, AReadRepairsAllThatWasDamagedWithItsFile) {
  start({"--segment-size", "131072"});
  auto text = [](int n) { return some_text(n, 2'000); };
  for (int n = 0; n < 200; ++n) put(fmt::format("/t{}", n), text(n));
  world_.run_for(10s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(5s);
  cluster_.start("ss1");  // With nothing in its memory.
  world_.run_for(20s);
  const auto& [name, inode] = *world_.host("ss1").disk.find("/data/segments")->entries.begin();
  ASSERT_TRUE(name.ends_with(".pack"));
  for (uint64_t byte = 8192; byte < 16384; byte += 8)
    world_.host("ss1").disk.flip_bit("/data/segments/" + name, byte);
  auto repaired = [&] { return std::ranges::count(cluster_.events(), "repaired", &wire::Event::kind); };
  for (int n = 0; repaired() == 0; ++n) {
    ASSERT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
    world_.run_for(2s);
  }
  EXPECT_GT(repaired(), 3);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 200; ++n) EXPECT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

}  // namespace
}  // namespace understudy::sim
