// With --replication-path direct a file whose list of chunks stands in chunks itself goes from half to half
// like any other, without the name node relaying it.
#include <gtest/gtest.h>

#include <cstring>
#include <random>

#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

Bytes noise(size_t size) {
  std::mt19937_64 random(7);
  Bytes bytes(size, '\0');
  for (size_t at = 0; at + 8 <= size; at += 8) {
    const uint64_t value = random();
    std::memcpy(bytes.data() + at, &value, 8);
  }
  return bytes;
}

std::string run(Cluster& cluster, std::string line) {
  CommandRun& command = cluster.client("alice").begin(std::move(line));
  cluster.world().run_until([&] { return command.ended(); }, 2min);
  return command.output();
}

TEST(DirectPath, AFileOfManyChunksGoesFromHalfToHalf) {
  SimWorld world(1);
  Cluster cluster(world);
  // Nothing is cut into more chunks than a version's record has room for below this.
  const Bytes big = noise(60 << 20);
  world.host("alice").disk.put("/big", big);
  cluster.start("nm", {"--replication-path", "direct"});
  SimProcess& primary = cluster.start("ss1");
  cluster.start("ss1_backup");
  world.run_for(3s);
  EXPECT_EQ(run(cluster, "PUT /big /big").substr(0, 8), "put /big");
  EXPECT_EQ(run(cluster, "WAIT").substr(0, 10), "both halve");
  auto status = cluster.status();
  ASSERT_TRUE(status && status->pairs_size() == 1);
  EXPECT_EQ(status->pairs(0).relayed(), "");
  world.kill(primary);
  world.run_for(10s);
  EXPECT_EQ(run(cluster, "GET /big /back").substr(0, 8), "got /big");
  auto back = world.host("alice").disk.peek("/back");
  ASSERT_TRUE(back);
  EXPECT_TRUE(*back == big);
}

// The primary hears of its partner with the answer to its next heartbeat.
TEST(DirectPath, AHalfThatHasJustJoinedIsNotTurnedAway) {
  SimWorld world(1);
  Cluster cluster(world);
  world.host("alice").disk.put("/a", "text");
  cluster.start("nm", {"--replication-path", "direct", "--heartbeat-interval", "20s"});
  cluster.start("ss1");
  EXPECT_EQ(run(cluster, "PUT /a /a").substr(0, 6), "put /a");
  cluster.start("ss1_backup");
  EXPECT_EQ(run(cluster, "WAIT").substr(0, 10), "both halve");
  EXPECT_EQ(cluster.status()->pairs(0).relayed(), "");
}

// Acknowledged once the other half has it, which takes no way round by the name node.
TEST(DirectPath, ASyncWriteOfManyChunksGoesFromHalfToHalf) {
  SimWorld world(1);
  Cluster cluster(world);
  world.host("alice").disk.put("/big", noise(60 << 20));
  cluster.start("nm", {"--replication-path", "direct", "--durability", "sync"});
  cluster.start("ss1");
  cluster.start("ss1_backup");
  world.run_for(3s);
  world.net().set_link("nm", "ss1", {.bytes_per_second = 1'000'000});
  const Instant began = world.now();
  const std::string said = run(cluster, "PUT /big /big");
  EXPECT_NE(said.find("also on ss1_backup"), std::string::npos) << said;
  EXPECT_LT(world.now() - began, 5s);
}

// What takes longer than any call may still goes that way, a part at a time.
TEST(DirectPath, AFileThatTakesLongGoesFromHalfToHalf) {
  SimWorld world(1);
  Cluster cluster(world);
  world.host("alice").disk.put("/big", noise(40 << 20));
  cluster.start("nm", {"--replication-path", "direct"});
  cluster.start("ss1");
  cluster.start("ss1_backup");
  world.run_for(3s);
  world.net().set_link("ss1", "ss1_backup", {.bytes_per_second = 1'000'000});
  EXPECT_EQ(run(cluster, "PUT /big /big").substr(0, 8), "put /big");
  const Instant began = world.now();
  bool all = false;
  for (; !all && world.now() < began + 90s; world.run_for(1s)) {
    auto status = cluster.status();
    if (!status || status->pairs_size() != 1) continue;
    EXPECT_EQ(status->pairs(0).relayed(), "");
    all = status->pairs(0).members_size() == 2 && world.now() > began + 2s;
    for (const auto& member : status->pairs(0).members()) all = all && member.jobs() == 0;
  }
  EXPECT_TRUE(all);
  EXPECT_GT(world.now() - began, 35s);
}

}  // namespace
}  // namespace understudy::sim
