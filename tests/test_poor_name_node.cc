// One of three name nodes is alive, but far away or on a slow disk.
#include <fmt/format.h>

#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class SmallNameNode : public OnePair {};

TEST_F(SmallNameNode, ItBeginsNoCatalogueThatDoesNotFit) {
  const std::vector<std::string> short_log = {"--snapshot-entries", "30"};
  start({}, short_log);
  for (const char* name : {"nm2", "nm3"}) {
    cluster_.start(name, short_log);
    world_.run_for(5s);
  }
  world_.kill(*world_.find_process("nm3"));
  for (int n = 0; n < 3000; ++n) perform(fmt::format("CREATEFOLDER /{:0>250}", n));
  cluster_.start("nm3", short_log);
  world_.host("nm3").disk.leave_free(1'200'000);
  Disk& disk = world_.find_process("nm3")->env().disk;
  const auto is_written = [&] {
    return disk.info("/data/catalogue.incoming").value_or(FileInfo{}).size_bytes > 0;
  };
  EXPECT_FALSE(world_.run_until(is_written, 1min));
  const uint64_t before = world_.net().bytes_delivered();
  world_.run_for(3min);
  EXPECT_LT(world_.net().bytes_delivered() - before, 3u << 20) << "nor is one made for it again and again";
  world_.host("nm3").disk.set_quota(std::nullopt);
  EXPECT_TRUE(world_.run_until(is_written, 5s));
}

class PoorNameNode : public OnePair {
 protected:
  PoorNameNode() {
    world_.host("ss1", world_.host("nm").machine);
    start();
    for (const char* name : {"nm2", "nm3"}) {
      cluster_.start(name);
      world_.run_for(5s);
    }
  }
  void slow_down(const std::string& name, Duration sync) {
    world_.host(name).disk.set_latency({1ms, 1ms}, {sync, sync}, {1ms, 1ms});
    be_used();
  }
  void move_away(const std::string& name, uint64_t bytes_per_second = 1'000'000) {
    for (const char* other : {"nm", "nm2", "nm3", "ss1", "ss1_backup", "alice"})
      world_.net().set_link(name, other, {50ms, 51ms, bytes_per_second});
    be_used();
  }
  void be_used() {
    for (int n = 0; n < 3; ++n) {
      put("/f", "x");
      world_.run_for(5s);
    }
  }
  void kill(const std::string& name) { world_.kill(*world_.find_process(name)); }
  const RaftNode* log() { return cluster_.name_nodes().at(cluster_.leader())->log(); }
  void write_sync_without_backup() {
    kill("ss1_backup");
    world_.run_for(10s);
    perform("SETDURABILITY / sync");
    put("/promised", "x");
  }
  // The only heir for a sync write is nm3.
  void let_nm3_lead() {
    kill("nm2");
    write_sync_without_backup();
    ASSERT_EQ(cluster_.leader(), "nm3");
  }
};

TEST_F(PoorNameNode, VotesThatTakeSecondsElectALeader) {
  slow_down("nm3", 2s);
  const uint64_t term = log()->term();
  kill("nm");
  perform("CREATE /g");
  ASSERT_FALSE(HasFailure());
  EXPECT_LE(log()->term(), term + 2);
}

TEST_F(PoorNameNode, FollowersHaveTheirLogsOfHintsBeforeTheyLead) {
  Disk& disk = world_.find_process("nm2")->env().disk;
  EXPECT_TRUE(world_.run_until([&] { return disk.info("/data/hints").has_value(); }, 10s));
}

TEST_F(PoorNameNode, WhatIsSentToOneThatHangsDoesNotPileUp) {
  ASSERT_EQ(cluster_.leader(), "nm");
  kill("ss1");
  kill("ss1_backup");
  world_.pause(*world_.find_process("nm3"));
  world_.run_for(1h);
  const uint64_t before = world_.net().bytes_delivered();
  world_.resume(*world_.find_process("nm3"));
  world_.run_for(5s);
  EXPECT_LT(world_.net().bytes_delivered() - before, 1u << 20);
  kill("nm2");
  perform("CREATEFOLDER /g");
}

TEST_F(PoorNameNode, OneWhoseLineIsWholeAgainCountsBeforeTcpTriesAgain) {
  world_.net().back_off("nm", "nm3", 30s);
  world_.run_for(4s);
  kill("nm2");
  const Instant began = world_.now();
  perform("CREATEFOLDER /g");
  EXPECT_LT(world_.now() - began, 1s);
}

TEST_F(PoorNameNode, ASlowOneTakesTheLeadForASyncWrite) {
  slow_down("nm3", 1s);
  let_nm3_lead();
}

TEST_F(PoorNameNode, OneThatGivesWayWhileItBeginsToLeadGoesOnRunning) {
  world_.host("nm2").disk.set_latency({1ms, 1ms}, {100ms, 100ms}, {1ms, 1ms});
  world_.host("nm").disk.set_latency({1ms, 1ms}, {100ms, 100ms}, {1ms, 1ms});
  for (auto sync = 400ms; sync < 1s; sync += 50ms) {
    slow_down("nm3", 1ms);
    perform("NAMENODES --lead nm1");
    cluster_.client("alice").begin("NAMENODES --lead nm3");
    const raft::Raft& third = cluster_.name_nodes().at("nm3")->log()->raft();
    const uint64_t term = third.term();
    ASSERT_TRUE(world_.run_until([&] { return third.term() > term; }, 10s));
    cluster_.client("alice").break_off();
    world_.host("nm3").disk.set_latency({1ms, 1ms}, {sync, sync}, {1ms, 1ms});
    world_.run_for(10s);
    ASSERT_TRUE(cluster_.name_nodes().contains("nm3"));
  }
}

TEST_F(PoorNameNode, ALineThatHasBecomeLongIsStillFilled) {
  for (int n = 0; n < 6000; ++n) world_.host("alice").disk.put(fmt::format("/tree/{:0200}", n), "");
  world_.net().set_link("nm", "nm3", {200ms, 201ms});
  world_.run_for(5s);
  perform("PUT -r /tree /t");
  const uint64_t last = log()->last_index();
  EXPECT_TRUE(
      world_.run_until([&] { return cluster_.name_nodes().at("nm3")->log()->last_index() >= last; }, 6s));
}

TEST_F(PoorNameNode, ButANearOneGoesFirst) {
  move_away("nm2");
  write_sync_without_backup();
  EXPECT_EQ(cluster_.leader(), "nm3");
}

TEST_F(PoorNameNode, AlsoWhenTheLeaderGivesWay) {
  move_away("nm3");
  const uint64_t term = log()->term();
  slow_down("nm", 1s);
  EXPECT_EQ(cluster_.leader(), "nm2");
  EXPECT_EQ(log()->term(), term + 1);
}

TEST_F(PoorNameNode, AFarOneLeadsOnlyWhileItIsNeeded) {
  move_away("nm3");
  let_nm3_lead();
  world_.run_for(2min);
  EXPECT_EQ(cluster_.leader(), "nm3");
  cluster_.start("ss1_backup");
  world_.run_for(1min);
  EXPECT_EQ(cluster_.leader(), "nm");
}

TEST_F(PoorNameNode, OrWhenItIsToldTo) {
  move_away("nm3");
  perform("NAMENODES --lead nm3");
  world_.run_for(2min);
  EXPECT_EQ(cluster_.leader(), "nm3");
}

TEST_F(PoorNameNode, EntriesLeaveRoomForHeartbeatsOnOneMegabit) {
  for (int n = 0; n < 6000; ++n) world_.host("alice").disk.put(fmt::format("/tree/{:0100}", n), "");
  move_away("nm3", 125'000);
  kill("nm2");
  const uint64_t term = log()->term();
  perform("PUT -r /tree /t");
  perform("WAIT");
  EXPECT_EQ(log()->term(), term);
}

}  // namespace
}  // namespace understudy::sim
