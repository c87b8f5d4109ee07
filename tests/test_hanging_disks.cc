// A storage server whose disk finishes no write leaves the work to its partner, and comes back by itself.
#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class HangingDisks : public OnePair {
 protected:
  void SetUp() override {
    start();
    perform("CREATE /f");
    perform("APPEND /f a");
    perform("WAIT");
    cluster_.client("sync-bob");
  }
  void syncs_take(const std::string& host, Duration time) {
    world_.host(host).disk.set_latency({10us, 10us}, {time, time}, {10us, 10us});
  }
  // The next sync does, and those behind it wait.
  CommandRun& hang(const std::string& host, const std::string& user, const std::string& line) {
    syncs_take(host, 2min);
    CommandRun& run = cluster_.client(user).begin(line);
    run.end_input();
    world_.run_for(2s);
    syncs_take(host, 100us);
    return run;
  }
  int64_t told(const std::string& kind) {
    return std::ranges::count_if(cluster_.events(),
                                 [&](const wire::Event& event) { return event.kind() == kind; });
  }
};

TEST_F(HangingDisks, APrimaryIsFailedOverWhileItsWriterWaits) {
  const CommandRun& run = hang("ss1", "alice", "APPEND /f b");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 30s));
  EXPECT_EQ(run.status(), 0) << run.output();
  world_.run_for(3min);
  EXPECT_EQ(told("disk-hangs"), 1);
  EXPECT_EQ(told("failed"), 1);
  EXPECT_EQ(told("handed-back"), 1);
  EXPECT_EQ(read("alice", "/f"), "ab");
}

class HangingPair : public HangingDisks {
 protected:
  void SetUp() override {
    HangingDisks::SetUp();
    perform("BALANCE pause");
    for (const char* half : {"ss2", "ss2_backup"}) cluster_.start(half);
    world_.run_for(5s);
  }
  void kill(const std::vector<std::string>& halves) {
    for (const std::string& half : halves) world_.kill(*world_.find_process(half));
    world_.run_for(5s);
  }
};

TEST_F(HangingPair, GetsNoNewFiles) {
  for (const char* half : {"ss1", "ss1_backup"}) syncs_take(half, 10min);
  perform("CREATEFOLDER /d");
  world_.run_for(10s);
  perform("CREATE /beside_f");
}

TEST_F(HangingPair, HoldsUpNoOtherPairsRestoreFromHints) {
  for (const char* line :
       {"SETDURABILITY / sync", "CREATEFOLDER /d", "SETPLACE /d ss2", "CREATE /d/f", "WAIT"})
    perform(line);
  kill({"ss1_backup", "ss2_backup"});
  for (const char* line : {"APPEND /f b", "APPEND /d/f b"}) perform(line);
  kill({"ss1", "ss2"});
  cluster_.start("ss1_backup");
  ASSERT_TRUE(world_.run_until([&] { return !cluster_.catalogue()->server("ss1_backup")->failed; }, 5s));
  syncs_take("ss1_backup", 10min);
  world_.run_for(1s);
  cluster_.start("ss2_backup");
  world_.run_for(5s);
  EXPECT_FALSE(cluster_.status()->pairs(0).serving());
  EXPECT_TRUE(cluster_.status()->pairs(1).serving());
}

TEST_F(HangingDisks, HintsStandInForABackup) {
  world_.host("sync-bob").disk.put("/in", "b");
  const CommandRun& run = hang("ss1_backup", "sync-bob", "PUT /in /g");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 30s));
  EXPECT_TRUE(run.output().contains("also on nm1")) << run.output();
  world_.run_for(3min);
  EXPECT_EQ(told("failed"), 1);
  perform("WAIT");
}

TEST_F(HangingDisks, APrimaryWithoutAPartnerStays) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  hang("ss1", "alice", "APPEND /f b");
  world_.run_for(3min);
  EXPECT_EQ(told("disk-hangs"), 1);
  EXPECT_EQ(told("failed"), 1) << "only its partner";
}

TEST_F(HangingDisks, HalvesOnOneDiskDoNotBothLeave) {
  syncs_take("ss1_backup", 2min);
  perform("APPEND /f b");
  hang("ss1", "alice", "APPEND /f c");
  world_.run_for(1min);
  EXPECT_EQ(told("failed"), 0);
  const auto hanging = [&] {
    const auto status = cluster_.status();
    return std::ranges::count_if(status->pairs(0).members(), &wire::MemberStatus::disk_waits);
  };
  EXPECT_EQ(hanging(), 2);
  EXPECT_TRUE(perform("STATUS").contains("DISK HANGS"));
  syncs_take("ss1_backup", 100us);
  world_.run_for(5min);
  EXPECT_EQ(hanging(), 0);
}

TEST_F(HangingDisks, ASlowOneStays) {
  syncs_take("ss1", 15s);
  for (int i = 0; i < 20; ++i) {
    cluster_.client("alice").begin("APPEND /f b").end_input();
    world_.run_for(3s);
  }
  EXPECT_EQ(told("failed"), 0);
}

}  // namespace
}  // namespace understudy::sim
