// PUT -r of a tree that is there already, and SYNC, as users type them, on a simulated cluster: only what
// differs travels, only what was compared is deleted.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "client/files/local_io.h"
#include "client/files/quick_check.h"
#include "common/uv/uv_runtime.h"
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(SyncTest, AnUnchangedTreeMakesNoVersions) {
  EXPECT_THAT(does("PUT -r /in /t"), HasSubstr("put /t: 4 files, 3 folders, 1 link"));
  EXPECT_THAT(does("PUT -r /in /t"), HasSubstr("4 files unchanged"));
  file("/in/b", "another");
  world_.run_for(1s);
  EXPECT_THAT(does("PUT -r /in /t"), HasSubstr("3 files unchanged"));
  EXPECT_EQ(versions("/t/a"), 1);
  EXPECT_EQ(versions("/t/b"), 2);
  EXPECT_EQ(does("READ /t/b"), "another");
  // What somebody else made of it in the store is made good.
  does("APPEND /t/a words");
  does("SYNC /in /t");
  EXPECT_EQ(does("READ /t/a"), "/in/a");
}

TEST_F(SyncTest, SizeAndTimeDecideUnlessContentsAreCompared) {
  does("PUT -r /in /t");
  const FileInfo before = disk().info("/in/a").value();
  file("/in/a", "/IN/A");
  ASSERT_TRUE(disk().set_attributes("/in/a", before.mode, before.modified));
  does("SYNC /in /t");
  EXPECT_EQ(does("READ /t/a"), "/in/a");
  does("SYNC --checksum /in /t");
  EXPECT_EQ(does("READ /t/a"), "/IN/A");
  EXPECT_EQ(versions("/t/b"), 1);
}

TEST_F(SyncTest, ACheckpointLeavesAFileItsTime) {
  for (const char* line : {"PUT -r /in /t", "CHECKPOINT /t/a tag", "DELETE /t/a", "UNDELETE /t/a"})
    does(line);
  EXPECT_THAT(does("SYNC /in /t"), HasSubstr("4 files unchanged"));
}

TEST_F(SyncTest, DeletesWhatIsGoneHere) {
  does("PUT -r /in /t");
  does("APPEND /t/sub/deep/d more");
  does("CREATE /t/sub/extra");
  ASSERT_TRUE(disk().remove("/in/b"));
  ASSERT_TRUE(disk().remove("/in/sub/deep/d"));
  ASSERT_TRUE(disk().remove("/in/sub/deep"));
  does("SYNC /in /t");
  EXPECT_THAT(does("SEARCH b"), HasSubstr("/t/b"));
  const std::string would = does("SYNC --delete --dry-run /in /t");
  EXPECT_THAT(would, HasSubstr("delete /t/b\n"));
  EXPECT_THAT(would, HasSubstr("delete /t/sub/deep\n"));
  EXPECT_THAT(would, HasSubstr("delete /t/sub/extra\n"));
  EXPECT_THAT(would, HasSubstr("3 changes to make, nothing is changed"));
  EXPECT_THAT(does("SYNC --delete /in /t"), HasSubstr("3 names deleted"));
  EXPECT_THAT(does("VIEWFOLDER /t/sub"), Not(HasSubstr("deep")));
  EXPECT_EQ(does("READ /t/a"), "/in/a");
}

TEST_F(SyncTest, WhatCouldNotBeComparedStays) {
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().make_folder("/empty"));
  EXPECT_THAT(fails("SYNC --delete /empty /t"),
              HasSubstr("a disk that is not mounted looks like that; nothing was deleted"));
  ASSERT_TRUE(disk().make_folder("/empty/lost+found"));
  file("/empty/.understudy-0123456789abcdef.part", "of a restore that was killed");
  EXPECT_THAT(fails("SYNC --delete /empty /t"), HasSubstr("nothing was deleted"));
  EXPECT_EQ(does("READ /t/a"), "/in/a");
}

TEST_F(SyncTest, AnotherKindMakesWay) {
  does("PUT -r /in /t");
  ASSERT_TRUE(disk().remove("/in/a"));
  ASSERT_TRUE(disk().remove("/in/b"));
  ASSERT_TRUE(disk().remove("/in/sub/deep/d"));
  ASSERT_TRUE(disk().remove("/in/sub/deep"));
  file("/in/a/inner", "inner");
  ASSERT_TRUE(disk().make_link("a", "/in/b"));
  file("/in/sub/deep", "a file now");
  const std::string refused = fails("PUT -r /in /t");
  EXPECT_THAT(refused, HasSubstr("/in/a: is a file in the store and a folder here; SYNC replaces it"));
  EXPECT_THAT(refused, HasSubstr("/in/b: is a file in the store and a link here; SYNC replaces it"));
  EXPECT_THAT(fails("SYNC --dry-run /in /t"), HasSubstr("delete /t/a\nmake /t/a\ndelete /t/b\nlink /t/b\n"));
  const std::string synced = fails("SYNC /in /t");
  EXPECT_THAT(synced, HasSubstr("; 2 names deleted"));
  EXPECT_THAT(synced,
              HasSubstr("/in/sub/deep: is a folder in the store and a file here; SYNC --delete replaces it"));
  EXPECT_EQ(does("READ /t/a/inner"), "inner");
  EXPECT_EQ(does("READ /t/b/inner"), "inner");
  EXPECT_THAT(does("SYNC --delete --dry-run /in /t"), HasSubstr("delete /t/sub/deep\nput /t/sub/deep\n"));
  EXPECT_THAT(does("SYNC --delete /in /t"), HasSubstr("1 name deleted"));
  EXPECT_EQ(does("READ /t/sub/deep"), "a file now");
}

TEST_F(SyncTest, WhatMakesWayOnTheLocalDiskIsToldAsDeleted) {
  file("/kinds/folder/inner", "inner");
  for (const char* name : {"/kinds/file", "/kinds/plain"}) file(name, "a file");
  ASSERT_TRUE(disk().make_link("file", "/kinds/link"));
  does("SYNC /kinds /t");
  for (const std::string option : {"", "--delete"}) {
    const std::string out = "/out" + option;
    for (const char* name : {"/folder", "/link"}) file(out + name, "precious");
    ASSERT_TRUE(disk().make_link("nowhere", out + "/file"));
    ASSERT_TRUE(disk().make_folder(out + "/plain"));
    const std::string foreseen = does(fmt::format("SYNC --back --dry-run {} /t {}", option, out));
    for (const char* name : {"file", "folder", "link", "plain"})
      EXPECT_THAT(foreseen, HasSubstr(fmt::format("delete {}/{}\n", out, name)));
    EXPECT_THAT(foreseen, HasSubstr(": 9 changes to make"));
    EXPECT_THAT(does(fmt::format("SYNC --back {} /t {}", option, out)), HasSubstr("; 4 names deleted"));
  }
}

TEST_F(SyncTest, ADryRunThatMeetsOneRefusalStillSumsUp) {
  for (const char* name : {"/two/one", "/two/other"}) file(name, "a file");
  does("SYNC /two /t");
  file("/out/one/in the way", "x");
  EXPECT_THAT(fails("SYNC --back --dry-run /t /out"), HasSubstr(": 1 change to make"));
}

TEST_F(SyncTest, LinksTakeThePlacesOfFoldersSideBySide) {
  for (int n = 0; n < 100; ++n) {
    ASSERT_TRUE(disk().make_link("a", "/in/l" + std::to_string(n)));
    file("/out/l" + std::to_string(n) + "/inner", "x");
  }
  does("SYNC /in /t");
  world_.net().set_link("alice", "nm", {.latency_min = 50ms, .latency_max = 50ms});
  const Instant began = world_.now();
  does("SYNC --back --delete /t /out");
  EXPECT_LT(world_.now() - began, 30 * 100ms);
  EXPECT_EQ(disk().info("/out/l99")->kind, FileInfo::Kind::kLink);
}

TEST_F(SyncTest, ADryRunListsTheNewModeOfAFolderAndNotItsTime) {
  for (const char* line : {"SYNC /in /t", "SYNC --back /t /out"}) does(line);
  const auto later = disk().info("/in/sub/deep")->modified + 1h;
  ASSERT_TRUE(disk().set_attributes("/in/sub/deep", disk().info("/in/sub/deep")->mode, later));
  for (const char* folder : {"/in", "/in/sub"}) ASSERT_TRUE(disk().set_attributes(folder, 0710, later));
  EXPECT_EQ(does("SYNC --dry-run /in /t"),
            "put /t\nput /t/sub\nsynced /t: 2 changes to make, nothing is changed\n");
  EXPECT_THAT(does("SYNC --back --dry-run /t /out"), HasSubstr(" 0 changes"));
  does("SYNC /in /t");
  EXPECT_EQ(does("SYNC --back --dry-run /t /out"),
            "get /out\nget /out/sub\nsynced /t: 2 changes to make, nothing is changed\n");
  does("SYNC --back /t /out");
  EXPECT_THAT(does("SYNC --back --dry-run /t /out"), HasSubstr(" 0 changes"));
}

TEST_F(SyncTest, ContentsDecideAlsoWhenAFolderMakesWay) {
  for (const char* line : {"SYNC /in /t", "SYNC --back /t /out"}) does(line);
  const FileInfo before = disk().info("/out/a").value();
  ASSERT_TRUE(disk().set_attributes("/out/a", before.mode, before.modified + 1h));
  ASSERT_TRUE(disk().remove("/out/b"));
  file("/out/b/inner", "in the way");
  does("SYNC --back --delete --checksum /t /out");
  EXPECT_EQ(world_.host("alice").disk.peek("/out/b"), "/in/b");
  EXPECT_EQ(disk().info("/out/a")->modified, before.modified + 1h);
}

TEST_F(SyncTest, OneBadEntryEndsNothing) {
  file("/in/\xff", "no name");
  file("/in/c\r", "no name either");
  const std::string output = fails("PUT -r /in /t");
  EXPECT_THAT(output, HasSubstr("/in/\\xff"));
  EXPECT_THAT(output, HasSubstr("/in/c\\x0d"));
  EXPECT_THAT(output, HasSubstr("2 names left out"));
  EXPECT_EQ(does("READ /t/sub/deep/d"), "/in/sub/deep/d");
}

TEST_F(SyncTest, KeysOfAClusterAreLeftOut) {
  file("/in/var/nm1/catalogue.db", "names");
  file("/in/var/nm1/raft/log/0.log", "");
  file("/in/backup/catalogue.db", "as BACKUP makes it");
  file("/in/backup/authority.pem", "");
  file("/in/ss7/segments/0.log", "");
  file("/in/var/cluster.json", "{}");
  file("/in/ss7/store", "id");
  file("/in/ss7/lock", "");
  EXPECT_THAT(does("PUT -r /in /t"),
              HasSubstr("/in/var is the data folder of a server or cluster; left out"));
  EXPECT_THAT(does("VIEWFOLDER /t"), Not(HasSubstr("ss7")));
  EXPECT_THAT(does("VIEWFOLDER /t"), Not(HasSubstr("var")));
  EXPECT_THAT(does("VIEWFOLDER /t"), Not(HasSubstr("backup")));
}

TEST_F(SyncTest, WhatAKilledDownloadHasLeftIsNotStored) {
  file("/in/.understudy-0123456789abcdef.part", "half a film");
  file("/in/.understudy-notes.part", "somebody's own");
  EXPECT_THAT(does("SYNC /in /t"), HasSubstr("cdef.part is an unfinished download; left out"));
  EXPECT_THAT(does("VIEWFOLDER /t"), Not(HasSubstr("cdef.part")));
  EXPECT_EQ(does("READ /t/.understudy-notes.part"), "somebody's own");
}

TEST_F(SyncTest, FoldersWithSomeOfAServersNamesAreStored) {
  for (const char* path :
       {"/in/pkg/lock/lock.go", "/in/pkg/store/store.go", "/in/shop/catalogue.db", "/in/shop/lock"})
    file(path, "mine");
  EXPECT_THAT(does("PUT -r /in /t"), HasSubstr("8 files"));
}

// As a variable that is not set gives it.
TEST_F(SyncTest, AnEmptyNameIsNotTheRoot) {
  does("PUT -r /in /t");
  for (const char* line :
       {"SYNC --back --delete /t ''", "SYNC --back --dry-run /t ''", "SYNC --delete '' /u"})
    EXPECT_THAT(fails(line), HasSubstr("cannot be empty"));
  EXPECT_TRUE(disk().info("/in/a"));
  fails("VIEWFOLDER /u");
  fails("SYNC --delete /in ''");
  fails("SYNC --back --delete '' /in");
}

TEST_F(SyncTest, ModesCountWhereContentsAreCompared) {
  does("PUT -r /in /t");
  does("SYNC --back /t /out");
  ASSERT_TRUE(disk().set_attributes("/in/a", 0600, disk().info("/in/a")->modified));
  EXPECT_THAT(does("SYNC --checksum /in /t"), HasSubstr("3 files unchanged"));
  does("SYNC --back --checksum /t /out");
  EXPECT_EQ(disk().info("/out/a")->mode, 0600u);
  file("/in/b", "/in/b");
  EXPECT_THAT(does("PUT -r --checksum /in /t"), HasSubstr("4 files unchanged"));
}

TEST_F(SyncTest, SmallFilesThatDifferInContentGoTogether) {
  constexpr int kFiles = 3000;  // More than are compared at once.
  for (const char* content : {"one", "two"}) {
    for (int n = 0; n < kFiles; ++n) file("/many/" + std::to_string(n), content);
    world_.run_for(5s);
    EXPECT_THAT(does("SYNC --checksum /many /t"), HasSubstr("3000 files, "));
  }
  EXPECT_EQ(put_alone_, 0u);
  EXPECT_THAT(does("SYNC --checksum /many /t"), HasSubstr("3000 files unchanged"));
}

TEST_F(SyncTest, FilesThatAreThereChangeThoughTheNameNodeTakesNoNewNames) {
  for (const char* line : {"PUT -r /in /t", "WAIT"}) does(line);
  world_.host("nm").disk.leave_free(12 << 20);
  for (const std::string option : {"", "--checksum"}) {
    const std::string content = option.empty() ? "first" : "later";
    file("/in/a", content);
    world_.run_for(5s);
    EXPECT_THAT(fails("CREATE /new"), HasSubstr("NO_SPACE"));
    does("SYNC /in /t " + option);
    EXPECT_EQ(does("READ /t/a"), content);
  }
}

TEST_F(SyncTest, AClosedFolderIsClosedWhileItIsFilled) {
  ASSERT_TRUE(disk().set_attributes("/in/sub", 0700, disk().info("/in/a")->modified));
  does("PUT -r /in /t");
  auto& getting = cluster_.client("alice").begin("GET -r /t /out");
  ASSERT_TRUE(world_.run_until([&] { return disk().info("/out/sub/deep").has_value(); }, 10s));
  EXPECT_EQ(disk().info("/out/sub")->mode, 0700u);
  ASSERT_TRUE(world_.run_until([&] { return getting.ended(); }, 60s));
}

TEST_F(SyncTest, NothingIsDeletedInAServersFolder) {
  does("PUT -r /in /t");
  const auto kept = {"/out/sub/store", "/out/sub/lock", "/out/sub/segments/0.log", "/out/sub/deep/more"};
  for (const char* path : kept) file(path, "a server's");
  does("SYNC --back --delete /t /out");
  for (const char* path : kept) EXPECT_TRUE(disk().info(path)) << path;
}

TEST_F(SyncTest, AHalfThatIsBehindAndAnswersFirstGivesNoOldFile) {
  does("PUT -r /in /t");
  does("SYNC --back /t /compared");
  does("CHECKPOINT /t/sub/c tag");
  does("WAIT");
  world_.host("ss1_backup").disk.set_latency({60s, 60s}, {60s, 60s}, {});
  world_.net().set_link("alice", "ss1", {.latency_min = 400ms, .latency_max = 400ms});
  EXPECT_EQ(run("APPEND /t/a more", "bob").status(), 0);
  does("GET -r /t /out");
  EXPECT_EQ(world_.host("alice").disk.peek("/out/a"), "/in/amore");
  EXPECT_EQ(disk().info("/out/sub/c")->modified, disk().info("/in/sub/c")->modified);
  EXPECT_EQ(run("APPEND /t/b more", "bob").status(), 0);
  does("SYNC --back --checksum /t /compared");
  EXPECT_EQ(world_.host("alice").disk.peek("/compared/b"), "/in/bmore");
}

TEST_F(SyncTest, BackWithDeleteAFolderMakesWay) {
  does("PUT -r /in /t");
  for (const char* path : {"/out/a/old", "/out/link/old"}) file(path, "old");
  EXPECT_THAT(fails("SYNC --back /t /out"), HasSubstr("a folder of that name is in the way"));
  EXPECT_THAT(does("SYNC --back --delete --dry-run /t /out"), HasSubstr("delete /out/a\nget /out/a\n"));
  EXPECT_THAT(does("SYNC --back --delete /t /out"), HasSubstr("3 files unchanged; 2 names deleted"));
  EXPECT_EQ(world_.host("alice").disk.peek("/out/a"), "/in/a");
  EXPECT_EQ(disk().info("/out/link")->link_target, "a");
}

TEST_F(SyncTest, AFolderThatGoesAwayInTheStoreMeanwhileEmptiesNoLocalOne) {
  does("PUT -r /in /t");
  does("SYNC --back /t /out");
  ASSERT_TRUE(disk().remove("/out/a"));
  world_.net().set_link("alice", "nm", {.latency_min = 200ms, .latency_max = 200ms});
  auto& syncing = cluster_.client("alice").begin("SYNC --back --delete /t /out");
  ASSERT_TRUE(world_.run_until([&] { return disk().info("/out/a").has_value(); }, 10s));
  for (const char* line : {"DELETEFOLDER -r /t", "PURGE -a"}) EXPECT_EQ(run(line, "bob").status(), 0) << line;
  ASSERT_TRUE(world_.run_until([&] { return syncing.ended(); }, 60s));
  EXPECT_EQ(syncing.status(), 1) << syncing.output();
  EXPECT_TRUE(disk().info("/out/b"));
}

TEST_F(SyncTest, NoMixtureOfOldAndNewIsRead) {
  file("/in/big", std::string(3 << 20, 'o'));
  world_.run_for(1s);
  SimClient& alice = cluster_.client("alice");
  auto source = client::FileSource::open(alice.env(), "/in/big").value();
  ASSERT_TRUE(alice.await(source->read(0, 1 << 20), 1s).value());
  file("/in/big", std::string(3 << 20, 'n'));
  auto rest = alice.await(source->read(1 << 20, 4 << 20), 1s);
  ASSERT_TRUE(rest);
  EXPECT_EQ(rest->error().code, Code::kConflict);
  EXPECT_TRUE(source->changed());
}

TEST_F(SyncTest, AFileThatNeverRestsIsStoredAndTold) {
  world_.host("alice").disk.set_latency({}, {}, {5ms, 5ms});
  auto& command = cluster_.client("alice").begin("PUT -r /in /t");
  for (int i = 0; i < 10'000 && !command.ended(); ++i) {
    for (const char* path : {"/in/a", "/in/sub/c"}) file(path, std::to_string(i));
    world_.run_for(1ms);
  }
  ASSERT_TRUE(command.ended());
  EXPECT_EQ(command.status(), 1);
  EXPECT_THAT(command.output(), HasSubstr("CONFLICT: 2 files stored amid changes, as listed"));
  EXPECT_THAT(command.output(),
              HasSubstr("/in/a: changed each time it was read, and is stored as it was read last"));
  EXPECT_EQ(does("READ /t/b"), "/in/b");
  file("/in/a", "at rest");
  world_.run_for(1s);
  does("PUT -r /in /t");
  EXPECT_EQ(does("READ /t/a"), "at rest");
}

TEST_F(SyncTest, BackBringsWhatDiffersAndDeletesOnlyWhatTheStoreCouldHave) {
  does("PUT -r /in /t");
  does("SYNC --back /t /out");
  EXPECT_THAT(does("SYNC --back /t /out"), HasSubstr("4 files unchanged"));
  does("APPEND /t/b more");
  does("DELETE /t/a");
  file("/out/sub/mine", "mine");
  file("/out/sub/gone/deep", "deep");
  file("/out/kept\xff", "no store can have it");
  const std::string would = does("SYNC --back --delete --dry-run /t /out");
  EXPECT_THAT(would, HasSubstr("get /out/b\n"));
  EXPECT_THAT(would, HasSubstr("delete /out/a\n"));
  EXPECT_THAT(would, HasSubstr("delete /out/sub/gone\n"));
  EXPECT_TRUE(disk().info("/out/a"));
  does("SYNC --back --delete /t /out");
  EXPECT_EQ(world_.host("alice").disk.peek("/out/b"), "/in/bmore");
  for (const char* gone : {"/out/a", "/out/sub/mine", "/out/sub/gone"})
    EXPECT_FALSE(disk().info(gone)) << gone;
  EXPECT_TRUE(disk().info("/out/kept\xff"));
  does("CREATEFOLDER /none");
  EXPECT_THAT(fails("SYNC --back --delete /none /out"), HasSubstr("nothing was deleted"));
}

TEST_F(SyncTest, ADryRunBackListsWhatTheRealOneDeletes) {
  does("PUT -r /in /t");
  does("SYNC --back /t /out");
  for (const char* path : {"/out/old/x", "/out/mixed/goes", "/out/mixed/deep/goes", "/out/mixed/stays\xff",
                           "/out/nm1/catalogue.db", "/out/nm1/raft/log/0.log"})
    file(path, "mine");
  const std::string would = does("SYNC --back --delete --dry-run /t /out");
  for (const char* gone : {"/out/old", "/out/mixed/goes", "/out/mixed/deep"}) {
    EXPECT_THAT(would, HasSubstr("delete " + std::string(gone) + "\n"));
    EXPECT_TRUE(disk().info(gone)) << gone;
  }
  EXPECT_THAT(would, HasSubstr("3 changes to make"));
  EXPECT_THAT(does("SYNC --back --delete /t /out"), HasSubstr("3 names deleted"));
  for (const char* gone : {"/out/old", "/out/mixed/goes", "/out/mixed/deep"})
    EXPECT_FALSE(disk().info(gone)) << gone;
  for (const char* kept : {"/out/mixed/stays\xff", "/out/nm1/catalogue.db"})
    EXPECT_TRUE(disk().info(kept)) << kept;
}

TEST_F(SyncTest, WhatVanishesMeanwhileIsNoFailure) {
  file("/in/big", std::string(8 << 20, 'b'));
  world_.run_for(1s);
  world_.host("alice").disk.set_latency({}, {}, {5ms, 5ms});
  auto& some = cluster_.client("alice").begin("PUT -r /in /t");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  ASSERT_TRUE(disk().remove("/in/big"));
  ASSERT_TRUE(world_.run_until([&] { return some.ended(); }, 60s));
  EXPECT_EQ(some.status(), 0) << some.output();
  EXPECT_THAT(some.output(), HasSubstr("note: /in/big vanished meanwhile"));
  EXPECT_EQ(does("READ /t/b"), "/in/b");

  // With everything gone it was the disk.
  file("/stick/big", std::string(8 << 20, 's'));
  world_.run_for(1s);
  staged_ = 0;
  auto& all = cluster_.client("alice").begin("PUT -r /stick /s");
  ASSERT_TRUE(world_.run_until([&] { return staged_ > 0; }, 10s));
  ASSERT_TRUE(disk().remove("/stick/big"));
  ASSERT_TRUE(world_.run_until([&] { return all.ended(); }, 60s));
  EXPECT_EQ(all.status(), 1) << all.output();
}

TEST_F(SyncTest, WhatVanishesFromTheStoreMeanwhileIsNoFailure) {
  for (int i = 100; i < 370; ++i) file("/in/many/" + std::to_string(i), std::string(100'000, 'm'));
  world_.run_for(1s);
  does("PUT -r /in/many /t");
  for (const char* server : {"ss1", "ss1_backup"})
    world_.net().set_link("alice", server, {.latency_min = 50ms, .latency_max = 60ms});
  auto& getting = cluster_.client("alice").begin("GET -r /t /out");
  ASSERT_TRUE(world_.run_until([&] { return disk().info("/out/100").has_value(); }, 10s));
  EXPECT_EQ(run("DELETE /t/369", "bob").status(), 0);
  ASSERT_TRUE(world_.run_until([&] { return getting.ended(); }, 60s));
  EXPECT_EQ(getting.status(), 0) << getting.output();
  EXPECT_THAT(getting.output(), HasSubstr("note: /t/369 vanished meanwhile"));
  EXPECT_TRUE(disk().info("/out/368"));
}

TEST_F(SyncTest, OfAChangedFileOnlyNewChunksTravel) {
  Bytes text(16 << 20, '\0');
  for (size_t i = 0, x = 1; i < text.size(); ++i)
    text[i] = static_cast<char>((x = x * 6364136223846793005 + 1) >> 56);
  file("/in/big", text);
  world_.run_for(1s);
  does("PUT -r /in /t");
  text.insert(7 << 20, "a few words");
  file("/in/big", text);
  world_.run_for(1s);
  staged_ = 0;
  does("PUT -r /in /t");
  EXPECT_GE(staged_, 1u);
  EXPECT_LE(staged_, 4u) << "chunks of 256 KiB, of 16 MiB";
  EXPECT_EQ(does("READ /t/big"), text);
}

Task<void> read_to_the_end(client::FileSource* source) {
  auto reading = source->read(0, 100);
  static_cast<void>(co_await reading);
}

TEST(RealFileTest, AWriterThatPutsTheTimeBackIsNoticed) {
  std::string path = std::filesystem::temp_directory_path() / "understudy-sync-XXXXXX";
  close(mkstemp(path.data()));
  auto changed_at = [&] {
    struct stat about{};
    CHECK(stat(path.c_str(), &about) == 0);
    return std::pair(about.st_ctim.tv_sec, about.st_ctim.tv_nsec);
  };
  std::ofstream(path) << "old";
  const auto modified = std::filesystem::last_write_time(path);
  UvRuntime runtime;
  auto source = client::FileSource::open(runtime.env(), path).value();
  // Times of files go in steps.
  for (const auto before = changed_at(); changed_at() == before;) std::ofstream(path) << "new";
  std::filesystem::last_write_time(path, modified);
  runtime.run(read_to_the_end(source.get()));
  EXPECT_TRUE(source->changed());
  std::filesystem::remove(path);
}

TEST(QuickCheckTest, TimesAreComparedAsExactlyAsBothSidesKeepThem) {
  const FileTime exact{1'700'000'000'123'456, 789}, micro{1'700'000'000'123'456, 0},
      second{1'700'000'000'000'000, 0};
  EXPECT_TRUE(client::same_time(exact, exact));
  EXPECT_TRUE(client::same_time(exact, micro));
  EXPECT_TRUE(client::same_time(second, exact));
  EXPECT_TRUE(client::same_time(exact, {exact.us, 700}));
  EXPECT_TRUE(client::same_time({second.us + 120'000, 0}, exact));
  EXPECT_FALSE(client::same_time({second.us + 110'000, 0}, exact));
  EXPECT_FALSE(client::same_time(exact, {exact.us, 788}));
  EXPECT_FALSE(client::same_time(micro, {micro.us + 1, 5}));
  EXPECT_FALSE(client::same_time(second, {second.us - 1, 999}));
  EXPECT_TRUE(client::same_time({-1'000'000, 0}, {-1, 999}));
}

}  // namespace
}  // namespace understudy::sim
