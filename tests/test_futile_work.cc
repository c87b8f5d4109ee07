// The other half goes off in the middle of a sync write, and no hint can be kept.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class UnconfirmedWrite : public OnePair {
 protected:
  UnconfirmedWrite() { world_.host("ss1", world_.host("nm").machine); }
  // Long after its client has given up.
  void be_stuck() {
    start();
    perform("SETDURABILITY / sync");
    put("/f", "before");
    world_.net().isolate("ss1_backup");
    SimClient& alice = cluster_.client("alice");
    const auto done = alice.await(alice.session().put("/f", content_, {}), 5min);
    ASSERT_TRUE(done && !*done);
    world_.run_for(5min);
    ASSERT_EQ(read("bob", "/f"), "before");
  }
  uint64_t bytes_in(Duration time) {
    const uint64_t before = world_.net().bytes_delivered();
    world_.run_for(time);
    return world_.net().bytes_delivered() - before;
  }

  const Bytes content_ = some_bytes(1, 50'000);
};

TEST_F(UnconfirmedWrite, ItIsSeldomSentAgain) {
  be_stuck();
  EXPECT_LT(bytes_in(5min), 20 * content_.size());
}

TEST_F(UnconfirmedWrite, ItIsConfirmedAsSoonAsTheHalfIsBack) {
  be_stuck();
  // Just behind an attempt.
  for (int i = 0; i < 100 && bytes_in(1s) < content_.size(); ++i) continue;
  world_.net().rejoin("ss1_backup");
  world_.run_for(10s);
  EXPECT_EQ(read("bob", "/f"), content_);
}

}  // namespace
}  // namespace understudy::sim
