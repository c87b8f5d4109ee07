// What a cluster keeps on its disks when changes come one by one, as from a job that runs every minute.
#include "common/base/calm_write_ahead.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class CalmWrites : public OnePair {
 protected:
  uint64_t write_ahead_bytes(const std::string& host) {
    return world_.host(host)
        .disk.peek(host == "nm" ? "/data/catalogue.db-wal" : "/data/index.db-wal")
        ->size();
  }
  void lone_puts(int count) {
    for (int n = 0; n < count; ++n) {
      put("/" + std::to_string(made_++), "a line");
      world_.run_for(3s);
    }
  }
  void expect_short_logs() {
    for (const char* host : {"nm", "ss1", "ss1_backup"})
      EXPECT_LT(write_ahead_bytes(host), kCalmWriteAheadMax + (1 << 20)) << host;
  }

  int made_ = 0;
};

TEST_F(CalmWrites, LeaveShortWriteAheadLogs) {
  start();
  lone_puts(600);
  expect_short_logs();
  for (const char* host : {"nm", "ss1", "ss1_backup"}) world_.power_cut(world_.host(host));
  start();
  for (int n = 0; n < made_; ++n) ASSERT_EQ(read("alice", "/" + std::to_string(n)), "a line") << n;
}

TEST_F(CalmWrites, ASteadyStreamIsCommittedEveryFewSeconds) {
  start();
  put("/log", "");
  const auto lines = [this](int count) {
    for (int n = 0; n < count; ++n) {
      put("/log", std::to_string(++made_));
      world_.run_for(300ms);
    }
  };
  lines(30);
  std::map<std::string, uint64_t> before;
  for (const char* host : {"nm", "ss1", "ss1_backup"}) before[host] = write_ahead_bytes(host);
  lines(100);
  // A commit for each would be some 20 KiB a line, or more.
  for (const auto& [host, bytes] : before) EXPECT_LT(write_ahead_bytes(host) - bytes, 100u * 8000) << host;
  for (const auto& [host, bytes] : before) world_.power_cut(world_.host(host));
  start();
  EXPECT_EQ(read("alice", "/log"), "130");
}

TEST_F(CalmWrites, ShortenWhatBurstsLeft) {
  start();
  for (int burst = 0; burst < 70; ++burst) {
    for (int n = 0; n < 80; ++n) put("/" + std::to_string(made_++), "one of many");
    world_.run_for(3s);
  }
  ASSERT_GT(write_ahead_bytes("ss1"), kCalmWriteAheadMax + (3 << 20));
  lone_puts(20);
  expect_short_logs();
}

}  // namespace
}  // namespace understudy::sim
