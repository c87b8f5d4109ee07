// A partition moves to a pair that is far, while its files are written: how long the writers wait at the
// switch. Times are the simulator's.
#include "common/base/chunk_cutter.h"
#include "common/env/env_util.h"
#include "common/wire/moves.pb.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class BusyMove : public SlowLines {
 protected:
  static constexpr Duration kTrip = 40ms;

  explicit BusyMove(const std::string& path = "relay") : SlowLines(path) {
    end(begin("CREATEFOLDER /t"));
    end(begin("SETPLACE /t ss1"));
    lead_to_second_pair(LinkOptions().bytes_per_second);
  }
  void lead_to_second_pair(uint64_t bytes_per_second) {
    const LinkOptions line{
        .latency_min = kTrip / 2, .latency_max = kTrip / 2, .bytes_per_second = bytes_per_second};
    for (const char* server : {"ss2", "ss2_backup"}) {
      set_lines_of(server, line);
      world_.net().set_link("nm", server, line);
    }
  }
  void put(Bytes content) {
    world_.host("alice").disk.put("/local", tree_["/f"] = std::move(content));
    world_.run_for(1s);
    end(begin("PUT /local /t/f"));
  }
  void append(const Bytes& more) {
    SimClient& alice = cluster_.client("alice");
    tree_["/f"] += more;
    ASSERT_TRUE(*alice.await(alice.session().append("/t/f", more), 10s));
  }
  void start_second_pair() {
    for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
    world_.run_for(10s);
  }
  // Whether it has ended. The first call begins it.
  bool has_moved() {
    SimClient& admin = cluster_.client("admin");
    wire::MovePartitionRequest request;
    request.set_path("/t/f");
    request.set_to("ss2");
    const auto type = static_cast<wire::MessageType>(wire::MOVE_PARTITION);
    const auto reply = admin.await(
        admin.session().ask<wire::MovePartitionReply>(type, request.SerializeAsString(), 10s), 60s);
    return reply && *reply && (*reply)->done();
  }
  void end_move() {
    for (const Instant end = world_.now() + 1min; !has_moved(); world_.run_for(100ms))
      ASSERT_LT(world_.now(), end);
  }
  Task<void> append_until_told(size_t size, Duration apart) {
    SimClient& alice = cluster_.client("alice");
    while (appending_) {
      const Instant began = world_.now();
      const Bytes more = some_bytes(tree_["/f"].size(), size);
      tree_["/f"] += more;
      EXPECT_TRUE(co_await alice.session().append("/t/f", more));
      longest_ = std::max(longest_, world_.now() - began);
      if (began + apart > world_.now()) co_await sleep_for(alice.env(), began + apart - world_.now());
    }
  }
  Duration longest_append_of_a_move(size_t size, Duration apart) {
    start_second_pair();
    cluster_.client("alice").spawn(append_until_told(size, apart));
    end_move();
    appending_ = false;
    end(begin("WAIT"));
    expect_whole_on_new_backup();
    return longest_;
  }
  void expect_whole_on_new_backup() {
    world_.kill(*world_.find_process("ss2"));
    world_.run_for(10s);
    get_tree();
  }

  bool appending_ = true;
  Duration longest_{};
};

// By replication path.
class BusyMoves : public BusyMove, public testing::WithParamInterface<std::string> {
 protected:
  BusyMoves() : BusyMove(GetParam()) {}
};

TEST_P(BusyMoves, TheLinesOfALogWaitForFewTrips) {
  put(some_bytes(1, 20 << 20));
  EXPECT_LT(longest_append_of_a_move(100, 2ms), 4 * kTrip);
}

TEST_F(BusyMove, SoDoSyncLines) {
  put(some_bytes(1, 20 << 20));
  end(begin("SETDURABILITY /t sync"));
  EXPECT_LT(longest_append_of_a_move(100, 2ms), 4 * kTrip);
}

TEST_P(BusyMoves, WhatGatheredDuringTheCopyGoesBeforeAnybodyWaits) {
  put(some_bytes(1, 10 << 20));
  lead_to_second_pair(2'000'000);
  EXPECT_LT(longest_append_of_a_move(4000, 25ms), 5 * kTrip);
}

TEST_P(BusyMoves, EndAlthoughTheFileIsWrittenAsFastAsItTravels) {
  put(some_bytes(1, 10 << 20));
  lead_to_second_pair(2'000'000);
  EXPECT_LT(longest_append_of_a_move(GetParam() == "relay" ? 10'000 : 16'000, 25ms), 3500ms);
}

TEST_P(BusyMoves, TrimmedVersionsGoManyAtOnce) {
  put(some_bytes(1, 20 << 20));
  for (int n = 0; n < 2000; ++n) append(fmt::format("line {}\n", n));
  start_second_pair();
  answers_.clear();
  end_move();
  EXPECT_LE(answers_[wire::FETCH], 5u) << "nor is a wrong guess made behind them";
}

// An unfinished upload has stored the chunk before, so it does not look new.
TEST_P(BusyMoves, AChunkThatWasNotEnclosedDoesNotMakeTheFileComeAgain) {
  put("x");
  const Bytes content = some_bytes(1, 12'000'000);
  SimClient& alice = cluster_.client("alice");
  begin("PUT - /t/f").type(content);
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::STAGE] > 8; }, 10s));
  alice.break_off();
  put(some_bytes(2, 20 << 20));
  start_second_pair();
  answers_.clear();
  ASSERT_FALSE(has_moved());
  ASSERT_TRUE(
      world_.run_until([&] { return answers_[wire::STORE_CHUNK] + answers_[wire::FETCH_LENT] > 4; }, 10s));
  ASSERT_TRUE(*alice.await(
      alice.session().put("/t/f", tree_["/f"] = content.substr(0, cut_chunk(content)), {}), 10s));
  for (int n = 0; n < 2; ++n) append("line\n");
  end_move();
  EXPECT_LT(answers_[wire::FETCH_CHUNK] + answers_[wire::FETCH_LENT], 200u);
  expect_whole_on_new_backup();
}

TEST_F(BusyMove, NobodyIsHeldUpWhileTheRestCannotArriveInTime) {
  put(some_bytes(1, 3 << 20));
  lead_to_second_pair(200'000);
  start_second_pair();
  cluster_.client("alice").spawn(append_until_told(20'000, 100ms));
  ASSERT_FALSE(has_moved());
  answers_.clear();
  world_.run_for(3min);
  EXPECT_GT(answers_[wire::STORE_CHUNK], 0u) << "the move is under way";
  appending_ = false;
  EXPECT_LT(longest_, 1s);
  end(begin("WAIT"));
}

INSTANTIATE_TEST_SUITE_P(By, BusyMoves, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
