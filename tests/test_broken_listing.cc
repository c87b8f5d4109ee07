// A storage server goes away while a name node that was set back asks it for its names.
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

// So many half seconds after the name node's start; a round trip takes one.
class BrokenListing : public OnePair, public testing::WithParamInterface<int> {};

TEST_P(BrokenListing, NothingIsTakenForDeleted) {
  start();
  perform("CREATEFOLDER /d");
  put("/d/old", "old");
  perform("WAIT");
  perform("BACKUP /copy");
  put("/d/new", "new");
  perform("WAIT");
  world_.run_for(2s);
  world_.kill(*world_.find_process("nm"));
  world_.net().set_link("nm", "ss1", {.latency_min = 250ms, .latency_max = 250ms});
  world_.net().set_link("ss1", "nm", {.latency_min = 250ms, .latency_max = 250ms});
  cluster_.start("nm", {"--data", "/copy"});
  world_.run_for(GetParam() * 500ms);
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(20s);
  EXPECT_EQ(perform("VIEWFOLDER /d"), "new\nold\n");
  cluster_.start("ss1");
  world_.run_for(30s);
  EXPECT_EQ(read("bob", "/d/old"), "old");
  EXPECT_EQ(read("bob", "/d/new"), "new");
  EXPECT_TRUE(perform("STATUS").starts_with("all data is on both machines")) << perform("STATUS");
}

INSTANTIATE_TEST_SUITE_P(Moments, BrokenListing, testing::Range(0, 10));

}  // namespace
}  // namespace understudy::sim
