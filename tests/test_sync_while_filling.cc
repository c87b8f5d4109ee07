// Sync writes while the other half lacks more than hints have room for.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

class Filling : public OnePair {
 protected:
  void SetUp() override { start({}, {"--hint-bytes", "500000", "--resync-rate", "1000000"}); }
  void kill(const std::string& name) {
    world_.kill(*world_.find_process(name));
    world_.run_for(5s);
  }
  // It takes a minute, and what was put before comes first.
  void begin_filling(const std::string& half) {
    for (int n = 0; n < 60; ++n) put(fmt::format("/ballast{}", n), some_bytes(n, 1'000'000));
    perform("REPLACE " + half);
    cluster_.start(half, {"--data", "/fresh"});
    world_.run_for(15s);
  }
  std::string append(const std::string& path) {
    SimClient& bob = cluster_.client("sync-bob");
    const auto done = *bob.await(bob.session().append(path, "more"), 5min);
    return done ? "on " + done->second_holder() : done.error().message;
  }
};

TEST_F(Filling, AWriteWhosePastDoesNotFitIsRefusedAndItsFileStaysReadable) {
  put("/on-both", some_bytes(1, 900'000));
  perform("WAIT");
  kill("ss1_backup");
  for (int n = 0; n < 2; ++n) put("/big", some_bytes(2, 900'000));
  for (int n = 0; n < 20; ++n) put("/often", some_bytes(n, 50'000));
  EXPECT_EQ(append("/on-both"), "on nm1");
  EXPECT_THAT(append("/big"), HasSubstr("nothing was changed"));
  EXPECT_THAT(append("/often"), HasSubstr("nothing was changed"));
  kill("ss1");
  cluster_.start("ss1");
  EXPECT_EQ(read("carl", "/big").size(), 900'000u);
}

TEST_F(Filling, ThePastCountsAsItsHintsWould) {
  put("/undone", some_bytes(1, 900'000));
  put("/undone", "short");
  perform("WAIT");
  kill("ss1_backup");
  perform("UNDO /undone");
  EXPECT_THAT(append("/undone"), HasSubstr("nothing was changed"));
  for (int n = 0; n < 6; ++n) put("/to-and-fro", some_bytes(n % 2, 150'000));
  EXPECT_EQ(append("/to-and-fro"), "on nm1");
}

struct Tight {
  const char* change;
  uint64_t past_bytes;  // They fit alone, and so does the change.
};

class TightRoom : public Filling, public testing::WithParamInterface<Tight> {};

TEST_P(TightRoom, AChangeThatDoesNotFitWithItsPastIsRefused) {
  put("/f", some_bytes(1, 300'000));
  perform("CHECKPOINT /f first");
  perform("WAIT");
  kill("ss1_backup");
  put("/f", some_bytes(2, GetParam().past_bytes));
  SimClient& bob = cluster_.client("sync-bob");
  world_.host("sync-bob").disk.put("/small", some_bytes(3, 60'000));
  CommandRun& run = bob.begin(GetParam().change);
  run.type(some_bytes(4, 300'000));
  run.end_input();
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 5min));
  EXPECT_THAT(run.output(), HasSubstr("with the earlier versions that it lacks"));
  put("/f", "it takes writes");
}

INSTANTIATE_TEST_SUITE_P(Kinds, TightRoom,
                         testing::Values(Tight{"PUT /small /f", 470'000}, Tight{"PUT - /f", 300'000},
                                         Tight{"APPEND /f -", 300'000}, Tight{"UNDO /f", 300'000},
                                         Tight{"REVERT /f first", 300'000}));

TEST_F(Filling, AnUndeleteIsWeighedWithItsPast) {
  for (const char* path : {"/on-both", "/changed"}) {
    for (int n = 0; n < 3; ++n) put(path, some_bytes(n, 200'000));
  }
  perform("WAIT");
  perform("DELETE /on-both");
  perform("WAIT");
  kill("ss1_backup");
  for (int n = 3; n < 6; ++n) put("/changed", some_bytes(n, 200'000));
  perform("DELETE /changed");
  perform("SETDURABILITY / sync");
  CommandRun& run = cluster_.client("alice").begin("UNDELETE /changed");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 5min));
  EXPECT_THAT(run.output(), HasSubstr("with the earlier versions that it lacks"));
  EXPECT_THAT(perform("UNDELETE /on-both"), HasSubstr("also on nm1"));
}

TEST_F(Filling, AContentOfThePastThatComesBackCountsOnce) {
  kill("ss1_backup");
  for (int n = 0; n < 2; ++n) put("/f", some_bytes(n, 200'000));
  perform("SETDURABILITY / sync");
  EXPECT_THAT(perform("UNDO /f"), HasSubstr("also on nm1"));
}

TEST_F(Filling, ALogThatComesBackCountsOnce) {
  kill("ss1_backup");
  put("/log", "");
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < 2; ++n) alice.await(alice.session().append("/log", some_bytes(n, 150'000)), 60s);
  perform("DELETE /log");
  perform("SETDURABILITY / sync");
  EXPECT_THAT(perform("UNDELETE /log"), HasSubstr("also on nm1"));
}

TEST_F(Filling, WholeHintsThatComeTogetherLeaveHalfOfTheRoom) {
  for (int n = 0; n < 8; ++n) put(fmt::format("/f{}", n), some_bytes(n, 200'000));
  perform("WAIT");
  kill("ss1_backup");
  perform("REPLACE ss1_backup");
  world_.net().set_link("ss1", "nm", {.latency_min = 100ms, .latency_max = 100ms});
  std::vector<CommandRun*> runs;
  for (int n = 0; n < 8; ++n)
    runs.push_back(&cluster_.client("sync-bob").begin(fmt::format("APPEND /f{} -", n)));
  for (CommandRun* run : runs) {
    run->type("x");
    run->end_input();
  }
  ASSERT_TRUE(world_.run_until([&] { return std::ranges::all_of(runs, &CommandRun::ended); }, 5min));
  for (const CommandRun* run : runs) EXPECT_THAT(run->output(), HasSubstr("also on nm1"));
  EXPECT_LT(cluster_.catalogue()->all_hints().bytes, 260'000u);
}

TEST_F(OnePair, TheZerosOfASyncUploadTakeRoomOnce) {
  start({}, {"--hint-bytes", "4000000", "--durability", "sync"});
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  cluster_.client("alice");
  world_.host("alice").disk.put("/image", Bytes(16 << 20, '\0'));
  EXPECT_THAT(perform("PUT /image /image"), HasSubstr("also on nm1"));
}

TEST_F(Filling, AFileThatHasArrivedNeedsAHintOfItsChangeOnly) {
  kill("ss1_backup");
  put("/big", some_bytes(99, 900'000));
  begin_filling("ss1_backup");
  EXPECT_EQ(append("/big"), "on nm1");
  kill("ss1");
  perform("REPLACE ss1 --force");
  perform("PROMOTE ss1 --force");
  EXPECT_TRUE(read("carl", "/big") == some_bytes(99, 900'000) + "more");
}

TEST_F(Filling, PromisedHintsPassTheQueue) {
  kill("ss1_backup");
  begin_filling("ss1_backup");
  SimClient& bob = cluster_.client("sync-bob");
  for (int n = 0; n < 6; ++n) {
    const auto done =
        *bob.await(bob.session().put(fmt::format("/new{}", n), some_bytes(n, 200'000), {}), 5min);
    ASSERT_TRUE(done) << n << ": " << done.error().message;
    EXPECT_EQ(done->second_holder(), "nm1");
    world_.run_for(2s);
  }
}

Task<void> write_on(SimClient* client, int* written) {
  for (;; ++*written) {
    const auto done =
        co_await client->session().put(fmt::format("/f{}", *written), some_bytes(*written, 200'000), {});
    EXPECT_TRUE(done) << done.error().message;
  }
}

TEST_F(OnePair, ASlowHalfGetsInSyncWhileASyncWriterOutrunsIt) {
  start();
  world_.net().set_link("nm", "ss1", {.bytes_per_second = 2'000'000});
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'000'000});
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  int written = 0;
  SimClient& bob = cluster_.client("sync-bob");
  TaskGroup writing(bob.env().executor);
  writing.spawn(write_on(&bob, &written));
  world_.run_for(2s);
  cluster_.start("ss1_backup");
  EXPECT_TRUE(world_.run_until([&] { return cluster_.catalogue()->server("ss1_backup")->in_sync; }, 45s));
  EXPECT_GT(written, 50);
  writing.cancel();
}

TEST_F(Filling, AHalfAnswersReadsAfterItsPartnerWasGivenUp) {
  kill("ss1");
  put("/f", "one");
  begin_filling("ss1");
  kill("ss1_backup");
  perform("REPLACE ss1_backup --force");
  EXPECT_EQ(read("carl", "/f"), "one");
}

}  // namespace
}  // namespace understudy::sim
