// Tree commands after an acting primary failed with versions that it had not announced.
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

class UnannouncedTrees : public SyncTest {
 protected:
  void SetUp() override {
    SyncTest::SetUp();
    began_ = cluster_.client("alice").env().clock.wall();
    file("/in/old", "older");
    ASSERT_TRUE(disk().set_attributes("/in/old", 0, began_ - 2h));
    for (const char* line : {"SYNC /in /t", "WAIT"}) does(line);
    file("/in/a", "newer");
    run("WHOAMI", "carol");
    world_.host("carol").disk.put("/a", "newer");
    world_.net().partition_one_way("ss1", "nm");
    for (const char* line : {"PUT /a /t/a", "PUT /a /t/extra"}) ASSERT_EQ(run(line, "carol").status(), 0);
    world_.kill(*world_.find_process("ss1"));
    world_.net().cut("nm", "ss1");
    world_.net().heal_all();
    world_.run_for(10s);
  }
  Bytes local(const std::string& path, const std::string& user = "alice") {
    return world_.host(user).disk.peek(path).value_or("none");
  }
  void edit_later(const std::string& path) {
    world_.run_for(2min);
    file(path, "spoiled");
  }

  WallTime began_;
};

TEST_F(UnannouncedTrees, ALocalFileStaysIfItMayBeOneOfThem) {
  edit_later("/in/b");
  const std::string foreseen = run("SYNC --back --dry-run /t /in").output();
  EXPECT_TRUE(foreseen.contains("get /in/b") && !foreseen.contains("get /in/a")) << foreseen;
  does("DELETE /t/extra");
  EXPECT_TRUE(does("SYNC --back /t /in").contains("/t/a: a half that failed may have had"));
  EXPECT_EQ(local("/in/a"), "newer");
  EXPECT_EQ(local("/in/b"), "/in/b");
}

TEST_F(UnannouncedTrees, AlsoOnceTheirDiskIsGivenUpUntilTheFileIsWritten) {
  edit_later("/in/sub/c");
  for (const char* line : {"DELETE /t/extra", "REPLACE ss1 --force"}) does(line);
  does("SYNC --back /t /in");
  EXPECT_EQ(local("/in/a"), "newer");
  EXPECT_EQ(local("/in/sub/c"), "/in/sub/c");
  does("PUT /in/b /t/a");
  does("SYNC --back /t /in");
  EXPECT_EQ(local("/in/a"), "/in/b");
}

TEST_F(UnannouncedTrees, AFileMayHaveBeenEditedBeforeTheStoredOneWasSent) {
  file("/in/old", "newer");
  ASSERT_TRUE(disk().set_attributes("/in/old", 0, began_ - 1h));
  for (const char* line : {"DELETE /t/extra", "SYNC --back /t /in"}) does(line);
  EXPECT_EQ(local("/in/old"), "newer");
}

TEST_F(UnannouncedTrees, AnUndeleteIsNoWrite) {
  for (const char* line : {"DELETE /t/extra", "DELETE /t/a", "UNDELETE /t/a", "SYNC --back /t /in"})
    does(line);
  EXPECT_EQ(local("/in/a"), "newer");
}

TEST_F(UnannouncedTrees, ANewFileOutlastsTheHourOfAPendingName) {
  file("/in/extra", "newer");
  for (const char* line : {"PUT /in/a /t/a", "REPLACE ss1"}) does(line);
  world_.run_for(65min);
  EXPECT_TRUE(
      does("SYNC --back --delete /t /in").contains("/t/extra: it is being written, or its content went"));
  EXPECT_EQ(local("/in/extra"), "newer");
}

TEST_F(UnannouncedTrees, ADryRunForeseesThatDeletionsAreHeldBack) {
  does("DELETE /t/extra");
  EXPECT_FALSE(does("SYNC --back --delete --dry-run /t /in").contains("hold --delete back"));
  does("DELETE /t/b");
  EXPECT_TRUE(does("SYNC --back --delete --dry-run /t /in").contains("hold --delete back"));
  EXPECT_TRUE(does("SYNC --back --delete /t /in").contains("--delete was held back"));
  EXPECT_EQ(local("/in/b"), "/in/b");
}

TEST_F(UnannouncedTrees, SyncTellsOfANameThatItCannotDelete) {
  EXPECT_TRUE(does("SYNC --delete /in /t").contains("/t/extra stays"));
}

TEST_F(UnannouncedTrees, ATreeIsReadOnceTheyHaveComeBack) {
  run("WHOAMI", "bob");
  world_.net().set_link("nm", "ss1", {100ms, 100ms});
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return cluster_.events().back().kind() == "registered"; }, 10s));
  EXPECT_EQ(run("GET -r /t /out", "bob").status(), 0);
  EXPECT_EQ(local("/out/a", "bob"), "newer");
}

}  // namespace
}  // namespace understudy::sim
