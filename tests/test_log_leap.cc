// When the log of a name node leaps ahead at a start, and that nothing is lost by it.
#include "nm/catalogue/catalogue.h"
#include "nm/core/log_leap.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class LogLeap : public OnePair {
 public:
  LogLeap() {
    start();
    put("/f", "kept");
    perform("WAIT");
    world_.run_for(1min);
    perform("CREATEFOLDER /last");
  }
  void TestBody() override {}
  void kill(const std::vector<std::string>& names) {
    for (const std::string& name : names) world_.kill(*world_.find_process(name));
  }
  void start_again(const std::vector<std::string>& names) {
    for (const std::string& name : names) cluster_.start(name);
    world_.run_for(10s);
  }
  bool has_leapt() { return cluster_.catalogue()->applied_index() > 60'000; }
  void expect_whole() {
    EXPECT_EQ(perform("VIEWFOLDER /"), "f\nlast/\n");
    EXPECT_EQ(read("alice", "/f"), "kept");
    for (const wire::Event& event : cluster_.events()) EXPECT_NE(event.kind(), "restored");
  }
  // False: the start has fewer places.
  bool survives_a_cut_at(uint64_t place) {
    kill({"nm", "ss1", "ss1_backup"});
    SimHost& host = world_.host("nm");
    host.disk.cut_power_at(place);
    cluster_.start("nm");
    cluster_.start("ss1");
    world_.run_for(2s);
    if (host.powered) return false;
    world_.power_on(host);
    start_again({"nm"});
    EXPECT_TRUE(has_leapt());
    start_again({"ss1_backup"});
    expect_whole();
    return true;
  }
};

TEST_F(LogLeap, NotIfAllCome) {
  kill({"nm", "ss1", "ss1_backup"});
  start_again({"nm", "ss1", "ss1_backup"});
  EXPECT_FALSE(has_leapt());
}

TEST_F(LogLeap, NotIfOneRanOn) {
  kill({"nm", "ss1"});
  start_again({"nm"});
  start_again({"ss1"});
  EXPECT_FALSE(has_leapt());
}

TEST_F(LogLeap, NotIfStorageServersAloneStartAgain) {
  kill({"ss1", "ss1_backup"});
  start_again({"ss1"});
  EXPECT_FALSE(has_leapt());
}

TEST_F(LogLeap, AlsoIfANewServerComesFirst) {
  kill({"nm", "ss1", "ss1_backup"});
  start_again({"nm", "ss2"});
  start_again({"ss1"});
  EXPECT_TRUE(has_leapt());
}

TEST_F(LogLeap, WhoWaitsForTheRestIsNotTakenForFailed) {
  kill({"nm", "ss1", "ss1_backup"});
  cluster_.start("nm");
  world_.run_for(2300ms);
  start_again({"ss1_backup"});
  for (const wire::Event& event : cluster_.events())
    EXPECT_FALSE(event.kind() == "failed" && event.server() == "ss1_backup");
}

TEST_F(LogLeap, NotOnAFullDisk) {
  kill({"nm", "ss1", "ss1_backup"});
  world_.host("nm").disk.leave_free(1 << 20);
  start_again({"nm", "ss1"});
  EXPECT_FALSE(has_leapt());
  expect_whole();
}

TEST(LogLeapCut, ThePowerGoesAtEverySeventhPlace) {
  uint64_t place = 1;
  while (!HasFailure() && LogLeap().survives_a_cut_at(place)) place += 7;
  EXPECT_GT(place, 100u);
}

TEST(FirstIndex, DoesNotRunAheadOfTheClock) {
  const int64_t now_us = 1'800'000'000'000'000;
  EXPECT_EQ(first_index_after(first_index_after(7, now_us) + 100, now_us + 1'000'000),
            index_of_time(now_us) + 1000);
}

TEST(FirstIndex, IsAnotherAtAnotherTimeWhateverTheClock) {
  for (const int64_t now_us : {int64_t{5'000'000}, int64_t{1'800'000'000'000'000}}) {
    EXPECT_GE(first_index_after(7, now_us), 7 + kRebuildMargin);
    EXPECT_EQ(first_index_after(7, now_us + 60'000'000), first_index_after(7, now_us) + 60'000);
  }
}

}  // namespace
}  // namespace understudy::sim
