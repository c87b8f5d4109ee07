// A half is away while thousands of files are written: what that costs the name node, and the half's return.
#include <fmt/format.h>

#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"
#include "tests/sim/statement_count.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kFiles = 3000;

class LongAbsence : public OnePair {
 protected:
  LongAbsence() { statements_run(); }  // Before the databases are opened.

  void lose_the_backup() {
    perform("WAIT");
    world_.kill(*world_.find_process("ss1_backup"));
    world_.run_for(5s);
  }
  void put_tree() {
    for (uint64_t n = 0; n < kFiles; ++n)
      world_.host("alice").disk.put(fmt::format("/tree/{}/{}", n / 500, n), std::to_string(n));
    perform("PUT -r /tree /tree");
  }
  uint64_t statements_in(Duration time) {
    const uint64_t before = statements_run();
    world_.run_for(time);
    return statements_run() - before;
  }
  uint64_t hints() { return catalogue().all_hints().hints; }
  void let_the_backup_take_over() {
    world_.kill(*world_.find_process("ss1"));
    cluster_.start("ss1_backup", {});
    ASSERT_TRUE(world_.run_until([&] { return backup().in_sync; }, 2min));
  }
  void expect_equal_halves(uint64_t files = kFiles) {
    const auto here = cluster_.digest("ss1"), there = cluster_.digest("ss1_backup");
    EXPECT_EQ(there->files(), files);
    EXPECT_TRUE(std::ranges::equal(here->partitions(), there->partitions()));
  }
  Catalogue& catalogue() { return *const_cast<Catalogue*>(cluster_.catalogue()); }
  const Server& backup() { return *catalogue().server("ss1_backup"); }
};

TEST_F(LongAbsence, JobsThatHaveTheirHintsAreNotReadAgain) {
  start();
  lose_the_backup();
  const uint64_t idle = statements_in(90s);
  put_tree();
  world_.run_for(90s);
  ASSERT_EQ(hints(), kFiles);
  EXPECT_LT(statements_in(90s), idle + kFiles / 2);
}

TEST_F(LongAbsence, JobsWhoseHintsDoNotFitAreNotReadAgain) {
  start({}, {"--hint-bytes", "50000"});
  lose_the_backup();
  const uint64_t idle = statements_in(90s);
  for (uint64_t n = 0; n < 100; ++n) put(fmt::format("/{}", n), some_bytes(n, 70'000));
  world_.run_for(90s);
  EXPECT_LT(statements_in(90s), idle + 100);
}

TEST_F(LongAbsence, AFileThatIsWrittenAgainGetsItsHintInTheMiddleOfTheQueue) {
  start();
  lose_the_backup();
  put_tree();
  world_.run_for(90s);
  const uint64_t idle = statements_in(90s);
  put("/tree/3/1500", "again");
  EXPECT_LT(statements_in(90s), idle + kFiles / 2);
  EXPECT_EQ(hints(), kFiles + 1);
  let_the_backup_take_over();
  EXPECT_EQ(read("bob", "/tree/3/1500"), "again");
}

TEST_F(LongAbsence, AFileThatDidNotFitGetsItsHintWhenThereIsRoom) {
  start();
  lose_the_backup();
  world_.host("nm").disk.leave_free(70 << 20);
  world_.host("alice").disk.put("/big", some_bytes(1, 10 << 20));
  perform("PUT /big /big");
  world_.run_for(90s);
  ASSERT_EQ(hints(), 0u);
  world_.host("nm").disk.set_quota(std::nullopt);
  world_.run_for(40s);
  EXPECT_EQ(hints(), 1u);
}

TEST_F(LongAbsence, TheComparisonDoesNotQueueAgainWhatIsQueued) {
  start();
  lose_the_backup();
  put_tree();
  const FileId last = catalogue().find("/tree/5/2999")->id;
  cluster_.start("ss1_backup", {});
  bool was_queued_again = false;
  const auto is_back = [&] {
    const auto job = catalogue().job(backup().id, last);
    was_queued_again |= job && job->kind == JobKind::kSync;
    return backup().in_sync;
  };
  ASSERT_TRUE(world_.run_until(is_back, 2min));
  EXPECT_FALSE(was_queued_again);
  expect_equal_halves();
}

TEST_F(LongAbsence, ANewDiskGetsNamesApartOnlyOfRenamedFiles) {
  start();
  put_tree();
  perform("MOVE /tree/0/7 /renamed");
  lose_the_backup();
  world_.host("ss1_backup").disk.replace();
  const uint64_t renamed = number(catalogue().find("/renamed")->id);
  cluster_.start("ss1_backup", {});
  std::set<uint64_t> with_name;
  const auto is_back = [&] {
    for (const Job& job : catalogue().jobs_of_names(backup().id, 0, 100)) {
      if (job.to) with_name.insert(number(job.object));
    }
    return backup().in_sync;
  };
  ASSERT_TRUE(world_.run_until(is_back, 2min));
  EXPECT_EQ(with_name, std::set{renamed});
  expect_equal_halves();
}

TEST_F(LongAbsence, ANewDiskGetsANameThatItsPartnerIsYetToGet) {
  start();
  put("/f", "content");
  perform("WAIT");
  world_.host("ss1").disk.set_quota(1);
  perform("MOVE /f /renamed");
  world_.run_for(1s);
  ASSERT_EQ(catalogue().lag(catalogue().server("ss1")->id).jobs, 1u);
  world_.kill(*world_.find_process("ss1_backup"));
  world_.host("ss1_backup").disk.replace();
  cluster_.start("ss1_backup", {});
  world_.run_for(10s);
  ASSERT_TRUE(backup().in_sync);
  world_.host("ss1").disk.set_quota(std::nullopt);
  world_.run_for(10s);
  expect_equal_halves(1);
}

TEST_F(LongAbsence, AJobThatSeemedTooOldByAWrongClockGetsItsHint) {
  start({}, {"--hint-ttl", "300s"});
  lose_the_backup();
  put("/f", "content");
  world_.run_for(2s);
  ASSERT_EQ(hints(), 0u);
  world_.host("nm").clock.jump_wall(10min);
  world_.run_for(31s);
  world_.host("nm").clock.jump_wall(-10min);
  world_.run_for(31s);
  EXPECT_EQ(hints(), 1u);
}

TEST_F(LongAbsence, AFarHalfIsRestoredInFewerRoundTripsThanItsHintsHavePages) {
  constexpr auto kOneWay = 100ms;
  start();
  lose_the_backup();
  put_tree();
  world_.run_for(40s);
  world_.net().set_link("nm", "ss1_backup", {.latency_min = kOneWay, .latency_max = kOneWay});
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup", {});
  ASSERT_TRUE(world_.run_until([&] { return hints() < kFiles; }, 2min));
  const Instant began = world_.now();
  ASSERT_TRUE(world_.run_until([&] { return backup().in_sync; }, 2min));
  EXPECT_LT(world_.now() - began, kFiles / 256 * 2 * kOneWay * 3 / 4);
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), kFiles);
}

}  // namespace
}  // namespace understudy::sim
