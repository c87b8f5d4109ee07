// Sync writes are on both halves and acknowledged, and their primary dies before it has announced them.
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// By the replication path.
class UnannouncedCopies : public testing::WithParamInterface<const char*>, public SlowLines {
 protected:
  UnannouncedCopies() : SlowLines(GetParam()) {
    make_tree(3, 10);
    put_tree();
    end(begin("SETDURABILITY / sync"));
    world_.run_for(2s);
  }
  void write_and_die(const std::string& path) {
    SimClient& bob = cluster_.client("bob");
    ASSERT_TRUE(bob.await(bob.session().put(path, "newer", {}), 10s).value());
    world_.kill(*world_.find_process("ss1"));
    world_.net().cut("nm", "ss1");
    world_.run_for(10s);
  }
  static Task<void> keep_appending(SimClient* writer, std::string path) {
    while (true) {
      (void)co_await writer->session().append(path, "x");
      co_await sleep_for(writer->env(), 20ms);
    }
  }
  Bytes local(const std::string& path) { return world_.host("alice").disk.peek(path).value_or("none"); }
};

TEST_P(UnannouncedCopies, AMirrorGetsThem) {
  write_and_die("/t/f0");
  end(begin("SYNC --back /t /tree"));
  EXPECT_EQ(local("/tree/f0"), "newer");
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

TEST_P(UnannouncedCopies, AlsoWhileOthersWriteAtOnce) {
  world_.host("nm").disk.set_latency({1ms, 1ms}, {100ms, 100ms}, {1ms, 1ms});
  SimClient& carol = cluster_.client("carol");
  for (const char* path : {"/t/f1", "/t/f2"}) carol.spawn(keep_appending(&carol, path));
  write_and_die("/t/f0");
  end(begin("SYNC --back /t /tree"));
  EXPECT_EQ(local("/tree/f0"), "newer");
}

INSTANTIATE_TEST_SUITE_P(Paths, UnannouncedCopies, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
