// Sync durability at the acting primary, with a second holder that does as it is told:
// what is acknowledged, and read, and when.
#include "ss/links/sync_writes.h"

#include "ss/core/epoch_fence.h"
#include "ss/core/partition_fence.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class ToldHolders : public SecondHolders {
 public:
  explicit ToldHolders(Env& env) : allowed_changed(env.executor), env_(env) {}
  bool is_other_half() const override { return !trips.empty(); }
  Status possible() const override {
    if (refusal.empty()) return {};
    return fail(Code::kUnavailable, refusal);
  }
  Task<Result<Answer>> hold(Epoch epoch, Load load) override {
    const Trip trip = trips.empty() ? Trip() : trips[std::min<size_t>(calls, trips.size() - 1)];
    ++calls;
    if (is_full) co_return fail(Code::kNoSpace, "no room");
    if (trip.there > 0s) co_await sleep_for(env_, trip.there);
    while (!allowed && !std::exchange(allowed_once, false)) {
      auto changed = allowed_changed.wait();
      co_await changed;
    }
    Answer answer{.outcomes = {}, .holder = "ss1_backup", .other_half = true};
    for (const auto& version : load.versions) {
      wire::ApplyOutcome& outcome = answer.outcomes.emplace_back();
      Version& head = heads[version.file_id()];
      *outcome.mutable_head() = to_wire(head);
      if (from_wire(version.version()) <= head) {
        outcome.set_outcome(wire::ApplyOutcome::ALREADY);
      } else if (from_wire(version.parent()) != head) {
        outcome.set_outcome(wire::ApplyOutcome::NOT_ON_HEAD);
      } else {
        outcome.set_outcome(wire::ApplyOutcome::APPLIED);
        head = from_wire(version.version());
      }
    }
    if (trip.back > 0s) co_await sleep_for(env_, trip.back);
    if (trip.answer_is_lost) co_return fail(Code::kUnavailable, "no answer");
    co_return answer;
  }
  void allow(bool now) {
    allowed = now;
    allowed_changed.notify_all();
  }
  void allow_once() {
    allowed_once = true;
    allowed_changed.notify_all();
  }

  std::string refusal;
  bool is_full = false;
  bool allowed = true;
  bool allowed_once = false;  // The call that waits, or the next one.
  Notifier allowed_changed;
  std::map<uint64_t, Version> heads;  // What the second holder has.
  int calls = 0;
  struct Trip {
    Duration there{};
    Duration back{};
    bool answer_is_lost = false;
  };
  std::vector<Trip> trips;  // Of each call to a half that is far; the last is that of all further ones.

 private:
  Env& env_;
};

class SyncWritesTest : public testing::Test {
 protected:
  void SetUp() override { start(); }
  void start() {
    writes_.reset();
    ASSERT_TRUE(ss_.reopen());
    fence_ = EpochFence(kNoEpoch, kNoEpoch);
    serve(3);
  }
  void serve(uint64_t epoch) {
    Env& env = world_.find_process("store")->env();
    if (!holders_) holders_ = std::make_unique<ToldHolders>(env);
    ss_.epoch = epoch;
    ASSERT_TRUE(fence_.begin_serve(Epoch{epoch}));
    if (!writes_) {
      writes_ = std::make_unique<SyncWrites>(env, &ss_.engine(), &fence_, holders_.get());
      ss_.spawn(writes_->run());
    }
    ASSERT_TRUE(writes_->resume({}));
    ASSERT_TRUE(fence_.start_serving(Epoch{epoch}));
    fence_.grant(Epoch{epoch}, env.clock.now() + 1h);
    writes_->wake();
  }
  // Acts in epoch 4 then; the second holder has what it had, and does not answer.
  void restart() {
    auto heads = holders_->heads;
    ss_.kill();
    writes_.reset();
    holders_.reset();
    ASSERT_TRUE(ss_.open());
    fence_ = EpochFence(kNoEpoch, kNoEpoch);
    holders_ = std::make_unique<ToldHolders>(world_.find_process("store")->env());
    holders_->heads = heads;
    holders_->allow(false);
    serve(4);
  }
  void TearDown() override {
    ss_.kill();
    writes_.reset();
  }

  Task<Result<VersionInfo>> carried(uint64_t file, Bytes content, bool sync, uint64_t request = 0) {
    Change change = ss_.change(file, request);
    change.sync = sync;
    Epoch epoch = change.epoch;
    return writes_->carry(FileId{file}, epoch, sync, /*of_many=*/false, ss_->put(std::move(change), std::move(content)));
  }
  // "3.1 on ss1_backup", or the error's code.
  std::string put(uint64_t file, Bytes content, bool sync, uint64_t request = 0) {
    return told(ss_.await(carried(file, std::move(content), sync, request)));
  }
  static std::string told(const Result<VersionInfo>& done) {
    if (!done) return std::string(code_name(done.error().code));
    return done->version.to_string() + (done->second_holder.empty() ? "" : " on " + done->second_holder);
  }
  struct Waiting {
    std::optional<std::string> answer;
  };
  std::shared_ptr<Waiting> begin(uint64_t file, Bytes content, bool sync) {
    auto waiting = std::make_shared<Waiting>();
    ss_.spawn(wait_for(waiting, carried(file, std::move(content), sync)));
    world_.run_for(100ms);
    return waiting;
  }
  static Task<void> wait_for(std::shared_ptr<Waiting> waiting, Task<Result<VersionInfo>> task) {
    auto done = co_await task;
    waiting->answer = told(done);
  }
  std::string readable(uint64_t file) {
    auto version = writes_->readable(FileId{file});
    return version ? version->to_string() : "newest";
  }

  sim::SimWorld world_{7};
  StoreOnHost ss_{world_, "ss1"};
  EpochFence fence_{kNoEpoch, kNoEpoch};
  std::unique_ptr<ToldHolders> holders_;
  std::unique_ptr<SyncWrites> writes_;
};

TEST_F(SyncWritesTest, WhatHintsRefuseIsTriedSeldomUntilSomebodyWaitsForIt) {
  holders_->is_full = true;
  EXPECT_EQ(put(1, "one", true), "UNAVAILABLE");
  world_.run_for(5min);
  const int before = holders_->calls;
  world_.run_for(3min);
  EXPECT_EQ(holders_->calls - before, 3);
  ASSERT_TRUE(world_.run_until([&] { return holders_->calls == before + 4; }, 2min));
  holders_->is_full = false;
  EXPECT_EQ(begin(1, "two", true)->answer, "3.2 on ss1_backup");
}

TEST_F(SyncWritesTest, IsAcknowledgedAndReadOnceASecondHolderHasIt) {
  EXPECT_EQ(put(1, "one", true), "3.1 on ss1_backup");
  EXPECT_EQ(readable(1), "newest");
  holders_->allow(false);
  auto two = begin(1, "two", true);
  EXPECT_FALSE(two->answer);
  EXPECT_EQ(ss_.get(1), "two");  // It is durable here,
  EXPECT_EQ(readable(1), "3.1");  // and not to be read.
  // What goes onto it waits with it, whoever asked for what.
  auto three = begin(1, "three", false);
  EXPECT_FALSE(three->answer);
  // Other files do not.
  EXPECT_EQ(put(2, "async", false), "3.1");
  holders_->allow(true);
  world_.run_for(1s);
  EXPECT_EQ(two->answer, "3.2 on ss1_backup");
  EXPECT_EQ(three->answer, "3.3 on ss1_backup");
  EXPECT_EQ(readable(1), "newest");
  EXPECT_EQ(writes_->waiting(), 0u);
  EXPECT_EQ(writes_->held(FileId{1}, {Epoch{3}, 3}), SyncWrites::Held::kByOtherHalf);
  EXPECT_EQ(writes_->held(FileId{2}, {Epoch{3}, 1}), SyncWrites::Held::kNo);
}

TEST_F(SyncWritesTest, WhatTheHolderLacksBeforeGoesFirst) {
  put(1, "one", false);
  put(1, "two", false);
  EXPECT_EQ(put(1, "three", true), "3.3 on ss1_backup");
  EXPECT_EQ(holders_->heads[1], (Version{Epoch{3}, 3}));
}

TEST_F(SyncWritesTest, IsRefusedBeforeItBeginsWhereNobodyCanHoldIt) {
  holders_->refusal = "nobody is there";
  EXPECT_EQ(put(1, "one", true), "STALE_EPOCH");
  EXPECT_EQ(ss_.get(1), "NOT_FOUND");
  EXPECT_EQ(put(1, "one", false), "3.1");
}

TEST_F(SyncWritesTest, ARepeatIsAnsweredOnlyWithASecondHolder) {
  EXPECT_EQ(put(1, "one", true, 5), "3.1 on ss1_backup");
  holders_->heads.clear();  // It lost its disk.
  EXPECT_EQ(put(1, "one", true, 5), "3.1 on ss1_backup");
  EXPECT_EQ(holders_->heads[1], (Version{Epoch{3}, 1}));
}

TEST_F(SyncWritesTest, AfterARestartNothingIsReadThatOneMachineHolds) {
  put(1, "one", true);
  holders_->allow(false);
  auto two = begin(1, "two", true);
  restart();
  EXPECT_EQ(ss_.get(1), "two");
  EXPECT_NE(readable(1), "newest");
  holders_->allow(true);
  world_.run_for(1s);
  EXPECT_EQ(readable(1), "newest");
  EXPECT_EQ(holders_->heads[1], (Version{Epoch{3}, 2}));
}

TEST_F(SyncWritesTest, WhatWasConfirmedIsNotAskedAgainAfterARestart) {
  world_.run_for(2s);
  for (int i = 0; i < 3; ++i) put(1, "a burst, and then nothing", true);
  world_.run_for(2s);
  restart();
  EXPECT_EQ(writes_->waiting(), 0u);
}

TEST_F(SyncWritesTest, AFileThatIsWrittenAllTheTimeSettlesToo) {
  holders_->allow(false);
  begin(1, "first", true);
  for (int i = 0; i < 5; ++i) {
    begin(1, "before the one before is confirmed", true);
    holders_->allow_once();
    world_.run_for(1s);
  }
  restart();
  EXPECT_EQ(readable(1), holders_->heads[1].to_string());
}

// As an older program left it, which kept too little of what is settled.
TEST_F(SyncWritesTest, WhatRetentionTookWasSettled) {
  ss_->set_retention({.versions = 2});
  ss_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  for (int i = 0; i < 9; ++i) put(1, "gone", true);
  world_.run_for(40min);
  for (int i = 0; i < 9; ++i) put(1, "only the record is left", true);
  world_.run_for(20s);
  EXPECT_FALSE(ss_->info(FileId{1}, {Epoch{3}, 4}));
  ASSERT_TRUE(ss_.await(ss_->set_sync_settled(kNoLsn)));
  restart();
  EXPECT_EQ(readable(1), "3.16");
  holders_->allow(true);
  world_.run_for(1s);
  EXPECT_EQ(readable(1), "newest");
}

// Each write begins 100 ms after the one before.
class FollowingPushesTest : public SyncWritesTest {
 protected:
  static constexpr ToldHolders::Trip kUsual{200ms, 200ms};
  // Of the calls behind that for version 3.1.
  void go_on_with(std::vector<ToldHolders::Trip> trips) {
    trips.insert(trips.begin(), kUsual);
    trips.push_back(kUsual);
    holders_->trips = std::move(trips);
    ASSERT_EQ(put(1, "one", true), "3.1 on ss1_backup");
  }
  std::shared_ptr<Waiting> begin_checkpoint() {
    Change change = ss_.change(1, 0);
    change.sync = true;
    change.tag = "kept";
    auto waiting = std::make_shared<Waiting>();
    ss_.spawn(wait_for(waiting, writes_->carry(FileId{1}, Epoch{3}, true, /*of_many=*/false, ss_->checkpoint(std::move(change)))));
    world_.run_for(100ms);
    return waiting;
  }
};

TEST_F(FollowingPushesTest, ACheckpointThatIsConfirmedFirstHidesNoContent) {
  go_on_with({{.there = 10ms, .back = 1s}, {.there = 10ms, .back = 200ms}});
  auto two = begin(1, "two", true);
  auto checkpoint = begin_checkpoint();
  auto three = begin(1, "three", true);
  ASSERT_TRUE(world_.run_until([&] { return two->answer.has_value(); }, 5s));
  EXPECT_EQ(readable(1), "3.2");
  world_.run_for(5s);
  EXPECT_TRUE(checkpoint->answer);
  EXPECT_EQ(three->answer, "3.4 on ss1_backup");
}

TEST_F(FollowingPushesTest, WritersWhoNeverPauseGoOnAfterOneWasOvertakenOrLost) {
  go_on_with({{.there = 350ms}, kUsual, kUsual, kUsual, kUsual, {200ms, 200ms, /*answer_is_lost=*/true}});
  std::vector<std::shared_ptr<Waiting>> writes;
  for (int i = 0; i < 40; ++i) writes.push_back(begin(1, std::to_string(i), true));
  EXPECT_EQ(writes[34]->answer, "3.36 on ss1_backup");
  world_.run_for(1s);
  EXPECT_EQ(holders_->heads[1], (Version{Epoch{3}, 41}));
  EXPECT_EQ(writes_->waiting(), 0u);
}

TEST_F(FollowingPushesTest, ThoseOfAnEpochThatIsOverCountInNoOther) {
  go_on_with({{.there = 10ms, .back = 1s}, {.there = 10ms, .back = 1s}});
  begin(1, "two", true);
  begin(1, "three", true);
  ASSERT_EQ(holders_->calls, 3);
  serve(4);
  auto four = begin(1, "four", true);
  world_.run_for(3s);
  EXPECT_EQ(four->answer, "4.1 on ss1_backup");
  EXPECT_EQ(writes_->waiting(), 0u);
}

Task<Result<VersionInfo>> put_after(StoreOnHost* ss, Duration pause, Change change) {
  co_await sleep_for(ss->process().env(), pause);
  if (number(change.epoch) != ss->epoch) co_return fail(Code::kStaleEpoch, "it is over");
  co_return co_await (*ss)->put(std::move(change), "late");
}

TEST_F(SyncWritesTest, AChangeOfAnEpochThatIsOverEndsNoOther) {
  put(1, "one", true);
  const auto begin_after = [this](Duration pause) {
    Change change = ss_.change(1);
    change.sync = true;
    auto waiting = std::make_shared<Waiting>();
    ss_.spawn(wait_for(waiting, writes_->carry(FileId{1}, change.epoch, /*sync=*/true, /*of_many=*/false, put_after(&ss_, pause, change))));
    world_.run_for(100ms);
    return waiting;
  };
  const auto old = begin_after(1s);
  serve(4);
  const auto next = begin_after(2s);
  ASSERT_TRUE(world_.run_until([&] { return next->answer.has_value(); }, 1min));
  EXPECT_EQ(old->answer, "STALE_EPOCH");
  EXPECT_EQ(next->answer, "4.1 on ss1_backup");
}

TEST_F(SyncWritesTest, AnEpochThatEndsLeavesTheOutcomeUnknown) {
  put(1, "one", true);
  holders_->allow(false);
  auto two = begin(1, "two", true);
  ASSERT_TRUE(fence_.supersede(Epoch{9}));
  writes_->epoch_ended();
  world_.run_for(100ms);
  EXPECT_EQ(two->answer, "UNAVAILABLE");
  EXPECT_EQ(writes_->waiting(), 0u);
}

}  // namespace
}  // namespace understudy
