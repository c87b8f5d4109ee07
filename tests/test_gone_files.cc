// Somebody removes or replaces the files of a server that runs.
#include "ss/storage_server.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

const std::string kSegments = "/data/segments";

class GoneFiles : public OnePair {
 protected:
  void SetUp() override {
    start();
    put("/f", "old");
    perform("WAIT");
  }
  SimDisk& disk(const std::string& host) { return world_.host(host).disk; }
  std::string first_in(const std::string& host, const std::string& folder) {
    return folder + "/" + disk(host).find(folder)->entries.begin()->first;
  }
  void remove_first(const std::string& host, const std::string& folder) {
    ASSERT_TRUE(disk(host).remove(first_in(host, folder)));
  }
  void expect_end(const std::string& host, Duration within) {
    ASSERT_TRUE(world_.run_until([&] { return cluster_.result(host).has_value(); }, within));
    const Status result = *cluster_.result(host);
    ASSERT_FALSE(result);
    EXPECT_TRUE(result.error().message.contains("was removed or replaced")) << result.error().message;
  }
  std::string refusal_of(const std::string& line) {
    CommandRun& run = cluster_.client("admin").begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 2min));
    EXPECT_NE(run.status(), 0) << line;
    return run.output();
  }
};

TEST_F(GoneFiles, APrimaryHandsOverAllThatItAcknowledged) {
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 200'000});
  Bytes content;
  for (uint64_t n = 0; n < 200; ++n) put("/f", content = some_bytes(n, 50'000));
  remove_first("ss1", kSegments);
  expect_end("ss1", 2min);
  EXPECT_TRUE(read("bob", "/f") == content);
  put("/g", "new");
}

TEST_F(GoneFiles, OneThatWasFailedOverStaysForItsRescue) {
  const Bytes content = some_bytes(1, 900'000);
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 1});
  put("/f", content);
  remove_first("ss1", kSegments);
  world_.run_for(10s);
  ASSERT_EQ(read("bob", "/f"), "old");
  world_.net().clear_link("ss1", "nm");
  expect_end("ss1", 2min);
  EXPECT_TRUE(read("bob", "/f") == content);
}

TEST_F(GoneFiles, ABackupIsNoLongerTakenForTheSecondCopy) {
  const std::string path = first_in("ss1_backup", kSegments);
  const Bytes copy = *disk("ss1_backup").peek(path);
  remove_first("ss1_backup", kSegments);
  disk("ss1_backup").put(path, copy);
  expect_end("ss1_backup", 2s);
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(5s);
  EXPECT_TRUE(refusal_of("REPLACE ss1").contains("damage"));
}

TEST_F(GoneFiles, TheOnlyCopyIsServedUntilThePartnerHasIt) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  put("/f", "only here");
  remove_first("ss1", kSegments);
  world_.run_for(2s);
  EXPECT_TRUE(refusal_of("APPEND /f more").contains("was removed or replaced"));
  EXPECT_EQ(read("bob", "/f"), "only here");
  EXPECT_FALSE(cluster_.server("ss1")->ready());
  cluster_.start("ss1_backup");
  expect_end("ss1", 30s);
  EXPECT_EQ(read("carol", "/f"), "only here");
}

TEST_F(GoneFiles, OfTwoHalvesOneStays) {
  for (const char* half : {"ss1", "ss1_backup"}) remove_first(half, kSegments);
  world_.run_for(1min);
  EXPECT_FALSE(cluster_.result("ss1") && cluster_.result("ss1_backup"));
  EXPECT_EQ(read("bob", "/f"), "old");
}

TEST_F(GoneFiles, ThePartnersDamageKeepsNobodyFromWriting) {
  const Bytes content = some_bytes(1, 300'000);
  put("/rotten", content);
  perform("WAIT");
  for (const char* half : {"ss1", "ss1_backup"}) {
    ASSERT_TRUE(cluster_.stop(half));
    world_.run_for(5s);
    const std::string path = first_in(half, kSegments);
    disk(half).flip_bit(path, disk(half).peek(path)->find(content.substr(1000, 32)));
    ASSERT_TRUE(disk(half).remove("/data/scrub"));
  }
  for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half);
  world_.run_for(30s);
  ASSERT_GT(cluster_.status()->pairs(0).members(1).scrub().damaged(), 0u);
  remove_first("ss1", kSegments);
  expect_end("ss1", 10s);
  put("/g", "new");
}

TEST_F(GoneFiles, HintsThatAreOpenAreHandedOffFirst) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  perform("SETDURABILITY / sync");
  world_.run_for(2s);
  put("/f", "precious");
  for (const auto& [name, inode] : disk("nm").find("/data/hints")->entries)
    remove_first("nm", "/data/hints/" + name);
  world_.run_for(2s);
  EXPECT_TRUE(refusal_of("APPEND /f more").contains("was removed or replaced"));
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(5s);
  cluster_.start("ss1_backup");
  expect_end("nm", 30s);
  cluster_.start("nm");
  world_.run_for(10s);
  EXPECT_EQ(read("bob", "/f"), "precious");
}

// ss1 alone has /big, in segments that it has not opened since its start.
class ClosedSegments : public GoneFiles {
 protected:
  void SetUp() override {
    GoneFiles::SetUp();
    world_.kill(*world_.find_process("ss1_backup"));
    restart();
    put("/big", content_);
    put("/later", some_bytes(2, 900'000));
    restart();
  }
  void restart() {
    ASSERT_TRUE(cluster_.stop("ss1"));
    world_.run_for(5s);
    cluster_.start("ss1", {"--segment-size", "131072"});
    world_.run_for(5s);
  }
  const Bytes content_ = some_bytes(1, 900'000);
};

TEST_F(ClosedSegments, AreCopiedFromADiskThatHasTurnedReadOnly) {
  for (const auto& [name, inode] : disk("ss1").find(kSegments)->entries) inode->read_only = true;
  EXPECT_TRUE(read("bob", "/big") == content_);
  cluster_.start("ss1_backup");
  world_.run_for(1min);
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(5s);
  EXPECT_TRUE(read("carol", "/big") == content_);
}

TEST_F(ClosedSegments, ThatAreMovedAwayMakeNoFileSeemDeleted) {
  ASSERT_TRUE(disk("ss1").rename(kSegments, "/data/elsewhere"));
  const std::string said = refusal_of("READ /big");
  EXPECT_FALSE(said.contains("NOT_FOUND")) << said;
  cluster_.start("ss1_backup");
  world_.run_for(2min);
  ASSERT_TRUE(disk("ss1").rename("/data/elsewhere", kSegments));
  expect_end("ss1", 2min);
  EXPECT_TRUE(read("carol", "/big") == content_);
}

// Whose, and which of them.
class GoneSegment : public GoneFiles, public testing::WithParamInterface<std::tuple<std::string, int>> {};

TEST_P(GoneSegment, IsFilledAgainOrPutBack) {
  const auto [half, which] = GetParam();
  const std::string first = std::to_string(cluster_.status()->pairs(0).epoch()) + ".1";
  const std::vector<std::string> small = {"--segment-size", "131072"};
  auto restart = [&] {
    ASSERT_TRUE(cluster_.stop(half));
    world_.run_for(5s);
    cluster_.start(half, small);
    world_.run_for(20s);
  };
  restart();
  perform("CREATEFOLDER /d");
  for (uint64_t n = 0; n < 60; ++n) put("/d/" + std::to_string(n), some_bytes(n, 100'000));
  put("/f", "new");
  perform("WAIT");
  restart();
  const auto& segments = disk(half).find(kSegments)->entries;
  ASSERT_GT(segments.size(), 40u);
  const std::string path = kSegments + "/" + std::next(segments.begin(), which)->first;
  const Bytes copy = *disk(half).peek(path);
  ASSERT_TRUE(disk(half).remove(path));
  expect_end(half, 10s);
  if (which == 0) {
    cluster_.start(half, small);
    world_.run_for(5s);
    const auto refused = cluster_.result(half);
    ASSERT_TRUE(refused && !*refused);
    EXPECT_TRUE(refused->error().message.contains("its first files are missing")) << refused->error().message;
    disk(half).put(path, copy);
  }
  cluster_.start(half, small);
  world_.run_for(90s);
  EXPECT_TRUE(perform("STATUS").contains("all data is on both")) << perform("STATUS");
  restart();
  EXPECT_TRUE(perform("STATUS").contains("all data is on both")) << perform("STATUS");
  world_.kill(*world_.find_process(half == "ss1" ? "ss1_backup" : "ss1"));
  world_.run_for(5s);
  EXPECT_EQ(read("bob", "/f"), "new");
  EXPECT_TRUE(perform("READ /f --version " + first).contains("old"));
  for (uint64_t n = 0; n < 60; ++n)
    EXPECT_TRUE(read("bob", "/d/" + std::to_string(n)) == some_bytes(n, 100'000)) << n;
}

INSTANTIATE_TEST_SUITE_P(Places, GoneSegment,
                         testing::Combine(testing::Values("ss1", "ss1_backup"), testing::Values(0, 35)));

TEST_F(GoneFiles, ANameNodeEndsWithItsLastNamesInTheCatalogue) {
  remove_first("nm", "/data/raft/log");
  // The storage servers know nothing of a group without members.
  int made = 0;
  while (true) {
    const CommandRun& run = cluster_.client("admin").begin("ADDGROUP g" + std::to_string(made));
    ASSERT_TRUE(world_.run_until([&] { return run.ended() || cluster_.result("nm"); }, 2s));
    if (!run.ended()) break;
    ASSERT_EQ(run.status(), 0) << run.output();
    ASSERT_LT(++made, 10'000);
  }
  expect_end("nm", 0s);
  cluster_.start("nm");
  world_.run_for(10s);
  EXPECT_TRUE(perform("GROUPS").contains("g" + std::to_string(made - 1)));
  EXPECT_EQ(read("bob", "/f"), "old");
}

}  // namespace
}  // namespace understudy::sim
