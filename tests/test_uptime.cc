// A simulated cluster holds no more objects after twenty minutes than before. Bytes are not counted, because
// the simulated disks are memory too: so a string or a vector that only grows is not noticed.
#include <cstdlib>

#include "tests/one_pair_fixture.h"

static int64_t live_objects = 0;

void* operator new(size_t size, const std::nothrow_t&) noexcept {
  ++live_objects;
  return malloc(size);
}
void* operator new(size_t size) { return operator new(size, std::nothrow); }
void operator delete(void* object) noexcept {
  live_objects -= object != nullptr;
  free(object);
}
void operator delete(void* object, size_t) noexcept { operator delete(object); }

namespace understudy::sim {
namespace {

class Uptime : public OnePair {
 protected:
  // Messages are under way at any time. One object a second would be six times as many.
  static constexpr int64_t kMoreObjectsMax = 200;

  void SetUp() override {
    start();
    cluster_.start("nm2");
    cluster_.start("nm3");
    put("/a", "one");
    world_.run_for(30s);
  }
  int64_t objects_added_by_time() {
    world_.run_for(2min);
    const int64_t before = live_objects;
    EXPECT_GT(before, 0);
    world_.run_for(20min);
    return live_objects - before;
  }
};

TEST_F(Uptime, AnIdleClusterDoesNotGrow) { EXPECT_LT(objects_added_by_time(), kMoreObjectsMax); }

TEST_F(Uptime, NorOneThatWaitsForAHalfAndANameNode) {
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  ASSERT_TRUE(cluster_.stop("nm3"));
  world_.run_for(10s);
  put("/a", "two");
  CommandRun& waiting = cluster_.client("alice").begin("WAIT /a 1h");
  EXPECT_LT(objects_added_by_time(), kMoreObjectsMax);
  EXPECT_FALSE(waiting.ended()) << waiting.output();
}

}  // namespace
}  // namespace understudy::sim
