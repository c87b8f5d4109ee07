// A half that is far returns to a log with many new lines, or to many small files. Times are the simulator's.
#include "nm/catalogue/catalogue.h"
#include "ss/storage_server.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// By replication path.
class Backlogs : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  static constexpr Duration kTrip = 100ms;

  Backlogs() : SlowLines(GetParam()) {
    for (const char* host : {"nm", "ss1"})
      world_.net().set_link(host, "ss1_backup", {.latency_min = kTrip / 2, .latency_max = kTrip / 2});
    world_.host("ss1").disk.set_latency({10us, 10us}, {10us, 10us}, {10us, 10us});
    end(begin("CREATEFOLDER /t"));
  }
  void put(const std::string& name, Bytes content) {
    world_.host("alice").disk.put("/local", tree_[name] = std::move(content));
    end(begin("PUT /local /t" + name));
  }
  void leave() {
    end(begin("WAIT"));
    world_.kill(*world_.find_process("ss1_backup"));
  }
  void append(int count, size_t size = 20, const std::string& user = "alice") {
    SimClient& writer = cluster_.client(user);
    for (int n = 0; n < count; ++n) {
      const Bytes more = some_bytes(tree_["/log"].size(), size);
      tree_["/log"] += more;
      const auto done = writer.await(writer.session().append("/t/log", more), 10s);
      ASSERT_TRUE(done && *done);
    }
  }
  // Each of its versions names some eighty chunks, so an answer has 300 of them.
  void leave_a_log_behind(int lines) {
    put("/log", some_bytes(1, 20 << 20));
    leave();
    append(lines);
  }
  // Its look-ups fill caches.
  Catalogue& catalogue() { return const_cast<Catalogue&>(*cluster_.catalogue()); }
  uint64_t hints() { return catalogue().all_hints().hints; }
  void wait_for_hints(uint64_t count) {
    ASSERT_TRUE(world_.run_until([&] { return hints() == count; }, 2min));
  }
  std::optional<Job> job_of(const std::string& path) {
    return catalogue().job(backup(), catalogue().find(path)->id);
  }
  int64_t trips_until_it_has_all() {
    const Instant began = world_.now();
    EXPECT_TRUE(world_.run_until([&] { return catalogue().lag(backup()).jobs == 0; }, 2min));
    return (world_.now() - began) / kTrip;
  }
  ServerId backup() { return catalogue().server("ss1_backup")->id; }
  void start() {
    answers_.clear();
    cluster_.start("ss1_backup");
  }
};

TEST_P(Backlogs, ThePartsOfALogDoNotWaitForEachOther) {
  leave_a_log_behind(10'000);
  ASSERT_EQ(hints(), 0u);
  start();
  EXPECT_LT(trips_until_it_has_all(), 32);
  EXPECT_LT(answers_[wire::FETCH], 50u) << "none twice";
  EXPECT_EQ(answers_[wire::MEMBER_STAT], 0u) << "none has overtaken another";
  expect_whole_on_backup();
}

TEST_P(Backlogs, AFileThatWasQueuedBehindALogDoesNotWaitForAllOfIt) {
  leave_a_log_behind(3000);
  put("/behind", some_bytes(2, 100'000));
  ASSERT_TRUE(world_.run_until([&] { return job_of("/t/behind").has_value(); }, 1s));
  start();
  ASSERT_TRUE(world_.run_until([&] { return !job_of("/t/behind"); }, 1min));
  ASSERT_TRUE(job_of("/t/log"));
  EXPECT_LT(job_of("/t/log")->from.counter, 1000u);
}

// What the name node takes for confirmed is there after each of them.
TEST_P(Backlogs, ThePartsOfALogOutlastPowerCuts) {
  leave_a_log_behind(4000);
  SimHost& host = world_.host("ss1_backup");
  int cuts = 0;
  for (uint64_t place = 3; job_of("/t/log"); place += 2) {
    start();
    Version confirmed;  // The comparison of the halves would set a wrong one right.
    auto goes_on = [&] {
      const auto job = job_of("/t/log");
      confirmed = std::max(confirmed, job ? job->from : catalogue().find("/t/log")->announced);
      return answers_[wire::FETCH] > 0;
    };
    ASSERT_TRUE(world_.run_until(goes_on, 1min));
    const auto stat =
        cluster_.server("ss1_backup")->state()->store->member_stat(catalogue().find("/t/log")->id);
    EXPECT_GE(stat.value().head().counter(), confirmed.counter) << "after the cut before " << place;
    host.disk.cut_power_at(place);
    world_.run_until([&] { return !job_of("/t/log") || cluster_.server("ss1_backup") == nullptr; }, 1min);
    cuts += cluster_.server("ss1_backup") == nullptr ? 1 : 0;
    host.disk.cut_power_at(0);
    if (cluster_.server("ss1_backup") != nullptr) world_.power_cut(host);
    world_.power_on(host);
  }
  EXPECT_GT(cuts, 3);
  start();
  end(begin("WAIT"));
  EXPECT_EQ(answers_[wire::FETCH], 0u);
  expect_whole_on_backup();
}

TEST_P(Backlogs, ALogThatFitsOnlyInPartGoesOnWhenThereIsRoom) {
  put("/log", some_bytes(1, 200'000));
  leave();
  append(1200, 20'000);
  world_.host("ss1_backup").disk.leave_free(40 << 20);
  start();
  world_.run_for(30s);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "refused", &wire::Event::kind), 1);
  ASSERT_TRUE(job_of("/t/log"));
  EXPECT_GT(job_of("/t/log")->from.counter, 100u);
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  trips_until_it_has_all();
  expect_whole_on_backup();
}

TEST_P(Backlogs, HintsThatFitOnlyInPartStayUntilThereIsRoom) {
  put("/log", some_bytes(1, 200'000));
  leave();
  append(800, 20'000);
  wait_for_hints(800);
  world_.kill(*world_.find_process("ss1"));
  world_.host("ss1_backup").disk.leave_free(30 << 20);
  start();
  world_.run_for(30s);
  EXPECT_GT(hints(), 0u);
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  trips_until_it_has_all();
  get_tree();
}

// It takes more than its job tells before it is full, and retention drops the chunk that the first of those
// went onto.
TEST_P(Backlogs, HintsRestoreAHalfThatHasGotAheadOfItsJob) {
  put("/log", some_bytes(1, 200'000));
  append(1, 30'000);
  leave();
  world_.run_for(5s);
  append(799, 20'000);
  append(1, 20'000, "sync-bob");
  wait_for_hints(800);
  world_.host("ss1_backup").disk.leave_free(30 << 20);
  start();
  world_.run_for(5s);
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(20s);
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  trips_until_it_has_all();
  get_tree();
}

TEST_P(Backlogs, HintsOfLinesComeWithTheirChunks) {
  leave_a_log_behind(2000);
  wait_for_hints(2000);
  world_.kill(*world_.find_process("ss1"));
  start();
  EXPECT_LT(trips_until_it_has_all(), 32);
  EXPECT_EQ(answers_[wire::MISSING_CHUNKS], 0u);
  get_tree();
}

TEST_P(Backlogs, HintsOfLinesComeBeforeAndBehindALongOneThatIsNotEnclosed) {
  put("/log", some_bytes(1, 40 << 20));  // With list chunks.
  leave();
  append(20);
  append(1, 900'000);
  append(20);
  wait_for_hints(41);
  world_.kill(*world_.find_process("ss1"));
  start();
  trips_until_it_has_all();
  EXPECT_GT(answers_[wire::STORE_CHUNK], 0u);
  get_tree();
}

TEST_P(Backlogs, ManySmallFilesComeInLongBatches) {
  leave();
  make_tree(8000, 10);
  end(begin("PUT -r /tree /t"));
  start();
  EXPECT_LT(trips_until_it_has_all(), GetParam() == "relay" ? 18 : 29);
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), 8000u);
}

INSTANTIATE_TEST_SUITE_P(By, Backlogs, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
