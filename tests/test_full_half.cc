// A pair of which only the backup's disk is full.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// By replication path.
class FullHalf : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  FullHalf() : SlowLines(GetParam()) {}
  SimDisk& disk() { return world_.host("ss1_backup").disk; }
  void write_past_it(size_t size) {
    cluster_.ask_for_sync("alice");
    make_tree(1, size);
    disk().leave_free(0);
    const CommandRun& put = begin("PUT /tree/f0 /f0");
    EXPECT_LT(end(put), 5s);
    EXPECT_THAT(put.output(), testing::HasSubstr("also on nm1"));
    EXPECT_EQ(std::ranges::count(cluster_.events(), "behind", &wire::Event::kind), 1);
  }
  void purge_what_did_not_fit() {
    make_tree(1, 40'000'000);
    disk().leave_free(48 << 20);
    end(begin("PUT /tree/f0 /big"));
    world_.run_for(10s);
    for (const char* line : {"DELETE /big", "PURGE -a", "CREATE /small"}) end(begin(line));
    EXPECT_LT(end(begin("WAIT")), 20s);
  }
};

TEST_P(FullHalf, IsBehindWhenItHasNoRoomForABigSyncWrite) { write_past_it(1'000'000); }

TEST_P(FullHalf, IsBehindWhenItHasNoRoomForASmallSyncWrite) { write_past_it(1000); }

TEST_P(FullHalf, IsNotAskedWithoutAPauseToTakeADeletedFile) {
  make_tree(1, 1000);
  disk().leave_free(10 << 20);
  world_.run_for(1s);
  for (const char* line : {"PUT /tree/f0 /f0", "DELETE /f0"}) end(begin(line));
  world_.run_for(10s);
  EXPECT_LT(answers_[wire::APPLY] + answers_[wire::PULL], 30u);
  disk().set_quota(std::nullopt);
  EXPECT_LT(end(begin("WAIT")), 3s);
}

TEST_P(FullHalf, IsNotSentItsWholeQueueInVain) {
  make_tree(300, 200'000);
  disk().leave_free(10 << 20);
  world_.run_for(2s);
  end(begin("PUT -r /tree /tree"));
  world_.run_for(5s);
  const uint64_t before = answers_[wire::FETCH] + answers_[wire::PULL];
  world_.run_for(2min);
  EXPECT_EQ(answers_[wire::FETCH] + answers_[wire::PULL], before);
  disk().set_quota(std::nullopt);
  EXPECT_LT(end(begin("WAIT")), 5s);
}

TEST_P(FullHalf, GivesBackThePartOfAFileThatDidNotFitWhenThatIsPurged) { purge_what_did_not_fit(); }

TEST_P(FullHalf, DoesSoWhileItIsBehindToo) {
  cluster_.ask_for_sync("alice");
  purge_what_did_not_fit();
}

// More than its worker passes over in one turn.
TEST_P(FullHalf, GetsAPurgeThatStandsBehindManyRefusedFiles) {
  make_tree(1, 10'000'000);
  for (const char* line : {"PUT /tree/f0 /big", "WAIT"}) end(begin(line));
  disk().leave_free(10 << 20);
  make_tree(3000, 100);
  end(begin("PUT -r /tree /tree"));
  world_.run_for(30s);
  const ServerId backup = cluster_.catalogue()->server("ss1_backup")->id;
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
  const FileId big = catalogue->find("/big")->id;
  ASSERT_GE(catalogue->lag(backup).files, 3000u);
  for (const char* line : {"DELETE /big", "PURGE -a"}) end(begin(line));
  EXPECT_TRUE(world_.run_until([&] { return !catalogue->job(backup, big); }, 2s));
  disk().set_quota(std::nullopt);
  EXPECT_LT(end(begin("WAIT")), 10s);
}

INSTANTIATE_TEST_SUITE_P(By, FullHalf, testing::Values("relay", "direct"));

TEST_P(FullHalf, IsNamedByStatusUnderAQuotaToo) {
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  world_.run_for(5s);
  cluster_.start("ss1_backup", {"--reserve", "1048576"});
  world_.run_for(5s);
  disk().hide_quota();
  disk().leave_free(0);
  make_tree(20, 60'000);
  end(begin("PUT -r /tree /tree"));
  world_.run_for(5s);
  const CommandRun& status = begin("STATUS");
  end(status);
  EXPECT_THAT(status.output(), testing::HasSubstr("over its quota"));
}

}  // namespace
}  // namespace understudy::sim
