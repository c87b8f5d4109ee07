// What an upload without a commit has put on the disk keeps no other write out for long.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class AbandonedUploads : public OnePair {
 protected:
  AbandonedUploads() {
    start({"--segment-size", "2097152"});
    disk().leave_free(32 << 20);  // Content is refused from 16 MiB down.
  }
  SimDisk& disk() { return world_.host("ss1").disk; }
  uint64_t log_bytes() {
    uint64_t bytes = 0;
    for (const auto& [name, inode] : disk().find("/data/segments")->entries) bytes += inode->content.size();
    return bytes;
  }
  std::string put_file(const std::string& path, size_t size_bytes) {
    world_.host("alice").disk.put(path, some_bytes(size_bytes, size_bytes));
    CommandRun& run = cluster_.client("alice").begin("PUT " + path + " " + path);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 2min));
    return run.output();
  }
  CommandRun& begin_pipe() {
    CommandRun& run = cluster_.client("bob").begin("PUT - /piped");
    run.type(some_bytes(1, 12 << 20));
    world_.run_for(5s);
    return run;
  }
};

TEST_F(AbandonedUploads, OneThatDoesNotFitGivesItsSpaceBackAtOnce) {
  put("/old", "short");
  for (const std::string path : {"/new", "/old"}) {
    const uint64_t before = log_bytes();
    ASSERT_TRUE(put_file(path, 40 << 20).starts_with("error: NO_SPACE")) << path;
    world_.run_for(15s);
    EXPECT_LT(log_bytes(), before + (5 << 20)) << path;
  }
  EXPECT_EQ(read("alice", "/old"), "short");
  EXPECT_TRUE(put_file("/fits", 6 << 20).starts_with("put /fits"));
}

TEST_F(AbandonedUploads, SoDoesOneWhoseNameWasTakenBack) {
  const uint64_t before = log_bytes();
  begin_pipe();
  EXPECT_GT(log_bytes(), before + (7 << 20));
  SimClient& bob = cluster_.client("bob");
  bob.spawn(bob.session().remove_unwritten_names());
  world_.run_for(15s);
  EXPECT_LT(log_bytes(), before + (5 << 20));
}

TEST_F(AbandonedUploads, AndOneOfBeforeAStartOnceTheDiskRunsFull) {
  disk().set_quota({});
  const uint64_t before = log_bytes();
  begin_pipe();
  world_.kill(cluster_.client("bob").process());
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1", {"--segment-size", "2097152"});
  world_.run_for(1min);
  EXPECT_GT(log_bytes(), before + (7 << 20));
  disk().leave_free(15 << 20);
  EXPECT_TRUE(world_.run_until([&] { return log_bytes() < before + (5 << 20); }, 15s));
}

TEST_F(AbandonedUploads, OrAfterTenMinutesThoughTheOtherHalfIsAway) {
  disk().set_quota({});
  world_.kill(*world_.find_process("ss1_backup"));
  const uint64_t before = log_bytes();
  begin_pipe();
  world_.kill(cluster_.client("bob").process());
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1", {"--segment-size", "2097152"});
  const auto is_gone = [&] { return log_bytes() < before + (5 << 20); };
  EXPECT_FALSE(world_.run_until(is_gone, 9min));
  EXPECT_TRUE(world_.run_until(is_gone, 2min));
}

TEST_F(AbandonedUploads, AndOneWhoseFileWasDeleted) {
  put("/piped", "short");
  const uint64_t before = log_bytes();
  begin_pipe();
  world_.kill(cluster_.client("bob").process());
  perform("DELETE /piped");
  world_.run_for(15s);
  EXPECT_LT(log_bytes(), before + (5 << 20));
}

TEST_F(AbandonedUploads, ThatOfAKilledClientStaysUntilAnotherNeedsTheRoom) {
  begin_pipe();
  world_.kill(cluster_.client("bob").process());
  const uint64_t with_it = log_bytes();
  disk().leave_free(22 << 20);
  world_.run_for(3min);
  EXPECT_GE(log_bytes(), with_it);
  world_.net().set_link("alice", "ss1", {.bytes_per_second = 500'000});
  EXPECT_TRUE(put_file("/fits", 9 << 20).starts_with("put /fits"));
}

TEST_F(AbandonedUploads, APipeThatPausesKeepsItsChunksWhileTheDiskIsFull) {
  CommandRun& run = begin_pipe();
  disk().leave_free(15 << 20);
  world_.run_for(5min);
  EXPECT_GT(log_bytes(), 7u << 20);
  disk().leave_free(100 << 20);
  world_.run_for(5s);
  run.end_input();
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 1min));
  EXPECT_EQ(run.status(), 0) << run.output();
}

}  // namespace
}  // namespace understudy::sim
