// A tree in the store changes, or a server fails, in the middle of a SYNC.
#include <gmock/gmock.h>

#include "tests/sim/some_bytes.h"
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class SyncRace : public SyncTest {
 protected:
  void bob_does(const std::string& line) { EXPECT_EQ(run(line, "bob").status(), 0) << line; }
  void link(const std::string& path, const std::string& target) {
    SimClient& bob = cluster_.client("bob");
    wire::CreateLinkRequest request;
    request.set_path(path);
    request.set_target(target);
    ASSERT_TRUE(*bob.await(bob.session().change(wire::CREATE_LINK, request), 1min));
  }
  void slow_down(const std::string& server) {
    world_.net().set_link("alice", server, {.latency_min = 500ms, .latency_max = 500ms});
  }
  void until_ended(CommandRun& command) {
    ASSERT_TRUE(world_.run_until([&] { return command.ended(); }, 5min));
  }
};

// What alice has changed in /in/sub, and which name bob makes a link once she has listed it.
struct Race {
  std::string change;
  std::string link;
};

class LinkAppears : public SyncRace, public testing::WithParamInterface<Race> {
 protected:
  void change(const std::string& what) {
    if (what == "small") file("/in/sub/c", "changed");
    if (what == "big") file("/in/sub/c", some_bytes(1, 3 << 20));
    if (what == "new folder") file("/in/sub/new/f", "new");
    if (what == "new link") ASSERT_TRUE(disk().make_link("c", "/in/sub/new"));
    if (what == "mode") ASSERT_TRUE(disk().set_attributes("/in/sub/deep", 0700, WallTime{}));
    if (what == "file gone") ASSERT_TRUE(disk().remove("/in/sub/c"));
    if (what == "folder gone") ASSERT_TRUE(disk().remove("/in/sub/deep/d") && disk().remove("/in/sub/deep"));
    if (what == "renamed") ASSERT_TRUE(disk().rename("/in/sub/c", "/in/sub/e"));
    world_.run_for(3s);
  }
  std::string other_tree() {
    std::string all;
    for (const char* line : {"VIEWFOLDER /other/sub", "INFO /other/sub/deep", "HISTORY /other/sub/c"})
      all += does(line);
    return all;
  }
};

// At each moment of the command.
TEST_P(LinkAppears, NothingOutsideTheTreeIsChanged) {
  const auto& [what, name] = GetParam();
  does("PUT -r /in /other");
  constexpr int kMoments = 14;
  for (int moment = 0; moment < kMoments; ++moment) does(fmt::format("PUT -r /in /t{}", moment));
  const std::string before = other_tree();
  change(what);
  int refused = 0;
  for (int moment = 0; moment < kMoments; ++moment) {
    const std::string tree = fmt::format("/t{}", moment);
    slow_down("nm");
    auto& syncing = cluster_.client("alice").begin(
        fmt::format("SYNC --delete {}/in {}", what == "renamed" ? "--renames " : "", tree));
    world_.run_for(moment * 1s + 700ms);
    bob_does(fmt::format("MOVE {0}/{1} {0}-old", tree, name));
    const std::string path = fmt::format("{}/{}", tree, name);
    link(path, "/other/" + name);
    until_ended(syncing);
    world_.net().clear_link("alice", "nm");
    ASSERT_EQ(other_tree(), before) << moment << ": " << syncing.output();
    if (!syncing.output().contains(path + ": became a link meanwhile")) continue;
    ++refused;
    EXPECT_EQ(syncing.status(), 1);
    EXPECT_THAT(does("SYNC --delete /in " + tree), HasSubstr("synced"));
  }
  EXPECT_GT(refused, 0);
}

INSTANTIATE_TEST_SUITE_P(Changes, LinkAppears,
                         testing::Values(Race{"small", "sub"}, Race{"small", "sub/c"}, Race{"big", "sub"},
                                         Race{"big", "sub/c"}, Race{"new folder", "sub"},
                                         Race{"new link", "sub"}, Race{"mode", "sub"},
                                         Race{"file gone", "sub"}, Race{"folder gone", "sub"},
                                         Race{"renamed", "sub"}));

TEST_F(SyncRace, AMoveInTheTreeIsToldAndHoldsDeletionsBack) {
  for (const char* line : {"PUT -r /in /t", "PUT -r /in /other"}) does(line);
  slow_down("ss1");
  slow_down("ss1_backup");
  for (const std::string top : {"/other", "/t"}) {
    file("/out" + top + "/earlier name", "c");
    auto& syncing = cluster_.client("alice").begin("SYNC --back --delete /t /out" + top);
    world_.run_for(300ms);
    bob_does("CREATE /t/part");
    bob_does("MOVE /t/part /t" + top);
    bob_does(fmt::format("MOVE /other/{} {}/moved", top == "/t" ? "moved" : "sub/c", top));
    until_ended(syncing);
    EXPECT_EQ(syncing.output().contains("moved meanwhile"), top == "/t") << syncing.output();
    EXPECT_EQ(disk().info("/out" + top + "/earlier name").has_value(), top == "/t");
  }
}

TEST_F(SyncRace, ATopThatBecomesALinkLeadsNowhere) {
  does("PUT -r /in /other");
  for (const bool is_new : {true, false}) {
    if (!is_new) does("DELETE /t");
    if (!is_new) does("PUT -r /in /t");
    file("/in/big", some_bytes(is_new, 3 << 20));
    file("/in/sub/deep/new", is_new ? "first" : "second");
    world_.run_for(3s);
    slow_down("nm");
    auto& syncing = cluster_.client("alice").begin("SYNC --delete /in /t");
    world_.run_for(is_new ? 2s : 3s);
    bob_does(is_new ? "MOVE /t /first" : "MOVE /t /second");
    link("/t", "/other");
    until_ended(syncing);
    world_.net().clear_link("alice", "nm");
    EXPECT_THAT(syncing.output(), HasSubstr("CONFLICT: /t: was replaced meanwhile"));
    EXPECT_THAT(does("SEARCH /other/*"), Not(HasSubstr("big")));
    EXPECT_EQ(does("VIEWFOLDER /other/sub/deep"), "d\n");
  }
}

TEST_F(SyncRace, WhatEitherSideHasGotSinceTheListingStays) {
  does("PUT -r /in /t");
  for (const char* path : {"/in/a", "/in/b", "/in/link"}) ASSERT_TRUE(disk().remove(path));
  file("/in/big", some_bytes(1, 8 << 20));
  world_.run_for(3s);
  slow_down("ss1");
  auto& syncing = cluster_.client("alice").begin("SYNC --delete /in /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  file("/in/a", "back");
  for (const char* line : {"DELETE /t/b", "CREATEFOLDER /t/b"}) bob_does(line);
  until_ended(syncing);
  EXPECT_THAT(syncing.output(), HasSubstr("; 1 name deleted"));
  EXPECT_EQ(does("VIEWFOLDER /t"), "a\nb/\nbig\nsub/\n");
}

TEST_F(SyncRace, AFolderMakesWayOnAFullDiskToo) {
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().rename("/in/sub", "/in/new") && disk().make_link("new", "/in/sub"));
  world_.host("ss1").disk.leave_free(10 << 20);
  world_.run_for(3s);
  EXPECT_THAT(fails("SYNC --delete /in /t"), HasSubstr("left out for that, 1 name deleted"));
  EXPECT_THAT(does("VIEWFOLDER /t"), Not(HasSubstr("sub/")));
}

TEST_F(SyncRace, NoTreeIsMadeBelowALinkThatLeadsNowhere) {
  ASSERT_TRUE(disk().make_link("nowhere", "/in/dangling"));
  does("PUT -r /in /t");
  for (const char* line : {"SYNC /in /t/dangling/x", "CREATEFOLDER -p /t/dangling/x"})
    EXPECT_THAT(fails(line), HasSubstr("/t/dangling: a link that leads nowhere"));
}

TEST_F(SyncRace, LinksLeadToATreeAndThroughItAfterwards) {
  ASSERT_TRUE(disk().make_link("sub", "/in/way"));
  does("PUT -r /in /t");
  file("/more/x/y", "y");
  world_.run_for(1s);
  does("SYNC --delete /more /t/way");
  does("SYNC /more /t/way/x");
  EXPECT_EQ(does("READ /t/sub/x/x/y"), "y");
  does("SYNC /in /t");
  EXPECT_EQ(does("READ /t/way/c"), "/in/sub/c");
}

TEST_F(SyncRace, AMoveLeavesTheLocalTreeOneOfBothNames) {
  does("PUT -r /in /t");
  does("SYNC --back /t /out");
  std::string name = "sub";
  for (int moment = 0; moment < 14; ++moment) {
    slow_down("nm");
    auto& syncing = cluster_.client("alice").begin("SYNC --back --delete /t /out");
    world_.run_for(moment * 1s + 700ms);
    const std::string old = std::exchange(name, fmt::format("sub{}", moment));
    bob_does(fmt::format("MOVE /t/{} /t/{}", old, name));
    until_ended(syncing);
    world_.net().clear_link("alice", "nm");
    ASSERT_TRUE(disk().info("/out/" + old + "/deep/d") || disk().info("/out/" + name + "/deep/d")) << moment;
    does("SYNC --back --delete /t /out");
    ASSERT_FALSE(disk().info("/out/" + old));
  }
}

TEST_F(SyncRace, WhatCannotBeFetchedStaysUnderItsOldName) {
  const Bytes content = some_bytes(2, 200'000);
  file("/in/sub/photo", content);
  world_.run_for(1s);
  for (const char* line : {"PUT -r /in /t", "WAIT", "MOVE /t/sub /t/new"}) does(line);
  for (const char* half : {"ss1", "ss1_backup"}) {
    SimDisk& stored = world_.host(half).disk;
    const std::string log = "/data/segments/" + stored.find("/data/segments")->entries.begin()->first;
    ASSERT_TRUE(stored.flip_bit(log, stored.peek(log)->find(content.substr(1000, 32))));
  }
  for (const bool leaves_link : {false, true}) {
    if (leaves_link) link("/t/sub", "new");
    const std::string told = fails("SYNC --back --delete /t /in");
    EXPECT_THAT(told, HasSubstr("got /t: "));
    EXPECT_THAT(told, HasSubstr("/t/new/photo"));
    EXPECT_EQ(told.contains("/in/sub: is not fetched"), leaves_link) << told;
    EXPECT_THAT(told, HasSubstr("--delete was held back, because 1 name could not be fetched"));
    EXPECT_TRUE(disk().info("/in/sub/photo"));
    EXPECT_TRUE(disk().info("/in/new/c"));
  }
  does("DELETE /t/new/photo");
  EXPECT_THAT(does("SYNC --back --delete /t /in"), HasSubstr("4 files, 3 folders, 2 links"));
  EXPECT_EQ(disk().info("/in/sub")->kind, FileInfo::Kind::kLink);
}

TEST_F(SyncRace, ASecondMoveDuringTheFetchDeletesNothing) {
  for (const char* line : {"PUT -r /in /t", "MOVE /t/sub /t/next"}) does(line);
  slow_down("ss1");
  slow_down("ss1_backup");
  slow_down("nm");
  auto& syncing = cluster_.client("alice").begin("SYNC --back --delete /t /in");
  ASSERT_TRUE(world_.run_until([&] { return disk().info("/in/next").has_value(); }, 30s));
  bob_does("MOVE /t/next /t/last");
  until_ended(syncing);
  EXPECT_EQ(syncing.status(), 0) << syncing.output();
  EXPECT_THAT(syncing.output(), HasSubstr("note: --delete was held back"));
  EXPECT_TRUE(disk().info("/in/sub/deep/d"));
}

TEST_F(SyncRace, ATopThatIsMadeAnewIsNotTheOneThatWasAskedFor) {
  does("PUT -r /in /t");
  slow_down("nm");
  auto& getting = cluster_.client("alice").begin("GET -r /t /out");
  ASSERT_TRUE(world_.run_until([&] { return disk().info("/out").has_value(); }, 10s));
  world_.run_for(1700ms);
  for (const char* line : {"MOVE /t /old", "CREATEFOLDER /t"}) bob_does(line);
  until_ended(getting);
  EXPECT_EQ(getting.status(), 1) << getting.output();
  EXPECT_THAT(getting.output(), HasSubstr("/t: was replaced in the store meanwhile"));
}

// Versions are numbered in each file by itself, so only its id tells one file from the other.
class NamesAreSwapped : public SyncRace {
 protected:
  void swap(const std::string& one, const std::string& other) {
    for (const auto& [from, to] : {std::pair(one, std::string("/aside")), {other, one}, {"/aside", other}})
      bob_does("MOVE " + from + " " + to);
  }
  CommandRun& with_swap(const std::string& line, int moment, const std::string& one,
                        const std::string& other) {
    world_.run_for(3s);
    for (const char* server : {"nm", "ss1", "ss1_backup"}) slow_down(server);
    auto& command = cluster_.client("alice").begin(line);
    world_.run_for(moment * 1s + 700ms);
    swap(one, other);
    until_ended(command);
    for (const char* server : {"nm", "ss1", "ss1_backup"}) world_.net().clear_link("alice", server);
    world_.run_for(3s);
    return command;
  }
  static constexpr int kMoments = 14;
};

TEST_F(NamesAreSwapped, ACheckpointIsReadOfTheFileThatHasIt) {
  file("/other", "another text");
  for (const char* line : {"PUT /in/a /a", "CHECKPOINT /a v1", "PUT /other /b"}) does(line);
  world_.run_for(3s);
  for (const char* server : {"ss1", "ss1_backup"})
    world_.net().set_link("alice", server, {.latency_min = 1s, .latency_max = 1s});
  auto& viewing = cluster_.client("alice").begin("VIEWCHECKPOINT /a v1");
  world_.run_for(500ms);
  swap("/a", "/b");
  until_ended(viewing);
  EXPECT_THAT(viewing.output(), HasSubstr("/in/a"));
}

TEST_F(NamesAreSwapped, InfoIsOfOneFile) {
  file("/other", "another text");
  for (const char* line : {"PUT /in/a /a", "CHECKPOINT /a v1", "PUT /other /b"}) does(line);
  for (int moment = 0; moment < 6; ++moment) {
    const std::string info = with_swap("INFO /a", moment, "/a", "/b").output();
    EXPECT_NE(info.contains("5 bytes"), info.contains("12 bytes")) << moment << ": " << info;
    swap("/a", "/b");
  }
}

TEST_F(NamesAreSwapped, InfoFollowsALinkAndIsNotMisledByWhatWasKnown) {
  file("/other", "another text");
  for (const char* line : {"PUT /in/a /a", "PUT /other /b"}) does(line);
  link("/link", "a");
  EXPECT_THAT(does("INFO /link"), HasSubstr("5 bytes"));
  does("READ /a");
  swap("/a", "/b");
  EXPECT_THAT(does("INFO /a"), testing::AllOf(HasSubstr("12 bytes"), Not(HasSubstr("5 bytes"))));
}

TEST_F(NamesAreSwapped, AGetOfATreeIsMendedByTheNext) {
  for (const char* name : {"a", "b", "sub/c", "sub/deep/d"})
    file(fmt::format("/no/{}", name), fmt::format("/no/{}", name));
  for (const char* line : {"PUT -r /in /t", "PUT -r /no /u"}) does(line);
  for (int moment = 0; moment < kMoments; ++moment) {
    const std::string out = fmt::format("/out{}", moment);
    with_swap("GET -r /t " + out, moment, "/t", "/u");
    swap("/t", "/u");
    does("GET -r /t " + out);
    for (const char* name : {"/a", "/b", "/sub/c", "/sub/deep/d"})
      EXPECT_EQ(world_.host("alice").disk.find(out + name)->content, std::string("/in") + name) << moment;
  }
}

TEST_F(NamesAreSwapped, NoFileIsRenamedThatWasNotCompared) {
  file("/in/a", some_bytes(1, 100'000));
  for (int moment = 0; moment < kMoments; ++moment) does(fmt::format("PUT -r /in /t{}", moment));
  ASSERT_TRUE(disk().rename("/in/a", "/in/private"));
  file("/other", "another text");
  int renamed = 0;
  for (int moment = 0; moment < kMoments; ++moment) {
    const std::string tree = fmt::format("/t{}", moment), other = fmt::format("/other{}", moment);
    does("PUT /other " + other);
    world_.run_for(3s);
    for (const char* server : {"nm", "ss1", "ss1_backup"}) slow_down(server);
    auto& syncing = cluster_.client("alice").begin("SYNC --delete --renames /in " + tree);
    world_.run_for(moment * 1s + 700ms);
    if (run("MOVE " + tree + "/a " + tree + "-a", "bob").status() == 0)
      bob_does("MOVE " + other + " " + tree + "/a");
    until_ended(syncing);
    for (const char* server : {"nm", "ss1", "ss1_backup"}) world_.net().clear_link("alice", server);
    EXPECT_THAT(does("HISTORY " + tree + "/private"), Not(HasSubstr(" 12 bytes"))) << moment;
    renamed += syncing.output().contains("1 file renamed");
  }
  EXPECT_GT(renamed, 0);
}

TEST_F(SyncRace, NothingIsDeletedInAFolderThatWasNotListed) {
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().remove("/in/sub/c"));
  file("/in/big", some_bytes(1, 8 << 20));
  world_.run_for(3s);
  slow_down("ss1");
  auto& syncing = cluster_.client("alice").begin("SYNC --delete /in /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  for (const char* line : {"MOVE /t/sub /archive", "CREATEFOLDER /t/sub", "CREATE /t/sub/c"}) bob_does(line);
  until_ended(syncing);
  EXPECT_THAT(syncing.output(),
              HasSubstr("/t/sub: was replaced in the store meanwhile; nothing in it was deleted"));
  EXPECT_EQ(does("VIEWFOLDER /t/sub"), "c\n");
}

// At each moment of the command, and with the name free for a while.
TEST_F(SyncRace, AFileThatIsDeletedAndMadeAnewIsNoFailure) {
  does("PUT -r /in /t");
  int vanished = 0;
  for (int moment = 0; moment < 12; ++moment) {
    for (const char* server : {"nm", "ss1", "ss1_backup"}) slow_down(server);
    auto& getting = cluster_.client("alice").begin(fmt::format("GET -r /t/sub /out{}", moment));
    world_.run_for(moment * 1s + 700ms);
    bob_does("DELETE /t/sub/c");
    world_.run_for(2s);
    bob_does("CREATE /t/sub/c");
    until_ended(getting);
    ASSERT_EQ(getting.status(), 0) << moment << ": " << getting.output();
    vanished += getting.output().contains("note: /t/sub/c vanished meanwhile");
  }
  EXPECT_GT(vanished, 0);
}

TEST_F(SyncRace, APairThatDiesLeavesTheOldNames) {
  for (uint64_t n = 0; n < 3; ++n) file(fmt::format("/in/photos/{}", n), some_bytes(n, 3 << 20));
  world_.run_for(1s);
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().rename("/in/photos", "/in/pictures"));
  ASSERT_TRUE(disk().rename("/in/sub", "/in/pictures/sub") && disk().make_link("pictures/sub", "/in/sub"));
  staged_ = 0;
  auto& syncing = cluster_.client("alice").begin("SYNC --delete /in /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  until_ended(syncing);
  EXPECT_EQ(syncing.status(), 3);
  EXPECT_THAT(does("VIEWFOLDER /t"), HasSubstr("photos/"));
  EXPECT_THAT(does("VIEWFOLDER /t"), HasSubstr("sub/\n"));
}

TEST_F(SyncRace, ACommandThatWroteSomethingDoesNotSayThatNothingChanged) {
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().rename("/in/sub", "/elsewhere"));
  file("/in/sub", "a file now");
  file("/in/big", some_bytes(1, 3 << 20));
  world_.run_for(3s);
  auto& syncing = cluster_.client("alice").begin("SYNC --delete /in /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  world_.kill(*world_.find_process("nm"));
  until_ended(syncing);
  EXPECT_EQ(syncing.status(), 3);
  EXPECT_THAT(syncing.output(), HasSubstr("a part of the tree may be done: run the command again"));
  EXPECT_THAT(syncing.output(), Not(HasSubstr("nothing was changed")));
}

TEST_F(SyncRace, NoLocalLinkThatAppearsIsFollowed) {
  file("/secret/c", "secret");
  file("/secret/deep/d", "secret");
  file("/secret/big", Bytes(3 << 20, 's'));
  int refused = 0;
  for (int moment = 0; moment < 12; ++moment) {
    const std::string in = fmt::format("/in{}", moment), tree = fmt::format("/t{}", moment);
    for (const char* name : {"/c", "/sub/c", "/sub/deep/d"}) file(in + name, "own");
    for (const char* name : {"/big", "/sub/big"}) file(in + name, some_bytes(1, 3 << 20));
    world_.run_for(3s);
    slow_down("nm");
    auto& syncing = cluster_.client("alice").begin(fmt::format("SYNC {} {}", in, tree));
    world_.run_for(moment * 500ms + 100ms);
    for (const std::string name : {"/c", "/big", "/sub"}) {
      ASSERT_TRUE(disk().rename(in + name, in + "-old" + name.substr(1)));
      ASSERT_TRUE(disk().make_link(name == "/sub" ? "/secret" : "/secret" + name, in + name));
    }
    until_ended(syncing);
    world_.net().clear_link("alice", "nm");
    for (const char* name : {"/c", "/big", "/sub/c", "/sub/big", "/sub/deep/d"}) {
      const std::string stored = run("READ " + tree + name).output();
      EXPECT_FALSE(stored.starts_with("secret") || stored.starts_with("sssss")) << moment << name;
    }
    refused += syncing.status() == 1 && syncing.output().contains("became a link meanwhile");
  }
  EXPECT_GT(refused, 0);
}

TEST_F(SyncRace, WhatWentAwayWithAHalfIsSentAgain) {
  does("SYNC /in /t");
  does("WAIT");
  file("/in/a", "changed");
  file("/in/new", "new");
  world_.run_for(3s);
  // It dies when the versions are announced, and not yet copied.
  world_.pause(*world_.find_process("ss1_backup"));
  does("SYNC /in /t");
  world_.run_for(500ms);
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  ASSERT_THAT(run("READ /t/new", "bob").output(), HasSubstr("only on the half of ss1 that is away"));
  EXPECT_THAT(does("SYNC /in /t"), HasSubstr("3 files unchanged"));
  EXPECT_EQ(run("READ /t/a", "bob").output(), "changed");
  EXPECT_EQ(run("READ /t/new", "bob").output(), "new");
  EXPECT_THAT(does("SYNC /in /t"), HasSubstr("5 files unchanged"));
}

TEST_F(SyncRace, ADiskThatIsPulledOutDeletesNothing) {
  does("PUT -r /in /t");
  file("/stick/big", some_bytes(1, 8 << 20));
  world_.run_for(3s);
  world_.host("alice").disk.set_latency({}, {}, {5ms, 5ms});
  auto& syncing = cluster_.client("alice").begin("SYNC --delete /stick /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  ASSERT_TRUE(disk().remove("/stick/big"));
  until_ended(syncing);
  EXPECT_EQ(syncing.status(), 1) << syncing.output();
  EXPECT_EQ(does("READ /t/a"), "/in/a");
}

TEST_F(SyncRace, ALocalFileThatIsSavedWhileItsDownloadRunsIsKept) {
  does("PUT -r /in /t");
  file("/out/a", "old");
  for (const char* half : {"ss1", "ss1_backup"}) slow_down(half);
  auto& syncing = cluster_.client("alice").begin("SYNC --back /t /out");
  world_.run_for(300ms);
  for (const char* path : {"/out/a", "/out/b"}) file(path, "my edit");
  ASSERT_TRUE(disk().rename("/in/sub/c", "/out/sub/c"));  // As another run would have brought it.
  until_ended(syncing);
  EXPECT_EQ(syncing.status(), 1);
  EXPECT_THAT(syncing.output(), Not(HasSubstr("/out/sub/c")));
  for (const std::string path : {"/out/a", "/out/b"}) {
    EXPECT_EQ(world_.host("alice").disk.peek(path), "my edit");
    EXPECT_THAT(syncing.output(), HasSubstr(path + ": was changed here"));
  }
  does("SYNC --back /t /out");
  EXPECT_EQ(world_.host("alice").disk.peek("/out/a"), "/in/a");
}

}  // namespace
}  // namespace understudy::sim
