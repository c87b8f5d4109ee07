// Async appends and edits on their way to a half that is far: how long they are on one machine. Times are the
// simulator's.
#include "common/base/chunk_cutter.h"
#include "common/env/env_util.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// By replication path.
class AsyncParts : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  static constexpr Duration kTrip = 40ms;

  AsyncParts() : SlowLines(GetParam()) {
    for (const char* host : {"nm", "ss1"})
      world_.net().set_link(host, "ss1_backup", {.latency_min = kTrip / 2, .latency_max = kTrip / 2});
    end(begin("CREATEFOLDER /t"));
  }
  void put(Bytes content) {
    world_.host("alice").disk.put("/local", tree_["/f"] = std::move(content));
    world_.run_for(1s);
    end(begin("PUT /local /t/f"));
    on_both();
  }
  Duration on_both() { return end(begin("WAIT")); }
  // Each behind the answer to the one before, and `apart` after its beginning.
  void append(int count, size_t size, Duration apart = {}) {
    SimClient& alice = cluster_.client("alice");
    for (int n = 0; n < count; ++n) {
      const Instant next = world_.now() + apart;
      const Bytes more = some_bytes(tree_["/f"].size(), size);
      tree_["/f"] += more;
      const auto done = alice.await(alice.session().append("/t/f", more), 10s);
      ASSERT_TRUE(done && *done);
      if (next > world_.now()) world_.run_for(next - world_.now());
    }
  }
};

TEST_P(AsyncParts, TheOtherHalfKeepsUpWithTheLinesOfALog) {
  put(some_bytes(1, 20 << 20));
  world_.host("ss1").disk.set_latency({10us, 10us}, {10us, 10us}, {10us, 10us});
  answers_.clear();
  append(3000, 100, 600us);
  EXPECT_LT(on_both(), 8 * kTrip);
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u);
  expect_whole_on_backup();
}

TEST_P(AsyncParts, LongAppendsGoInRowsThatGrowWithTheLine) {
  put("");
  append(120, 200'000);
  EXPECT_LT(on_both(), 2300ms) << "the line takes 2 s";
  expect_whole_on_backup();
}

TEST_P(AsyncParts, AnEditOfALongTextBringsItsChunksAlong) {
  put(some_text(1, 1'000'000));
  for (int n = 0; n < 2; ++n) {
    answers_.clear();  // The first one cuts a whole chunk into pieces.
    CommandRun& edit = begin("WRITE /t/f 0");
    edit.type("0 Word\nETIRW\n");
    end(edit);
    tree_["/f"].insert(0, "Word ");
    on_both();
  }
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u);
  expect_whole_on_backup();
}

// An unfinished upload has stored the chunk before, so it does not look new.
TEST_P(AsyncParts, AChunkThatWasNotEnclosedIsAskedFor) {
  put("x");
  const Bytes content = some_bytes(1, 12'000'000);
  begin("PUT - /t/f").type(content);
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::STAGE] > 8; }, 10s));
  put("between");
  answers_.clear();
  SimClient& alice = cluster_.client("alice");
  ASSERT_TRUE(*alice.await(alice.session().put("/t/f", "keeps the job busy", {}), 10s));
  world_.net().partition("nm", "ss1_backup");
  ASSERT_TRUE(*alice.await(
      alice.session().put("/t/f", tree_["/f"] = content.substr(0, cut_chunk(content)), {}), 10s));
  append(2, 100);
  world_.run_for(kTrip);
  world_.net().heal_all();
  EXPECT_LT(on_both(), 12 * kTrip);
  EXPECT_GT(answers_[wire::FETCH_CHUNK], 0u);
  answers_.clear();
  append(1, 100);
  on_both();
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u) << "the next job encloses again";
  alice.break_off();
  expect_whole_on_backup();
}

TEST_P(AsyncParts, ABacklogOfLinesComesInRepliesThatTheirChunksFitInto) {
  put(some_bytes(1, 200'000));
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 150ms, .latency_max = 150ms});
  append(1500, 1000);
  answers_.clear();
  on_both();
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u);
  expect_whole_on_backup();
}

TEST_P(AsyncParts, TheyOutlastPowerCutsOfTheOtherHalf) {
  put(some_bytes(1, 200'000));
  SimHost& backup = world_.host("ss1_backup");
  backup.disk.set_latency({100us, 100us}, {100ms, 100ms}, {100us, 100us});
  uint64_t place = 1;
  for (bool was_cut = true; was_cut; ++place) {
    backup.disk.cut_power_at(place);
    append(3, 30'000);
    const CommandRun& waiting = begin("WAIT");
    world_.run_until([&] { return waiting.ended() || cluster_.server("ss1_backup") == nullptr; }, 10s);
    was_cut = cluster_.server("ss1_backup") == nullptr;
    backup.disk.cut_power_at(0);
    if (!was_cut) world_.power_cut(backup);
    world_.power_on(backup);
    if (!was_cut) world_.power_cut(world_.host("ss1"));
    cluster_.start("ss1_backup");
    world_.run_for(20s);
  }
  EXPECT_GT(place, 3u);
  get_tree();
}

INSTANTIATE_TEST_SUITE_P(By, AsyncParts, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
