// Sync versions whose few new chunks travel with them to a half that is far. Times are the simulator's.
#include "common/base/chunk_cutter.h"
#include "common/env/env_util.h"
#include "ss/core/enclosed_room.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kMost = EnclosedRoom::kBytesInPushMax;

TEST(EnclosedRoomTest, GrowsWhileItIsWantedAndTheLineIsQuick) {
  EnclosedRoom room;
  ASSERT_TRUE(room.begin(kMost - 100));
  EXPECT_FALSE(room.begin(101));
  room.ended(kMost - 100, /*confirmed=*/false, 10ms);
  ASSERT_TRUE(room.begin(kMost));
  EXPECT_EQ(room.bytes(), 0u);
  room.ended(kMost, /*confirmed=*/true, 10ms);
  EXPECT_FALSE(room.begin(kMost + 1));
  ASSERT_TRUE(room.begin(kMost) && room.begin(kMost));
  room.ended(kMost, /*confirmed=*/true, 2s);
  EXPECT_EQ(room.bytes(), kMost / 2);
}

// By replication path.
class EnclosureTest : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  static constexpr Duration kTrip = 80ms;

  EnclosureTest() : SlowLines(GetParam()) {
    cluster_.ask_for_sync("alice");
    set_line({.latency_min = kTrip / 2, .latency_max = kTrip / 2});
    end(begin("CREATEFOLDER /t"));
    put("/first", "x");
  }
  void set_line(LinkOptions line) {
    for (const char* host : {"nm", "ss1"}) world_.net().set_link(host, "ss1_backup", line);
  }
  CommandRun& begin_with(const std::string& line, const Bytes& content) {
    world_.host("alice").disk.put("/local", content);
    world_.run_for(1s);
    return begin(line);
  }
  Duration put(const std::string& name, Bytes content) {
    return end(begin_with("PUT /local /t" + name, tree_[name] = std::move(content)));
  }
  Duration append(const std::string& name, const Bytes& more) {
    tree_[name] += more;
    SimClient& alice = cluster_.client("alice");
    const Instant began = world_.now();
    const auto done = alice.await(alice.session().append("/t" + name, more), 10s);
    EXPECT_TRUE(done && *done);
    return world_.now() - began;
  }
  // No append waits for another.
  static Task<void> append_again_and_again(SimClient* client, std::string path, Duration apart) {
    TaskGroup appends(client->env().executor);
    while (true) {
      appends.spawn(append_line(client, path));
      co_await sleep_for(client->env(), apart);
    }
  }
  static Task<void> append_line(SimClient* client, std::string path) {
    auto appending = client->session().append(std::move(path), Bytes(100, 'x'));
    EXPECT_TRUE(co_await appending);
  }
  static uint64_t last_chunk_size(BytesView content) {
    while (cut_chunk(content) < content.size()) content.remove_prefix(cut_chunk(content));
    return content.size();
  }
  // Nothing but the answer to a sync write has been waited for.
  void expect_whole_without_the_primary() {
    world_.power_cut(world_.host("ss1"));
    world_.run_for(10s);
    get_tree();
  }
};

TEST_P(EnclosureTest, ADocumentTakesOneTrip) {
  EXPECT_LT(put("/f", some_bytes(1, 400'000)), kTrip * 7 / 4);
  EXPECT_LT(put("/f", some_bytes(2, 100'000)), kTrip * 3 / 2);
  EXPECT_EQ(answers_[wire::STORE_CHUNK], 0u);
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, MoreGoesChunkByChunk) {
  put("/f", some_bytes(1, 600'000));
  EXPECT_GT(answers_[wire::STORE_CHUNK], 0u);
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, ALittleChangeOfAFileWithListsTakesOneTrip) {
  put("/f", some_bytes(1, 48 << 20));
  const uint64_t stored = answers_[wire::STORE_CHUNK];
  EXPECT_LT(append("/f", "a line\n"), kTrip * 3 / 2);
  for (const char* line : {"CHECKPOINT /t/f kept", "UNDO /t/f", "REVERT /t/f kept"})
    EXPECT_LT(end(begin(line)), kTrip * 3 / 2) << line;
  EXPECT_EQ(answers_[wire::STORE_CHUNK], stored);
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, ChunksThatAreOlderThanTheVersionBeforeComeToo) {
  const Bytes content = some_bytes(1, 2'000'000);
  put("/f", "x");
  set_lines_of("alice", {.bytes_per_second = 1'000'000});
  const uint64_t before = world_.net().bytes_delivered();
  begin_with("PUT /local /t/f", content);
  ASSERT_TRUE(world_.run_until([&] { return world_.net().bytes_delivered() > before + 1'950'000; }, 10s));
  cluster_.client("alice").break_off();
  put("/f", "between");
  put("/f", content);
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, NoJobSendsThemOverANarrowLineAgain) {
  set_line({.bytes_per_second = 1'000'000});
  std::vector<const CommandRun*> puts;
  for (int i = 0; i < 20; ++i) {
    const std::string name = fmt::format("/f{}", i);
    world_.host("alice").disk.put(name, tree_[name] = some_bytes(i, 400'000));
  }
  const Instant began = world_.now();
  for (int i = 0; i < 20; ++i) {
    puts.push_back(&begin(fmt::format("PUT /f{0} /t/f{0}", i)));
    if (i < 10) end(*puts.back());
  }
  for (const CommandRun* put : puts) end(*put);
  end(begin("WAIT"));
  EXPECT_LT(world_.now() - began, 9500ms) << "the line takes 8 s";
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, WhatWentAheadIsNotEnclosed) {
  Bytes content = some_bytes(1, 10'000'000);
  put("/f", content);
  end(begin("WAIT"));
  content += some_bytes(2, 100'000);
  world_.run_for(1s);
  const uint64_t before = world_.net().bytes_delivered();
  put("/f", content);
  // From the client, and by each line of the way once.
  const uint64_t lines = GetParam() == "relay" ? 3 : 2;
  EXPECT_LT(world_.net().bytes_delivered() - before, lines * last_chunk_size(content) + 40'000);
  expect_whole_without_the_primary();
}

TEST_P(EnclosureTest, ARevertThatBecomesALongHintHoldsUpNoSmallWrite) {
  put("/f", some_bytes(1, 10'000'000));
  end(begin("CHECKPOINT /t/f kept"));
  put("/f", "short");
  end(begin("WAIT"));
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 1'000'000});
  world_.power_cut(world_.host("ss1_backup"));
  const CommandRun& revert = begin("REVERT /t/f kept");
  world_.run_for(3s);
  EXPECT_LT(put("/small", "x"), 3s);
  EXPECT_FALSE(revert.ended());
  end(revert);
}

TEST_P(EnclosureTest, TheOtherHalfFreesTheChunksOfALogThatNeverRests) {
  world_.host("ss1_backup").disk.set_latency({100us, 100us}, {40ms, 40ms}, {100us, 100us});
  put("/log", some_bytes(1, 48 << 20));
  SimClient &alice = cluster_.client("alice"), &bob = cluster_.client("bob");
  alice.spawn(append_again_and_again(&alice, "/t/log", 8ms));
  // Beside async writes its versions are announced early, and jobs ask for their chunks.
  for (int i = 0; i < 240; ++i) {
    ASSERT_TRUE(bob.await(bob.session().put("/async", "x", {}), 10s));
    world_.run_for(100ms);
  }
  const auto status = cluster_.status();
  ASSERT_TRUE(status);
  const auto& halves = status->pairs(0).members();
  EXPECT_GT(halves[0].space().reclaimable(), 4u << 20);
  EXPECT_GT(halves[1].space().reclaimable(), halves[0].space().reclaimable() * 3 / 4);
}

// The primary is gone before the other half is back, so it cannot make up for an answer that came too early.
TEST_P(EnclosureTest, NoPowerCutOfTheOtherHalfAmidItLosesIt) {
  const std::string acting = "ss1", other = "ss1_backup";
  world_.host(other).disk.set_latency({100us, 100us}, {100ms, 100ms}, {100us, 100us});
  uint64_t place = 1;
  for (bool was_cut = true; was_cut; ++place) {
    const std::string name = fmt::format("/f{}", place);
    const CommandRun& putting = begin_with("PUT /local /t" + name, tree_[name] = some_bytes(place, 400'000));
    world_.host(other).disk.cut_power_at(place);
    end(putting);
    was_cut = cluster_.server(other) == nullptr;
    world_.host(other).disk.cut_power_at(0);
    if (!was_cut) world_.power_cut(world_.host(other));
    world_.power_cut(world_.host(acting));
    for (const std::string& half : {other, acting}) {
      world_.power_on(world_.host(half));
      cluster_.start(half);
      world_.run_for(20s);
      get_tree();
    }
  }
  EXPECT_GT(place, 3u);
}

INSTANTIATE_TEST_SUITE_P(By, EnclosureTest, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
