// The versions that are being read, when there are more than are remembered.
#include <gtest/gtest.h>

#include "ss/store/read_pins.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Version kVersion{Epoch{1}, 1};

bool takes(ReadPins* pins, uint64_t file, uint64_t size_bytes) {
  pins->pin(FileId{file}, kVersion, size_bytes);
  return pins->is_read(FileId{file}, kVersion);
}

Task<void> read_many(Env& env, bool* ended) {
  ReadPins pins(env);
  uint64_t file = 1;
  while (file < 100'000 && takes(&pins, file, 100)) ++file;
  EXPECT_LT(file, 100'000U);
  EXPECT_TRUE(takes(&pins, ++file, 40 << 20));
  co_await sleep_for(env, 1min);
  EXPECT_TRUE(takes(&pins, 1, 100));
  co_await sleep_for(env, 61s);
  EXPECT_TRUE(pins.is_read(FileId{1}, kVersion));
  EXPECT_TRUE(takes(&pins, ++file, 100));
  *ended = true;
}

TEST(ReadPins, SmallFilesLeaveRoomForADownload) {
  sim::SimWorld world(1);
  bool ended = false;
  world.start(world.host("ss1"), "server", [&](Env& env) { return read_many(env, &ended); });
  world.run_for(1h);
  EXPECT_TRUE(ended);
}

}  // namespace
}  // namespace understudy
