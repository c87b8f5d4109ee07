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

TEST_F(Slips, UndeleteInAFolderMadeAnewNamesTheRemovedOne) {
  for (const char* line :
       {"PUT -r /in /t", "DELETE /t/sub/c", "DELETEFOLDER -r /t", "CREATEFOLDER -p /t/sub"})
    does(line);
  EXPECT_THAT(does("UNDELETE -r /t/sub"), HasSubstr("what went with /t stays deleted"));
  EXPECT_THAT(fails("UNDELETE -r /t/sub"), HasSubstr("/t was removed with all that was in it"));
}

}  // namespace
}  // namespace understudy::sim
