// Sync writes of several people beside a far other half: nobody waits for the trip of somebody else.
#include <gmock/gmock.h>

#include "ss/core/push_pace.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class PushPaceTest : public testing::Test {
 protected:
  void goes(Duration trip) {
    pace_.left(now_, 100);
    pace_.ended(now_ += trip, 100, trip);
  }
  // So many are under way, then.
  void leave(size_t pushes, uint64_t bytes = 100) {
    for (size_t i = 0; i < pushes; ++i) pace_.left(now_, bytes);
  }
  PushPace pace_;
  Instant now_{1h};
};

TEST_F(PushPaceTest, OneAtATimeUnlessTheQuickestTripIsLong) {
  leave(1);
  EXPECT_FALSE(pace_.next(1, 100)) << "none is known";
  goes(500us);
  goes(40ms);
  EXPECT_FALSE(pace_.next(1, 100)) << "that one stood in a queue";
  now_ += PushPace::kTripKnownFor;
  goes(40ms);
  EXPECT_TRUE(pace_.next(1, 100));
  goes(500us);
  EXPECT_FALSE(pace_.next(1, 100));
}

TEST_F(PushPaceTest, TheyAreSpreadOverATrip) {
  goes(40ms);
  leave(7);
  EXPECT_EQ(pace_.next(7, 100), now_ + 5ms);
  leave(1);
  EXPECT_FALSE(pace_.next(8, 100));
}

TEST_F(PushPaceTest, AShortTripHasFewerParts) {
  goes(3ms);
  leave(2);
  EXPECT_EQ(pace_.next(2, 100), now_ + 1ms);
  leave(1);
  EXPECT_FALSE(pace_.next(3, 100));
}

TEST_F(PushPaceTest, NoneGoesBesideOneWhoseBytesAreNotKnown) {
  goes(40ms);
  leave(1);
  EXPECT_FALSE(pace_.next(2, 100));
  leave(1);
  EXPECT_TRUE(pace_.next(2, 100));
}

TEST_F(PushPaceTest, TheirBytesCountUntilTheyEndInAnyWay) {
  goes(40ms);
  leave(2, PushPace::kBytesMax / 2 - 50);
  EXPECT_TRUE(pace_.next(2, 100));
  EXPECT_FALSE(pace_.next(2, 101));
  pace_.ended(now_, PushPace::kBytesMax / 2 - 50, std::nullopt);
  EXPECT_TRUE(pace_.next(1, PushPace::kBytesMax / 2));
}

// By replication path.
class FarWriters : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  static constexpr Duration kTrip = 80ms;
  struct Written {
    std::string path;
    Bytes content;
    Duration took{};
  };

  FarWriters() : SlowLines(GetParam()) {
    cluster_.ask_for_sync("alice");
    for (const char* host : {"nm", "ss1"})
      world_.net().set_link(host, "ss1_backup", {.latency_min = kTrip / 2, .latency_max = kTrip / 2});
    write(3, 1s);
    written_.clear();
  }
  Task<void> put(Written file) {
    const Instant began = world_.now();
    auto putting = cluster_.client("alice").session().put(file.path, file.content, {});
    const auto done = co_await putting;
    file.took = world_.now() - began;
    if (done) written_.push_back(std::move(file));
  }
  // Begins so many, none of which waits for another.
  void write(int files, Duration apart) {
    for (int i = 0; i < files; ++i, ++begun_) {
      cluster_.client("alice").spawn(put({fmt::format("/f{}", begun_), some_bytes(begun_, size_)}));
      world_.run_for(apart);
    }
  }
  Task<void> append(Written line) {
    const Instant began = world_.now();
    auto appending = cluster_.client("alice").session().append(line.path, line.content);
    const auto done = co_await appending;
    line.took = world_.now() - began;
    if (done) written_.push_back(std::move(line));
  }
  // To one file, which has so many bytes before.
  void append_lines(int lines, size_t bytes) {
    SimClient& alice = cluster_.client("alice");
    ASSERT_TRUE(alice.await(alice.session().put("/log", some_bytes(1, bytes), {}), 10s));
    for (int i = 0; i < lines; ++i) {
      alice.spawn(append({"/log", fmt::format("line {}\n", i)}));
      world_.run_for(kTrip / 20);
    }
  }
  void expect_appended_once() {
    SimClient& bob = cluster_.client("bob");
    const auto read = bob.await(bob.session().read("/log", {.length = 1 << 20}), 30s);
    ASSERT_TRUE(read && *read);
    const Bytes& log = (*read)->bytes;
    for (const Written& line : written_) {
      EXPECT_TRUE(log.contains(line.content)) << line.content;
      EXPECT_EQ(log.find(line.content), log.rfind(line.content)) << line.content;
    }
  }
  void expect_written() {
    SimClient& bob = cluster_.client("bob");
    for (const Written& file : written_) {
      const auto read = bob.await(bob.session().read(file.path, {.length = 2000}), 30s);
      ASSERT_TRUE(read && *read) << file.path;
      EXPECT_TRUE((*read)->bytes == file.content) << file.path;
    }
  }

  size_t size_ = 1000;  // Of a file.
  int begun_ = 0;
  std::vector<Written> written_;  // Acknowledged.
};

TEST_P(FarWriters, EachTakesOneTripInAPushThatTheyShare) {
  const uint64_t before = answers_[wire::APPLY];
  write(400, kTrip / 40);
  world_.run_for(1s);
  ASSERT_EQ(written_.size(), 400u);
  for (const Written& file : written_) EXPECT_LT(file.took, kTrip * 3 / 2) << file.path;
  EXPECT_LT(answers_[wire::APPLY] - before, 200u);
}

TEST_P(FarWriters, NothingTravelsAgainAsAJob) {
  const uint64_t before = world_.net().bytes_delivered();
  size_ = 20'000;
  write(50, kTrip / 2);
  world_.run_for(1s);
  const uint64_t lines = GetParam() == "relay" ? 3 : 2;  // From the client on.
  EXPECT_LT(world_.net().bytes_delivered() - before, 50 * size_ * (2 * lines + 1) / 2);
}

TEST_P(FarWriters, TheLastOneWaitsForNoAnswerEither) {
  write(2, kTrip / 40);
  world_.run_for(1s);
  ASSERT_EQ(written_.size(), 2u);
  EXPECT_LT(written_.back().took, kTrip * 3 / 2);
}

TEST_P(FarWriters, WhatWasAcknowledgedAmidThemOutlastsThePrimary) {
  write(100, kTrip / 40);
  cluster_.client("alice").break_off();  // No repeat makes good what was lost.
  world_.power_cut(world_.host("ss1"));
  world_.run_for(10s);
  EXPECT_GT(written_.size(), 40u);
  expect_written();
}

TEST_P(FarWriters, AllEndWhenTheOtherHalfLosesItsPowerAmidThem) {
  write(100, kTrip / 40);
  world_.power_cut(world_.host("ss1_backup"));
  write(100, kTrip / 40);
  world_.run_for(10s);
  EXPECT_EQ(written_.size(), 200u);
  world_.power_cut(world_.host("ss1"));
  world_.power_on(world_.host("ss1_backup"));
  cluster_.start("ss1_backup");
  world_.run_for(30s);
  expect_written();
}

TEST_P(FarWriters, ThoseOfOneFileTakeOneTripToo) {
  for (const size_t bytes : {1000, 300'000}) {
    written_.clear();
    append_lines(100, bytes);
    world_.run_for(1s);
    ASSERT_EQ(written_.size(), 100u);
    for (const Written& line : written_) EXPECT_LT(line.took, kTrip * 3 / 2) << bytes << ", " << line.content;
    expect_appended_once();
  }
}

TEST_P(FarWriters, WhatWasAcknowledgedOfOneFileOutlastsThePrimary) {
  append_lines(100, 300'000);
  cluster_.client("alice").break_off();
  world_.power_cut(world_.host("ss1"));
  world_.run_for(10s);
  EXPECT_GT(written_.size(), 60u);
  expect_appended_once();
}

TEST_P(FarWriters, ThoseOfOneFileEndWhenTheOtherHalfLosesItsPowerAmidThem) {
  append_lines(100, 300'000);
  world_.power_cut(world_.host("ss1_backup"));
  world_.run_for(20s);
  EXPECT_EQ(written_.size(), 100u);
  world_.power_cut(world_.host("ss1"));
  world_.power_on(world_.host("ss1_backup"));
  cluster_.start("ss1_backup");
  world_.run_for(30s);
  expect_appended_once();
}

INSTANTIATE_TEST_SUITE_P(By, FarWriters, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
