// UNDELETE -r: all that was deleted below a folder comes back by one command.
#include <gmock/gmock.h>

#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class UndeleteTree : public SyncTest {
 protected:
  void SetUp() override {
    SyncTest::SetUp();
    does("PUT -r /in /t");
    does("PUT -r /in /t2");
    does("WAIT");
  }
};

TEST_F(UndeleteTree, TakesBackAWrongSync) {
  does("DELETE /t2/a");
  file("/other/b", "another");
  does("SYNC --delete /other /t");
  EXPECT_THAT(does("UNDELETE -r --dry-run /t"), HasSubstr("undelete /t/a\nundelete /t/sub\n"));
  fails("READ /t/a");
  EXPECT_THAT(does("UNDELETE -r /t"), HasSubstr("/t: 3 files, 28 bytes, with 1 removed folder"));
  EXPECT_EQ(does("READ /t/a"), "/in/a");
  EXPECT_EQ(does("READ /t/sub/deep/d"), "/in/sub/deep/d");
  fails("READ /t2/a");
  EXPECT_THAT(fails("UNDELETE -r /t"), HasSubstr("nothing that was deleted there is kept"));
}

TEST_F(UndeleteTree, AFolderComesBeforeWhatWasDeletedInIt) {
  for (const char* line : {"DELETE /t/sub/deep/d", "DELETEFOLDER -r /t/sub/deep", "DELETEFOLDER -r /t"})
    does(line);
  EXPECT_THAT(does("UNDELETE -r /t"), HasSubstr("4 files"));
  EXPECT_EQ(does("READ /t/sub/deep/d"), "/in/sub/deep/d");
}

TEST_F(UndeleteTree, TheLastOfANameComesBackUnlessItIsTaken) {
  for (const char* line : {"DELETE /t/a", "PUT /in/b /t/a", "DELETE /t/a", "DELETE /t/b", "PUT /in/a /t/b"})
    does(line);
  for (const char* line : {"UNDELETE -r --dry-run /t", "UNDELETE -r /t"})
    EXPECT_THAT(does(line),
                AllOf(HasSubstr("/t/b stays deleted"), HasSubstr("1 file, 5 bytes; 1 name taken")));
  EXPECT_EQ(does("READ /t/a"), "/in/b");
  EXPECT_EQ(does("READ /t/b"), "/in/a");
}

TEST_F(UndeleteTree, OlderDeletionsCanBeLeftOut) {
  does("DELETE /t/a");
  world_.run_for(2min);
  EXPECT_THAT(fails("UNDELETE -r --since 1m /t"), HasSubstr("in that time"));
  does("DELETE /t/b");
  EXPECT_THAT(does("UNDELETE -r --since 1m /t"), HasSubstr("1 file"));
  does("READ /t/b");
  for (const char* line : {"UNDELETE -r --since yesterday /t", "UNDELETE --dry-run /t/a", "UNDELETE -r /t/b"})
    EXPECT_NE(run(line).status(), 0) << line;
  fails("READ /t/a");
}

TEST_F(UndeleteTree, OneThatCannotComeBackHoldsUpNoOther) {
  for (const char* line : {"DELETE /t/sub/deep/d", "DELETEFOLDER /t/sub/deep", "DELETE /t/sub/c"}) does(line);
  EXPECT_THAT(fails("UNDELETE -r /t"),
              AllOf(HasSubstr("1 file"), HasSubstr("/t/sub/deep/d"), HasSubstr("CREATEFOLDER")));
  does("READ /t/sub/c");
}

TEST_F(UndeleteTree, TheFolderMayBeNamedThroughALink) {
  ASSERT_TRUE(disk().make_link("../t", "/in/to"));
  does("PUT -r /in /t2");
  does("DELETEFOLDER -r /t/sub");
  EXPECT_THAT(does("UNDELETE -r /t2/to/sub"), HasSubstr("/t/sub: 2 files"));
}

TEST_F(UndeleteTree, ManyShareTheirWaits) {
  for (int n = 0; n < 1100; ++n) file("/many/f" + std::to_string(n), "content");
  file("/one/f0", "content");
  world_.run_for(5s);
  does("PUT -r /many /m");
  does("SYNC --delete /one /m");
  does("WAIT");
  const Instant began = world_.now();
  does("UNDELETE /m/f1");
  const Duration one = world_.now() - began;
  EXPECT_THAT(does("UNDELETE -r /m"), HasSubstr("1098 files"));
  EXPECT_LT((world_.now() - began) / one, 110);
}

}  // namespace
}  // namespace understudy::sim
