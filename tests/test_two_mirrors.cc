// Two mirrors of one folder, of which only /in has a version that was announced and went away with its
// server.
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

class TwoMirrors : public SyncTest {
 protected:
  void SetUp() override {
    SyncTest::SetUp();
    for (const char* line : {"SYNC /in /t", "WAIT", "GET -r /t /idle"}) does(line);
    file("/in/sub/c", "precious");
    // Another session stores it: this one would refuse to read anything older.
    does("PUT -r /in /handed");
    ASSERT_EQ(run("GET -r /handed /in", "carol").status(), 0);
    does("WAIT");
    world_.net().partition_one_way("nm", "ss1_backup");
    ASSERT_EQ(run("SYNC /in /t", "carol").status(), 0);
    world_.run_for(100ms);
    world_.kill(*world_.find_process("ss1"));
    world_.net().cut("nm", "ss1_backup");
    world_.net().heal_all();
    ASSERT_TRUE(world_.run_until([&] { return cluster_.events().back().kind() == "promoted"; }, 10s));
    // A loss is named once the other half has said what it has.
    ASSERT_TRUE(world_.run_until([&] { return cluster_.status()->pairs(0).serving(); }, 10s));
  }
  Bytes local(const std::string& path) { return world_.host("alice").disk.peek(path).value_or("none"); }
  void expect_that_idle_one_changes_nothing() {
    for (const std::string options : {"--dry-run", "", "--checksum"})
      EXPECT_TRUE(does("SYNC " + options + " /idle /t").contains("the older one that is left")) << options;
    EXPECT_TRUE(does("SYNC --json /idle /t").contains(R"("outdated":1)"));
    does("SYNC --back /t /in");
    EXPECT_EQ(local("/in/sub/c"), "precious");
    for (const char* line : {"SYNC /in /t", "SYNC --back /t /idle"}) does(line);
    EXPECT_EQ(local("/idle/sub/c"), "precious");
  }
};

TEST_F(TwoMirrors, AnIdleOneDoesNotWriteOverAVersionThatIsAway) { expect_that_idle_one_changes_nothing(); }

TEST_F(TwoMirrors, AnIdleOneDoesNotWriteOverAVersionThatIsLost) {
  does("REPLACE ss1 --force");
  expect_that_idle_one_changes_nothing();
}

TEST_F(TwoMirrors, AnEditIsStored) {
  file("/idle/sub/c", "edited");
  does("SYNC /idle /t");
  EXPECT_TRUE(does("READ /t/sub/c").contains("edited"));
}

TEST_F(TwoMirrors, PutAcceptsTheLoss) {
  does("REPLACE ss1 --force");
  EXPECT_TRUE(does("INFO /t/sub/c").contains("was lost on"));
  does("PUT -r /idle /t");
  EXPECT_FALSE(does("INFO /t/sub/c").contains("was lost on"));
}

TEST_F(TwoMirrors, WhoHasTheLastCopyIsTold) {
  for (const char* line : {"REPLACE ss1 --force", "DELETE /t/b"}) does(line);
  for (const std::string options : {"--dry-run", ""}) {
    const std::string said = does("SYNC --back --delete " + options + " /t /in");
    EXPECT_TRUE(said.contains("has its size and time: PUT it") && !said.contains("--delete")) << said;
  }
  EXPECT_EQ(local("/in/b"), "none");
}

TEST_F(TwoMirrors, TheLastCopyStaysUnderItsOldName) {
  for (const char* line : {"REPLACE ss1 --force", "MOVE /t/sub /t/moved"}) does(line);
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(does("SYNC --json --back --delete /t /in").contains("held_back"));
  EXPECT_EQ(local("/in/sub/c"), "precious");
  EXPECT_EQ(local("/in/sub/deep/d"), "none");
}

}  // namespace
}  // namespace understudy::sim
