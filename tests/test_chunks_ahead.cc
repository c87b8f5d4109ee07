// The chunks of a long upload go to the other half while it lasts. That saves time, and changes nothing else.
#include <gtest/gtest.h>

#include "common/wire/trees.pb.h"
#include "ss/core/ahead_window.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

TEST(AheadWindowTest, GrowsWithQuickAnswersAndClosesAtOthers) {
  constexpr uint64_t kChunk = 1 << 20;
  AheadWindow window;
  Instant now{1h};
  auto round = [&](bool stored, Duration takes) {
    uint64_t sent = 0;
    while (window.begin(AheadWindow::kFirstChunk, kChunk, now)) ++sent;
    for (uint64_t i = 0; i < sent; ++i) window.ended(kChunk, stored, now, now + takes);
    now += takes;
    return sent;
  };
  EXPECT_FALSE(window.begin(AheadWindow::kFirstChunk - 1, kChunk, now));
  for (const uint64_t sent : {1, 2, 4, 8, 8}) EXPECT_EQ(round(true, 1ms), sent);
  for (const uint64_t sent : {8, 4, 2, 1, 1}) EXPECT_EQ(round(true, 1ms + AheadWindow::kQueued), sent);
  round(true, AheadWindow::kSlow);
  EXPECT_EQ(round(true, AheadWindow::kPause), 0u);
  EXPECT_EQ(round(false, 1ms), 1u);
  for (const uint64_t sent : {0, 0, 1}) EXPECT_EQ(round(true, 2 * AheadWindow::kPause), sent);
}

// By replication path.
class ChunksAhead : public testing::TestWithParam<std::string> {
 protected:
  ChunksAhead() {
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply&) { ++answers_[type]; });
    cluster_.start("nm", {"--replication-path", GetParam()});
    start("ss1");
    start("ss1_backup");
    world_.run_for(5s);
    world_.net().set_link("alice", "ss1", {.bytes_per_second = 20'000'000});
  }
  void start(const std::string& server) { cluster_.start(server, {"--segment-size", "2097152"}); }
  CommandRun& begin_put() {
    world_.host("alice").disk.put("/big", content_);
    return cluster_.client("alice").begin("PUT /big /big");
  }
  void end(const CommandRun& run) {
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 120s)) << run.line();
    EXPECT_EQ(run.status(), 0) << run.output();
  }
  void until_some_went_ahead() {
    ASSERT_TRUE(world_.run_until([&] { return answers_[wire::STORE_CHUNK] >= 20; }, 60s));
  }
  void expect_whole_on_backup() {
    end(cluster_.client("alice").begin("WAIT"));
    world_.kill(*world_.find_process("ss1"));
    end(cluster_.client("alice").begin("GET /big /back"));
    EXPECT_TRUE(world_.host("alice").disk.peek("/back") == content_);
  }
  void cut_power_amid_upload(const std::string& server) {
    const CommandRun& put = begin_put();
    until_some_went_ahead();
    ASSERT_FALSE(put.ended());
    world_.power_cut(world_.host(server));
    world_.power_on(world_.host(server));
    start(server);
    end(put);
    world_.run_for(20s);
    expect_whole_on_backup();
  }
  SimDisk& backup_disk() { return world_.host("ss1_backup").disk; }
  uint64_t log_bytes() {
    uint64_t bytes = 0;
    for (const auto& [name, inode] : backup_disk().find("/data/segments")->entries)
      bytes += inode->content.size();
    return bytes;
  }

  Bytes content_ = some_bytes(1, 16 << 20);
  std::map<uint16_t, uint64_t> answers_;  // Of storage servers.
  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_P(ChunksAhead, TheJobBringsOnlyTheRest) {
  end(begin_put());
  expect_whole_on_backup();
  EXPECT_LE(answers_[wire::FETCH_CHUNK], AheadWindow::kFirstChunk + 6) << "of " << answers_[wire::STAGE];
}

TEST_P(ChunksAhead, EqualOnesTravelOnce) {
  content_.assign(30 << 20, '\0');
  end(begin_put());
  EXPECT_LE(answers_[wire::STORE_CHUNK], 2u);
}

TEST_P(ChunksAhead, ThePowerGoesOutAtTheOtherHalf) { cut_power_amid_upload("ss1_backup"); }
TEST_P(ChunksAhead, ThePowerGoesOutAtThePrimary) { cut_power_amid_upload("ss1"); }

TEST_P(ChunksAhead, AfterAFailoverTheyAreNotSentAgain) {
  const CommandRun& put = begin_put();
  until_some_went_ahead();
  ASSERT_FALSE(put.ended());
  world_.kill(*world_.find_process("ss1"));
  end(put);
  EXPECT_GE(answers_[wire::STAGE_KNOWN], 20u);
  end(cluster_.client("alice").begin("GET /big /back"));
  EXPECT_TRUE(world_.host("alice").disk.peek("/back") == content_);
}

TEST_P(ChunksAhead, AnUploadThatWasKilledGoesOnWhenItIsRepeated) {
  SimClient killed(world_, "killed", cluster_.client("alice").session().options());
  world_.host("killed").disk.put("/big", content_);
  killed.begin("PUT /big /big");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::STAGE] >= 30; }, 60s));
  world_.kill(killed.process());
  world_.run_for(9min);
  const uint64_t arrived = answers_[wire::STAGE];
  end(begin_put());
  EXPECT_EQ(answers_[wire::STAGE_KNOWN], arrived);
  // What was held for the first one goes, and takes nothing of the file with it.
  world_.run_for(15min);
  expect_whole_on_backup();
}

TEST_P(ChunksAhead, NoUploadWaitsForThem) {
  const CommandRun& put = begin_put();
  until_some_went_ahead();
  ASSERT_FALSE(put.ended());
  world_.pause(*world_.find_process("ss1_backup"));
  EXPECT_TRUE(world_.run_until([&] { return put.ended(); }, 1s));
  end(put);
}

TEST_P(ChunksAhead, ThoseOfAnUploadThatWasGivenUpAreFreed) {
  const uint64_t before = log_bytes();
  begin_put();
  until_some_went_ahead();
  world_.kill(cluster_.client("alice").process());
  world_.run_for(1s);
  EXPECT_GT(log_bytes(), before + (5 << 20));
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), 0u);
  world_.run_for(12min);
  EXPECT_LT(log_bytes(), before + (3 << 20));
}

TEST_P(ChunksAhead, ADiskThatIsNearlyFullTakesNone) {
  backup_disk().leave_free(100 << 20);
  end(begin_put());
  expect_whole_on_backup();
  EXPECT_GE(answers_[wire::FETCH_CHUNK], answers_[wire::STAGE]);
}

INSTANTIATE_TEST_SUITE_P(Path, ChunksAhead, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
