// What somebody waits for passes the copies that keep a line busy (docs/decisions/0037). Times are the
// simulator's, which gives each connection a line of its own.
#include <gtest/gtest.h>

#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

class BusyLines : public SlowLines {
 protected:
  explicit BusyLines(const std::string& path = "relay") : SlowLines(path) {
    for (const char* user : {"bob", "sync-bob", "sync-tree"}) end(begin_as(user, "WHOAMI"));
  }
  CommandRun& begin_as(const std::string& user, const std::string& line) {
    return cluster_.client(user).begin(line);
  }
  CommandRun& begin_put(const std::string& user, const std::string& path, size_t size) {
    world_.host(user).disk.put("/local", written_[path] = some_bytes(1000 + written_.size(), size));
    return begin_as(user, "PUT /local " + path);
  }
  void narrow(const std::string& server) {
    for (const char* other : {"nm", "ss1"}) {
      if (server != other) world_.net().set_link(other, server, {.bytes_per_second = 4'000'000});
    }
  }
  // It takes a narrow line 15 s.
  CommandRun& begin_tree(const std::string& user, size_t file_size) {
    for (size_t n = 0; n < 60'000'000 / file_size; ++n)
      world_.host(user).disk.put(fmt::format("/tree/f{}", n), some_bytes(n, file_size));
    world_.run_for(5s);
    CommandRun& run = begin_as(user, "PUT -r /tree /t");
    world_.run_for(4s);
    return run;
  }
  // The longest of some.
  Duration sync_writes(size_t size) {
    Duration longest{};
    for (int n = 0; n < 5; ++n) {
      longest = std::max(longest, end(begin_put("sync-bob", fmt::format("/s{}-{}", size, n), size)));
      world_.run_for(70ms);
    }
    return longest;
  }
  bool is_still_busy() {
    return cluster_.digest("ss1_backup")->files() + 3 < cluster_.digest("ss1")->files();
  }
  void expect_written_on_backup() {
    world_.power_cut(world_.host("ss1"));
    world_.run_for(10s);
    for (const auto& [path, content] : written_) {
      end(begin_as("bob", "GET " + path + " /back"));
      EXPECT_TRUE(world_.host("bob").disk.peek("/back") == content) << path;
    }
  }

  std::map<std::string, Bytes> written_;
};

// The replication path, and whose line is the narrow one.
class OneBusyLine : public BusyLines,
                    public testing::WithParamInterface<std::pair<const char*, const char*>> {
 protected:
  OneBusyLine() : BusyLines(GetParam().first) { narrow(GetParam().second); }
  void expect_to_pass_sync_tree(size_t file_size) {
    const CommandRun& tree = begin_tree("sync-tree", file_size);
    EXPECT_LT(sync_writes(1000), 40ms);
    EXPECT_LT(sync_writes(100'000), 120ms);
    EXPECT_FALSE(tree.ended());
    end(tree);
    expect_written_on_backup();
  }
};
INSTANTIATE_TEST_SUITE_P(Of, OneBusyLine,
                         testing::Values(std::pair("relay", "ss1"), std::pair("relay", "ss1_backup"),
                                         std::pair("direct", "ss1_backup")));

TEST_P(OneBusyLine, SyncWritesAndQuestionsPassTheJobs) {
  begin_tree("alice", 2'000'000);
  EXPECT_LT(sync_writes(1000), 40ms);
  EXPECT_LT(sync_writes(100'000), 120ms);
  for (const char* line : {"INFO /s1000-0", "LOCKS", "LOCKS /s1000-0", "VIEW -l"})
    EXPECT_LT(end(begin_as("sync-bob", line)), 40ms) << line;
  EXPECT_TRUE(is_still_busy());
  expect_written_on_backup();
}

TEST_P(OneBusyLine, SyncWritesPassASyncTreeOfSmallFiles) { expect_to_pass_sync_tree(20'000); }

TEST_P(OneBusyLine, SyncWritesPassASyncTreeOfDocuments) { expect_to_pass_sync_tree(200'000); }

TEST_F(BusyLines, SmallAsyncWritesAreOnBothHalvesAtOnce) {
  narrow("ss1_backup");
  begin_tree("alice", 2'000'000);
  for (int n = 0; n < 10; ++n) {
    end(begin_put("bob", fmt::format("/letter{}", n % 5), 10'000));
    world_.run_for(50ms);
  }
  EXPECT_TRUE(is_still_busy());
  expect_written_on_backup();
}

TEST_F(BusyLines, ASideCallEndsWhenItsServerFails) {
  narrow("ss1_backup");
  begin_tree("alice", 2'000'000);
  world_.power_cut(world_.host("ss1_backup"));
  EXPECT_LT(end(begin_put("sync-bob", "/letter", 1000)), 10s) << "the call itself has 30 s";
}

TEST_F(BusyLines, SideCallsGoOnAfterABrokenLine) {
  narrow("ss1_backup");
  begin_tree("alice", 2'000'000);
  world_.net().cut("nm", "ss1_backup");
  end(begin_put("sync-bob", "/letter", 1000));
  world_.run_for(4s);
  EXPECT_LT(sync_writes(1000), 40ms);
  EXPECT_TRUE(is_still_busy());
}

TEST_F(BusyLines, OnTheNarrowestLineAWaitHasNothingSentTwice) {
  make_tree(150, 60'000);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 40'000});
  end(begin("PUT -r /tree /t"));
  EXPECT_LT(end(begin("WAIT /t")), 265s) << "with a WAIT for everything it takes 252 s";
}

TEST_F(BusyLines, AWaitOutlastsABatchThatTakesLongerThanItsTimeout) {
  make_tree(8, 60'000);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 40'000});
  end(begin("PUT -r /tree /t"));
  EXPECT_GT(end(begin_as("hasty-bob", "WAIT")), 10s);
}

class BusyQueue : public BusyLines, public testing::WithParamInterface<const char*> {
 protected:
  BusyQueue() : BusyLines(GetParam()) { narrow("ss1_backup"); }
};
INSTANTIATE_TEST_SUITE_P(Path, BusyQueue, testing::Values("relay", "direct"));

TEST_P(BusyQueue, AWaitForAFileOrAFolderPassesIt) {
  begin_tree("alice", 1'000'000);
  end(begin_put("bob", "/letter", 100'000));
  EXPECT_LT(end(begin_as("bob", "WAIT /letter")), 3s) << "the tree takes 11 s more";
  end(begin_as("bob", "CREATEFOLDER /d"));
  for (const char* path : {"/d/a", "/d/b", "/d/c"}) end(begin_put("bob", path, 100'000));
  EXPECT_LT(end(begin_as("bob", "WAIT /d")), 3s);
  EXPECT_TRUE(is_still_busy());
  expect_written_on_backup();
}

TEST_P(BusyQueue, AWaitsChunksPassThoseOfWholeBatches) {
  for (const char* other : {"nm", "ss1"})
    world_.net().set_link(other, "ss1_backup", {.bytes_per_second = 1'000'000});
  begin_tree("alice", 200'000);
  for (const char* path : {"/a", "/b", "/c"}) {
    end(begin_put("bob", path, 100'000));
    EXPECT_LT(end(begin_as("bob", std::string("WAIT ") + path)), 3s) << "the batches under way take 8 s";
  }
}

TEST_P(BusyQueue, AWaitForLittlePassesOneForMuch) {
  begin_tree("alice", 500'000);
  const CommandRun& much = begin("WAIT /t");
  end(begin_put("bob", "/letter", 100'000));
  EXPECT_LT(end(begin_as("bob", "WAIT /letter")), 4s) << "the tree takes 11 s more";
  EXPECT_FALSE(much.ended());
  end(much);
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), cluster_.digest("ss1")->files());
}

// Both lack more than 16 MiB, and so share a batch.
TEST_P(BusyQueue, TheWaitThatLacksLessEndsFirst) {
  for (int n = 0; n < 100; ++n) {
    const std::string path = fmt::format("/{}/f{}", n < 80 ? "much" : "less", n);
    world_.host("alice").disk.put(path, some_bytes(n, 1'000'000));
  }
  for (const char* line : {"PUT -r /much /much", "PUT -r /less /less"}) end(begin(line));
  const CommandRun& much = begin("WAIT /much");
  EXPECT_LT(end(begin("WAIT /less")), 16s) << "all of it takes 25 s";
  EXPECT_FALSE(much.ended());
}

TEST_P(BusyQueue, AWaitForAVideoHoldsUpNoneForALetter) {
  begin_tree("alice", 1'000'000);
  end(begin_put("alice", "/video", 30'000'000));
  written_.clear();
  const CommandRun& video = begin("WAIT /video");
  world_.run_for(1s);
  end(begin_put("bob", "/letter", 100'000));
  EXPECT_LT(end(begin_as("bob", "WAIT /letter")), 4s);
  EXPECT_FALSE(video.ended());
}

}  // namespace
}  // namespace understudy::sim
