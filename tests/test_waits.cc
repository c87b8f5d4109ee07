// Whoever waits for the other half waits for what was written before, and for as long as that is being
// copied: WAIT, a sync write, a hand-over and a return.
#include "ss/serving/server_state.h"
#include "ss/storage_server.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

// The replication path.
class Waits : public testing::WithParamInterface<std::string>, public SlowLines {
 protected:
  Waits() : SlowLines(GetParam()) {}
  void slow_down_the_backup(uint64_t bytes_per_second) {
    for (const char* from : {"nm", "ss1"})
      world_.net().set_link(from, "ss1_backup", {.bytes_per_second = bytes_per_second});
  }
  static Task<void> keep_overwriting(Env* env, client::Session* session) {
    for (uint64_t n = 0;; ++n) {
      EXPECT_TRUE(co_await session->put("/busy", some_bytes(n, 50'000), {}));
      co_await sleep_for(*env, 20ms);
    }
  }
  static Task<void> keep_making_folders(client::Session* session) {
    for (int n = 0;; ++n) {
      wire::CreateFolderRequest request;
      request.set_path("/" + std::to_string(n));
      EXPECT_TRUE(co_await session->change(wire::CREATE_FOLDER, request));
    }
  }
  // It takes the backup about so long to get it.
  void put_big(std::chrono::seconds copying) {
    slow_down_the_backup(500'000);
    world_.host("alice").disk.put("/big", some_bytes(1, copying.count() * 500'000));
    end(begin("PUT /big /big"));
  }
  void overwrite(uint64_t times, size_t size = 50'000) {
    SimClient& bob = cluster_.client("bob");
    for (uint64_t n = 0; n < times; ++n)
      ASSERT_TRUE(*bob.await(bob.session().put("/busy", some_bytes(n, size), {}), 1min));
  }
  Version newest_version() {
    SimClient& bob = cluster_.client("bob");
    return from_wire(bob.await(bob.session().stat("/busy", false), 1min).value().value().version());
  }
  bool backup_has(Version version) {
    SimClient& bob = cluster_.client("bob");
    const FileId file{bob.await(bob.session().look_up("/busy", true), 1min).value().value().file_id()};
    return cluster_.server("ss1_backup")->state()->store->info(file, version).has_value();
  }
  wire::PairStatus pair() { return cluster_.status()->pairs(0); }
  uint64_t bytes_behind() { return pair().members(1).job_bytes(); }
};

TEST_P(Waits, ALinkIsFollowed) {
  wire::CreateLinkRequest link;
  link.set_path("/link");
  link.set_target("big");
  SimClient& alice = cluster_.client("alice");
  ASSERT_TRUE(alice.await(alice.session().change(wire::CREATE_LINK, link), 5s).value());
  put_big(10s);
  EXPECT_GT(end(begin("WAIT /link")), 8s);
}

TEST_P(Waits, ALinkWaitsForNoOtherPair) {
  end(begin("CREATE /f"));
  for (const char* name : {"ss2", "ss2_backup"}) cluster_.start(name);
  world_.run_for(5s);
  world_.kill(*world_.find_process("ss2_backup"));
  wire::CreateLinkRequest link;
  link.set_path("/link");
  link.set_target("f");
  SimClient& alice = cluster_.client("alice");
  ASSERT_TRUE(alice.await(alice.session().change(wire::CREATE_LINK, link), 5s).value());
  world_.run_for(5s);
  EXPECT_LT(end(begin("WAIT /link 5s")), 1s);
}

TEST_P(Waits, AMoveMakesItWaitForNothingElse) {
  for (const char* line : {"CREATEFOLDER /t", "CREATE /t/small"}) end(begin(line));
  put_big(3s);
  end(begin("MOVE /big /t"));
  const CommandRun& wait = cluster_.client("admin").begin("WAIT /t");
  world_.run_for(100ms);
  put_big(40s);
  end(begin("MOVE /t/small /done"));
  EXPECT_LT(end(wait), 25s);
}

TEST_P(Waits, WhatIsMovedMeanwhileIsStillWaitedFor) {
  end(begin("CREATEFOLDER -p /t/s"));
  put_big(20s);
  end(begin("MOVE /big /t/s"));
  const CommandRun& wait = cluster_.client("admin").begin("WAIT /t");
  world_.run_for(2s);
  for (const char* line : {"MOVE /t /old", "CREATEFOLDER /t", "MOVE /old/s/big /done", "MOVE /old/s /s"})
    end(begin(line));
  EXPECT_GT(end(wait), 15s);
}

TEST_P(Waits, WhatIsMovedOutIsWaitedForWhenItsFolderIsMadeAnew) {
  end(begin("CREATEFOLDER /t"));
  for (const char* line : {"MOVE /big /t/a", "MOVE /big /t/b"}) {
    put_big(20s);
    end(begin(line));
  }
  const CommandRun& wait = cluster_.client("admin").begin("WAIT /t");
  world_.run_for(2300ms);
  for (const char* line : {"MOVE /t/a /done", "DELETEFOLDER -r /t", "CREATEFOLDER /t"}) end(begin(line));
  EXPECT_GT(end(wait), 10s);
}

TEST_P(Waits, WhatIsMovedOutAndBackIsStillWaitedFor) {
  for (const char* name : {"ss2", "ss2_backup"}) cluster_.start(name);
  world_.run_for(3s);
  end(begin("CREATEFOLDER /t"));
  SimClient& admin = cluster_.client("admin");
  for (const char* line : {"SETPLACE / ss1", "SETPLACE /t ss2"}) end(admin.begin(line));
  put_big(20s);
  end(begin("MOVE /big /t/big"));
  for (const char* from : {"nm", "ss2"})
    world_.net().set_link(from, "ss2_backup", {.bytes_per_second = 500'000});
  world_.host("alice").disk.put("/small", some_bytes(2, 350'000));
  end(begin("PUT /small /t/small"));
  const CommandRun& wait = admin.begin("WAIT /t");
  for (const char* line : {"MOVE /t/big /out", "MOVE /out /t/big"}) {
    world_.run_for(200ms);
    end(begin(line));
  }
  EXPECT_GT(end(wait), 10s);
}

TEST_P(Waits, OneFileMayTakeLongerThanTheTimeout) {
  put_big(45s);
  EXPECT_GT(end(begin("WAIT")), 40s);
}

TEST_P(Waits, ItRunsOutWhenNothingMoves) {
  put_big(45s);
  const CommandRun& waiting = begin("WAIT");
  world_.run_for(10s);
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(world_.run_until([&] { return waiting.ended(); }, 40s));
  EXPECT_EQ(waiting.status(), 3);
}

TEST_P(Waits, ASmallFilePassesBigOnes) {
  slow_down_the_backup(1'000'000);
  for (uint64_t n = 0; n < 3; ++n) {
    world_.host("alice").disk.put("/big", some_bytes(n, 24'000'000));
    end(begin(fmt::format("PUT /big /big{}", n)));
  }
  world_.run_for(15s);  // What the uploads sent ahead has left the line by then.
  overwrite(1, 200'000);
  EXPECT_LT(end(begin("WAIT /busy")), 4s);
}

// More is written than the line carries, so the file's job never ends.
TEST_P(Waits, ItDoesNotWaitForWhatIsWrittenBehindIt) {
  slow_down_the_backup(1'500'000);
  SimClient& bob = cluster_.client("bob");
  bob.spawn(keep_overwriting(&bob.env(), &bob.session()));
  world_.run_for(20s);
  const Version newest = newest_version();
  const CommandRun& waiting = begin("WAIT");
  ASSERT_TRUE(world_.run_until([&] { return waiting.ended(); }, 30s));
  EXPECT_EQ(waiting.status(), 0) << waiting.output();
  EXPECT_TRUE(backup_has(newest));
}

TEST_P(Waits, StatusCountsDownWhileALongPastIsCopied) {
  slow_down_the_backup(1'000'000);
  overwrite(400);
  const uint64_t before = bytes_behind();
  world_.run_for(12s);
  EXPECT_GT(bytes_behind(), 0u);
  EXPECT_LT(bytes_behind() + 7'000'000, before);
}

TEST_P(Waits, ItDoesNotWaitForNamesThatAreMadeBehindIt) {
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 50ms, .latency_max = 50ms});
  SimClient& bob = cluster_.client("bob");
  bob.spawn(keep_making_folders(&bob.session()));
  world_.run_for(1s);
  const CommandRun& waiting = begin("WAIT 3s");
  EXPECT_LT(end(waiting), 1s);
}

// The job is worked out anew, and nothing behind the damage can be copied until that is given up.
TEST_P(Waits, ItIsNotDoneWhileADamagedChunkHoldsUpLaterVersions) {
  slow_down_the_backup(2'000'000);
  world_.host("alice").disk.put("/ahead", some_bytes(2, 3'000'000));
  end(begin("PUT /ahead /busy"));
  overwrite(1, 100'000);
  SimDisk& disk = world_.host("ss1").disk;
  const std::string log = "/data/segments/0000000000000000.log";
  ASSERT_TRUE(disk.flip_bit(log, disk.peek(log)->find(some_bytes(0, 100'000))));
  overwrite(3);
  const CommandRun& waiting = begin("WAIT");
  world_.run_for(100ms);
  overwrite(120);
  world_.run_for(10s);
  EXPECT_FALSE(waiting.ended()) << waiting.output();
  end(waiting);
}

TEST_P(Waits, ASyncWriteOutlastsTheCopyOfItsFilesPast) {
  slow_down_the_backup(500'000);
  overwrite(500);
  SimClient& sam = cluster_.client("sync-sam");
  const Instant began = world_.now();
  const auto done = sam.await(sam.session().put("/busy", "last", {}), 5min).value();
  EXPECT_TRUE(done) << done.error().message;
  EXPECT_GT(world_.now() - began, 35s);
}

TEST_P(Waits, WritersAreNotHeldUpWhileAHandOverIsFarOff) {
  put_big(20s);
  const uint64_t epoch = pair().epoch();
  const CommandRun& promoting = cluster_.client("admin").begin("PROMOTE ss1");
  world_.run_for(15s);
  EXPECT_EQ(pair().epoch(), epoch);
  end(promoting);
  EXPECT_EQ(pair().acting_primary(), "ss1_backup");
}

TEST_P(Waits, AHandOverStopsAWriterWhoIsFasterThanTheCopy) {
  put_big(2s);
  SimClient& bob = cluster_.client("bob");
  bob.spawn(keep_overwriting(&bob.env(), &bob.session()));
  EXPECT_LT(end(cluster_.client("admin").begin("PROMOTE ss1")), 4s);
}

TEST_P(Waits, APromotionRunsOutWhenTheReturningHalfHasNoRoom) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  overwrite(1, 1'000'000);
  world_.host("ss1_backup").disk.leave_free(14'000'000);
  cluster_.start("ss1_backup");
  SimClient& bob = cluster_.client("bob");
  world_.net().set_link("bob", "nm", {.latency_min = 200ms, .latency_max = 200ms});
  bob.spawn(keep_making_folders(&bob.session()));
  world_.run_for(2s);
  const CommandRun& promoting = cluster_.client("admin").begin("PROMOTE ss1");
  ASSERT_TRUE(world_.run_until([&] { return promoting.ended(); }, 40s));
  EXPECT_EQ(promoting.status(), 3) << promoting.output();
}

TEST_P(Waits, AStopHandsOverWhenTheLastFileHasArrived) {
  put_big(4s);  // Longer than one attempt lasts.
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(20s);
  end(begin("GET /big /back"));
  EXPECT_TRUE(world_.host("alice").disk.peek("/back") == world_.host("alice").disk.peek("/big"));
}

TEST_P(Waits, APromotionOutlastsALongReturn) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  put_big(45s);
  cluster_.start("ss1_backup");
  world_.run_for(2s);
  EXPECT_GT(end(cluster_.client("admin").begin("PROMOTE ss1")), 40s);
}

TEST_P(Waits, AReturnEndsBesideAFileThatIsWrittenFasterThanItIsCopied) {
  world_.kill(*world_.find_process("ss1_backup"));
  slow_down_the_backup(1'500'000);
  SimClient& bob = cluster_.client("bob");
  bob.spawn(keep_overwriting(&bob.env(), &bob.session()));
  world_.run_for(5s);
  cluster_.start("ss1_backup");
  world_.run_for(20s);
  EXPECT_TRUE(pair().members(1).in_sync());
}

TEST_P(Waits, AReturnEndsOnlyWhenAllOfALongPastHasCome) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  overwrite(300);
  const Version newest = newest_version();
  slow_down_the_backup(1'500'000);
  const auto returns = [&] { return std::ranges::count(cluster_.events(), "in-sync", &wire::Event::kind); };
  const auto before = returns();
  cluster_.start("ss1_backup");
  for (const Instant end = world_.now() + 1min; returns() == before && world_.now() < end;)
    world_.run_for(100ms);
  ASSERT_GT(returns(), before);
  EXPECT_TRUE(backup_has(newest));
}

TEST_P(Waits, ItOutlastsTheRescueOfABigFile) {
  world_.kill(*world_.find_process("ss1_backup"));
  put_big(45s);
  world_.run_for(1s);
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  world_.run_for(5s);
  cluster_.start("ss1");
  EXPECT_GT(end(begin("WAIT")), 40s);
}

TEST_P(Waits, RescuedAppendsCountWithWhatTheyAdded) {
  overwrite(1, 1'000'000);
  end(begin("WAIT"));
  world_.kill(*world_.find_process("ss1_backup"));
  SimClient& bob = cluster_.client("bob");
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(*bob.await(bob.session().append("/busy", "x"), 1min));
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  world_.run_for(5s);
  answers_.clear();
  cluster_.start("ss1");
  uint64_t most = 0;
  for (int look = 0; look < 500; ++look) {
    world_.run_for(5ms);
    most = std::max(most, pair().members(0).job_bytes());
  }
  EXPECT_EQ(bob.await(bob.session().stat("/busy", false), 1min).value().value().size_bytes(), 1'000'100u);
  EXPECT_LT(most, 1'000'000u);
  EXPECT_LT(answers_[wire::MISSING_CHUNKS], 150u);
}

INSTANTIATE_TEST_SUITE_P(Paths, Waits, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
