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
  void expect_absent(const std::string& path) { EXPECT_THAT(fails("INFO " + path), HasSubstr("NOT_FOUND")); }
};

TEST_F(UndeleteTree, TakesBackAWrongSync) {
  does("DELETE /t2/a");
  file("/other/b", "another");
  does("SYNC --delete /other /t");
  EXPECT_THAT(does("UNDELETE -r --dry-run /t"), HasSubstr("undelete /t/a\nundelete /t/sub\n"));
  expect_absent("/t/a");
  EXPECT_THAT(does("UNDELETE -r /t"), HasSubstr("/t: 3 files, 1 folder, 28 bytes"));
  EXPECT_EQ(does("READ /t/a"), "/in/a");
  EXPECT_EQ(does("READ /t/sub/deep/d"), "/in/sub/deep/d");
  expect_absent("/t2/a");
  EXPECT_THAT(fails("UNDELETE -r /t"), HasSubstr("nothing that was deleted under that path is kept"));
}

TEST_F(UndeleteTree, WhatWasDeletedElsewhereIsNotListed) {
  for (int n = 0; n < 2500; ++n) file("/many/" + std::to_string(n), "content");
  world_.run_for(5s);
  for (const char* line : {"DELETE /t/a", "PUT -r /many /t0", "SYNC --delete /in /t0", "WAIT"}) does(line);
  const uint64_t before = world_.net().bytes_delivered();
  EXPECT_THAT(does("UNDELETE -r /t"), HasSubstr("/t: 1 file,"));
  EXPECT_LT(world_.net().bytes_delivered() - before, 5000u);
  EXPECT_THAT(does("UNDELETE -r /t0"), HasSubstr("/t0: 2500 files,"));
}

TEST_F(UndeleteTree, NorIsItWhereMoreThanAPageWasDeleted) {
  for (int n = 0; n < 150; ++n) file("/many/" + std::to_string(n), "content");
  world_.run_for(5s);
  for (const char* line : {"DELETE /t/a", "DELETE /t/b", "PUT -r /many /t0", "SYNC --delete /in /t0",
                           "DELETE /t/sub/c", "DELETE /t2/a", "DELETEFOLDER -r /t", "WAIT"})
    does(line);
  for (const uint32_t limit : {1, 2, 3, 4}) {
    wire::ListDeletedRequest request;
    request.set_all(true);
    request.set_around("/t");
    request.set_limit(limit);
    std::string around;
    uint32_t elsewhere = 0;
    for (bool more = true; more;) {
      auto& alice = cluster_.client("alice");
      const auto reply = alice
                             .await(alice.session().ask<wire::ListDeletedReply>(wire::LIST_DELETED,
                                                                                request.SerializeAsString()),
                                    10s)
                             .value();
      ASSERT_TRUE(reply);
      ASSERT_LE(reply->files().size(), limit);
      for (const auto& one : reply->files()) {
        request.set_after_us(one.deleted_us());
        request.set_after_id(one.object_id());
        if ((one.path() + "/").starts_with("/t/")) {
          around += one.path() + " ";
        } else {
          ++elsewhere;
        }
      }
      more = reply->more();
      ASSERT_FALSE(more && reply->files().empty());
    }
    EXPECT_EQ(around, "/t /t/sub/c /t/b /t/a ");
    EXPECT_EQ(elsewhere, 150 / (32 * limit)) << "one for each answer that ends early";
  }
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
    EXPECT_THAT(does(line), AllOf(HasSubstr("/t/b stays deleted"),
                                  HasSubstr("1 file, 0 folders, 5 bytes; still deleted: 1 file")));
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
  for (const char* line :
       {"UNDELETE -r --since yesterday /t", "UNDELETE --dry-run /t/a", "UNDELETE -r --since 500 /t"})
    EXPECT_NE(run(line).status(), 0) << line;
  expect_absent("/t/a");
}

TEST_F(UndeleteTree, AFolderThatWentWhenItWasEmptyIsMadeAnew) {
  for (const char* line : {"DELETE /t/sub/deep/d", "DELETEFOLDER /t/sub/deep"}) does(line);
  does("UNDELETE -r --dry-run /t");
  expect_absent("/t/sub/deep");
  does("UNDELETE -r /t");
  EXPECT_EQ(does("READ /t/sub/deep/d"), "/in/sub/deep/d");
}

TEST_F(UndeleteTree, NothingComesBackIntoAFolderThatWasAFileLast) {
  for (const char* line :
       {"DELETE /t/sub/deep/d", "DELETEFOLDER /t/sub/deep", "PUT /in/a /t/sub/deep", "DELETE /t/sub/deep"})
    does(line);
  for (const char* line : {"UNDELETE -r --dry-run /t", "UNDELETE -r /t"})
    EXPECT_THAT(fails(line), HasSubstr("/t/sub/deep: is no folder any more"));
}

TEST_F(UndeleteTree, NothingComesBackThroughALink) {
  for (const char* line : {"DELETE /t/sub/deep/d", "DELETEFOLDER /t/sub/deep", "DELETE /t/a"}) does(line);
  file("/other/other", "");
  ASSERT_TRUE(disk().make_link("/t2", "/other/deep"));
  does("PUT -r /other /t/sub");
  EXPECT_THAT(fails("UNDELETE -r /t"), HasSubstr("/t/sub/deep: is no folder any more"));
  expect_absent("/t2/d");
  does("READ /t/a");
}

TEST_F(UndeleteTree, AFolderWhoseNameIsTakenStaysWhole) {
  for (const char* line : {"DELETE /t/sub/c", "DELETEFOLDER -r /t/sub", "CREATEFOLDER /t/sub"}) does(line);
  EXPECT_THAT(fails("UNDELETE -r /t"), AllOf(HasSubstr("/t/sub: with 1 file in it, stays deleted"),
                                             HasSubstr("still deleted: 2 files")));
  expect_absent("/t/sub/c");
  does("DELETEFOLDER -r /t/sub");
  EXPECT_THAT(fails("UNDELETE -r --dry-run /t"), HasSubstr("an earlier /t/sub: with 1 file"));
  for (const char* line : {"CREATEFOLDER /t/sub", "CREATE /t/sub/x", "DELETEFOLDER -r /t/sub",
                           "CREATEFOLDER /t/sub", "DELETEFOLDER -r /t/sub"})
    does(line);
  EXPECT_THAT(fails("UNDELETE -r --dry-run /t"),
              HasSubstr("an earlier /t/sub (and 2 before it): with 2 files"));
}

TEST_F(UndeleteTree, AnOlderFolderOfTheSameNameIsInNobodysWay) {
  for (const char* line :
       {"DELETEFOLDER -r /t/sub", "PUT -r /in /t", "DELETE /t/sub/c", "DELETEFOLDER -r /t/sub/deep"})
    does(line);
  does("UNDELETE -r /t/sub/deep");
  EXPECT_THAT(fails("UNDELETE -r /t"), HasSubstr("/t/sub: with 2 files in it, stays deleted"));
  does("READ /t/sub/c");
}

TEST_F(UndeleteTree, ADryRunKnowsWhatComesBackWithAFolder) {
  for (const char* line :
       {"CREATEFOLDER -p /d/s", "CREATEFOLDER /d/was", "CREATE /d/a", "CREATE /d/free", "CREATE /d/s/b",
        "CREATE /d/was/x", "DELETE /d/a /d/free /d/was/x", "CREATE /d/a", "DELETEFOLDER -r /d/s",
        "CREATEFOLDER /d/s", "CREATE /d/s/c", "DELETEFOLDER /d/was", "CREATE /d/was", "DELETEFOLDER -r /d"})
    does(line);
  const auto says =
      AllOf(HasSubstr("4 files, 1 folder, 0 bytes; still deleted: 3 files"), HasSubstr("/d/a stays deleted"),
            HasSubstr("/d/s: with 1 file in it, stays deleted"), HasSubstr("/d/was: is no folder any more"));
  EXPECT_THAT(fails("UNDELETE -r --dry-run /d"), says);
  EXPECT_THAT(fails("UNDELETE -r /d"), says);
}

TEST_F(UndeleteTree, APartOfARemovedFolderIsNotCalledGone) {
  does("DELETEFOLDER -r /t");
  EXPECT_THAT(fails("UNDELETE -r /t/sub"),
              HasSubstr("/t was removed with all that was in it; UNDELETE -r that"));
  does("CREATEFOLDER /t");
  EXPECT_THAT(fails("UNDELETE -r /t/sub"), HasSubstr("UNDELETE without -r brings this part of it back"));
  does("UNDELETE /t/sub");
  EXPECT_EQ(does("READ /t/sub/c"), "/in/sub/c");
}

TEST_F(UndeleteTree, TheFolderMayBeNamedThroughALink) {
  ASSERT_TRUE(disk().make_link("../t", "/in/to"));
  does("PUT -r /in /t2");
  does("DELETEFOLDER -r /t/sub");
  EXPECT_THAT(does("UNDELETE -r /t2/to/sub"), HasSubstr("/t/sub: 2 files"));
}

TEST_F(UndeleteTree, ALinkInAFoldersPlaceLeadsToWhatWasDeletedLast) {
  file("/links/keep", "something");
  ASSERT_TRUE(disk().make_link("/t2", "/links/sub"));
  for (const char* line :
       {"PUT /in/a /t2/c", "SYNC --delete /links /t", "DELETE /t/sub/c", "UNDELETE /t/sub/c"})
    does(line);
  EXPECT_EQ(does("READ /t2/c"), "/in/a");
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

TEST_F(UndeleteTree, FoldersAreMadeALevelAtOnce) {
  for (int i = 0; i < 20; ++i) {
    const std::string folder = "/t/" + std::to_string(i);
    does("PUT -r /in/sub " + folder);
    does("DELETE " + folder + "/c");
    does("DELETE " + folder + "/deep/d");
    does("DELETEFOLDER " + folder + "/deep");
    does("DELETEFOLDER " + folder);
  }
  auto& returning = cluster_.client("alice").begin("UNDELETE -r /t");
  ASSERT_TRUE(world_.run_until([&] { return returning.output().contains("made anew"); }, 10s));
  EXPECT_EQ(std::ranges::count(returning.output(), '\n'), 20);
  ASSERT_TRUE(world_.run_until([&] { return returning.ended(); }, 10s));
  EXPECT_THAT(returning.output(), HasSubstr("40 files"));
  EXPECT_EQ(does("READ /t/19/deep/d"), "/in/sub/deep/d");
}

}  // namespace
}  // namespace understudy::sim
