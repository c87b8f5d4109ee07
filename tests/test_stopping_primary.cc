// An acting primary is stopped while people write more than the line to its partner carries.
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class StoppingPrimary : public SlowLines {
 protected:
  Task<void> keep_putting(SimClient* writer) {
    for (uint64_t n = 0;; ++n) {
      if (co_await writer->session().put(fmt::format("/f{}", n), some_bytes(n, 10'000), {})) ++acknowledged_;
      co_await sleep_for(writer->env(), 10ms);
    }
  }

  uint64_t acknowledged_ = 0;
};

TEST_F(StoppingPrimary, TakesNoMoreThanItCanHandOver) {
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1", {"--stop-timeout", "60s"});
  world_.run_for(10s);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 125'000});
  cluster_.client("alice").spawn(keep_putting(&cluster_.client("alice")));
  ASSERT_TRUE(world_.run_until([&] { return acknowledged_ >= 200; }, 1min));
  ASSERT_TRUE(cluster_.stop("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return cluster_.result("ss1").has_value(); }, 1min));
  EXPECT_GE(cluster_.digest("ss1_backup")->files(), acknowledged_);
}

}  // namespace
}  // namespace understudy::sim
