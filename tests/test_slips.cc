// A command that cannot do what was meant says so, and takes nothing away.
#include <gmock/gmock.h>

#include "tests/sim/some_bytes.h"
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;
using Slips = SyncTest;

TEST_F(Slips, AFileDoesNotTakeTheNameOfAMissingFolder) {
  does("PUT /in/a /a");
  EXPECT_THAT(fails("PUT /in/b /new/"), HasSubstr("/new: no such folder"));
  EXPECT_THAT(fails("MOVE /a /new/"), HasSubstr("/new: no such folder"));
  does("CREATEFOLDER /old");
  does("MOVE /old/ /new/");
  EXPECT_THAT(does("PUT /in/b /new/"), HasSubstr("/new/b"));
  EXPECT_THAT(does("MOVE /a /new/"), HasSubstr("/new/a"));
}

TEST_F(Slips, AFolderWithOnlyAnUnfinishedUploadIsAnEmptySource) {
  does("CREATEFOLDER /t");
  CommandRun& upload = cluster_.client("bob").begin("PUT - /t/big");
  upload.type(some_bytes(1, 10 << 20));
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 1min));
  EXPECT_THAT(fails("SYNC --back --delete /t /in"), HasSubstr("/t is empty in the store"));
  EXPECT_TRUE(disk().info("/in/a"));
}

TEST_F(Slips, NothingIsWrittenIntoARemovedFolder) {
  does("PUT -r /in /t");
  CommandRun& edit = cluster_.client("bob").begin("WRITE /t/a 0");
  edit.type("0 precious\n");
  CommandRun& upload = cluster_.client("carl").begin("PUT - /t/new");
  upload.type(some_bytes(1, 10 << 20));
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 1min));
  does("DELETEFOLDER -r /t");
  does("PUT -r /in /t");
  world_.run_for(2s);  // Locations are kept for a second.
  edit.type("ETIRW\n");
  upload.end_input();
  ASSERT_TRUE(world_.run_until([&] { return edit.ended() && upload.ended(); }, 1min));
  EXPECT_EQ(edit.status(), 1);
  EXPECT_THAT(edit.output(), HasSubstr("0 precious"));
  EXPECT_EQ(versions("/t/new"), 1) << upload.output();
}

TEST_F(Slips, ANewDurabilityCountsForAnUploadUnderWay) {
  CommandRun& upload = cluster_.client("bob").begin("PUT - /big");
  upload.type(some_bytes(1, 10 << 20));
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 1min));
  does("SETDURABILITY / sync");
  world_.run_for(2s);
  upload.end_input();
  ASSERT_TRUE(world_.run_until([&] { return upload.ended(); }, 1min));
  EXPECT_THAT(upload.output(), HasSubstr("also on ss1_backup"));
}

TEST_F(Slips, AnUploadEndsThoughTheNameNodeHasJustDied) {
  CommandRun& upload = cluster_.client("bob").begin("PUT - /big");
  upload.type(some_bytes(1, 10 << 20));
  world_.run_for(18s);  // Its location is too old to be used without asking.
  world_.kill(*world_.find_process("nm"));
  upload.end_input();
  ASSERT_TRUE(world_.run_until([&] { return upload.ended(); }, 5min));
  EXPECT_EQ(upload.status(), 0) << upload.output();
  EXPECT_THAT(upload.output(), HasSubstr("no name node answers"));
}

TEST_F(Slips, SkippedFilesOfASyncTreeAreNotTakenForSafe) {
  cluster_.client("sync-bob");
  does("PUT -r /in /t");
  run("GET -r /t /in", "sync-bob");
  EXPECT_THAT(run("PUT -r /in /t", "sync-bob").output(), testing::Not(HasSubstr("note")));
  world_.kill(*world_.find_process("ss1_backup"));
  does("PUT -r /in /u");
  const Instant began = world_.now();
  EXPECT_THAT(run("PUT -r /in /u", "sync-bob").output(), HasSubstr("may be on one machine only"));
  EXPECT_LT(world_.now() - began, 500ms) << "it has waited for the half that is away";
}

TEST_F(Slips, AFileThatIsTakenForAFolderIsNotWrittenOver) {
  does("PUT /in/a /notes");
  EXPECT_THAT(fails("PUT /in/b /notes/"), HasSubstr("NOT_FOLDER"));
  EXPECT_EQ(does("READ /notes"), "/in/a");
}

TEST_F(Slips, AnAppendSaysThatAMistypedOptionIsText) {
  does("CREATE /log");
  EXPECT_THAT(does("APPEND /log - --durabilty sync"), HasSubstr("standard input is not read"));
  for (const std::string text : {"--durability sync hello", "hello --durability=sync", "hello -q", "-- -5"})
    EXPECT_THAT(does("APPEND /log " + text), HasSubstr("is appended as text; options")) << text;
  for (const std::string words :
       {"/log - milk", "/log grep -q x -- --force", "/log '--json'", "-- /log --json"})
    EXPECT_THAT(does("APPEND " + words), testing::Not(HasSubstr("note"))) << words;
}

TEST_F(Slips, UndeleteInAFolderMadeAnewNamesTheRemovedOne) {
  for (const char* line :
       {"PUT -r /in /t", "DELETE /t/sub/c", "DELETEFOLDER -r /t", "CREATEFOLDER -p /t/sub"})
    does(line);
  EXPECT_THAT(does("UNDELETE -r /t/sub"), HasSubstr("what went with an earlier /t stays deleted"));
  EXPECT_THAT(fails("UNDELETE -r /t/sub"), HasSubstr("an earlier /t"));
}

}  // namespace
}  // namespace understudy::sim
