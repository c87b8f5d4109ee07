// States that only the cluster's owner can end may last for days. They cost little meanwhile, hold nothing
// else up, and end soon after their cause.
#include <fmt/format.h>

#include "nm/catalogue/catalogue.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class Stuck : public OnePair {
 protected:
  uint64_t bytes_in(Duration time) {
    const uint64_t before = world_.net().bytes_delivered();
    world_.run_for(time);
    return world_.net().bytes_delivered() - before;
  }
  // To push a sync write: the next one is a minute away then.
  void until_an_attempt() {
    for (int i = 0; i < 100; ++i) {
      if (bytes_in(1s) > 20'000) return;
    }
    FAIL() << "none came";
  }
  void kill(const std::string& name) {
    world_.kill(*world_.find_process(name));
    world_.run_for(5s);
  }
  void put_file(const std::string& path, Bytes content) {
    cluster_.client("alice");
    world_.host("alice").disk.put(path, std::move(content));
    perform("PUT " + path + " " + path);
  }
  bool gets_in_sync(const std::string& half, Duration within) {
    return world_.run_until([&] { return cluster_.catalogue()->server(half)->in_sync; }, within);
  }
};

TEST_F(Stuck, AFullHalfIsNotSentItsHintsAgainAndAgain) {
  start({}, {"--hint-interval", "1s"});
  kill("ss1_backup");
  for (int n = 0; n < 300; ++n) put(fmt::format("/f{}", n), some_bytes(n, 40'000));
  world_.run_for(10s);
  world_.host("ss1_backup").disk.leave_free(10 << 20);
  cluster_.start("ss1_backup");
  world_.run_for(3min);
  EXPECT_LT(bytes_in(3min), 1'000'000u);
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  EXPECT_TRUE(gets_in_sync("ss1_backup", 10s));
}

TEST_F(Stuck, AHalfWhoseRescueWaitsForRoomGetsOtherFiles) {
  start({}, {"--hints", "off"});
  put("/big", "one");
  perform("WAIT");
  kill("ss1_backup");
  put_file("/big", some_bytes(1, 42'000'000));
  world_.run_for(1s);
  kill("ss1");
  world_.host("ss1_backup").disk.set_quota(40'000'000);
  cluster_.start("ss1_backup");
  world_.run_for(5s);
  perform("PROMOTE ss1 --force");
  put("/big", "two");
  cluster_.start("ss1");
  world_.run_for(5min);
  for (uint64_t files = 2; files < 6; ++files) {
    put(fmt::format("/f{}", files), "new");
    world_.run_for(3s);
    EXPECT_EQ(cluster_.digest("ss1")->files(), files);
  }
  const CommandRun& waiting = cluster_.client("bob").begin("WAIT /f2");
  for (int n = 0; n < 60 && !waiting.ended(); ++n) {
    put("/f3", std::to_string(n));
    world_.run_for(2s);
  }
  EXPECT_TRUE(waiting.ended()) << "the writes of others are no progress";
  EXPECT_FALSE(gets_in_sync("ss1", 1s));
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  EXPECT_TRUE(gets_in_sync("ss1", 30s));
}

TEST_F(Stuck, ADamagedLogDoesNotTravelAgainForEachLine) {
  start({}, {"--hints", "off"});
  kill("ss1_backup");
  put_file("/log", some_bytes(1, 8'000'000) + "rots" + some_bytes(2, 1'000'000));
  SimDisk& disk = world_.host("ss1").disk;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    const size_t at = Bytes(inode->content).find("rots");
    if (at != Bytes::npos) ASSERT_TRUE(disk.flip_bit("/data/segments/" + name, at));
  }
  cluster_.start("ss1_backup");
  world_.run_for(1min);
  SimClient& alice = cluster_.client("alice");
  uint64_t bytes = 0;
  for (int line = 0; line < 6; ++line) {
    ASSERT_TRUE(*alice.await(alice.session().append("/log", "more"), 60s));
    bytes += bytes_in(40s);
  }
  EXPECT_LT(bytes, 8'000'000u);
}

TEST_F(Stuck, AFollowerWithAFullDiskSeldomTriesItsLog) {
  start({}, {"--reserve", "0"});
  for (const char* name : {"nm2", "nm3"}) {
    cluster_.start(name, {"--reserve", "0"});
    world_.run_for(5s);
  }
  SimDisk& disk = world_.host("nm3").disk;
  disk.leave_free(0);
  for (int n = 0; n < 800; ++n) perform(fmt::format("CREATEFOLDER /{:0>250}", n));
  const auto is_behind = [&] {
    return cluster_.name_nodes().at("nm3")->log()->applied_index() <
           cluster_.name_nodes().at(cluster_.leader())->log()->applied_index();
  };
  world_.run_for(10min);
  ASSERT_TRUE(is_behind());
  const uint64_t before = disk.calls(DiskCall::kSync);
  world_.run_for(1min);
  EXPECT_LT(disk.calls(DiskCall::kSync) - before, 100u);
  disk.set_quota(std::nullopt);
  EXPECT_TRUE(world_.run_until([&] { return !is_behind(); }, 10s));
}

TEST_F(Stuck, AWriteThatFitsNoHintIsConfirmedSoonAfterAHalfBeginsToBeFilled) {
  start({}, {"--hint-bytes", "10000", "--resync-rate", "100000"});
  put("/f", "before");
  perform("WAIT");
  world_.net().isolate("ss1_backup");
  SimClient& bob = cluster_.client("sync-bob");
  ASSERT_FALSE(*bob.await(bob.session().put("/f", some_bytes(2, 50'000), {}), 5min));
  put_file("/ballast", some_bytes(1, 20'000'000));
  world_.run_for(5min);
  until_an_attempt();
  world_.net().rejoin("ss1_backup");
  world_.run_for(15s);
  EXPECT_TRUE(read("carl", "/f") == some_bytes(2, 50'000));
}

// The other half goes off in the middle of a sync write, and no hint can be kept.
class UnconfirmedWrite : public Stuck {
 protected:
  // Until long after its client has given up.
  void SetUp() override {
    world_.host("ss1", world_.host("nm").machine);
    start();
    perform("SETDURABILITY / sync");
    put("/f", "before");
    world_.net().isolate("ss1_backup");
    SimClient& alice = cluster_.client("alice");
    const auto done = alice.await(alice.session().put("/f", content_, {}), 5min);
    ASSERT_TRUE(done && !*done);
    world_.run_for(5min);
    ASSERT_EQ(read("bob", "/f"), "before");
  }

  const Bytes content_ = some_bytes(1, 50'000);
};

TEST_F(UnconfirmedWrite, IsSeldomSentAgain) { EXPECT_LT(bytes_in(5min), 20 * content_.size()); }

TEST_F(UnconfirmedWrite, IsConfirmedAsSoonAsTheHalfIsBack) {
  until_an_attempt();
  world_.net().rejoin("ss1_backup");
  world_.run_for(10s);
  EXPECT_EQ(read("bob", "/f"), content_);
}

}  // namespace
}  // namespace understudy::sim
