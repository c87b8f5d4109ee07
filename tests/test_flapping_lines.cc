// Work that takes longer than a line stays up goes on where it was broken off. Times are the simulator's.
#include <gtest/gtest.h>

#include "common/tls/certificates.h"
#include "nm/catalogue/catalogue.h"
#include "nm/name_node.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class FlappingLines : public SlowLines {
 protected:
  // It carries 4 MB, and then its connections are reset. Whether `done` came true in time.
  bool flap_until(const std::string& a, const std::string& b, const std::function<bool()>& done,
                  Duration limit) {
    world_.net().set_link(a, b, {.bytes_per_second = 500'000});
    for (const Instant end = world_.now() + limit; world_.now() < end; world_.net().cut(a, b)) {
      if (world_.run_until(done, 8s)) return true;
    }
    return false;
  }
  void stop(const std::string& server) {
    ASSERT_TRUE(cluster_.stop(server));
    world_.run_for(5s);
  }
  uint64_t hints() { return cluster_.catalogue()->all_hints().hints; }
  // The backup alone has to do, with its hints.
  void expect_whole_by_hints() {
    world_.kill(*world_.find_process("ss1"));
    cluster_.start("ss1_backup");
    world_.run_for(20s);
    get_tree();
  }
};

TEST_F(FlappingLines, AHalfThatIsCutOffForLongKeepsItsPartOfAFile) {
  make_tree(1, 16'000'000);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'000'000});
  end(begin("PUT -r /tree /t"));
  world_.run_for(13s);
  world_.net().partition("nm", "ss1_backup");
  world_.run_for(25min);
  world_.net().heal_all();
  const uint64_t before = world_.net().bytes_delivered();
  end(begin("WAIT 60s"));
  EXPECT_LT(world_.net().bytes_delivered() - before, 8'000'000u);
  expect_whole_on_backup();
}

TEST_F(FlappingLines, AHalfIsRestoredFromHints) {
  stop("ss1_backup");
  cluster_.ask_for_sync("alice");
  make_tree(250, 50'000);
  end(begin("PUT -r /tree /t"));
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  EXPECT_TRUE(flap_until("nm", "ss1_backup", [this] { return hints() == 0; }, 60s)) << "the line takes 25 s";
  world_.run_for(5s);
  get_tree();
}

// Delivery pauses to note what is done, and each file has a version in the way of its hint.
TEST_F(FlappingLines, NoHintIsLeftOutWhereTheirDeliveryPauses) {
  make_tree(24, 100);
  put_tree();
  make_tree(24, 120);
  world_.net().partition_one_way("nm", "ss1_backup");
  end(begin("PUT -r /tree /t"));
  world_.kill(*world_.find_process("ss1"));
  world_.net().cut("nm", "ss1_backup");
  world_.net().heal_all();
  make_tree(24, 1'200'000);
  world_.host("sync-bob").disk.put("/file", tree_["/f0"]);
  for (auto& [name, content] : tree_) {
    content = tree_["/f0"];
    end(cluster_.client("sync-bob").begin("PUT /file /t" + name));
  }
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  world_.net().set_link("nm", "ss1", {.bytes_per_second = 3'000'000});
  cluster_.start("ss1");
  EXPECT_TRUE(world_.run_until([this] { return hints() == 0; }, 20s)) << "the line takes 10 s";
  world_.run_for(1s);
  get_tree();
}

TEST_F(FlappingLines, ABigSyncWriteGetsItsHint) {
  stop("ss1_backup");
  cluster_.ask_for_sync("alice");
  make_tree(1, 12'000'000);
  const CommandRun& put = begin("PUT -r /tree /t");
  ASSERT_TRUE(flap_until("nm", "ss1", [&put] { return put.ended(); }, 60s)) << "the line takes 24 s";
  end(put);
  world_.run_for(10min);  // What no hint names is gone by then.
  expect_whole_by_hints();
}

TEST_F(FlappingLines, ABigFileGetsItsHint) {
  stop("ss1_backup");
  make_tree(1, 12'000'000);
  world_.net().set_link("nm", "ss1", {.bytes_per_second = 500'000});
  end(begin("PUT -r /tree /t"));
  ASSERT_TRUE(flap_until("nm", "ss1", [this] { return hints() == 1; }, 5min));
  expect_whole_by_hints();
}

TEST_F(FlappingLines, ANameNodeGetsTheCatalogue) {
  stop("nm");
  cluster_.start("nm", {"--snapshot-entries", "15", "--log-segment-size", "4096"});
  world_.run_for(5s);
  for (int n = 0; n < 12'000; ++n) world_.host("alice").disk.put("/tree/" + hex_of(some_bytes(n, 120)), "");
  world_.run_for(5s);
  put_tree();
  cluster_.start("nm2");
  auto has_all = [this] {
    const auto node = cluster_.name_nodes().find("nm2");
    return node != cluster_.name_nodes().end() && node->second->catalogue() != nullptr &&
           node->second->catalogue()->files() == 12'000;
  };
  const Instant began = world_.now();
  EXPECT_TRUE(flap_until("nm", "nm2", has_all, 2min));
  EXPECT_GT(world_.now() - began, 8s) << "else this shows nothing";
}

}  // namespace
}  // namespace understudy::sim
