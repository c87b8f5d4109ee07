// What a clock that was wrong, or a long time without power, leaves behind in a cluster.
#include <gmock/gmock.h>

#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

constexpr auto kYear = 365 * 24h;

class WrongClocks : public OnePair {
 protected:
  void jump(const std::string& host, Duration by) { world_.host(host).clock.jump_wall(by); }
  void reboot(const std::string& host, Duration by, const std::vector<std::string>& arguments = {}) {
    world_.kill(*world_.find_process(host));
    jump(host, by);
    cluster_.start(host, arguments);
    world_.run_for(15s);
  }
  bool scrubs_within(Duration time) {
    auto last = [&] { return cluster_.status()->pairs(0).members(0).scrub().last_end_us(); };
    const int64_t before = last();
    world_.run_for(time);
    return last() != before;
  }
};

TEST_F(WrongClocks, AServerThatBootsInThePastScrubsWhenItIsDue) {
  start();
  reboot("ss1", -kYear);
  jump("ss1", kYear);
  EXPECT_FALSE(scrubs_within(11min));
  reboot("ss1", -kYear);
  jump("ss1", kYear + 48h);
  EXPECT_TRUE(scrubs_within(11min));
}

TEST_F(WrongClocks, APassInTheFuturePutsNoOtherOff) {
  start();
  reboot("ss1", kYear);
  reboot("ss1", -kYear);
  EXPECT_TRUE(scrubs_within(11min));
  EXPECT_FALSE(scrubs_within(11min));
}

TEST_F(WrongClocks, AServerThatBootsAtTheSameDateIsScrubbed) {
  start();
  world_.run_for(20min);
  reboot("ss1", -1h);
  EXPECT_TRUE(scrubs_within(11min));
  reboot("ss1", 0h);
  EXPECT_FALSE(scrubs_within(11min));
}

TEST_F(WrongClocks, VersionsFromTheFutureOpenNoPastToANewReader) {
  start();
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  put("/f", "secret");
  jump("ss1", kYear);
  put("/f", "secret too");
  put("/f", "public");
  jump("ss1", -kYear);
  perform("ADDACCESS -R /f bob");
  SimClient& bob = cluster_.client("bob");
  const auto history = *bob.await(bob.session().history("/f", {}), 1min);
  ASSERT_TRUE(history);
  EXPECT_EQ(history->entries_size(), 1);
}

TEST_F(WrongClocks, DeletedFilesOutlastDowntimeAndARestoreBehindIt) {
  start();
  put("/f", "one");
  perform("DELETE /f");
  const std::string until = perform("VIEW --deleted");
  for (const char* host : {"ss1_backup", "ss1", "nm"}) reboot(host, kYear);
  EXPECT_NE(perform("VIEW --deleted"), until);
  perform("BACKUP /copy");
  reboot("nm", {}, {"--data", "/copy"});
  world_.run_for(2min);
  perform("UNDELETE /f");
}

}  // namespace
}  // namespace understudy::sim
