// Versions that were set aside stay until their file is purged, and give their space back then.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class AsideSpace : public OnePair {
 protected:
  void SetUp() override {
    start({}, {"--hints", "off", "--retain-deleted", "10m"});
    put("/f", "one");
    perform("WAIT");
    kill("ss1_backup");
    world_.host("alice").disk.put("/big", big_);
    aside_ = field(perform("PUT /big /f --json"), "version\":\"");
    kill("ss1");
    run("ss1_backup");
    perform("PROMOTE ss1 --force");
    put("/f", "two");
    perform("CHECKPOINT /f mine");
    put("/f", "three");
    run("ss1");
    perform("DELETE /f");
    world_.run_for(5s);
    ASSERT_EQ(halves_that_hold_it(), 2);
  }
  void TearDown() override {
    for (const char* kind : {"damaged", "halves-differ", "refused"})
      EXPECT_EQ(std::ranges::count(cluster_.events(), kind, &wire::Event::kind), 0) << kind;
    EXPECT_TRUE(perform("STATUS").starts_with("all data is on both machines"));
  }
  static std::string field(const std::string& json, const std::string& name) {
    const size_t at = json.find(name) + name.size();
    return json.substr(at, json.find('"', at) - at);
  }
  void kill(const std::string& server) {
    world_.kill(*world_.find_process(server));
    world_.run_for(5s);
  }
  void run(const std::string& server) {
    cluster_.start(server);
    world_.run_for(20s);
  }
  int halves_that_hold_it() {
    const std::string status = perform("STATUS --json"), name = "\"live_bytes\":";
    int halves = 0;
    for (size_t at = 0; (at = status.find(name, at)) != std::string::npos;)
      halves += std::stoull(status.substr(at += name.size())) > big_.size() / 2;
    return halves;
  }

  const Bytes big_ = some_bytes(1, 3 << 20);
  std::string aside_;
};

TEST_F(AsideSpace, StaysForAnUndelete) {
  world_.run_for(8min);
  perform("UNDELETE /f");
  world_.run_for(15min);
  EXPECT_TRUE(perform("READ /f --version " + aside_) == big_);
}

TEST_F(AsideSpace, TimeAloneDoesNotTakeIt) {
  world_.run_for(15min);
  EXPECT_EQ(halves_that_hold_it(), 2);
}

TEST_F(AsideSpace, StaysLikeACheckpointWhileOnlyALateHalfKnowsOfTheUndelete) {
  kill("ss1");
  perform("UNDELETE /f");
  kill("ss1_backup");
  kill("nm");
  cluster_.start("nm", {"--data", "/new", "--rebuild-from-servers", "ss1", "--rebuild-without", "ss1_backup",
                        "--retain-deleted", "10m"});
  run("ss1");
  world_.run_for(15min);
  run("ss1_backup");
  kill("ss1_backup");
  EXPECT_EQ(perform("VIEWCHECKPOINT /f mine"), "two");
  EXPECT_TRUE(perform("READ /f --version " + aside_) == big_);
  run("ss1_backup");
}

TEST_F(AsideSpace, GoesByPurgeAlsoAtAHalfThatWasAway) {
  kill("ss1");
  perform("PURGE -a");
  run("ss1");
  EXPECT_EQ(halves_that_hold_it(), 0);
}

TEST_F(AsideSpace, GoesWheneverThePowerDoes) {
  perform("PURGE -a");
  for (uint64_t write = 1; write < 40; ++write) {
    SimHost& host = world_.host("ss1");
    host.disk.cut_power_at(write);
    world_.run_for(5s);
    host.disk.cut_power_at(0);
    world_.power_cut(host);
    cluster_.start("ss1");
  }
  world_.run_for(5min);
  EXPECT_EQ(halves_that_hold_it(), 0);
}

TEST_F(AsideSpace, ANewDiskIsFilledWithoutIt) {
  perform("PURGE -a");
  world_.run_for(10s);
  kill("ss1");
  perform("REPLACE ss1");
  world_.host("ss1").disk.replace();
  run("ss1");
  EXPECT_EQ(halves_that_hold_it(), 0);
}

}  // namespace
}  // namespace understudy::sim
