// A log gives back what is dead also where that is no content: lists of chunks, and records that a later one
// has replaced.
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class DeadRecords : public testing::Test {
 protected:
  static constexpr uint64_t kSegmentSize = 256 << 10;

  void SetUp() override {
    ss_.options.segment_size = kSegmentSize;
    ASSERT_TRUE(ss_.open());
  }
  void retain_one_version() {
    ss_->set_retention({.versions = 1});
    ss_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  }
  void rename(uint64_t file) {
    wire::ApplyRequest request;
    request.set_epoch(ss_.epoch);
    wire::NameRecord* name = request.add_items()->mutable_name();
    name->set_object_id(file);
    name->set_kind(wire::KIND_FILE);
    name->set_meta_version(++meta_version_);
    name->set_name(std::string(200, 'n') + std::to_string(meta_version_));
    ASSERT_TRUE(ss_.await(ss_->apply(request)));
  }
  void scrub_once() {
    ss_.spawn(ss_->scrub({}));
    ASSERT_TRUE(world_.run_until([&] { return ss_->scrub_status().last_end_us() != 0; }, 1h));
  }
  // When the compactor has had its turn.
  wire::SpaceReport space() {
    world_.run_for(10s);
    return ss_->space();
  }

  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
  uint64_t meta_version_ = 10;
};

TEST_F(DeadRecords, TheListsOfAGrowingFileGoWithTheirVersions) {
  const Bytes content = some_bytes(1, 12 << 20);
  ASSERT_EQ(ss_.upload(1, content, /*append=*/false, /*by_content=*/true), "3.1");
  for (int n = 0; n < 2000; ++n) ss_.append(1, "x");
  const uint64_t beside_content = space().stored() - content.size();
  retain_one_version();
  world_.run_for(1min);
  EXPECT_LT(space().stored() - content.size(), beside_content / 3);
  EXPECT_TRUE(ss_.get(1) == content + Bytes(2000, 'x'));
}

TEST_F(DeadRecords, ReplacedNamesGoBehindTheScrubber) {
  ss_.put(1, "stays");
  for (int n = 0; n < 5000; ++n) rename(1);
  EXPECT_GT(space().stored(), 4 * kSegmentSize);
  scrub_once();
  EXPECT_LT(space().stored(), 2 * kSegmentSize);
  const std::string index = ss_.dump();
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_EQ(ss_.dump(), index);
  EXPECT_EQ(ss_.get(1), "stays");
}

// As in an index of a program that counted less.
TEST_F(DeadRecords, WhatRetentionTookIsCountedAgainButNotTwice) {
  for (uint64_t n = 1; n <= 400; ++n) ss_.put(n % 3 == 0 ? 1 : n, some_bytes(n, 10'000));
  retain_one_version();
  const uint64_t dead = space().reclaimable();
  ASSERT_GT(dead, 1'000'000u);
  ASSERT_TRUE(ss_.engine().index().clear_dead(kNoLsn, Lsn{8 * kSegmentSize}, dead));
  EXPECT_LT(space().reclaimable(), dead * 2 / 3);
  scrub_once();
  EXPECT_NEAR(space().reclaimable(), dead, dead / 10);
  EXPECT_EQ(space().compacted(), 0u);
}

TEST_F(DeadRecords, ASegmentThatIsPackedUnderTheScrubberIsNotCounted) {
  for (uint64_t n = 1; n <= 30; ++n) ss_.put(n <= 17 ? 1 : n, some_bytes(n, 10'000));
  ss_.spawn(ss_->scrub({.bytes_per_second = 4 << 10}));
  ASSERT_TRUE(world_.run_until([&] { return ss_->scrub_status().pass_bytes() > 0; }, 1min));
  retain_one_version();
  ASSERT_GT(space().compacted(), 0u);
  ASSERT_EQ(ss_->scrub_status().last_end_us(), 0);
  const auto is_counted = [&] {
    return ss_.engine().index().dead_bytes(kNoLsn, Lsn{kSegmentSize / 2}) != 0u;
  };
  EXPECT_FALSE(world_.run_until(is_counted, 2min));
  EXPECT_NE(ss_->scrub_status().last_end_us(), 0);
}

}  // namespace
}  // namespace understudy
