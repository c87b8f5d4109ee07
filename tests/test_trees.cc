// PUT -r and GET -r as users type them, on a simulated cluster: what comes back, what makes way, and that one
// bad entry ends nothing. Links that lead out of a tree are followed by no simulated disk: test_trees.sh
// tries those.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/files/local_io.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;

class TreesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.start("nm", name_node_options_);
    for (const char* name : {"ss1", "ss1_backup"}) cluster_.start(name);
    auto serves = [&] {
      auto status = cluster_.status();
      return status && status->pairs_size() == 1 && status->pairs(0).serving();
    };
    for (int i = 0; i < 100 && !serves(); ++i) world_.run_for(100ms);
    ASSERT_TRUE(serves());
  }
  CommandRun& run(const std::string& line, const std::string& user = "alice") {
    auto& command = cluster_.client(user).begin(line);
    EXPECT_TRUE(world_.run_until([&] { return command.ended(); }, 60s)) << line;
    return command;
  }
  void does(const std::string& line, const std::string& user = "alice") {
    auto& command = run(line, user);
    EXPECT_EQ(command.status(), 0) << line << ": " << command.output();
  }
  Disk& disk(const std::string& user = "alice") { return cluster_.client(user).env().disk; }
  void file(const std::string& path, Bytes content, Attributes attributes = {}) {
    cluster_.client("alice");
    world_.host("alice").disk.put(path, std::move(content));
    set(path, attributes);
  }
  void set(const std::string& path, Attributes attributes) {
    InodeRef inode = world_.host("alice").disk.find(path);
    ASSERT_TRUE(inode) << path;
    if (attributes.mode) inode->mode = *attributes.mode;
    if (attributes.modified) inode->modified = WallTime(std::chrono::microseconds(attributes.modified->us));
  }
  std::string content(const std::string& path) {
    return world_.host("alice").disk.peek(path).value_or("(none)");
  }

  std::vector<std::string> name_node_options_;
  SimWorld world_{5};
  Cluster cluster_{world_};
};

TEST_F(TreesTest, WhatStandsInTheWayMakesWay) {
  for (const char* path : {"/in/a", "/in/b", "/in/c", "/in/d/deep"}) file(path, path);
  ASSERT_TRUE(disk().make_link("a", "/in/link"));
  does("PUT -r /in /tree");
  file("/elsewhere/kept", "kept");
  ASSERT_TRUE(disk().make_folder("/out/a"));
  ASSERT_TRUE(disk().make_link("/elsewhere", "/out/b"));
  file("/out/c/mine", "mine");
  ASSERT_TRUE(disk().make_link("/elsewhere", "/out/d"));
  file("/out/link", "a file");
  auto& got = run("GET -r /tree /out");
  EXPECT_EQ(got.status(), 1);
  EXPECT_THAT(got.output(), HasSubstr("error: NOT_EMPTY: /out/c: a folder of that name is in the way"));
  EXPECT_EQ(content("/out/c/mine"), "mine");
  EXPECT_EQ(content("/out/a") + content("/out/b") + content("/out/d/deep"), "/in/a/in/b/in/d/deep");
  EXPECT_EQ(disk().info("/out/link")->link_target, "a");
  EXPECT_EQ(disk().list("/elsewhere").value(), std::vector<std::string>{"kept"});
}

TEST_F(TreesTest, ATreeThatIsNamedByALinkGetsItsMode) {
  file("/in/real/f", "one");
  ASSERT_TRUE(disk().make_link("real", "/in/link"));
  does("SYNC /in /t");
  set("/in/real", {.mode = 0700, .modified = {}});
  does("SYNC /in/real /t/link");
  does("GET -r /t/real /out");
  EXPECT_EQ(disk().info("/out")->mode & 0777, 0700u);
}

TEST_F(TreesTest, AFolderForAllKeepsItsModeAndAPrivateOneIsNotOpenedSilently) {
  for (const char* path : {"/in/f", "/all/other", "/home/own"}) file(path, "one");
  set("/in", {.mode = 0755, .modified = {}});
  does("SYNC /in /t");
  for (const std::string fetch : {"GET -r /t ", "SYNC --back /t "}) {
    set("/all", {.mode = 01777, .modified = {}});
    set("/home", {.mode = 0700, .modified = {}});
    does(fetch + "/all");
    EXPECT_THAT(run("SYNC --back --dry-run /t /home").output(), HasSubstr("would get the mode 755"));
    EXPECT_EQ(disk().info("/all")->mode & 07777, 01777u) << fetch;
    EXPECT_THAT(run(fetch + "/home").output(), HasSubstr("chmod 700 takes that back"));
    EXPECT_THAT(run(fetch + "/home").output(), testing::Not(HasSubstr("note")));
  }
  EXPECT_THAT(run("SYNC --back --dry-run /t /all").output(), testing::Not(HasSubstr("get /all")));
}

TEST_F(TreesTest, UndoTakesAModeBack) {
  file("/in/f", "private", {.mode = 0600, .modified = {}});
  does("SYNC /in /t");
  set("/in/f", {.mode = 0666, .modified = {}});
  does("SYNC /in /t");
  does("UNDO /t/f");
  does("GET -r /t /out");
  EXPECT_EQ(disk().info("/out/f")->mode & 0777, 0600u);
}

class ShortRetentionTest : public TreesTest {
 protected:
  ShortRetentionTest() { name_node_options_ = {"--retain-deleted", "1s"}; }
};

TEST_F(ShortRetentionTest, RemovedFoldersGoAsFastAsTheyCome) {
  constexpr int kFolders = 40;
  for (int i = 0; i < kFolders; ++i) file("/in/" + std::to_string(i) + "/f", "content");
  does("PUT -r /in /t");
  world_.net().set_link("nm", "ss1", {.latency_min = 100ms, .latency_max = 100ms});
  for (int i = 0; i < kFolders; ++i) {
    does("DELETEFOLDER -r /t/" + std::to_string(i));
    world_.run_for(300ms);
  }
  EXPECT_LE(cluster_.status()->removed_files(), 12u);
}

class NoRetentionTest : public TreesTest {
 protected:
  NoRetentionTest() { name_node_options_ = {"--retain-deleted", "0s"}; }
};

TEST_F(NoRetentionTest, TreesAreMadeNoFasterThanTheyGo) {
  constexpr uint64_t kFiles = 2500;
  for (uint64_t i = 0; i < kFiles; ++i) file("/in/" + std::to_string(i), "content");
  world_.net().set_link("nm", "ss1", {.latency_min = 40ms, .latency_max = 40ms});
  for (int i = 0; i < 10; ++i) {
    does("PUT -r /in /t");
    does("DELETEFOLDER -r /t");
    world_.run_for(250ms);
  }
  EXPECT_LE(cluster_.status()->removed_files(), 4 * kFiles);
  EXPECT_GT(cluster_.status()->removed_files(), 0u) << "they are counted";
}

TEST_F(TreesTest, OneBadEntryEndsNothing) {
  ASSERT_TRUE(cluster_.add_users({"alice", "ben"}));
  const std::string long_name(255, 'n');
  for (const std::string path : {"/in/a", "/in/b", "/in/sub/c", "/in/sub/d"}) file(path, path);
  file("/in/" + long_name, "long");
  does("CREATEFOLDER /tree");
  does("ADDACCESS -R /tree ben");
  // What a disk cannot read stays away, and nothing else.
  ASSERT_TRUE(world_.host("alice").disk.spoil("/in/b", 0, 1));
  auto& put = run("PUT -r /in /tree");
  EXPECT_EQ(put.status(), 1);
  EXPECT_THAT(put.output(),
              AllOf(HasSubstr("put /tree: 4 files, 2 folders"), HasSubstr("error: CORRUPT: /in/b: ")));

  // What stands in a shared folder is open; what is left out was never shared.
  does("REMACCESS /tree ben");
  does("ADDACCESS -R /tree/sub ben");
  auto& got = run("GET -r /tree /out", "ben");
  EXPECT_EQ(got.status(), 1);
  EXPECT_THAT(got.output(),
              AllOf(HasSubstr("got /tree: 2 files, 2 folders"), HasSubstr("DENIED: /tree/a: "),
                    HasSubstr(long_name + ": "), HasSubstr("2 names left out, as listed; all else is done")));
  EXPECT_EQ(world_.host("ben").disk.peek("/out/sub/d"), "/in/sub/d");
  EXPECT_EQ(disk("ben").list("/out").value(), std::vector<std::string>{"sub"});
}

}  // namespace
}  // namespace understudy::sim
