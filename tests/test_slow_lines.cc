// Where lines are narrow or long, every byte travels once, the lines are kept full, and nothing that
// moves is given up. Times are the simulator's.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/wire/answer_flow.h"
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

TEST(AnswerFlowTest, AnswersExcuseAServerUntilItPassesACallOver) {
  const Instant asked{1h};
  AnswerFlow flow;
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 30ms);
  flow.answered(flow.ask(asked - 1s), asked - 999ms);
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 31ms);
  flow.answered(flow.ask(asked - 1ms), asked + 20ms);
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 21ms + AnswerFlow::kPause);
  flow.part_came(asked + 5s);
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 5001ms + 4 * AnswerFlow::kPause);
  flow.answered(flow.ask(asked + 4s), asked + 6s);
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 6001ms + 2 * AnswerFlow::kPause);
  flow.answered(flow.ask(asked + 6s), asked + 7s);
  EXPECT_EQ(flow.overdue_at(asked, 30ms), asked + 31ms);
}

TEST(AnswerFlowTest, AServerThatReadSlowlyJustNowGetsTwiceAsLong) {
  const Instant now{1h};
  AnswerFlow flow;
  flow.answered(flow.ask(now - 1s), now - 999ms);
  flow.answered(flow.ask(now - 201ms), now);
  EXPECT_EQ(flow.overdue_at(now, 30ms), now + 31ms) << "a write may have waited for the other half";
  flow.answered(flow.ask(now - 201ms, /*is_read=*/true), now);
  EXPECT_EQ(flow.overdue_at(now, 30ms), now + 400ms);
  EXPECT_EQ(flow.overdue_at(now + 390ms, 30ms), now + 421ms);
  EXPECT_EQ(flow.overdue_at(now, 200ms), now + 201ms) << "whether it still acts is asked as soon as ever";
  flow.answered(flow.ask(now, /*is_read=*/true), now + 1ms);
  EXPECT_EQ(flow.overdue_at(now + 1ms, 30ms), now + 32ms);
}

TEST_F(SlowLines, WhatWaitsForANarrowLineForMinutesTravelsOnce) {
  make_tree(12, 4'000'000);
  set_lines_of("alice", {.bytes_per_second = 400'000});
  EXPECT_LT(put_tree(), 125s);
  // As a new command does. On a connection that is quiet, the first 64 KiB would be late.
  world_.net().cut("alice", "ss1");
  world_.run_for(1s);
  get_tree();
  EXPECT_EQ(read_bytes_ / 1000, 48'000u);  // A download's sign of life reads a byte.
}

TEST_F(SlowLines, ListingsTravelCompressed) {
  make_tree(3000, 10);
  put_tree();
  world_.run_for(5s);
  for (const auto& [line, bytes_of_a_file] :
       {std::pair{"VIEW", 20u}, {"VIEWFOLDER /t", 20u}, {"VIEW -l", 50u}}) {
    const uint64_t before = world_.net().bytes_delivered();
    end(begin(line));
    EXPECT_LT((world_.net().bytes_delivered() - before) / 3000, bytes_of_a_file) << line;
  }
}

TEST_F(SlowLines, FilesDoNotTimeOutOneAfterTheOther) {
  make_tree(8, 8'000'000);
  set_lines_of("alice", {.bytes_per_second = 1'000'000});
  const CommandRun& put = begin("PUT -r /tree /t");
  world_.run_for(3s);
  world_.net().partition("alice", "ss1");
  ASSERT_TRUE(world_.run_until([&] { return put.ended(); }, 70s));
  EXPECT_EQ(put.status(), 3) << put.output();
}

TEST_F(SlowLines, FilesDoNotTryToConnectOneAfterTheOther) {
  make_tree(48, 500'000);
  world_.net().partition("alice", "ss1");
  const CommandRun& put = begin("PUT -r /tree /t");
  ASSERT_TRUE(world_.run_until([&] { return put.ended(); }, 70s));
  EXPECT_EQ(put.status(), 3) << put.output();
}

TEST_F(SlowLines, NoMoreSmallFilesAreSentOnceSomeHaveTimedOut) {
  make_tree(600, 40'000);
  world_.net().partition("alice", "ss1");
  const CommandRun& put = begin("PUT -r /tree /t");
  ASSERT_TRUE(world_.run_until([&] { return put.ended(); }, 45s));
  EXPECT_EQ(put.status(), 3) << put.output();
}

TEST_F(SlowLines, DownloadsDoNotTimeOutOneAfterTheOther) {
  make_tree(8, 8'000'000);
  put_tree();
  set_lines_of("alice", {.bytes_per_second = 1'000'000});
  const CommandRun& get = begin("GET -r /t /back");
  world_.run_for(15s);
  for (const char* server : {"ss1", "ss1_backup"}) world_.net().partition("alice", server);
  ASSERT_TRUE(world_.run_until([&] { return get.ended(); }, 70s));
  EXPECT_EQ(get.status(), 3) << get.output();
}

TEST_F(SlowLines, ALongLineIsNoReasonToAskTwice) {
  make_tree(10, 1000);
  set_lines_of("alice", {.latency_min = 40ms, .latency_max = 45ms});
  put_tree();
  for (const auto& [name, content] : tree_) end(begin("GET /t" + name + " /back"));
  EXPECT_EQ(read_bytes_, 10'000u);
}

TEST_F(SlowLines, AHalfThatFallsSilentAmidAnAnswerIsLeft) {
  make_tree(1, 1'000'000);
  put_tree();
  set_lines_of("alice", {.bytes_per_second = 5'000'000});
  const CommandRun& get = begin("GET /t/f0 /back");
  world_.run_for(100ms);
  ASSERT_EQ(answers_[wire::READ], 1u);
  world_.power_cut(world_.host("ss1"));
  EXPECT_LT(end(get), 1500ms);
  EXPECT_EQ(answers_[wire::READ], 2u);
}

TEST_F(SlowLines, ATreeFillsBothLinesOfTheRelay) {
  make_relayed_tree();
  EXPECT_LT(put_tree(), 1400ms);
  EXPECT_EQ(answers_[wire::FETCH], 0u);
  expect_whole_on_backup();
}

TEST_F(SlowLines, OnePhotoIsCopiedWhileTheNextComes) {
  make_tree(16, 3'000'000);
  for (const char* host : {"alice", "nm"}) set_lines_of(host, {.bytes_per_second = 2'000'000});
  EXPECT_LT(put_tree(), 32s) << "each line takes 24 s";
}

TEST_F(SlowLines, ASyncTreeFillsBothLinesOfTheRelay) {
  cluster_.ask_for_sync("alice");
  make_relayed_tree();
  EXPECT_LT(end(begin("PUT -r /tree /t")), 1400ms);
  expect_whole_on_backup();
}

// Once the other half has not answered in time, later announcements do not wait for it, and earlier ones do.
TEST_F(SlowLines, NoAnnouncementOvertakesAnother) {
  const CommandRun& put = amid_relayed_tree();
  // Until the world ends.
  log_set_hook([](void*, LogLevel,
                  std::string_view line) { EXPECT_FALSE(line.contains("registering again")) << line; },
               nullptr);
  world_.pause(*world_.find_process("ss1_backup"));
  world_.net().set_link("nm", "ss1", {});
  world_.run_for(1s);
  world_.resume(*world_.find_process("ss1_backup"));
  end(put);
  end(begin("WAIT"));
  expect_whole_on_backup();
}

TEST_F(SlowLines, TheNameNodesDiskIsFullAmidATree) {
  const CommandRun& put = amid_relayed_tree();
  world_.host("nm").disk.leave_free(0);
  world_.run_for(3s);
  world_.host("nm").disk.leave_free(1 << 30);
  world_.run_for(5s);
  end(put);
  end(begin("WAIT"));
  expect_whole_on_backup();
}

// By the size of a file, and whether it is written with sync.
class TenMegabitsBetweenServers : public SlowLines,
                                  public testing::WithParamInterface<std::tuple<int, bool>> {};

TEST_P(TenMegabitsBetweenServers, LeaveRoomForHeartbeats) {
  const auto& [size, sync] = GetParam();
  if (sync) cluster_.ask_for_sync("alice");
  make_tree(16'000'000 / size, size);
  set_lines_of("nm", {.bytes_per_second = 1'200'000});
  // Each line takes 13 s. One push of small files fills the budget, so those use the lines by turns.
  EXPECT_LT(put_tree(), sync && size < 65'536 ? 35s : 24s);
  EXPECT_LE(answers_[wire::FETCH_CHUNK], answers_[wire::STAGE] + 4)
      << "each chunk once, and a list for each file";
  EXPECT_EQ(std::ranges::count(cluster_.events(), "failed", &wire::Event::kind), 0);
  expect_whole_on_backup();
}

INSTANTIATE_TEST_SUITE_P(Of, TenMegabitsBetweenServers,
                         testing::Combine(testing::Values(50'000, 4'000'000), testing::Bool()));

// A chunk takes seconds. By the path, the server behind that line, the size of a file, and whether it is
// written with sync.
class OneMegabit : public SlowLines,
                   public testing::WithParamInterface<std::tuple<std::string, std::string, int, bool>> {
 protected:
  OneMegabit() : SlowLines(std::get<0>(GetParam())) {}
};

TEST_P(OneMegabit, FailsNobodyAndEndsInTime) {
  const auto& [path, server, size, sync] = GetParam();
  if (sync) cluster_.ask_for_sync("alice");
  make_tree(4'000'000 / size, size);
  for (const char* other : {"nm", "ss1", "ss1_backup"}) {
    if (other != server) world_.net().set_link(server, other, {.bytes_per_second = 125'000});
  }
  const auto events = cluster_.events().size();
  // Until the world ends.
  log_set_hook(
      [](void*, LogLevel, std::string_view line) { EXPECT_FALSE(line.contains("nothing is heard")) << line; },
      nullptr);
  // The line takes 32 s. Small sync files use both of the name node's by turns.
  EXPECT_LT(put_tree(), sync && size < 65'536 ? 70s : 45s);
  EXPECT_EQ(cluster_.events().size(), events) << cluster_.events().back().text();
  expect_whole_on_backup();
}

INSTANTIATE_TEST_SUITE_P(Of, OneMegabit,
                         testing::Combine(testing::Values("relay", "direct"),
                                          testing::Values("ss1", "ss1_backup"),
                                          testing::Values(40'000, 4'000'000), testing::Bool()));

class BehindOneMegabit : public SlowLines {
 protected:
  void narrow(const std::string& server) {
    world_.net().set_link("nm", server, {.bytes_per_second = 125'000});
  }
};

TEST_F(BehindOneMegabit, AHalfGetsItsHints) {
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  world_.run_for(5s);
  cluster_.ask_for_sync("alice");
  make_tree(100, 40'000);
  end(begin("PUT -r /tree /t"));
  narrow("ss1_backup");
  cluster_.start("ss1_backup");
  EXPECT_LT(end(begin("WAIT")), 45s);
  expect_whole_on_backup();
}

// A chunk takes more than ten seconds.
TEST_F(SlowLines, HintsComeFromAnotherNameNodeOverANarrowLine) {
  for (const char* node : {"nm2", "nm3"}) {
    cluster_.start(node);
    world_.run_for(5s);
  }
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  world_.run_for(5s);
  cluster_.ask_for_sync("alice");
  make_tree(1, 1'000'000);
  end(begin("PUT -r /tree /t"));
  end(cluster_.client("admin").begin("NAMENODES --lead nm2"));
  world_.run_for(5s);
  world_.kill(*world_.find_process("ss1"));
  world_.net().set_link("nm", "nm2", {.bytes_per_second = 20'000});
  cluster_.start("ss1_backup");
  world_.run_for(70s);
  get_tree();
}

TEST_F(BehindOneMegabit, SmallSyncFilesStandInLineForLongerThanTheTimeout) {
  cluster_.ask_for_sync("alice");
  make_tree(200, 40'000);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 80'000});
  end(begin("PUT -r /tree /t"));
}

TEST_F(BehindOneMegabit, ASmallFileIsWaitedForWhileABigOneIsCopied) {
  narrow("ss1");
  world_.host("alice").disk.put("/big", some_bytes(1, 20'000'000));
  world_.host("alice").disk.put("/small", "A line.");
  end(begin("PUT /big /big"));
  world_.run_for(10s);
  end(begin("PUT /small /small"));
  EXPECT_LT(end(begin("WAIT /small")), 30s) << "the big one takes 160 s";
}

TEST_F(BehindOneMegabit, CommandsThatAskThePrimaryWaitForIt) {
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  world_.net().set_link("nm", "ss1", {.bytes_per_second = 64'000});
  world_.host("alice").disk.put("/big", some_bytes(1, 20'000'000));
  end(begin("CREATE /doc"));
  end(begin("ADDACCESS -W /doc bob"));
  end(begin("PUT /big /big"));
  world_.run_for(20s);
  const CommandRun& status = begin("STATUS");
  end(status);
  EXPECT_THAT(status.output(), testing::HasSubstr("ss1 is behind a full line"));
  EXPECT_THAT(status.output(), testing::Not(testing::ContainsRegex("absent|clock")));
  for (const char* line : {"LOCKS", "LOCKS /doc", "REMACCESS /doc bob"}) end(begin(line));
}

TEST_F(BehindOneMegabit, AClientSendsEveryByteOnce) {
  set_lines_of("alice", {.bytes_per_second = 125'000});
  for (const int size : {500'000, 16'000'000}) {
    make_tree(16'000'000 / size, size);
    const std::string file = size == 500'000 ? "-r /tree" : "/tree/f0";
    EXPECT_LT(end(begin(fmt::format("PUT {} /t{}", file, size))), 135s) << "the line takes 128 s; " << size;
  }
}

TEST_F(BehindOneMegabit, AStopKeepsToItsTime) {
  narrow("ss1");
  world_.host("alice").disk.put("/big", some_bytes(1, 20'000'000));
  end(begin("PUT /big /big"));
  world_.run_for(10s);
  const Instant began = world_.now();
  ASSERT_TRUE(cluster_.stop("ss1"));
  EXPECT_TRUE(world_.run_until([&] { return cluster_.result("ss1").has_value(); }, 3min));
  EXPECT_LT(world_.now() - began, 33s);
}

TEST_F(SlowLines, AServerThatStallsOnceIsNotBehindAFullLine) {
  make_tree(10, 100'000);
  put_tree();
  world_.pause(*world_.find_process("nm"));
  world_.run_for(1400ms);
  world_.resume(*world_.find_process("nm"));
  world_.run_for(100ms);
  for (const auto status = cluster_.status(); const auto& member : status.value().pairs(0).members())
    EXPECT_FALSE(member.line_is_full());
}

TEST_F(SlowLines, AFileThatTheOtherHalfLacksKeepsNoOtherReadFromIt) {
  make_tree(20, 1000);
  put_tree();
  world_.net().partition("nm", "ss1_backup");
  world_.host("alice").disk.put("/a", "New.");
  end(begin("PUT /a /t/a"));
  world_.net().partition("alice", "ss1");
  begin("GET -r /t /back");
  world_.run_for(1s);
  for (const auto& [name, content] : tree_)
    EXPECT_TRUE(world_.host("alice").disk.peek("/back" + name) == content) << name;
}

TEST_F(BehindOneMegabit, APrimaryThatLosesItsPowerIsReplacedAsSoonAsEver) {
  narrow("ss1");
  world_.host("alice").disk.put("/big", some_bytes(1, 20'000'000));
  end(begin("PUT /big /big"));
  world_.run_for(20s);
  world_.power_cut(world_.host("ss1"));
  world_.run_for(3500ms);
  EXPECT_EQ(cluster_.status().value().pairs(0).acting_primary(), "ss1_backup");
}

// The first answers are late, and look like a server that hangs.
TEST_F(SlowLines, OfATreeOverANarrowLineFewFilesComeTwice) {
  make_tree(60, 100'000);
  put_tree();
  set_lines_of("alice", {.latency_min = 20ms, .latency_max = 20ms, .bytes_per_second = 250'000});
  world_.net().cut("alice", "ss1");
  world_.run_for(1s);
  get_tree();
  EXPECT_LE(read_bytes_, 6'300'000u);
}

TEST_F(SlowLines, ATreeComesFromTheOtherHalfWhileThePrimaryIsSilent) {
  make_tree(500, 1000);
  put_tree();
  set_lines_of("alice", {.latency_min = 20ms, .latency_max = 20ms});
  world_.net().partition("alice", "ss1");
  EXPECT_LT(get_tree(), 5s) << "one file after the other would take 20 s";
}

TEST_F(SlowLines, AReaderOfTheBackupGoesOnAtThePrimaryWhenTheBackupHangs) {
  make_tree(1, 1000);
  put_tree();
  SimClient& reader = cluster_.client("backup-alice");
  end(reader.begin("READ /t/f0"));
  world_.pause(*world_.find_process("ss1_backup"));
  EXPECT_LT(end(reader.begin("READ /t/f0")), 5s);
}

class PowerCutAmidATree : public SlowLines,
                          public testing::WithParamInterface<std::tuple<std::string, bool>> {};

TEST_P(PowerCutAmidATree, LosesNothing) {
  const auto& [server, sync] = GetParam();
  if (sync) cluster_.ask_for_sync("alice");
  const CommandRun& put = amid_relayed_tree();
  world_.power_cut(world_.host(server));
  world_.run_for(5s);
  world_.power_on(world_.host(server));
  cluster_.start(server);
  end(put);
  world_.run_for(30s);
  end(begin("WAIT"));
  expect_whole_on_backup();
}

INSTANTIATE_TEST_SUITE_P(At, PowerCutAmidATree,
                         testing::Combine(testing::Values("nm", "ss1", "ss1_backup"), testing::Bool()));

// Files that go whole, and files that go in chunks. The last of them have stood in line for longer than
// --timeout.
TEST_F(SlowLines, ATreeOutlivesAHandOver) {
  set_lines_of("alice", {.bytes_per_second = 400'000});
  for (const size_t size : {900'000, 2'000'000}) {
    make_tree(static_cast<int>(32'000'000 / size), size);
    const CommandRun& put = begin("PUT -r /tree /t" + std::to_string(size));
    world_.run_for(35s);
    end(cluster_.client("admin").begin(size < 1'000'000 ? "PROMOTE ss1" : "HANDBACK ss1"));
    end(put);
  }
}

TEST_F(SlowLines, AnUploadLeavesAServerThatActsNoMore) {
  set_lines_of("alice", {.bytes_per_second = 8'000'000});  // No answer is late.
  world_.host("alice").disk.put("/big", some_bytes(1, 96'000'000));
  const CommandRun& put = begin("PUT /big /big");
  world_.run_for(1s);
  world_.net().partition("nm", "ss1");
  EXPECT_LT(end(put), 20s);  // The line takes 12 s for it.
}

class AHalfReturnsAmidAnUpload : public SlowLines {
 protected:
  // It goes to the backup, and takes 15 s more.
  const CommandRun& begin_upload() {
    EXPECT_TRUE(cluster_.stop("ss1"));
    set_lines_of("alice", {.bytes_per_second = 2'000'000});
    world_.host("alice").disk.put("/big", some_bytes(1, 50'000'000));
    world_.run_for(5s);
    const CommandRun& put = begin("PUT /big /big");
    world_.run_for(7s);
    cluster_.start("ss1");
    world_.run_for(3s);
    return put;
  }
  std::string acting() { return cluster_.status().value().pairs(0).acting_primary(); }
};

TEST_F(AHalfReturnsAmidAnUpload, AndTakesItsPlaceBehindIt) {
  const CommandRun& put = begin_upload();
  EXPECT_TRUE(cluster_.status().value().pairs(0).hand_back_waits());
  EXPECT_LT(end(put), 18s);
  world_.run_for(5s);
  EXPECT_EQ(acting(), "ss1");
  EXPECT_FALSE(cluster_.status().value().pairs(0).hand_back_waits());
}

TEST_F(AHalfReturnsAmidAnUpload, AlsoIfTheNameNodeStartsAnew) {
  const CommandRun& put = begin_upload();
  world_.kill(*world_.find_process("nm"));
  // The acting half registers last.
  world_.net().partition("nm", "ss1_backup");
  cluster_.start("nm");
  world_.run_for(1s);
  world_.net().heal_all();
  EXPECT_LT(end(put), 18s);
}

TEST_F(AHalfReturnsAmidAnUpload, AndBehindOneThatBeganMeanwhile) {
  const CommandRun& first = begin_upload();
  world_.net().set_link("bob", "ss1_backup", {.bytes_per_second = 2'000'000});
  world_.host("bob").disk.put("/big", some_bytes(2, 50'000'000));
  world_.run_for(3s);
  const CommandRun& second = cluster_.client("bob").begin("PUT /big /second");
  end(first);
  world_.run_for(5s);
  ASSERT_FALSE(second.ended());
  EXPECT_EQ(acting(), "ss1_backup");
}

TEST_F(AHalfReturnsAmidAnUpload, OrAtOnceIfItIsToldTo) {
  const CommandRun& put = begin_upload();
  EXPECT_EQ(acting(), "ss1_backup");
  EXPECT_LT(end(cluster_.client("admin").begin("HANDBACK ss1")), 2s);
  end(put);
}

TEST_F(SlowLines, ADownloadOutlivesAMomentWithoutItsVersion) {
  for (const uint64_t version : {1, 2}) {
    world_.host("alice").disk.put("/big", some_bytes(version, 20'000'000));
    end(begin("WAIT"));
    if (version == 2) world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'000'000});
    end(begin("PUT /big /big"));
  }
  set_lines_of("alice", {.bytes_per_second = 2'000'000});
  const CommandRun& getting = begin("GET /big /back");
  world_.run_for(1s);
  world_.net().partition("nm", "ss1");
  world_.run_for(8s);
  world_.net().heal_all();
  end(getting);
  EXPECT_TRUE(world_.host("alice").disk.peek("/back") == some_bytes(2, 20'000'000));
}

TEST_F(SlowLines, OfARangeNoMoreTravels) {
  world_.host("alice").disk.put("/big", some_bytes(1, 3'000'000));
  end(begin("PUT /big /big"));
  const CommandRun& reading = begin("READ /big --range 1000-1099");
  end(reading);
  EXPECT_TRUE(reading.output() == some_bytes(1, 3'000'000).substr(1000, 100));
  EXPECT_EQ(read_bytes_, 100u);
}

TEST_F(SlowLines, WhatMovesLeavesItsPairOnce) {
  make_tree(10, 1'000'000);
  put_tree();
  uint64_t fetched = 0;
  cluster_.watch_answers([&](const std::string& server, uint16_t type, const Reply& reply) {
    if (type == wire::FETCH_CHUNK && server.starts_with("ss1")) fetched += reply.body.size();
  });
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
  world_.run_for(5s);
  end(begin("RETIRE ss1"));
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pairs().size() == 1; }, 2min));
  cluster_.watch_answers(nullptr);
  EXPECT_EQ(cluster_.digest("ss2_backup")->files(), 10u);
  EXPECT_EQ(fetched / 1'000'000, 10u);
  get_tree();
}

}  // namespace
}  // namespace understudy::sim
