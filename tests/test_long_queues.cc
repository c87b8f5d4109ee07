// WAIT beside a queue of many pages: what it answers, and how much of the queue its waiters read.
#include <fmt/format.h>

#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class LongQueues : public OnePair {
 protected:
  void SetUp() override {
    start({}, {"--hint-bytes", "0"});
    for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
    world_.run_for(5s);
    for (const char* line :
         {"CREATEFOLDER /x", "CREATEFOLDER /y", "SETPLACE /x ss1", "SETPLACE /y ss2", "CREATE /x/f"})
      perform(line);
  }
  void queue_files(int count) {
    for (int n = 0; n < count; ++n) world_.host("alice").disk.put(fmt::format("/tree/{}/{}", n / 500, n), "");
    world_.run_for(5s);
    perform("PUT -r /tree /y/tree");
  }
  void lose_a_half() {
    world_.kill(*world_.find_process("ss2_backup"));
    world_.run_for(5s);
  }
  uint64_t pages_read() {
    const CacheCounts counts = cluster_.catalogue()->page_counts();
    return counts.hits + counts.misses;
  }
  uint64_t cost_of_waiters(int count) {
    const uint64_t before = pages_read();
    const Instant began = world_.now();
    std::vector<const CommandRun*> runs;
    for (int n = 0; n < count; ++n)
      runs.push_back(&cluster_.client(fmt::format("user{}", n)).begin("WAIT /y 5s"));
    EXPECT_TRUE(world_.run_until([&] { return std::ranges::all_of(runs, &CommandRun::ended); }, 1min));
    EXPECT_LT(world_.now() - began, 6s);
    for (const CommandRun* run : runs)
      EXPECT_TRUE(run->output().contains("ss2_backup is away")) << run->output();
    return pages_read() - before;
  }
};

TEST_F(LongQueues, APairWithNothingOfTheFolderIsNotWaitedFor) {
  perform("CREATE /y/last");
  lose_a_half();
  for (const char* line : {"CREATEFOLDER /new", "SETPLACE /new ss1"}) perform(line);
  queue_files(22'000);
  for (int n = 0; n < 30; ++n) cluster_.client(fmt::format("user{}", n)).begin("WAIT /y 20s");
  world_.run_for(2s);
  for (const char* line : {"WAIT /x 1s", "WAIT /new 1s"}) perform(line);
  perform("DELETE /y/last");
  const CommandRun& run = cluster_.client("alice").begin("WAIT /x 3s");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 10s));
  EXPECT_TRUE(run.output().contains("ss2_backup is away")) << run.output();
}

TEST_F(LongQueues, AWalkThatGetsOnOutlastsTheTimeout) {
  lose_a_half();
  queue_files(4500);
  const Instant began = world_.now();
  std::vector<const CommandRun*> runs;
  for (int n = 0; n < 150; ++n) runs.push_back(&cluster_.client(fmt::format("hasty-{}", n)).begin("WAIT /x"));
  ASSERT_TRUE(world_.run_until([&] { return std::ranges::all_of(runs, &CommandRun::ended); }, 5min));
  EXPECT_GT(world_.now() - began, 10s);
  for (const CommandRun* run : runs) ASSERT_EQ(run->status(), 0) << run->output();
}

TEST_F(LongQueues, ManyWaitersReadNoMoreThanOne) {
  lose_a_half();
  queue_files(3500);
  const uint64_t one = cost_of_waiters(1);
  EXPECT_LT(cost_of_waiters(30), 2 * one);
}

TEST_F(LongQueues, AJobAtTheEndOfTheQueueIsWaitedFor) {
  world_.net().set_link("nm", "ss2_backup", {.bytes_per_second = 20'000});
  queue_files(5000);
  perform("CREATEFOLDER /y/late");
  put("/y/late/f", "last");
  const FileId late = const_cast<Catalogue*>(cluster_.catalogue())->find("/y/late/f")->id;
  ASSERT_FALSE(cluster_.server("ss2_backup")->state()->store->info(late, {}));
  ASSERT_GT(cluster_.status()->pairs(1).members(1).jobs(), Catalogue::kJobsInPage);
  std::vector<const CommandRun*> runs;
  for (int n = 0; n < 10; ++n)
    runs.push_back(&cluster_.client(fmt::format("user{}", n)).begin("WAIT /y/late"));
  ASSERT_TRUE(world_.run_until([&] { return std::ranges::any_of(runs, &CommandRun::ended); }, 10min));
  EXPECT_TRUE(cluster_.server("ss2_backup")->state()->store->info(late, {}));
  EXPECT_GT(cluster_.status()->pairs(1).members(1).jobs(), Catalogue::kJobsInPage) << "it has passed them";
  world_.run_for(2s);
  for (const CommandRun* run : runs)
    EXPECT_TRUE(run->output().contains("both halves hold it all")) << run->output();
}

}  // namespace
}  // namespace understudy::sim
