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

}  // namespace
}  // namespace understudy
