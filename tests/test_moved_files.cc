// What comes to a store with the move of a partition is its pair's by the name node's word, and only by that.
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
  Task<void> apply(wire::ApplyRequest request) { (void)co_await target_->apply(std::move(request)); }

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
