// Disks that take seconds for a sync, while people go on writing.
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class SlowSyncs : public SlowLines {
 protected:
  void slow_down(const std::vector<std::string>& hosts, Duration sync) {
    for (const std::string& host : hosts)
      world_.host(host).disk.set_latency({1ms, 1ms}, {sync, sync}, {1ms, 1ms});
  }
  Task<void> keep_appending(SimClient* writer, std::string path, Duration pause) {
    while (writes_) {
      if (co_await writer->session().append(path, "x")) ++acknowledged_[path];
      co_await sleep_for(writer->env(), pause);
    }
  }
  void begin_writers() {
    for (int n = 1; n <= 3; ++n) {
      const std::string path = fmt::format("/f{}", n);
      end(begin("CREATE " + path));
      cluster_.client("alice").spawn(keep_appending(&cluster_.client("alice"), path, n * 170ms));
    }
  }
  int64_t events(const std::string& kind) {
    return std::ranges::count(cluster_.events(), kind, &wire::Event::kind);
  }

  bool writes_ = true;
  std::map<std::string, uint64_t> acknowledged_;
};

TEST_F(SlowSyncs, AHandOverEnds) {
  begin_writers();
  slow_down({"nm", "ss1", "ss1_backup"}, 1500ms);
  world_.run_for(10s);
  cluster_.client("admin").begin("PROMOTE ss1");
  EXPECT_TRUE(world_.run_until(
      [&] { return cluster_.catalogue()->halves("ss1").acting->name == "ss1_backup"; }, 90s));
}

TEST_F(SlowSyncs, OneThatCannotDoesNotHoldWritersUpMostOfTheTime) {
  begin_writers();
  slow_down({"ss1_backup"}, 8s);
  world_.run_for(10s);
  cluster_.client("admin").begin("PROMOTE ss1");
  world_.run_for(2min);
  for (int n = 0; n < 60; ++n) {
    ASSERT_LT(end(begin("APPEND /f1 x")), 4s);
    world_.run_for(1s);
  }
}

TEST_F(SlowSyncs, AServerThatIsStoppedHandsOverAllThatItAcknowledged) {
  begin_writers();
  slow_down({"ss1_backup"}, 2500ms);
  world_.run_for(10s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(30s);
  writes_ = false;
  world_.run_for(30s);
  ASSERT_EQ(acknowledged_.size(), 3u);
  SimClient& bob = cluster_.client("bob");
  for (const auto& [path, count] : acknowledged_)
    EXPECT_EQ(bob.await(bob.session().stat(path, false), 1min).value()->size_bytes(), count) << path;
}

TEST_F(SlowSyncs, NobodyFailsWhileItsRegistrationWaitsForTheNameNodesDisk) {
  begin_writers();
  slow_down({"nm"}, 2s);
  for (int n = 0; n < 3; ++n) {
    world_.run_for(20300ms);
    world_.net().cut("nm", "ss1");
  }
  world_.run_for(20s);
  EXPECT_EQ(events("failed"), 0);
}

TEST_F(SlowSyncs, StatusCallsNobodyAbsentWhoseAnnouncementsWaitForTheNameNodesDisk) {
  begin_writers();
  slow_down({"nm"}, 600ms);
  world_.run_for(10s);
  for (int n = 0; n < 10; ++n) {
    const CommandRun& status = begin("STATUS");
    ASSERT_TRUE(world_.run_until([&] { return status.ended(); }, 10s));
    ASSERT_TRUE(status.output().contains("alive, acting primary")) << status.output();
  }
}

TEST_F(SlowSyncs, FilesThatAreWrittenMoveToAnotherPair) {
  begin_writers();
  for (const char* half : {"ss2", "ss2_backup"}) cluster_.start(half);
  world_.run_for(20s);
  slow_down({"nm", "ss1", "ss1_backup", "ss2", "ss2_backup"}, 1s);
  cluster_.client("admin").begin("RETIRE ss1");
  EXPECT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pair("ss2")->files == 3; }, 10min));
}

}  // namespace
}  // namespace understudy::sim
