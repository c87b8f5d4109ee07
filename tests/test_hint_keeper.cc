// What the name node collects for a half that is away.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using HintKeeperTest = OnePair;

TEST_F(HintKeeperTest, ALongPastOfOneFileIsCollectedWithinOneInterval) {
  constexpr uint64_t kVersions = 300;  // Five fetches.
  start();
  put("/f", "first");
  perform("WAIT");
  world_.kill(*world_.find_process("ss1_backup"));
  for (uint64_t n = 1; n <= kVersions; ++n) put("/f", some_bytes(n, 60'000));
  world_.run_for(40s);
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup", {});
  world_.run_for(20s);
  EXPECT_TRUE(read("bob", "/f") == some_bytes(kVersions, 60'000));
  put("/f", "the half that was away takes writes");
}

}  // namespace
}  // namespace understudy::sim
