// What comes to a store with the move of a partition is its pair's by the name node's word, and only by that.
#include "tests/sim/statement_count.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

class MovedFilesTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(source_.open());
    ASSERT_TRUE(target_.open());
  }
  wire::ApplyRequest arrival(uint64_t file, uint64_t move) {
    source_.put(file, "content");
    wire::FetchRequest fetch;
    fetch.add_items()->set_file_id(file);
    wire::ApplyRequest request;
    request.set_arriving(move);
    *request.add_items()->mutable_version() = source_.await(source_->fetch(fetch))->files(0).versions(0);
    return request;
  }
  Status follow(uint64_t index, std::initializer_list<uint64_t> arriving,
                std::initializer_list<uint64_t> arrived) {
    wire::PartitionOrders orders;
    orders.set_index(index);
    for (uint64_t move : arriving) orders.add_arriving(move);
    for (uint64_t move : arrived) orders.add_arrived(move);
    return target_.await(target_->follow(orders));
  }
  Task<void> let_go(bool* ended) {
    wire::PartitionOrders orders;
    orders.set_index(20);
    orders.add_left()->set_let_go(10);
    *ended = (co_await target_->follow(orders)).has_value();
  }
  Task<void> apply(wire::ApplyRequest request) { (void)co_await target_->apply(std::move(request)); }

  const uint64_t counts_from_here_ = sim::statements_run();
  sim::SimWorld world_{5};
  StoreOnHost source_{world_, "ss1"};
  StoreOnHost target_{world_, "ss2"};
};

TEST_F(MovedFilesTest, TheEndOfOneMoveLeavesAloneWhatIsJustComingWithAnother) {
  ASSERT_TRUE(target_.await(target_->apply(arrival(1, 10))));
  target_.spawn(apply(arrival(2, 11)));
  ASSERT_TRUE(follow(20, {11}, {10}));
  EXPECT_FALSE(target_->is_arriving(FileId{1}));
  EXPECT_TRUE(target_->is_arriving(FileId{2}));
}

// Behind damage every state is appended once more.
TEST_F(MovedFilesTest, WhatWasSaidBeforeAMoveBeganDoesNotEndIt) {
  ASSERT_TRUE(target_.await(target_->apply(arrival(1, 10))));
  ASSERT_TRUE(follow(20, {}, {10}));
  ASSERT_TRUE(target_.await(target_->apply(arrival(2, 21))));
  IndexDb& index = target_.engine().index();
  const std::string key(IndexDb::kArriving);
  ASSERT_TRUE(index.apply({index.covered(), StateRow{key, index.state(key).value()}}));
  EXPECT_TRUE(target_->is_arriving(FileId{2}));
}

TEST_F(MovedFilesTest, WhatIsJustComingGoesWithAMoveThatIsGivenUp) {
  target_.spawn(apply(arrival(1, 10)));
  ASSERT_TRUE(follow(20, {}, {}));
  world_.run_for(std::chrono::seconds(1));
  EXPECT_EQ(target_.get(1), "NOT_FOUND");
}

TEST_F(MovedFilesTest, WhatIsJustComingFromTheOtherHalfIsLetGoOfToo) {
  target_.spawn(apply(arrival(1, 0)));
  wire::PartitionOrders orders;
  orders.add_left()->set_let_go(1);
  ASSERT_TRUE(target_.await(target_->follow(orders)));
  world_.run_for(std::chrono::seconds(1));
  EXPECT_EQ(target_.get(1), "NOT_FOUND");
}

TEST_F(MovedFilesTest, ASmallFileIsLetGoOfByFewStatements) {
  for (uint64_t file = 1; file <= 1000; ++file) target_.put(file, "content");
  const uint64_t before = sim::statements_run();
  bool ended = false;
  target_.spawn(let_go(&ended));
  ASSERT_TRUE(world_.run_until([&] { return ended; }, std::chrono::minutes(1)));
  EXPECT_LT(sim::statements_run() - before, 8500u);
  EXPECT_EQ(target_.get(1000), "NOT_FOUND");
}

TEST_F(MovedFilesTest, SmallFilesAreLetGoOfByFewSyncs) {
  for (uint64_t file = 1; file <= 1000; ++file) target_.put(file, "content");
  world_.run_for(std::chrono::seconds(10));
  const sim::DiskLatency slow{std::chrono::milliseconds(20), std::chrono::milliseconds(20)};
  target_.disk().set_latency({}, slow, {});
  const uint64_t before = target_.disk().calls(sim::DiskCall::kSync);
  bool ended = false;
  target_.spawn(let_go(&ended));
  ASSERT_TRUE(world_.run_until([&] { return ended; }, std::chrono::minutes(1)));
  EXPECT_LT(target_.disk().calls(sim::DiskCall::kSync) - before, 8U);
  EXPECT_EQ(target_.get(1000), "NOT_FOUND");
}

TEST_F(MovedFilesTest, CompactionWaitsWhileFilesLeave) {
  target_.options.segment_size = 1 << 20;
  target_.options.compress = false;
  ASSERT_TRUE(target_.rebuild());
  const uint64_t staying = uint64_t{1} << kPartitionShift;
  for (uint64_t file = 1; file <= 300; ++file) {
    target_.put(file, Bytes(12'000, 'a'));
    target_.put(staying + file, Bytes(3'000, 'b'));
  }
  const auto is_packed = [&] {
    return !target_.process().env().disk.info("/data/segments/" + segment_name(Lsn{}));
  };
  bool ended = false;
  target_.spawn(let_go(&ended));
  world_.run_for(std::chrono::seconds(50));
  ASSERT_TRUE(ended);
  EXPECT_FALSE(is_packed());
  world_.run_for(std::chrono::seconds(20));
  EXPECT_TRUE(is_packed());
}

TEST_F(MovedFilesTest, ALongPastIsLetGoOfInShortTurns) {
  for (int n = 0; n < 20'000; ++n) target_.put(1, "content");
  uint64_t before = sim::instructions_run(), all = 0, longest = 0;
  bool ended = false;
  target_.spawn(let_go(&ended));
  const auto has_ended = [&] {
    const uint64_t turn = sim::instructions_run() - before;
    before += turn;
    all += turn;
    longest = std::max(longest, turn);
    return ended;
  };
  ASSERT_TRUE(world_.run_until(has_ended, std::chrono::minutes(1)));
  EXPECT_LT(longest, all / 40);
  EXPECT_EQ(target_.get(1), "NOT_FOUND");
  const std::string left = target_.dump();
  ASSERT_TRUE(target_.rebuild());
  EXPECT_EQ(target_.dump(), left);
}

// The next move would find it there, and it would be dropped behind that one's switch.
TEST_F(MovedFilesTest, NothingComesLateWithAMoveThatIsOver) {
  ASSERT_TRUE(follow(20, {15}, {}));
  const auto late = arrival(1, 10);
  EXPECT_FALSE(target_.await(target_->apply(late)));
  auto again = late;
  again.set_arriving(15);
  ASSERT_TRUE(target_.await(target_->apply(again)));
  ASSERT_TRUE(follow(30, {}, {15}));
  EXPECT_EQ(target_.get(1), "content");
}

}  // namespace
}  // namespace understudy
