// WAIT waits for what was written before it, and for as long as that is being copied.
#include "ss/serving/server_state.h"
#include "ss/storage_server.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// The replication path.
class Waits : public testing::WithParamInterface<std::string>, public SlowLines {
 protected:
  Waits() : SlowLines(GetParam()) {}
  void slow_down_the_backup(uint64_t bytes_per_second) {
    for (const char* from : {"nm", "ss1"})
      world_.net().set_link(from, "ss1_backup", {.bytes_per_second = bytes_per_second});
  }
  static Task<void> keep_overwriting(Env* env, client::Session* session) {
    for (uint64_t n = 0;; ++n) {
      EXPECT_TRUE(co_await session->put("/busy", some_bytes(n, 50'000), {}));
      co_await sleep_for(*env, 20ms);
    }
  }
  uint64_t bytes_behind() { return cluster_.status()->pairs(0).members(1).job_bytes(); }
};

TEST_P(Waits, OneFileMayTakeLongerThanTheTimeout) {
  slow_down_the_backup(200'000);
  world_.host("alice").disk.put("/big", some_bytes(1, 16 << 20));
  end(begin("PUT /big /big"));
  EXPECT_GT(end(begin("WAIT")), 1min);
}

TEST_P(Waits, ItRunsOutWhenNothingMoves) {
  slow_down_the_backup(200'000);
  world_.host("alice").disk.put("/big", some_bytes(1, 16 << 20));
  end(begin("PUT /big /big"));
  const CommandRun& waiting = begin("WAIT");
  world_.run_for(10s);
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(world_.run_until([&] { return waiting.ended(); }, 40s));
  EXPECT_EQ(waiting.status(), 3);
}

// More is written than the line carries, so the file's job never ends.
TEST_P(Waits, ItDoesNotWaitForWhatIsWrittenBehindIt) {
  slow_down_the_backup(1'500'000);
  SimClient& bob = cluster_.client("bob");
  bob.spawn(keep_overwriting(&bob.env(), &bob.session()));
  world_.run_for(20s);
  const auto newest = bob.await(bob.session().stat("/busy", false), 1min).value().value();
  const CommandRun& waiting = begin("WAIT");
  ASSERT_TRUE(world_.run_until([&] { return waiting.ended(); }, 30s));
  EXPECT_EQ(waiting.status(), 0) << waiting.output();
  const FileId file{bob.await(bob.session().look_up("/busy", true), 1min).value().value().file_id()};
  EXPECT_TRUE(cluster_.server("ss1_backup")->state()->store->info(file, from_wire(newest.version())));
}

TEST_P(Waits, StatusCountsDownWhileALongPastIsCopied) {
  slow_down_the_backup(1'000'000);
  SimClient& bob = cluster_.client("bob");
  for (uint64_t n = 0; n < 400; ++n)
    ASSERT_TRUE(*bob.await(bob.session().put("/busy", some_bytes(n, 50'000), {}), 1min));
  const uint64_t before = bytes_behind();
  world_.run_for(12s);
  EXPECT_GT(bytes_behind(), 0u);
  EXPECT_LT(bytes_behind(), before - 7'000'000);
}

INSTANTIATE_TEST_SUITE_P(Paths, Waits, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
