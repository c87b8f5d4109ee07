// Name nodes whose disks somebody else has filled, on a simulated cluster: what goes on, and what is told.
#include <gmock/gmock.h>

#include "nm/name_node.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class FullNameNodes : public OnePair {
 protected:
  void begin(const std::vector<std::string>& followers, int reserve_mib, int files) {
    const std::string reserve = std::to_string(reserve_mib << 20);
    start({}, {"--reserve", reserve});
    for (const std::string& name : followers) {
      cluster_.start(name, {"--reserve", reserve});
      world_.run_for(5s);
    }
    cluster_.client("alice");
    for (int i = 0; i <= files; ++i) world_.host("alice").disk.put("/in/" + std::to_string(i), "x");
    for (const char* line : {"PUT -r /in /t", "WAIT"}) perform(line);
  }
  void begin_with_big_catalogue() {
    start({}, {"--reserve", "0", "--snapshot-entries", "30"});
    cluster_.client("alice");
    for (int i = 0; i < 50'000; ++i)
      world_.host("alice").disk.put("/many/" + std::string(240, 'n') + std::to_string(i), "x");
    for (const char* line : {"PUT -r /many /many", "WAIT"}) perform(line);
    world_.run_for(1min);
  }
  void fill(const std::vector<std::string>& hosts) {
    for (const std::string& host : hosts) world_.host(host).disk.leave_free(0);
    world_.run_for(3s);
  }
  std::string says(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 120s)) << line;
    return run.output();
  }
  // One after the other, each with a commit of the catalogue. The first error, if there is one.
  std::string delete_slowly(int files) {
    for (int i = 1; i <= files; ++i) {
      const std::string said = says("DELETE /t/" + std::to_string(i));
      if (said.contains("error")) return said;
      world_.run_for(250ms);
    }
    return "";
  }
  void expect_failover() {
    world_.kill(*world_.find_process("ss1"));
    EXPECT_THAT(says("APPEND /t/0 more"), HasSubstr("appended"));
  }
};

TEST_F(FullNameNodes, TheReserveIsNotUsedUpByTheCataloguesCommits) {
  begin({}, 16, 1000);
  fill({"nm"});
  EXPECT_EQ(delete_slowly(1000), "");
}

TEST_F(FullNameNodes, AfterAnImportTheReserveIsStillForDeletionsAndFailovers) {
  begin({"nm2", "nm3"}, 4, 300);
  for (int i = 0; i < 8000; ++i)
    world_.host("alice").disk.put("/many/" + std::string(240, 'n') + std::to_string(i), "x");
  for (const char* line : {"PUT -r /many /many", "WAIT"}) perform(line);
  world_.run_for(5s);
  fill({"nm", "nm2", "nm3"});
  EXPECT_EQ(delete_slowly(300), "");
  perform("DELETEFOLDER -r /many");
  EXPECT_THAT(perform("PURGE -a"), HasSubstr("nothing that was deleted comes back"));
  expect_failover();
}

TEST_F(FullNameNodes, ASyncWriteThatNobodyCanAnnounceIsMirroredAndHoldsNoReturnUp) {
  begin({}, 0, 1);
  perform("SETDURABILITY / sync");
  world_.host("nm").disk.leave_free(512 << 10);
  world_.run_for(3s);
  put("/t/0", "y");
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(10s);
  const Instant began = world_.now();
  perform("SYNC --back /t /in");
  EXPECT_EQ(world_.host("alice").disk.peek("/in/0"), "y");
  cluster_.start("ss1");
  EXPECT_TRUE(world_.run_until([&] { return cluster_.events().back().kind() == "handed-back"; }, 1min));
  EXPECT_LT(world_.now() - began, 8s);
}

TEST_F(FullNameNodes, APurgeThatCannotBeNotedSaysSo) {
  begin({}, 0, 10);
  perform("DELETE /t/1");
  fill({"nm"});
  EXPECT_THAT(says("STATUS"), HasSubstr("DISK FULL"));
  EXPECT_THAT(says("PURGE -a"), HasSubstr("NO_SPACE: a name node's disk is too full to note a purge"));
  world_.host("nm").disk.set_quota(std::nullopt);
  world_.run_for(2s);
  EXPECT_THAT(perform("PURGE -a"), HasSubstr("nothing that was deleted comes back"));
}

TEST_F(FullNameNodes, WhatCannotBeAnnouncedCountsAsAtRisk) {
  begin({}, 0, 1);
  world_.host("nm").disk.set_quota(1);
  for (const char* line : {"CREATE /a", "CREATE /b"}) {
    says(line);
    world_.run_for(2s);
  }
  perform("APPEND /t/1 more");
  world_.run_for(350s);
  MetricsPage page;
  cluster_.name_nodes().at("nm")->write_metrics(&page);
  EXPECT_THAT(page.text(), testing::ContainsRegex("oldest_at_risk_seconds.pair=\"ss1\". 3[45][0-9]"));
}

TEST_F(FullNameNodes, SyncStillDeletes) {
  begin({}, 16, 300);
  for (int i = 1; i <= 300; ++i) ASSERT_TRUE(world_.host("alice").disk.remove("/in/" + std::to_string(i)));
  world_.host("alice").disk.put("/in/new", "x");
  fill({"nm"});
  EXPECT_THAT(says("SYNC --delete /in /t"), HasSubstr("300 names deleted"));
}

TEST_F(FullNameNodes, FollowersKeepWhatAFailoverNeeds) {
  begin({"nm2", "nm3"}, 2, 1000);
  fill({"nm2", "nm3"});
  EXPECT_THAT(delete_slowly(1000), HasSubstr("the disks of most name nodes are full"));
  expect_failover();
}

TEST_F(FullNameNodes, SoDoesOneThatIsNeededBecauseTheOtherIsAway) {
  begin({"nm2", "nm3"}, 2, 1000);
  world_.kill(*world_.find_process("nm2"));
  fill({"nm3"});
  EXPECT_THAT(says("CREATE /new"), HasSubstr("NO_SPACE"));
  EXPECT_THAT(delete_slowly(1000), HasSubstr("a name node's disk is full, and another one is away"));
  expect_failover();
}

TEST_F(FullNameNodes, AFullFollowerThatIsNeededHoldsUpNoSyncWrite) {
  begin({"nm2", "nm3"}, 2, 1);
  perform("SETDURABILITY /t sync");
  for (const char* name : {"nm2", "ss1_backup"}) world_.kill(*world_.find_process(name));
  fill({"nm3"});
  EXPECT_THAT(says("CREATE /new"), HasSubstr("NO_SPACE"));
  EXPECT_THAT(says("APPEND /t/0 more"), HasSubstr("also on"));
}

TEST_F(FullNameNodes, ANewOneVotesOnlyWhenItHasRoom) {
  begin({}, 2, 1);
  cluster_.start("nm2", {"--reserve", "2097152"});
  world_.host("nm2").disk.leave_free(6 << 20);
  world_.run_for(10s);
  perform("CREATE /new");
  EXPECT_THAT(says("STATUS"), HasSubstr("DISK FULL, make room; does not vote yet"));
  EXPECT_THAT(says("STATUS"), HasSubstr("a single point of failure"));
  world_.host("nm2").disk.set_quota(std::nullopt);
  world_.run_for(10s);
  EXPECT_THAT(says("EVENTS"), HasSubstr("nm2 has everything, and votes"));
}

TEST_F(FullNameNodes, ALeaderOverItsQuotaPassesTheLeadOn) {
  begin({"nm2", "nm3"}, 0, 1);
  const std::string leader = cluster_.leader();
  world_.host(leader).disk.hide_quota();
  fill({leader});
  says("CREATE /first");
  world_.run_for(5s);
  EXPECT_NE(cluster_.leader(), leader);
  perform("CREATE /second");
}

TEST_F(FullNameNodes, AFullFollowerLetsGoOfHintsThatWereHandedOff) {
  begin({"nm2", "nm3"}, 0, 1);
  world_.kill(*world_.find_process("ss1_backup"));
  world_.host("alice").disk.put("/big", some_bytes(1, 60 << 20));
  EXPECT_THAT(perform("PUT --durability sync /big /big"), HasSubstr("also on nm1"));
  perform("NAMENODES --lead nm2");
  fill({"nm"});
  for (int i = 0; i < 8000; ++i)
    world_.host("alice").disk.put("/many/" + std::string(240, 'n') + std::to_string(i), "x");
  perform("PUT -r /many /many");
  world_.run_for(20s);
  EXPECT_THAT(says("STATUS"), HasSubstr("DISK FULL")) << "they are needed still";
  cluster_.start("ss1_backup");
  world_.run_for(1min);
  EXPECT_THAT(says("EVENTS"), HasSubstr("handed off to ss1_backup"));
  EXPECT_THAT(says("STATUS"), Not(HasSubstr("DISK FULL")));
}

TEST_F(FullNameNodes, ACopyForANewOneThatDoesNotFitIsNotTriedOverAndOver) {
  begin_with_big_catalogue();
  world_.host("nm").disk.leave_free(20 << 20);
  cluster_.start("nm2", {"--reserve", "0"});
  world_.run_for(5min);
  EXPECT_THAT(says("EVENTS"), HasSubstr("nm1 has no room for the copy of the catalogue that nm2 needs"));
  const auto writes = [&] { return world_.host("nm").disk.calls(DiskCall::kWrite); };
  const uint64_t before = writes();
  world_.run_for(2min);
  EXPECT_LT(writes() - before, 1000u);
  world_.host("nm").disk.set_quota(std::nullopt);
  world_.run_for(1min);
  EXPECT_THAT(says("EVENTS"), HasSubstr("nm2 has everything, and votes"));
}

TEST_F(FullNameNodes, TwoNewOnesGetTheirCopiesInTurnIfOnlyOneFits) {
  begin_with_big_catalogue();
  SimDisk& disk = world_.host("nm").disk;
  disk.leave_free(disk.find("/data/catalogue.db")->content.size() * 3 / 2);
  for (const char* name : {"nm2", "nm3"}) cluster_.start(name, {"--reserve", "0"});
  world_.run_for(2min);
  const std::string events = says("EVENTS");
  EXPECT_THAT(events, HasSubstr("nm2 has everything, and votes"));
  EXPECT_THAT(events, HasSubstr("nm3 has everything, and votes"));
  EXPECT_THAT(events, Not(HasSubstr("no room for the copy")));
}

TEST_F(FullNameNodes, OneWithRoomIsElectedFirst) {
  begin({"nm2", "nm3"}, 2, 1);
  fill({"nm3"});
  for (int i = 0; i < 10; ++i) {
    const std::string killed = cluster_.leader();
    world_.kill(*world_.find_process(killed));
    ASSERT_TRUE(world_.run_until([&] { return !cluster_.leader().empty(); }, 5s));
    EXPECT_NE(cluster_.leader(), "nm3");
    cluster_.start(killed);
    world_.run_for(5s);
  }
}

TEST_F(FullNameNodes, OneFullFollowerStopsNothingAndIsNamed) {
  begin({"nm2", "nm3"}, 0, 1);
  EXPECT_THAT(says("STATUS"), Not(HasSubstr("DISK FULL")));
  fill({"nm3"});
  for (int i = 0; i < 100; ++i) perform("CREATE /" + std::to_string(i));
  EXPECT_THAT(says("STATUS"), HasSubstr("DISK FULL"));
  EXPECT_THAT(says("EXPLAIN /t/0"), HasSubstr("the disk of another name node is full"));
  EXPECT_THAT(says("NAMENODES --lead nm3"), HasSubstr("NO_SPACE: nm3: its disk is full"));
  world_.kill(*world_.find_process("nm"));
  EXPECT_THAT(says("CREATE /late"), HasSubstr("make room on the full disk of nm3"));
  world_.host("nm3").disk.set_quota(std::nullopt);
  perform("CREATE /later");
}

}  // namespace
}  // namespace understudy::sim
