// A storage server starts whatever became of its index: the log has it all.
#include "tests/store_fixture.h"

namespace understudy {
namespace {

constexpr const char* kIndex = "/data/index.db";

TEST(IndexAtStart, NoDamagedPageEndsTheReplay) {
  constexpr uint64_t kPageSize = 4096;
  for (uint64_t at = kPageSize / 2;; at += kPageSize) {
    sim::SimWorld world(1);
    StoreOnHost ss(world, "ss1");
    ASSERT_TRUE(ss.open());
    ss.put(1, "first");
    ASSERT_TRUE(ss.await(ss->close()));
    const Bytes synced = ss.disk().peek(kIndex).value_or("");
    ASSERT_GT(synced.size(), 4 * kPageSize);
    if (at >= synced.size()) break;
    ss.put(1, "second");
    ss.kill();
    ss.disk().put(kIndex, synced);
    ss.disk().put("/data/index.db-wal", "");
    ASSERT_TRUE(ss.disk().flip_bit(kIndex, at));
    const Status opened = ss.open();
    ASSERT_TRUE(opened) << at << ": " << opened.error().message;
    EXPECT_EQ(ss.get(1), "second") << at;
  }
}

TEST(IndexAtStart, OneWhoseLastSyncFailedIsMadeAnew) {
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  ASSERT_TRUE(ss.open());
  ss.put(1, "first");
  world.run_for(std::chrono::seconds(2));
  ss.disk().fail_call(sim::DiskCall::kSync, 1);
  ASSERT_FALSE(ss.await(ss->close()));
  EXPECT_FALSE(ss.disk().peek(kIndex));
  ASSERT_TRUE(ss.reopen());
  EXPECT_EQ(ss.get(1), "first");
}

// Its last sync failed unheard, and so may one of the start. Returns whether the index was made anew.
bool start_behind_a_failed_sync(uint64_t failing_sync, Code code) {
  const std::string path = std::string(kIndex) + "-wal";
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  EXPECT_TRUE(ss.open());
  ss.put(1, "first");
  world.run_for(std::chrono::seconds(2));
  ss.kill();
  const auto log = ss.disk().find(path);
  ss.disk().fail_sync(*log, ss.disk().sync_mark());
  const Bytes cached = log->content;
  EXPECT_FALSE(log->durable.starts_with(cached));
  ss.disk().fail_call(sim::DiskCall::kSync, failing_sync, code);
  if (!ss.open()) return false;
  const bool is_new = ss.disk().find(path) != log;
  EXPECT_TRUE(is_new || log->durable.starts_with(cached)) << code_name(code) << " at sync " << failing_sync;
  EXPECT_EQ(ss.get(1), "first");
  return is_new;
}

TEST(IndexAtStart, ItsWriteAheadLogIsBelievedOnlyOnceItIsWrittenAnew) {
  for (const Code code : {Code::kInternal, Code::kCorrupt}) {
    int made_anew = 0;
    for (uint64_t sync = 1; sync <= 10; ++sync) made_anew += start_behind_a_failed_sync(sync, code);
    EXPECT_EQ(made_anew, 1) << code_name(code);
  }
}

Task<void> put_one(StoreOnHost* ss, uint64_t file) { (void)co_await (*ss)->put(ss->change(file), "x"); }

// The page cache still shows what a failed sync has left, and a start commits a long replay in parts.
TEST(IndexAtStart, ItCoversNothingThatIsYetToBeWrittenAnew) {
  constexpr uint64_t kFiles = 8200;
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  ASSERT_TRUE(ss.open());
  ss.put(1, "first");
  world.run_for(std::chrono::seconds(10));
  ss.disk().fail_call(sim::DiskCall::kSync, 1);
  for (uint64_t file = 2; file <= kFiles; ++file) ss.spawn(put_one(&ss, file));
  world.run_for(std::chrono::seconds(1));
  ss.kill();
  const auto wal_bytes = [&] { return ss.disk().peek("/data/index.db-wal").value_or("").size(); };
  const size_t before = wal_bytes();
  ss.begin_to_open();
  ASSERT_TRUE(world.run_until([&] { return wal_bytes() > before + 500'000; }, std::chrono::minutes(1)));
  ASSERT_TRUE(ss.reopen());
  ASSERT_EQ(ss.get(100), "x");
  ss.put(1, "second");
  world.power_cut(ss.host());
  ASSERT_TRUE(ss.open());
  EXPECT_EQ(ss.get(100), "x");
}

}  // namespace
}  // namespace understudy
