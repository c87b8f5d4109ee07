// Sync writes are on both halves and acknowledged, and their primary dies before it has announced them.
#include "nm/catalogue/catalogue.h"
#include "nm/core/copies_walk.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// By the replication path.
class UnannouncedCopies : public testing::WithParamInterface<const char*>, public SlowLines {
 protected:
  UnannouncedCopies() : SlowLines(GetParam()) {
    make_tree(3, 5);
    put_tree();
    end(begin("SETDURABILITY / sync"));
    world_.run_for(2s);
  }
  void write_and_die(const std::string& path, Duration rest = 10s) {
    SimClient& bob = cluster_.client("bob");
    ASSERT_TRUE(bob.await(bob.session().put(path, "newer", {}), 10s).value());
    world_.kill(*world_.find_process("ss1"));
    world_.net().cut("nm", "ss1");
    world_.run_for(rest);
  }
  // The walk through the backup's log takes several round trips.
  void die_before_a_slow_walk() {
    make_tree(3000, 5);
    put_tree();
    write_and_die("/t/f0", 0s);
    world_.net().set_link("nm", "ss1_backup", {100ms, 100ms, 100'000});
  }
  void expect_mirrored() {
    end(begin("SYNC --back /t /tree"));
    EXPECT_EQ(local("/tree/f0"), "newer");
  }
  static Task<void> keep_appending(SimClient* writer, std::string path) {
    while (true) {
      (void)co_await writer->session().append(path, "x");
      co_await sleep_for(writer->env(), 20ms);
    }
  }
  Version listed(const std::string& path) {
    return const_cast<Catalogue*>(cluster_.catalogue())->find(path)->announced;
  }
  Bytes local(const std::string& path) { return world_.host("alice").disk.peek(path).value_or("none"); }
};

TEST_P(UnannouncedCopies, AMirrorGetsThem) {
  write_and_die("/t/f0");
  expect_mirrored();
}

TEST_P(UnannouncedCopies, AnOlderTreeReplacesThem) {
  write_and_die("/t/f0");
  end(begin("SYNC /tree /t"));
  get_tree();
}

TEST_P(UnannouncedCopies, ANewFileOutlastsTheLossOfThatDisk) {
  write_and_die("/t/new");
  end(begin("REPLACE ss1"));
  cluster_.start("ss1", {"--data", "/anew"});
  world_.run_for(30s);
  EXPECT_EQ(cluster_.catalogue()->pair("ss1")->files, 4u);
}

TEST_P(UnannouncedCopies, AreListedBetweenTheAnnouncementsOfOtherWrites) {
  die_before_a_slow_walk();
  const Version before = listed("/t/f0");
  end(begin("SETDURABILITY / async"));
  world_.net().set_link("nm", "ss1_backup", {1ms, 1ms, 125'000});
  world_.host("nm").disk.set_latency({1ms, 1ms}, {1s, 1s}, {1ms, 1ms});
  cluster_.client("alice").spawn(keep_appending(&cluster_.client("alice"), "/t/f1"));
  EXPECT_TRUE(world_.run_until([&] { return listed("/t/f0") > before; }, 10s));
}

TEST_P(UnannouncedCopies, ACheckpointDoesNotHideThem) {
  die_before_a_slow_walk();
  end(begin("SETDURABILITY / async"));
  end(begin("CHECKPOINT /t/f0 at-once"));
  expect_mirrored();
}

TEST_P(UnannouncedCopies, TheOtherHalfIsNotInSyncBeforeTheyAreListed) {
  die_before_a_slow_walk();
  ASSERT_TRUE(world_.run_until([&] { return !cluster_.catalogue()->server("ss1")->in_sync; }, 10s));
  const Version before = listed("/t/f0");
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->server("ss1")->in_sync; }, 30s));
  EXPECT_GT(listed("/t/f0"), before);
}

INSTANTIATE_TEST_SUITE_P(Paths, UnannouncedCopies, testing::Values("relay", "direct"));

TEST(CopiesWalk, LooksForSyncWritesBehindABacklogAndBeginsAnewAtEachFind) {
  CopiesWalk walk;
  walk.passed(1000, 1000, false);
  walk.passed(150'000, 0, false);
  EXPECT_TRUE(walk.goes_on() && walk.only_sync());
  walk.passed(4000, 1, true);
  walk.passed(150'000, 0, false);
  EXPECT_TRUE(walk.goes_on() && !walk.only_sync());
  walk.passed(3000, 3000, false);
  EXPECT_FALSE(walk.goes_on());
}

}  // namespace
}  // namespace understudy::sim
