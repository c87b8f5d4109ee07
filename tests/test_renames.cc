// SYNC --renames, both ways: a renamed file does not travel, and no file is taken for another.
#include <gmock/gmock.h>

#include "client/files/renamed_files.h"
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using client::guess_renames;
using client::LoneFile;
using client::RenameGuess;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

TEST(RenameGuessTest, SizeAndTimeMustBeTheSame) {
  const std::vector<LoneFile> old = {{"a", 5, {7'000'100}}, {"b", 6, {7'000'200}}, {"c", 6, {9'500'000}}};
  auto guessed = [&](const LoneFile& file) { return guess_renames(old, std::span(&file, 1)); };
  EXPECT_THAT(guessed({"x", 6, {7'000'200}}), ElementsAre(RenameGuess{1, 0}));
  EXPECT_THAT(guessed({"a", 6, {7'000'100}}), IsEmpty());
  // From a disk that keeps whole seconds.
  EXPECT_THAT(guessed({"x", 6, {9'000'000}}), ElementsAre(RenameGuess{2, 0}));
}

TEST(RenameGuessTest, OfFilesFromOneArchiveTheEndsOfThePathsDecide) {
  auto alike = [](std::initializer_list<const char*> paths) {
    std::vector<LoneFile> files;
    for (const char* path : paths) files.push_back({path, 9, {1'000'000}});
    return files;
  };
  EXPECT_THAT(guess_renames(alike({"old/a/index", "old/b/index", "old/c/index", "other", "z"}),
                            alike({"1", "2/c/index", "3/deep/b/index", "4/z"})),
              ElementsAre(RenameGuess{0, 0}, RenameGuess{2, 1}, RenameGuess{1, 2}, RenameGuess{4, 3}));
}

class RenamesTest : public SyncTest {
 protected:
  void SetUp() override {
    SyncTest::SetUp();
    file("/in/sub/large", Bytes(3 << 20, 'x'));
    does("SYNC /in /t");
    does("SYNC --back /t /out");
    staged_ = 0;
  }
  void rename(const std::string& from, const std::string& to) { ASSERT_TRUE(disk().rename(from, to)); }
  // Deletes a file, and makes one of its size and time.
  void replace_by_twin(const std::string& old, const std::string& twin, Bytes content) {
    const FileInfo info = disk().info(old).value();
    ASSERT_EQ(info.size_bytes, content.size());
    ASSERT_TRUE(disk().remove(old));
    file(twin, std::move(content));
    ASSERT_TRUE(disk().set_attributes(twin, info.mode, info.modified));
  }
  std::optional<Bytes> local(const std::string& path) { return world_.host("alice").disk.peek(path); }
};

TEST_F(RenamesTest, ARenamedFolderDoesNotTravelAndItsFilesKeepTheirPast) {
  does("CHECKPOINT /t/sub/c tag");
  rename("/in/sub", "/in/new");
  rename("/in/a", "/in/new/deep/z");
  ASSERT_TRUE(disk().set_attributes("/in/new", 0750, disk().info("/in/b")->modified));
  EXPECT_THAT(does("SYNC --delete --renames /in /t"),
              HasSubstr("5 files unchanged; 4 files renamed; 1 name deleted"));
  EXPECT_EQ(staged_, 0u);
  EXPECT_EQ(does("VIEWCHECKPOINT /t/new/c tag"), "/in/sub/c");
  EXPECT_EQ(does("READ /t/new/deep/z"), "/in/a");

  const InodeRef large = world_.host("alice").disk.find("/out/sub/large");
  EXPECT_THAT(does("SYNC --back --delete --renames /t /out"),
              HasSubstr("5 files unchanged; 4 files renamed; 1 name deleted"));
  EXPECT_EQ(world_.host("alice").disk.find("/out/new/large"), large);
  EXPECT_EQ(local("/out/new/deep/z"), "/in/a");
  EXPECT_EQ(disk().info("/out/new")->mode, 0750u);
  EXPECT_FALSE(disk().info("/out/sub"));
}

TEST_F(RenamesTest, AnotherContentOfTheSameSizeAndTimeIsNoRenamedFile) {
  replace_by_twin("/in/a", "/in/twin", "other");
  EXPECT_THAT(does("SYNC --delete --renames /in /t"), Not(HasSubstr("renamed")));
  EXPECT_EQ(does("READ /t/twin"), "other");
  EXPECT_THAT(does("SYNC --back --delete --renames /t /out"), Not(HasSubstr("renamed")));
  EXPECT_EQ(local("/out/twin"), "other");
}

TEST_F(RenamesTest, AnEmptyFileDoesNotInheritThePastOfAnother) {
  file("/in/a", "");
  does("SYNC /in /t");
  replace_by_twin("/in/a", "/in/twin", "");
  does("SYNC --delete --renames /in /t");
  EXPECT_EQ(versions("/t/twin"), 1);
}

TEST_F(RenamesTest, FilesOfAPairThatIsDownHoldUpNoOthers) {
  cluster_.start("ss2");
  world_.run_for(5s);
  file("/in/sub/far", "on the other pair");
  for (const char* line : {"SETPLACE /t/sub ss2", "SYNC /in /t", "SETPLACE /t/sub any"}) does(line);
  world_.power_cut(world_.host("ss2"));
  world_.run_for(10s);
  rename("/in/sub", "/in/new");
  EXPECT_THAT(does("SYNC --delete --renames /in /t"), HasSubstr("3 files renamed; 1 name deleted"));
  EXPECT_EQ(does("READ /t/new/far"), "on the other pair");
}

TEST_F(RenamesTest, ADryRunListsRenamesInPlaceOfTheirCopiesAndDeletions) {
  rename("/in/a", "/in/sub/z");
  file("/in/fresh", "new words");
  EXPECT_EQ(does("SYNC --delete --renames --dry-run /in /t"),
            "rename /t/a to /t/sub/z\nput /t/fresh\nsynced /t: 2 changes to make, nothing is changed\n");
  EXPECT_EQ(does("READ /t/a"), "/in/a");
  does("SYNC --delete --renames /in /t");
  EXPECT_EQ(
      does("SYNC --back --delete --renames --dry-run /t /out"),
      "rename /out/a to /out/sub/z\nget /out/fresh\nsynced /t: 2 changes to make, nothing is changed\n");
  EXPECT_EQ(local("/out/a"), "/in/a");
}

TEST_F(RenamesTest, ADryRunListsTheNewModeOfARenamedFile) {
  rename("/in/a", "/in/z");
  ASSERT_TRUE(disk().set_attributes("/in/z", 0710, disk().info("/in/z")->modified));
  EXPECT_THAT(does("SYNC --delete --renames --dry-run /in /t"), HasSubstr("rename /t/a to /t/z\nput /t/z\n"));
  does("SYNC --delete --renames /in /t");
  EXPECT_THAT(does("SYNC --back --delete --renames --dry-run /t /out"),
              HasSubstr("rename /out/a to /out/z\nget /out/z\n"));
}

TEST_F(RenamesTest, WhatWouldNotBeDeletedIsNotRenamed) {
  rename("/in/sub/c", "/in/c");
  EXPECT_THAT(fails("SYNC --renames /in /t"), HasSubstr("needs --delete"));
  does("SYNC --delete /in /t");
  for (const char* path : {"/out/sub/store", "/out/sub/lock", "/out/sub/segments/0.log"})
    file(path, "a server's");
  does("SYNC --back --delete --renames /t /out");
  EXPECT_EQ(local("/out/sub/c"), "/in/sub/c");
  EXPECT_EQ(local("/out/c"), "/in/sub/c");
}

TEST_F(RenamesTest, ManyFilesAreMovedByFewEntriesOfTheLog) {
  for (int i = 0; i < 600; ++i) file(fmt::format("/in/many/{}", i), fmt::format("file {}", i));
  does("SYNC /in /t");
  does("WAIT");
  rename("/in/many", "/in/more");
  const uint64_t before = cluster_.catalogue()->applied_index();
  EXPECT_THAT(does("SYNC --delete --renames /in /t"), HasSubstr("600 files renamed"));
  EXPECT_LT(cluster_.catalogue()->applied_index() - before, 30u);
}

TEST_F(RenamesTest, PowerCutsAmidTheRenamesLoseNothing) {
  constexpr int kFiles = 2200;  // More than are moved at once.
  for (int i = 0; i < kFiles; ++i) file(fmt::format("/in/many/{}", i), fmt::format("file {}", i));
  does("SYNC /in /t");
  does("WAIT");
  rename("/in/many", "/in/more");
  auto& syncing = cluster_.client("alice").begin("SYNC --delete --renames /in /t");
  auto stored = [&](const char* path) {
    return const_cast<Catalogue*>(cluster_.catalogue())->find(path).has_value();
  };
  ASSERT_TRUE(world_.run_until([&] { return stored("/t/more/0"); }, 60s));
  ASSERT_TRUE(stored("/t/many/999"));
  for (const char* name : {"nm", "ss1"}) {
    world_.power_cut(world_.host(name));
    world_.power_on(world_.host(name));
    cluster_.start(name);
  }
  ASSERT_TRUE(world_.run_until([&] { return syncing.ended(); }, 120s));
  EXPECT_THAT(syncing.output(), HasSubstr("2200 files renamed; 1 name deleted"));
  does("GET -r /t /out");
  for (int i = 0; i < kFiles; ++i)
    ASSERT_EQ(local(fmt::format("/out/more/{}", i)), fmt::format("file {}", i));
}

TEST_F(RenamesTest, AFileThatIsSavedAtTheNewPathDuringTheComparisonIsKept) {
  does("MOVE /t/a /t/z");
  does("MOVE /t/sub/c /t/y");
  for (const char* half : {"ss1", "ss1_backup"}) world_.net().set_link("alice", half, {500ms, 500ms});
  auto& syncing = cluster_.client("alice").begin("SYNC --back --delete --renames /t /out");
  world_.run_for(400ms);
  ASSERT_TRUE(local("/out/a"));
  file("/out/z", "new work");
  ASSERT_TRUE(world_.run_until([&] { return syncing.ended(); }, 120s));
  EXPECT_EQ(syncing.status(), 1);
  EXPECT_THAT(syncing.output(), AllOf(HasSubstr("/out/z: was changed here"), HasSubstr("1 file renamed")));
  EXPECT_EQ(local("/out/z"), "new work");
  EXPECT_EQ(local("/out/a"), "/in/a");
  does("SYNC --back --delete --renames /t /out");
  EXPECT_EQ(local("/out/z"), "/in/a");
  EXPECT_FALSE(local("/out/a"));
}

TEST_F(RenamesTest, AFileThatIsSavedAtItsOldPathDuringTheComparisonIsKept) {
  does("MOVE /t/a /t/z");
  does("MOVE /t/sub/c /t/y");
  for (const char* half : {"ss1", "ss1_backup"}) world_.net().set_link("alice", half, {500ms, 500ms});
  auto& syncing = cluster_.client("alice").begin("SYNC --back --delete --renames /t /out");
  world_.run_for(400ms);
  ASSERT_TRUE(local("/out/a"));
  file("/out/a", "new work");
  ASSERT_TRUE(world_.run_until([&] { return syncing.ended(); }, 120s));
  EXPECT_EQ(syncing.status(), 1);
  EXPECT_THAT(syncing.output(), AllOf(HasSubstr("/out/a: was changed here"), HasSubstr("1 file renamed")));
  EXPECT_EQ(local("/out/a"), "new work");
  EXPECT_EQ(local("/out/z"), "/in/a");
}

TEST_F(RenamesTest, SoAreFilesAtBothPathsAndAFolderAtTheOldOne) {
  does("MOVE /t/a /t/z");
  for (const char* half : {"ss1", "ss1_backup"}) world_.net().set_link("alice", half, {500ms, 500ms});
  auto& syncing = cluster_.client("alice").begin("SYNC --back --delete --renames /t /out");
  world_.run_for(400ms);
  ASSERT_TRUE(disk().remove("/out/a"));
  for (const char* path : {"/out/a/x", "/out/z"}) file(path, "new work");
  ASSERT_TRUE(world_.run_until([&] { return syncing.ended(); }, 120s));
  EXPECT_EQ(syncing.status(), 1);
  for (const char* path : {"/out/a/x", "/out/z"}) EXPECT_EQ(local(path), "new work") << syncing.output();
  EXPECT_THAT(syncing.output(), AllOf(HasSubstr("/out/a: was changed"), HasSubstr("/out/z: was changed")));
}

// What a check of the file system leaves of a damaged disk.
TEST_F(RenamesTest, NothingFollowsIntoALostAndFoundThatIsAllThereIs) {
  file("/disk/a", "one");
  does("SYNC /disk /d");
  ASSERT_TRUE(disk().make_folder("/disk/lost+found"));
  rename("/disk/a", "/disk/lost+found/#12");
  EXPECT_THAT(fails("SYNC --delete --renames /disk /d"), HasSubstr("nothing was deleted"));
  EXPECT_EQ(does("READ /d/a"), "one");
}

TEST_F(RenamesTest, WhileAContentCannotBeComparedNothingIsDeleted) {
  rename("/in/sub", "/in/new");
  does("MOVE /t/a /t/z");
  for (const char* half : {"ss1", "ss1_backup"}) world_.net().set_link("alice", half, {60s, 60s});
  for (const char* line : {"SYNC --back --delete --renames /t /out", "SYNC --delete --renames /in /t"})
    EXPECT_EQ(run(line).status(), 3) << line;
  EXPECT_EQ(local("/out/a"), "/in/a");
  EXPECT_THAT(does("VIEWFOLDER /t/sub"), HasSubstr("large"));
}

}  // namespace
}  // namespace understudy::sim
