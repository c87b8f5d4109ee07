// A server whose disk is too small for one file goes on with all the others.
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kMiB = 1 << 20;
const std::vector<std::string> kServer = {"--segment-size", "2097152", "--reserve", "2097152"};

class SmallDisks : public OnePair {
 protected:
  void start_with(std::vector<std::string> name_node) {
    name_node.insert(name_node.end(), {"--reserve", "2097152"});
    start(kServer, name_node);
  }
  std::string output_of(const std::string& line, const std::string& user = "alice") {
    CommandRun& run = cluster_.client(user).begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 5min)) << line;
    return run.output();
  }
  std::string put_file(const std::string& path, uint64_t size_bytes, const std::string& user = "alice") {
    world_.host(user).disk.put(path, some_bytes(size_bytes, size_bytes));
    return output_of("PUT " + path + " " + path, user);
  }
  uint64_t free_bytes(const std::string& host) { return world_.host(host).disk.space().free_bytes; }
  void kill_backup() {
    world_.kill(*world_.find_process("ss1_backup"));
    world_.run_for(5s);
  }
};

TEST_F(SmallDisks, ALocalDiskThatRefusesAtTheCloseKeepsTheOldFile) {
  start_with({});
  put_file("/f", 1000);
  SimDisk& local = world_.host("alice").disk;
  local.put("/here", "old");
  local.fail_call(DiskCall::kSync, 1, Code::kNoSpace);
  const std::string said = output_of("GET /f /here");
  EXPECT_TRUE(said.contains("NO_SPACE")) << said;
  EXPECT_EQ(local.peek("/here"), "old");
}

TEST_F(SmallDisks, HintsOfAsyncWritesLeaveTheNameNodeRoom) {
  start_with({"--hint-interval", "1s"});
  world_.host("nm").disk.set_quota(84 * kMiB);
  kill_backup();
  for (int n = 1; n <= 4; ++n) {
    ASSERT_TRUE(put_file("/f" + std::to_string(n), 8 * kMiB + n).starts_with("put "));
    world_.run_for(3s);
  }
  EXPECT_TRUE(output_of("STATUS").contains("2 hints kept for it"));
  EXPECT_GE(free_bytes("nm"), 64 * kMiB);
}

TEST_F(SmallDisks, ASyncWriteWhoseHintDoesNotFitTheDiskIsRefusedBeforehand) {
  start_with({});
  world_.host("nm").disk.set_quota(50 * kMiB);
  kill_backup();
  const std::string said = put_file("/big", 30 * kMiB, "sync-bob");
  EXPECT_TRUE(said.contains("nothing was changed")) << said;
  EXPECT_TRUE(put_file("/fits", 2 * kMiB, "sync-bob").contains("also on nm1"));
}

TEST_F(SmallDisks, SyncWritesGoOnWhileHintsOfAsyncOnesCouldGiveWay) {
  start_with({"--hint-interval", "1s"});
  kill_backup();
  put_file("/async", 32 * kMiB);
  world_.run_for(5s);
  world_.host("nm").disk.leave_free(36 * kMiB);
  world_.run_for(3s);
  EXPECT_TRUE(put_file("/small", 1000, "sync-bob").contains("also on nm1"));
  EXPECT_TRUE(put_file("/big", 8 * kMiB, "sync-bob").contains("also on nm1"));
}

TEST_F(SmallDisks, AReturningHalfNeedsRoomOnlyForWhatRetentionKeeps) {
  start_with({"--hints", "off", "--retain-versions", "1"});
  kill_backup();
  for (int n = 1; n <= 12; ++n) ASSERT_TRUE(put_file("/f", 6 * kMiB + n).starts_with("put "));
  world_.host("ss1_backup").disk.leave_free(64 * kMiB);
  cluster_.start("ss1_backup", kServer);
  EXPECT_TRUE(output_of("WAIT 2m").starts_with("both halves hold it all"));
}

TEST_F(SmallDisks, PurgingManySmallFilesMakesRoomOnAFullDisk) {
  start({"--segment-size", "1048576", "--reserve", "10485760"});
  SimDisk& local = world_.host("alice").disk;
  constexpr int kFiles = 10'000;
  for (int n = 0; n < kFiles; ++n) local.put("/in/" + std::to_string(n), some_bytes(n, 4000));
  world_.run_for(5s);
  for (const char* line : {"SYNC /in /t", "WAIT"}) perform(line);
  for (const char* half : {"ss1", "ss1_backup"}) world_.host(half).disk.leave_free(kMiB);
  Disk& files = cluster_.client("alice").env().disk;
  for (int n = 0; n < kFiles; ++n) ASSERT_TRUE(n % 8 == 0 || files.remove("/in/" + std::to_string(n)));
  perform("SYNC --delete /in /t");
  EXPECT_TRUE(perform("PURGE -a").starts_with("nothing that was deleted comes back"));
  world_.run_for(30s);
  EXPECT_TRUE(put_file("/again", 1000).starts_with("put "));
  perform("WAIT");
}

class LastOfTheReserve : public SmallDisks {
 protected:
  static constexpr int kFiles = 5000;
  // Somebody else takes what `half` gives back, until less than half of its reserve is left.
  void drain(const char* half, const std::vector<std::string>& name_node = {}) {
    start({"--segment-size", "262144", "--reserve", "50331648"}, name_node);
    SimDisk& local = world_.host("alice").disk;
    for (int n = 0; n < kFiles; ++n) local.put("/in/" + std::to_string(n), some_bytes(n, 2000));
    world_.run_for(5s);
    for (const char* line : {"SYNC /in /t", "WAIT"}) perform(line);
    DiskReserve* reserve = world_.find_process(half)->env().disk.reserve();
    while (reserve->held_bytes() > 14 * kMiB) ASSERT_TRUE(reserve->draw(1));
    world_.host(half).disk.leave_free(0);
    world_.run_for(3s);
    Disk& files = cluster_.client("alice").env().disk;
    for (int n = 1; n < kFiles; ++n) ASSERT_TRUE(files.remove("/in/" + std::to_string(n)));
  }
};

TEST_F(LastOfTheReserve, IsKeptForPurgingWhatIsDeleted) {
  drain("ss1");
  EXPECT_TRUE(output_of("SYNC --delete /in /t").contains("PURGE, then delete more"));
  perform("PURGE -a");
  world_.run_for(30s);
  perform("SYNC --delete /in /t");
}

TEST_F(LastOfTheReserve, TakesDeletionsThatNeedNoPurge) {
  drain("ss1", {"--retain-deleted", "0s"});
  perform("SYNC --delete /in /t");
}

TEST_F(LastOfTheReserve, OfABackupTakesAFewDeletionsAndManyWithTheirPurge) {
  drain("ss1_backup");
  for (const char* line : {"DELETE /t/1", "WAIT 5s", "SYNC --delete /in /t"}) perform(line);
  EXPECT_TRUE(output_of("WAIT 5s").contains("no disk space left"));
  for (const char* line : {"PURGE -a", "WAIT 30s"}) perform(line);
}

TEST_F(LastOfTheReserve, OfABackupTakesDeletionsThatHaveExpired) {
  drain("ss1_backup", {"--retain-deleted", "1m"});
  perform("SYNC --delete /in /t");
  world_.run_for(65min);
  perform("WAIT 5s");
}

TEST_F(SmallDisks, HintsOfAsyncWritesGiveTheDiskToASyncWrite) {
  start_with({"--hint-interval", "1s"});
  world_.host("nm").disk.set_quota(104 * kMiB);
  kill_backup();
  put_file("/async", 32 * kMiB);
  world_.run_for(5s);
  ASSERT_LT(free_bytes("nm"), 72 * kMiB);
  EXPECT_TRUE(put_file("/sync", 48 * kMiB, "sync-bob").contains("also on nm1"));
}

TEST_F(SmallDisks, HintsOfAsyncWritesStayForASmallChangeOfABigFile) {
  start_with({"--hint-interval", "1s"});
  put_file("/big", 64 * kMiB, "sync-bob");
  world_.host("nm").disk.set_quota(104 * kMiB);
  kill_backup();
  put_file("/async", 20 * kMiB);
  world_.run_for(5s);
  SimClient& bob = cluster_.client("sync-bob");
  ASSERT_TRUE(*bob.await(bob.session().append("/big", "more"), 1min));
  const std::string said = output_of("STATUS");
  EXPECT_TRUE(said.contains("2 hints kept for it")) << said;
}

TEST_F(SmallDisks, HintsForAnotherPairGiveTheDiskToASyncWriteToo) {
  start_with({"--hint-interval", "1s"});
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server, kServer);
  world_.run_for(10s);
  world_.host("nm").disk.set_quota(104 * kMiB);
  world_.kill(*world_.find_process("ss2_backup"));
  kill_backup();
  output_of("SETPLACE / ss2", "admin");
  put_file("/async", 32 * kMiB);
  world_.run_for(5s);
  ASSERT_LT(free_bytes("nm"), 72 * kMiB);
  output_of("SETPLACE / ss1", "admin");
  const std::string said = put_file("/sync", 48 * kMiB, "sync-bob");
  EXPECT_TRUE(said.contains("also on nm1")) << said;
}

TEST_F(SmallDisks, OfSyncWritesThatFitOnlyOneByOneTheFirstIsStored) {
  start_with({});
  world_.host("nm").disk.set_quota(60 * kMiB);
  kill_backup();
  put_file("/first", 100, "sync-bob");
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 10'000'000});
  std::vector<const CommandRun*> puts;
  for (const std::string user : {"sync-bob", "sync-carol", "sync-dave"}) {
    world_.host(user).disk.put("/big", some_bytes(user.size(), 20 * kMiB));
    puts.push_back(&cluster_.client(user).begin("PUT /big /" + user));
    world_.run_for(200ms);
  }
  world_.run_for(1min);
  EXPECT_TRUE(puts[0]->output().contains("also on nm1")) << puts[0]->output();
  EXPECT_GE(free_bytes("nm"), 30 * kMiB);
  cluster_.start("ss1_backup", {});
  EXPECT_TRUE(output_of("WAIT 2m").starts_with("both halves"));
}

// Somebody else fills the disk for a moment. What is written behind the refused chunk succeeds.
TEST_F(SmallDisks, NoSyncWriteIsAcknowledgedByAHintThatLacksAChunk) {
  start_with({});
  kill_backup();
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 10'000'000});
  const Bytes content = some_bytes(1, 8 * kMiB);
  world_.host("sync-bob").disk.put("/f", content);
  const uint64_t before = free_bytes("nm");
  const CommandRun& put = cluster_.client("sync-bob").begin("PUT /f /f");
  ASSERT_TRUE(world_.run_until([&] { return free_bytes("nm") < before - 2 * kMiB; }, 10s));
  world_.host("nm").disk.fail_call(DiskCall::kWrite, 1, Code::kNoSpace);
  ASSERT_TRUE(world_.run_until([&] { return put.ended(); }, 1min));
  ASSERT_TRUE(put.output().contains("also on nm1")) << put.output();
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup", kServer);
  world_.run_for(20s);
  const std::string got = output_of("READ /f");
  EXPECT_TRUE(got == content) << got.substr(0, 200);
}

// By whether the disk has room to spare: then the chunks wait for the next attempt.
class BrokenOffHint : public SmallDisks, public testing::WithParamInterface<bool> {};

TEST_P(BrokenOffHint, GivesItsSpaceBack) {
  start_with({"--hint-interval", "1s"});
  if (!GetParam()) world_.host("nm").disk.leave_free((4096 + 500) * kMiB);  // Such hints leave 4 GiB.
  kill_backup();
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 5'000'000});
  const uint64_t before = free_bytes("nm");
  put_file("/big", 30 * kMiB);
  ASSERT_TRUE(world_.run_until([&] { return free_bytes("nm") < before - 20 * kMiB; }, 1min));
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(GetParam() ? 6min : 1min);
  EXPECT_GT(free_bytes("nm"), before - 10 * kMiB);
}

INSTANTIATE_TEST_SUITE_P(WithRoom, BrokenOffHint, testing::Bool());

TEST_F(SmallDisks, NoMoreHintsAreCollectedForAHalfThatIsBack) {
  start_with({"--hint-interval", "1s"});
  kill_backup();
  world_.net().set_link("nm", "ss1", {.latency_min = 50ms, .latency_max = 50ms});
  const uint64_t before = free_bytes("nm");
  ASSERT_TRUE(put_file("/big", 30 * kMiB).starts_with("put "));
  ASSERT_TRUE(world_.run_until([&] { return free_bytes("nm") < before - 3 * kMiB; }, 60s));
  cluster_.start("ss1_backup", kServer);
  uint64_t least = before;
  for (const Instant end = world_.now() + 30s; world_.now() < end; world_.run_for(50ms))
    least = std::min(least, free_bytes("nm"));
  EXPECT_GT(least, before - 15 * kMiB);
  EXPECT_TRUE(output_of("WAIT").starts_with("both halves hold it all"));
}

TEST_F(SmallDisks, APurgeDoesNotWaitForWhoeverHasReadTheFile) {
  start_with({});
  const uint64_t before = free_bytes("ss1");
  put_file("/f", 20 * kMiB);
  for (const char* line : {"WAIT", "GET /f /back", "DELETE /f", "PURGE"}) perform(line);
  world_.run_for(15s);
  EXPECT_GT(free_bytes("ss1"), before - 10 * kMiB);
}

TEST_F(SmallDisks, AMirrorThatDoesNotFitStillDeletesWhatMakesRoom) {
  start_with({});
  for (const char* line : {"CREATEFOLDER -p /new/a", "CREATEFOLDER -p /new/z", "CREATEFOLDER -p /s/z"})
    perform(line);
  perform("GET -r /new /tree");
  world_.host("alice").disk.put("/tree/a/new", some_bytes(1, 12 * kMiB));
  // So many that the disk is full long before the walk comes to /s/z.
  for (int n = 0; n < 40; ++n)
    world_.host("alice").disk.put("/tree/a/other" + std::to_string(n), Bytes(kMiB + 1, '\0'));
  put_file("/old", 60 * kMiB);
  perform("MOVE /old /s/z");
  world_.host("ss1").disk.leave_free(10 * kMiB);
  world_.run_for(2s);
  const std::string said = output_of("SYNC --delete /tree /s");
  EXPECT_TRUE(said.starts_with("error: NO_SPACE") &&
              said.contains("41 names left out for that, 1 name deleted"))
      << said;
  perform("PURGE");
  world_.run_for(15s);
  perform("SYNC --delete /tree /s");
}

// By replication path.
class SmallBackup : public SmallDisks, public testing::WithParamInterface<std::string> {
 protected:
  SmallBackup() {
    start_with({"--replication-path", GetParam()});
    world_.host("ss1_backup").disk.set_quota(44 * kMiB);  // Content is refused from 16 MiB down.
  }
  void limit_line(uint64_t bytes_per_second) {
    world_.net().set_link(GetParam() == "relay" ? "nm" : "ss1", "ss1_backup",
                          {.bytes_per_second = bytes_per_second});
  }
};

TEST_P(SmallBackup, AFileThatDoesNotFitKeepsNoOtherFromItsSecondCopy) {
  put_file("/big", 40 * kMiB);
  world_.run_for(5s);
  put_file("/small", 3 * kMiB);
  EXPECT_TRUE(output_of("WAIT /small 2m").starts_with("both halves"));
  world_.host("ss1_backup").disk.set_quota(200 * kMiB);
  EXPECT_TRUE(output_of("WAIT 2m").starts_with("both halves"));
}

TEST_P(SmallBackup, ItFillsTheDiskForSecondsAndNotAgainAndAgain) {
  // So that chunks are on their way to the disk when the copy is refused.
  world_.host("ss1_backup").disk.set_latency({1ms, 1ms}, {900ms, 900ms}, {1ms, 1ms});
  put_file("/big", 40 * kMiB);
  int seconds_taken = 0;
  for (int second = 0; second < 120; ++second) {
    world_.run_for(1s);
    seconds_taken += free_bytes("ss1_backup") < 24 * kMiB;
  }
  EXPECT_GT(seconds_taken, 0);
  EXPECT_LT(seconds_taken, 20);
}

TEST_P(SmallBackup, NorDoesItsHintWhileThePrimaryIsAway) {
  kill_backup();
  put_file("/big", 40 * kMiB, "sync-bob");
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup", kServer);
  world_.run_for(30s);
  const uint64_t chunks = answers_[wire::STORE_CHUNK];
  world_.run_for(1min);
  EXPECT_GT(chunks, 0u);
  EXPECT_EQ(answers_[wire::STORE_CHUNK], chunks);
  world_.host("ss1_backup").disk.set_quota(200 * kMiB);
  world_.run_for(20s);
  EXPECT_TRUE(output_of("READ /big") == some_bytes(40 * kMiB, 40 * kMiB));
}

TEST_P(SmallBackup, AChangeOfABigFileNeedsRoomForTheChangeOnly) {
  put_file("/big", 20 * kMiB);
  perform("WAIT");
  SimDisk& disk = world_.host("ss1_backup").disk;
  disk.leave_free(10 * kMiB);
  world_.run_for(2s);
  world_.host("alice").disk.put("/big", "a new beginning" + some_bytes(20 * kMiB, 20 * kMiB));
  perform("PUT /big /big");
  ASSERT_TRUE(output_of("WAIT 5s").starts_with("error: UNAVAILABLE"));
  disk.leave_free(20 * kMiB);
  EXPECT_TRUE(output_of("WAIT 20s").starts_with("both halves"));
}

TEST_P(SmallBackup, NorOneThatFitsOnlyWithoutIt) {
  kill_backup();
  put_file("/big", 40 * kMiB);
  put_file("/less", 23 * kMiB);
  limit_line(2'000'000);
  cluster_.start("ss1_backup", kServer);
  world_.run_for(2min);
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), 1u);
}

INSTANTIATE_TEST_SUITE_P(Path, SmallBackup, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
