// Changes of who belongs to the cluster that come at the same time, as from a script for several machines.
// Each is judged with the others' effects.
#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class MembersAtOnce : public OnePair {
 protected:
  void kill(const std::string& name) {
    world_.kill(*world_.find_process(name));
    world_.run_for(5s);
  }
  void join(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      cluster_.start(name);
      world_.run_for(5s);
    }
  }
  int64_t carried_out(const std::vector<std::string>& lines) {
    std::vector<CommandRun*> runs;
    runs.reserve(lines.size());
    for (const std::string& line : lines) runs.push_back(&cluster_.client("alice").begin(line));
    EXPECT_TRUE(world_.run_until([&] { return std::ranges::all_of(runs, &CommandRun::ended); }, 2min));
    return std::ranges::count(runs, 0, &CommandRun::status);
  }
};

TEST_F(MembersAtOnce, OnlyOneHalfIsReplaced) {
  start();
  put("/f", "kept");
  perform("WAIT");
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(1min);
  EXPECT_EQ(carried_out({"REPLACE ss1", "REPLACE ss1_backup"}), 1);
}

TEST_F(MembersAtOnce, RemovalsLeaveAMajority) {
  start();
  join({"nm2", "nm3", "nm4", "nm5"});
  perform("CREATE /before");
  kill("nm5");
  EXPECT_EQ(carried_out({"NAMENODES --remove nm2", "NAMENODES --remove nm3", "NAMENODES --remove nm4"}), 2);
  perform("CREATE /after");
}

TEST_F(MembersAtOnce, AServerIsEitherReplacedOrRegistered) {
  cluster_.use_certificates();
  start();
  put("/f", "kept");
  world_.host("nm").disk.set_latency({1ms, 1ms}, {100ms, 100ms}, {0ms, 0ms});
  for (Duration later = 0ms; later < 600ms; later += 20ms) {
    SCOPED_TRACE(later / 1ms);
    if (cluster_.server("ss1_backup") != nullptr) kill("ss1_backup");
    perform("REPLACE ss1_backup");
    world_.host("ss1_backup").disk.replace();
    cluster_.start("ss1_backup");
    world_.run_for(later);
    const bool replaced = carried_out({"REPLACE ss1_backup"}) == 1;
    world_.run_for(5s);
    if (cluster_.server("ss1_backup") == nullptr) {
      EXPECT_TRUE(replaced);
      continue;
    }
    ASSERT_TRUE(cluster_.catalogue()->server("ss1_backup")->in_sync);
    perform("PROMOTE ss1");
    perform("APPEND /f more");
    perform("HANDBACK ss1");
  }
}

TEST_F(MembersAtOnce, ANameThatHasOnlyAKeyGetsATokenForAnother) {
  cluster_.use_certificates();
  start();
  cluster_.start("third", {"--backup-of", "ss1"});
  world_.run_for(10s);
  ASSERT_EQ(cluster_.catalogue()->server("third"), nullptr);
  perform("JOINTOKEN --for third");
  EXPECT_EQ(carried_out({"JOINTOKEN --for fourth"}), 0);
}

TEST_F(MembersAtOnce, StatusTellsThatAnUnfinishedJoinHoldsUpARetirement) {
  start();
  join({"ss2", "ss2_backup"});
  perform("BALANCE pause");
  for (const char* path : {"/a", "/b", "/c", "/d"}) put(path, "moves");
  perform("RETIRE ss2");
  world_.host("nm2").disk.set_latency({1ms, 1ms}, {1s, 1s}, {0ms, 0ms});
  cluster_.start("nm2");
  for (int n = 0; n < 300 && !perform("NAMENODES").contains("nm2"); ++n) world_.run_for(100ms);
  kill("nm2");
  const std::string status = perform("STATUS");
  EXPECT_TRUE(status.contains("waits for a name node")) << status;
}

}  // namespace
}  // namespace understudy::sim
