// The pass through the files with a past costs what has changed or come of age, and misses nothing by that.
#include <random>

#include "ss/core/past_spans.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class Spans : public testing::Test {
 protected:
  static FileId id(int64_t file) { return FileId{static_cast<uint64_t>(file)}; }
  void add(int64_t file) {
    files_.insert(file);
    spans_.make_due(id(file));
  }
  // Each file holds one byte.
  uint64_t pass(const std::function<void()>& meanwhile = [] {}) {
    looked_at_ = 0;
    while (const auto after = spans_.next_due(0)) {
      std::vector<FileId> next;
      auto file = files_.upper_bound(static_cast<int64_t>(number(*after)));
      for (; file != files_.end() && next.size() < PastSpans::kFilesMax; ++file) next.push_back(id(*file));
      const size_t taken = spans_.take(next).size();
      meanwhile();
      looked_at_ += taken;
      spans_.looked_at({.bytes = {.past = taken}});
    }
    return spans_.end_pass().bytes.past;
  }

  std::set<int64_t> files_;
  PastSpans spans_;
  size_t looked_at_ = 0;
};

TEST_F(Spans, EachFileCountsOnceWhileTheySplitAndJoin) {
  std::mt19937_64 random(1);
  for (int round = 0; round < 200; ++round) {
    for (uint64_t n = random() % 300; n > 0; --n) {
      const auto file = static_cast<int64_t>(random());
      if (round < 100) {
        add(file);
      } else if (const auto next = files_.lower_bound(file); next != files_.end()) {
        spans_.make_due(id(files_.extract(next).value()));
      }
    }
    ASSERT_EQ(pass(), files_.size());
    ASSERT_LE(spans_.size(), 2 * files_.size() / PastSpans::kFilesMax + 1);
  }
}

TEST_F(Spans, AChangeDuringTheLookIsSeenByTheNextPass) {
  add(1);
  EXPECT_EQ(pass([&] { add(2); }), 1);
  EXPECT_EQ(pass(), 2);
  EXPECT_EQ(pass(), 2);
  EXPECT_EQ(looked_at_, 0);
}

class RestingStore : public testing::Test {
 protected:
  static constexpr Duration kPass = 11min;
  static constexpr Lsn kAll{UINT64_MAX};

  void SetUp() override { start(); }
  void start() {
    ASSERT_TRUE(ss_.reopen());
    ss_->set_retention({});
    ss_->set_trim_limits({.all = kAll}, kAll);
  }
  void write_twice(uint64_t file) {
    ss_.put(file, "old");
    ss_.put(file, "new");
  }
  uint64_t lookups_of_a_pass() {
    const uint64_t before = ss_.engine().index().lookups();
    world_.run_for(kPass);
    return ss_.engine().index().lookups() - before;
  }
  bool has_old() { return !ss_.engine().index().version(FileId{1}, {Epoch{3}, 1}).value()->trimmed; }
  bool old_goes_within(Duration time) {
    return world_.run_until([&] { return !has_old(); }, time);
  }
  uint64_t records() { return ss_.engine().index().totals().versions; }

  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

TEST_F(RestingStore, LooksOnlyNearWhatHasChanged) {
  for (uint64_t file = 2; file <= 4000; file += 2) write_twice(file);
  EXPECT_GE(lookups_of_a_pass(), 1900);
  const uint64_t past = ss_->space().past();
  for (uint64_t file = 1; file < 4000; file += 100) ss_.put(file, "has no past");
  ss_->set_retention({});  // As with each registration.
  EXPECT_EQ(lookups_of_a_pass(), 0);
  ss_.put(1000, "3rd");
  EXPECT_LE(lookups_of_a_pass(), PastSpans::kFilesMax);
  EXPECT_EQ(ss_->space().past(), past / 2000 * 2001);
}

TEST_F(RestingStore, LeavesFilesAloneThatCannotComeBack) {
  ss_->set_retention({.deleted = 40min});
  for (uint64_t file = 1; file <= 200; ++file) write_twice(file);
  ++ss_.epoch;  // The last record of each epoch stays.
  for (uint64_t file = 1; file <= 200; ++file) ss_.remove(file);
  world_.run_for(kPass);
  EXPECT_EQ(ss_->space().deleted_files(), 200);
  world_.run_for(1h);
  EXPECT_EQ(ss_->space().deleted_files(), 0);
  EXPECT_EQ(lookups_of_a_pass(), 0);
}

TEST_F(RestingStore, TakesWhatComesOfAge) {
  ss_->set_retention({.age = 1h});
  write_twice(1);
  EXPECT_FALSE(old_goes_within(59min));
  EXPECT_TRUE(old_goes_within(kPass + 1min));
}

TEST_F(RestingStore, TakesWhatAShorterRetentionNoLongerKeeps) {
  write_twice(1);
  EXPECT_FALSE(old_goes_within(2 * kPass));
  ss_->set_retention({.age = 10min});
  EXPECT_TRUE(old_goes_within(5s));
}

TEST_F(RestingStore, TakesWhatComesOfAgeAfterTheClockWasSetBack) {
  write_twice(1);
  start();  // It is no younger than that.
  ss_->set_retention({.age = 1h});
  EXPECT_FALSE(old_goes_within(2 * kPass));
  ss_.host().clock.jump_wall(-24h * 30);
  EXPECT_TRUE(old_goes_within(1h));
}

TEST_F(RestingStore, TakesTheRecordsOfTrimmedVersionsInTheirTime) {
  ss_->set_retention({.age = 1min});
  for (int n = 0; n < 5; ++n) write_twice(1);
  EXPECT_FALSE(world_.run_until([&] { return records() < 10; }, kRecordsKept - 1min));
  EXPECT_TRUE(world_.run_until([&] { return records() == 2; }, 2min));
}

TEST_F(RestingStore, TakesAFileThatWasDeletedByAClockThatWasAhead) {
  ss_->set_retention({.deleted = 40min});
  ss_.put(1, "old");
  ss_.remove(1);
  ss_.host().clock.jump_wall(-30min);
  const auto held = [&] { return ss_->space().deleted_files() > 0; };
  ASSERT_TRUE(world_.run_until(held, kPass));
  EXPECT_TRUE(world_.run_until(std::not_fn(held), 2h));
}

TEST_F(RestingStore, CountsWhatIsSetAside) {
  write_twice(1);
  world_.run_for(kPass);
  wire::SetAsideRequest request;
  auto* item = request.add_items();
  item->set_file_id(1);
  *item->mutable_keep() = to_wire(Version{Epoch{3}, 1});
  *item->mutable_head() = to_wire(Version{Epoch{3}, 2});
  ASSERT_TRUE(ss_.await(ss_->set_aside(request)));
  EXPECT_TRUE(world_.run_until([&] { return ss_->space().set_aside() > 0; }, kPass));
}

}  // namespace
}  // namespace understudy
