// How much a LineWindow keeps on its way over lines of different kinds.
#include <gtest/gtest.h>

#include "common/env/env_util.h"
#include "common/env/line_window.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kPiece = 128 << 10;
constexpr uint64_t kFirstPieces = 4;

struct Line {
  Duration trip;
  Duration each;  // What a piece takes of it.
  bool refuses = false;
  Instant free_at{};
  uint64_t under_way = 0;
  uint64_t most = 0;
};

Task<void> carry(Env& env, LineWindow* window, Line* line) {
  const auto share = co_await window->take(kPiece);
  line->most = std::max(line->most, ++line->under_way);
  line->free_at = std::max(line->free_at, env.clock.now()) + line->each;
  co_await sleep_for(env, line->free_at + line->trip - env.clock.now());
  --line->under_way;
  if (line->refuses) share->failed();
}

Task<void> carry_all(Env& env, Line* line) {
  LineWindow window(env, LineBudget::among_servers(UINT64_MAX));
  TaskGroup pieces(env.executor);
  for (int n = 0; n < 400; ++n) pieces.spawn(carry(env, &window, line));
  co_await pieces.join();
}

uint64_t most_under_way(Line line) {
  SimWorld world(1);
  world.start(world.host("a"), "a", [&line](Env& env) { return carry_all(env, &line); });
  world.run_for(5min);
  return line.most;
}

TEST(LineWindow, GrowsOnALineThatIsTooLongForAnythingToBeQuick) {
  EXPECT_GT(most_under_way({.trip = 600ms, .each = 1ms}), 100u);
}

TEST(LineWindow, QueuesLessThanASecondOnANarrowLine) {
  EXPECT_LT(most_under_way({.trip = 10ms, .each = 100ms}), 10u);
}

TEST(LineWindow, DoesNotGrowByQuickRefusals) {
  EXPECT_EQ(most_under_way({.trip = 10ms, .each = 1ms, .refuses = true}), kFirstPieces);
}

}  // namespace
}  // namespace understudy::sim
