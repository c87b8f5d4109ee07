// Damage in what only one half has yet.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using DamageBeforeCopy = OnePair;

TEST_F(DamageBeforeCopy, VersionsThatShareTheChunkAreNotWaitedForOneAfterTheOther) {
  start({}, {"--hints", "off"});
  world_.kill(*world_.find_process("ss1_backup"));
  SimClient& alice = cluster_.client("alice");
  put("/f", "rots" + some_bytes(1, 900'000));
  for (int n = 0; n < 20; ++n) ASSERT_TRUE(*alice.await(alice.session().append("/f", "more"), 60s));
  SimDisk& disk = world_.host("ss1").disk;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    const size_t at = Bytes(inode->content).find("rots");
    if (at != Bytes::npos) ASSERT_TRUE(disk.flip_bit("/data/segments/" + name, at));
  }
  cluster_.start("ss1_backup", {});
  world_.run_for(10s);
  ASSERT_EQ(cluster_.digest("ss1_backup")->files(), 0u);
  perform("WAIT 30s");
}

TEST_F(DamageBeforeCopy, TheNameReachesTheOtherHalfWithoutItsVersion) {
  start({}, {"--hints", "off"});
  world_.kill(*world_.find_process("ss1_backup"));
  put("/f", "rots");
  for (int n = 0; n < 3; ++n) put("/other", some_bytes(n, 1000));
  world_.run_for(10s);
  cluster_.stop("ss1");
  world_.run_for(10s);
  cluster_.start("ss1", {});
  world_.run_for(10s);
  SimDisk& disk = world_.host("ss1").disk;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    const size_t at = Bytes(inode->content).find("rots");
    if (at != Bytes::npos) ASSERT_TRUE(disk.flip_bit("/data/segments/" + name, at));
  }
  for (const char* which : {"its first disk", "a new one"}) {
    cluster_.start("ss1_backup", {});
    world_.run_for(40s);
    ASSERT_TRUE(cluster_.catalogue()->server("ss1_backup")->in_sync) << which;
    ASSERT_EQ(read("bob", "/f"), "CORRUPT");
    const auto here = cluster_.digest("ss1"), there = cluster_.digest("ss1_backup");
    EXPECT_TRUE(std::ranges::equal(here->partitions(), there->partitions())) << which;
    world_.kill(*world_.find_process("ss1_backup"));
    world_.host("ss1_backup").disk.replace();
    world_.run_for(1min);
  }
}

}  // namespace
}  // namespace understudy::sim
