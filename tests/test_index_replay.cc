// An index that is made from the log, at a start or for --check: in what room, and that it knows of no more
// than is left.
#include <string>
#include <tuple>

#include "ss/store/check.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class IndexReplayTest : public testing::Test {
 protected:
  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

// Whether the segment of its first record stays, whether that of its second does, and whether the TRIM
// behind the second is damaged.
class CameAgain : public IndexReplayTest, public testing::WithParamInterface<std::tuple<bool, bool, bool>> {
 protected:
  void retain(Retention retention) {
    constexpr Lsn kAll{UINT64_MAX};
    ss_->set_retention(retention);
    ss_->set_trim_limits({.all = kAll}, kAll);
  }
  void fill_segment(bool stays) {
    for (int i = 0; i < 6; ++i) ss_.put(stays ? ++filler_ : 2, some_bytes(++seed_, 50'000));
  }
  void damage_and_mend(const Bytes& record) {
    int found = 0;
    const auto names = ss_.process().env().disk.list("/data/segments").value();
    for (const std::string& name : names) {
      const std::string path = "/data/segments/" + name;
      const size_t at = ss_.disk().peek(path)->find(record);
      found += at != Bytes::npos && ss_.disk().flip_bit(path, at);
    }
    ASSERT_EQ(found, 1);
    ss_.spawn(ss_->scrub({.bytes_per_second = 64 << 20}));
    world_.run_until([&] { return ss_->scrub_status().last_end_us() != 0; }, 1h);
    ASSERT_EQ(ss_->scrub_status().damaged(), 0u);
  }
  uint64_t filler_ = 100, seed_ = 100;
};
INSTANTIATE_TEST_SUITE_P(Segments, CameAgain,
                         testing::Combine(testing::Bool(), testing::Bool(), testing::Bool()));

TEST_P(CameAgain, AVersionThatWasSetAsideLeavesNothingOnceRetentionHasTakenIt) {
  const auto [first_stays, second_stays, is_damaged] = GetParam();
  ss_.options.segment_size = 256 << 10;
  ASSERT_TRUE(ss_.open());
  retain({.versions = 1000});
  ASSERT_EQ(ss_.put(1, "common"), "3.1");
  fill_segment(true);
  fill_segment(first_stays);
  ASSERT_EQ(ss_.upload(1, some_bytes(1, 70'000)), "3.2");
  fill_segment(first_stays);
  const Version common{Epoch{3}, 1};
  wire::FetchRequest fetch;
  fetch.add_items()->set_file_id(1);
  *fetch.mutable_items(0)->mutable_from() = to_wire(common);
  wire::ApplyRequest again;
  again.set_epoch(3);
  again.set_of_line(true);
  *again.add_items()->mutable_version() = ss_.await(ss_->fetch(fetch)).value().files(0).versions(0);
  wire::TrimRecord trim;
  trim.set_file_id(1);
  *trim.add_versions()->mutable_version() = to_wire(Version{Epoch{3}, 2});
  trim.mutable_versions(0)->set_lsn(
      number(ss_.engine().index().version(FileId{1}, {Epoch{3}, 2}).value()->lsn));
  trim.mutable_versions(0)->set_gone(true);
  wire::SetAsideRequest aside;
  aside.add_items()->set_file_id(1);
  *aside.mutable_items(0)->mutable_keep() = to_wire(common);
  ASSERT_TRUE(ss_.await(ss_->set_aside(aside)));
  fill_segment(second_stays);
  ASSERT_EQ(ss_.await(ss_->apply(again)).value().outcomes(0).outcome(), wire::ApplyOutcome::APPLIED);
  fill_segment(second_stays);
  if (is_damaged) damage_and_mend(trim.SerializeAsString());
  fill_segment(false);
  for (int i = 0; i < 5; ++i) ss_.put(1, "later");
  retain({.versions = 1});
  world_.run_for(2h);
  // Once more: a record of retention goes when what it took has gone.
  for (int i = 0; i < 4; ++i) fill_segment(false);
  world_.run_for(2h);

  ASSERT_TRUE(ss_.await(ss_->close()));
  ss_.kill();
  sim::SimProcess& checker = world_.start(ss_.host(), "check");
  std::string said;
  EXPECT_TRUE(world_.await(
      checker, check_store(checker.env(), "/data", [&](const std::string& line) { said += line + "\n"; })));
  EXPECT_EQ(said, "");
  world_.kill(checker);
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_EQ(ss_->divergent_count(), 0u);
  EXPECT_EQ(ss_->info(FileId{1}, {}).value().versions, 2u) << "the newest, and the one before it";
}

TEST_F(IndexReplayTest, AnIndexIsCheckedAndMadeAnewInTwiceItsOwnRoom) {
  ASSERT_TRUE(ss_.open());
  for (uint64_t n = 1; n <= 48'000; ++n) ASSERT_EQ(ss_.put(number(make_file_id(n)), "x", n), "3.1");
  const std::string before = ss_.dump();
  ASSERT_TRUE(ss_.await(ss_->close()));
  ss_.kill();
  ASSERT_TRUE(ss_.disk().remove("/data/index.db-wal"));
  ss_.disk().leave_free(2 * ss_.disk().peek("/data/index.db")->size());

  sim::SimProcess& checker = world_.start(ss_.host(), "check");
  const auto checked = world_.await(checker, check_store(checker.env(), "/data", [](const std::string&) {}));
  ASSERT_TRUE(checked);
  EXPECT_TRUE(checked->index_checked);
  EXPECT_EQ(checked->damages, 0u);
  world_.kill(checker);

  ASSERT_TRUE(ss_.rebuild());
  EXPECT_TRUE(ss_.dump() == before);
  EXPECT_LT(ss_.disk().peek("/data/index.db-wal")->size(), ss_.disk().peek("/data/index.db")->size());
}

}  // namespace
}  // namespace understudy
