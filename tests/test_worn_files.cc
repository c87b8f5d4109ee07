// Old copies of a half, with files whose versions of that time retention has taken since.
#include <gmock/gmock.h>

#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

// Whether the records of those versions have gone too.
class WornFiles : public OnePair, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    start({}, {"--retain-versions", "3"});
    write("old");
    copy("ss1_backup");
  }
  void write(const std::string& text) {
    for (int n = 1; n <= 10; ++n) put("/f", text + std::to_string(n));
    perform("WAIT");
  }
  void wear() { world_.run_for(GetParam() ? 30min : 1min); }
  void kill(const std::string& server) { world_.kill(*world_.find_process(server)); }
  void copy(const std::string& server) { ASSERT_TRUE(world_.host(server).disk.copy("/data", "/copy")); }
  void put_back(const std::string& server) {
    kill(server);
    ASSERT_TRUE(world_.host(server).disk.copy("/copy", "/data"));
  }
  void run(const std::string& server) {
    cluster_.start(server);
    world_.run_for(20s);
  }
  // The older copy is forced to act before the newer one comes.
  void put_both_back_and_force_the_backup(const std::string& since = "CREATE /other") {
    copy("ss1");
    perform(since);
    perform("WAIT");
    for (const char* server : {"ss1_backup", "ss1"}) put_back(server);
    run("ss1");
    kill("ss1");
    run("ss1_backup");
    perform("PROMOTE ss1 --force");
  }
  void expect_on_both(const std::string& content) {
    ASSERT_THAT(perform("STATUS"), testing::StartsWith("all data is on both machines"));
    EXPECT_EQ(read("alice", "/f"), content);
    perform("PROMOTE ss1");
    EXPECT_EQ(read("alice", "/f"), content);
  }
  void expect_old_backup_to_be_filled() {
    put_back("ss1_backup");
    run("ss1_backup");
    expect_on_both("new10");
    EXPECT_EQ(events("divergent") + events("rescued"), 0);
  }
  int64_t events(const std::string& kind) {
    return std::ranges::count(cluster_.events(), kind, &wire::Event::kind);
  }
};

TEST_P(WornFiles, AnOldCopyIsFilled) {
  write("new");
  wear();
  expect_old_backup_to_be_filled();
}

TEST_P(WornFiles, SoIsOneOfAnEarlierEpoch) {
  for (const char* line : {"PROMOTE ss1", "HANDBACK ss1"}) {
    perform(line);
    write("new");
  }
  wear();
  expect_old_backup_to_be_filled();
}

TEST_P(WornFiles, WhatWasPurgedSinceIsNotSetAside) {
  for (const char* line : {"PROMOTE ss1", "HANDBACK ss1"}) perform(line);
  write("new");
  for (const char* line : {"DELETE /f", "WAIT", "PURGE -a"}) perform(line);
  wear();
  put_back("ss1_backup");
  run("ss1_backup");
  expect_on_both("NOT_FOUND");
  EXPECT_EQ(events("divergent"), 0);
}

// Its versions name other parents than the first ones did.
TEST_P(WornFiles, AndByAPartnerThatWasFilledItself) {
  write("new");
  wear();
  kill("ss1");
  world_.host("ss1").disk.replace();
  world_.run_for(10s);
  perform("REPLACE ss1");
  run("ss1");
  expect_old_backup_to_be_filled();
}

TEST_P(WornFiles, TheNewestContentComesBackPastVersionsWithoutAny) {
  perform("CHECKPOINT /f common");
  write("new");
  wear();
  put_both_back_and_force_the_backup();
  run("ss1");
  expect_on_both("new10");
  EXPECT_EQ(events("divergent"), 0);
  EXPECT_THAT(perform("VIEWCHECKPOINT /f common"), testing::HasSubstr("old10"));
  EXPECT_THAT(perform("INFO /f"), testing::Not(testing::ContainsRegex("recovered-|set aside")));
}

TEST_P(WornFiles, OnlyVersionsWithAContentBecomeCheckpoints) {
  write("new");
  wear();
  put_both_back_and_force_the_backup();
  put("/f", "changed since");
  run("ss1");
  expect_on_both("changed since");
  EXPECT_EQ(events("divergent"), 4);
}

// Nothing comes back, so no new version leads to a job.
TEST_P(WornFiles, AHalfThatSetsAllAsideGetsWhatBothHad) {
  write("new");
  for (const char* line : {"DELETE /f", "WAIT"}) perform(line);
  wear();
  put_both_back_and_force_the_backup("UNDELETE /f");
  run("ss1");
  expect_on_both("old10");
}

INSTANTIATE_TEST_SUITE_P(Records, WornFiles, testing::Bool(),
                         [](const auto& info) { return info.param ? "gone" : "kept"; });

}  // namespace
}  // namespace understudy::sim
