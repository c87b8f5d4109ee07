// DELETE, MOVE, PUT and GET of several names.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class ManyNames : public SyncTest {
 protected:
  static constexpr int kMany = 600;

  void SetUp() override {
    SyncTest::SetUp();
    for (const char* line : {"PUT -r /in /t", "CREATEFOLDER /d", "WAIT", "CD /t"}) does(line);
  }
  // Goes into a folder of many files, and gives their names.
  std::string many() {
    std::string names;
    for (int i = 0; i < kMany; ++i) {
      file("/many/" + std::to_string(i), "content");
      names += " " + std::to_string(i);
    }
    world_.run_for(1s);
    for (const char* line : {"PUT -r /many /m", "WAIT", "CD /m"}) does(line);
    return names;
  }
  static long lines(const std::string& text) { return std::ranges::count(text, '\n'); }
  bool until_some_are_done(const CommandRun& command) {
    return world_.run_until([&] { return !command.output().empty(); }, 10s) && !command.ended();
  }
};

TEST_F(ManyNames, EachIsToldOnceAndCanComeBack) {
  EXPECT_EQ(does("DELETE b link sub/c ./b"), "deleted /t/b\ndeleted /t/sub/c\ndeleted /t/link\n");
  EXPECT_EQ(does("MOVE a sub sub/deep sub/deep/d /d"), "moved /t/a to /d/a\nmoved /t/sub to /d/sub\n");
  does("UNDELETE b");
  EXPECT_EQ(does("READ b"), "/in/b");
  EXPECT_EQ(does("READ /d/a"), "/in/a");
}

TEST_F(ManyNames, AWrongOneChangesNothing) {
  for (const char* line : {"DELETE a copy", "DELETE a sub", "MOVE a copy /d", "MOVE a b new", "MOVE a sub b",
                           "MOVE a sub sub", "MOVE --skip-missing a new"}) {
    EXPECT_THAT(fails(line), HasSubstr("nothing was changed")) << line;
    EXPECT_EQ(does("READ a"), "/in/a");
  }
}

TEST_F(ManyNames, MissingOnesCanBeSkipped) {
  EXPECT_EQ(does("DELETE --skip-missing none"), "");
  EXPECT_EQ(does("DELETE --skip-missing none/x b/x a"), "deleted /t/a\n");
  EXPECT_EQ(does("MOVE --skip-missing a b /d"), "moved /t/b to /d/b\n");
}

TEST_F(ManyNames, ARefusedOneHoldsUpNoOther) {
  does("CREATE /d/a");
  EXPECT_THAT(fails("MOVE a b /d"),
              AllOf(HasSubstr("EXISTS: /d/a: there is such a name"), HasSubstr("moved /t/b")));
  EXPECT_EQ(does("READ a"), "/in/a");
}

TEST_F(ManyNames, TheyTakeFewEntriesOfTheLog) {
  const std::string names = many();
  const uint64_t before = cluster_.catalogue()->applied_index();
  EXPECT_EQ(lines(does("MOVE" + names + " /d")), kMany);
  does("CD /d");
  EXPECT_EQ(lines(does("DELETE" + names)), kMany);
  EXPECT_LT(cluster_.catalogue()->applied_index() - before, kMany / 10);
  for (const char* line : {"DELETEFOLDER /m", "DELETEFOLDER /d"}) does(line);
}

TEST_F(ManyNames, NoFileGetsTheNameOfAFolderThatWent) {
  run("WHOAMI", "admin");
  auto& moving = cluster_.client("alice").begin("MOVE --skip-missing" + many() + " /d");
  ASSERT_TRUE(until_some_are_done(moving));
  world_.net().partition("alice", "nm");
  ASSERT_EQ(run("MOVE /d /elsewhere", "admin").status(), 0);
  world_.net().heal_all();
  ASSERT_TRUE(world_.run_until([&] { return moving.ended(); }, 60s));
  EXPECT_THAT(moving.output(), HasSubstr("/d: is no folder any more"));
  EXPECT_THAT(fails("INFO /d"), HasSubstr("NOT_FOUND"));
}

TEST_F(ManyNames, APairThatIsAwayIsWaitedForOnce) {
  const std::string names = many();
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  does("ADDACCESS -W /m bob");
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  world_.run_for(10s);
  const Instant began = world_.now();
  EXPECT_THAT(does("MOVE" + names + " /d"), HasSubstr("/d/512; the access is taken away"));
  EXPECT_THAT(world_.now() - began, AllOf(testing::Gt(3s), testing::Lt(5s)));
}

TEST_F(ManyNames, AFailoverEndsNothing) {
  auto& deleting = cluster_.client("alice").begin("DELETE" + many());
  ASSERT_TRUE(until_some_are_done(deleting));
  world_.kill(*world_.find_process("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return deleting.ended(); }, 60s));
  EXPECT_EQ(deleting.status(), 0);
  does("DELETEFOLDER /m");
}

TEST_F(ManyNames, SeveralFilesArePutIntoAFolder) {
  file("/in/large", Bytes(3'000'000, 'x'));
  EXPECT_EQ(lines(does("PUT /in/b /in/sub/c /in/link /in/large /in/b /d")), 4);
  EXPECT_EQ(does("READ /d/b") + does("READ /d/c") + does("READ /d/link"), "/in/b/in/sub/c/in/a");
  EXPECT_EQ(does("READ /d/large").size(), 3'000'000u);
  EXPECT_EQ(versions("/d/b"), versions("/t/b"));
}

TEST_F(ManyNames, NoFileIsPutUnlessAllCanBe) {
  file("/other/a", "another");
  for (const char* rest : {"/in/none /d", "/in/sub /d", "- /d", "/other/a /d", "/in/b /new", "/in/b /t/a"})
    EXPECT_THAT(fails(std::string("PUT /in/a ") + rest), HasSubstr("nothing was changed")) << rest;
  EXPECT_EQ(run("PUT -r /in/sub /other /d").status(), 2);
  EXPECT_THAT(does("VIEW /d"), HasSubstr("no files in /d"));
}

TEST_F(ManyNames, SeveralFilesAreFetchedIntoAFolder) {
  does("CREATE /d/a");
  for (const char* rest : {"none /out/", "sub /out/", "/d/a /out/", "b /out", "b /in/b", "b -"})
    EXPECT_THAT(fails(std::string("GET a ") + rest), HasSubstr("nothing was changed")) << rest;
  EXPECT_EQ(run("GET -r a b /in").status(), 2);
  EXPECT_FALSE(disk().info("/out"));
  EXPECT_EQ(lines(does("GET b sub/c link ./b /out/")), 3);
  does("PUT /out/b /out/c /out/link /d");
  EXPECT_EQ(does("READ /d/b") + does("READ /d/c") + does("READ /d/link"), "/in/b/in/sub/c/in/a");
  ASSERT_TRUE(disk().make_folder("/out/a"));
  EXPECT_THAT(fails("GET a sub/deep/d /out"), AllOf(HasSubstr("IS_FOLDER"), HasSubstr("got /t/sub/deep/d")));
}

TEST_F(ManyNames, AFileThatIsRefusedHoldsUpNoOther) {
  does("CREATEFOLDER /d/a");
  EXPECT_THAT(fails("PUT /in/a /in/b /d"), AllOf(HasSubstr("IS_FOLDER"), HasSubstr("put /d/b")));
}

TEST_F(ManyNames, FilesArePutSideBySideAndThroughAFailover) {
  many();
  std::string line = "PUT";
  for (int i = 0; i < kMany; ++i) line += " /many/" + std::to_string(i);
  const uint64_t syncs = world_.host("ss1").disk.calls(DiskCall::kSync);
  EXPECT_EQ(lines(does(line + " /d")), kMany);
  EXPECT_LT(world_.host("ss1").disk.calls(DiskCall::kSync) - syncs, kMany / 2);

  does("SETDURABILITY /t sync");
  auto& putting = cluster_.client("alice").begin(line + " /t");
  ASSERT_TRUE(until_some_are_done(putting));
  world_.kill(*world_.find_process("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return putting.ended(); }, 60s));
  EXPECT_EQ(putting.status(), 0) << putting.output();
  for (int i = 0; i < kMany; ++i) ASSERT_EQ(does("READ /t/" + std::to_string(i)), "content") << i;
}

TEST_F(ManyNames, PathsMayLeadThroughALinkThatIsNamedToo) {
  ASSERT_TRUE(disk().make_link("sub", "/in/way") && disk().make_link("..", "/in/sub/deep/up") &&
              disk().make_link("c", "/in/sub/l"));
  does("PUT -r /in /t");
  EXPECT_EQ(does("MOVE a b way"), "moved /t/a to /t/sub/a\nmoved /t/b to /t/sub/b\n");
  EXPECT_THAT(fails("MOVE link way way"), HasSubstr("into itself; nothing was changed"));
  does("MOVE way/a sub/deep/up/b sub/deep /");
  EXPECT_EQ(does("READ /b"), "/in/b");
  EXPECT_EQ(does("DELETE way way/l way/c"), "deleted /t/way/c\ndeleted /t/way/l\ndeleted /t/way\n");
}

TEST_F(ManyNames, TheFilesOfOtherPairsAreCarriedWhileOneIsAway) {
  const std::string names = many();
  for (const char* name : {"ss2", "ss2_backup"}) cluster_.start(name);
  world_.run_for(5s);
  for (const char* line : {"SETPLACE /d ss2", "PUT /in/a /d", "MOVE /d/a /m"}) does(line);
  for (const char* name : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(name));
  std::string locals;
  for (int i = 0; i < kMany; ++i) locals += " /many/" + std::to_string(i);
  for (const std::string& line : {"PUT" + locals + " /in/a /m", "GET" + names + " a /out/"}) {
    const Instant began = world_.now();
    const auto& command = run(line);
    EXPECT_EQ(command.status(), 3);
    EXPECT_LT(world_.now() - began, 45s);
    EXPECT_THAT(command.output(), AllOf(HasSubstr("t /m/a, version"), HasSubstr(" 600 files on ss1 left")));
  }
}

TEST_F(ManyNames, APairThatIsAwayHoldsUpOnlyItsOwnFiles) {
  for (const char* name : {"ss2", "ss2_backup"}) cluster_.start(name);
  world_.run_for(2min);
  const std::string names = " /t/a /t/b /t/sub/c /t/sub/deep/d" + many();
  for (const char* name : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(name));
  const auto& first = run("DELETE" + names);
  EXPECT_EQ(first.status(), 3);
  EXPECT_THAT(first.output(), AllOf(HasSubstr("deleted /m/"), HasSubstr("files of pair ss1 are left")));
  for (const char* name : {"ss1", "ss1_backup"}) cluster_.start(name);
  does("DELETE --skip-missing" + names);
  does("DELETEFOLDER /m");
}

}  // namespace
}  // namespace understudy::sim
