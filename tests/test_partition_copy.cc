// How the files of a partition get to another pair: which way they take, and how long anybody waits for them.
#include <gtest/gtest.h>

#include <cstring>
#include <random>

#include "common/wire/moves.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/runs.h"
#include "ss/storage_server.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

Bytes noise(size_t size, uint64_t seed) {
  std::mt19937_64 random(seed);
  Bytes bytes(size, '\0');
  for (size_t at = 0; at + 8 <= size; at += 8) {
    const uint64_t value = random();
    std::memcpy(bytes.data() + at, &value, 8);
  }
  return bytes;
}

class PartitionCopies : public testing::Test {
 protected:
  // /a is at ss1, where balancing leaves it, and ss2 is there, too.
  void begin(const std::vector<std::string>& options, size_t bytes) {
    cluster_.start("nm", options);
    start_pair("ss1", 1);
    run("SETPLACE / ss1");
    EXPECT_TRUE(put(noise(bytes, 1)));
    start_pair("ss2", 2);
  }
  void start_pair(const std::string& name, int pairs) {
    cluster_.start(name);
    cluster_.start(name + "_backup");
    auto in_sync = [&] {
      auto status = cluster_.status();
      if (!status || status->pairs_size() != pairs) return false;
      const auto& pair = status->pairs(pairs - 1);
      return pair.serving() && pair.members_size() == 2 && pair.members(0).in_sync() &&
             pair.members(1).in_sync();
    };
    for (const Instant end = world_.now() + 30s; !in_sync() && world_.now() < end;) world_.run_for(100ms);
    EXPECT_TRUE(in_sync());
    world_.run_for(1s);
  }
  std::string run(std::string line) {
    CommandRun& command = cluster_.client("alice").begin(std::move(line));
    world_.run_until([&] { return command.ended(); }, 2min);
    return command.output();
  }
  bool put(const Bytes& content) {
    world_.host("alice").disk.put("/a", content);
    const std::string said = run("PUT /a /a");
    return said.starts_with("put /a") || (ADD_FAILURE() << said, false);
  }
  bool holds(const Bytes& content) {
    if (!run("GET /a /back").starts_with("got /a")) return false;
    const auto back = world_.host("alice").disk.peek("/back");
    return back && *back == content;
  }
  // Where /a is when the move has ended, or after so long.
  std::string move(const std::string& pair, Duration limit, const char* path = "/a") {
    SimClient& client = cluster_.client("admin");
    wire::MovePartitionRequest request;
    request.set_path(path);
    request.set_to(pair);
    const auto type = static_cast<wire::MessageType>(wire::MOVE_PARTITION);
    for (const Instant end = world_.now() + limit;; world_.run_for(100ms)) {
      auto reply = client.await(
          client.session().ask<wire::MovePartitionReply>(type, request.SerializeAsString(), 10s), 60s);
      if (!reply || !*reply) return "nowhere";
      if ((*reply)->done() || world_.now() >= end) return (*reply)->pair();
    }
  }
  void slow_down(std::initializer_list<const char*> servers) {
    for (const char* server : servers) world_.net().set_link("nm", server, {.bytes_per_second = 500'000});
  }

  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_F(PartitionCopies, GoFromPairToPairDirectly) {
  begin({"--replication-path", "direct"}, 20 << 20);
  slow_down({"ss1", "ss1_backup", "ss2", "ss2_backup"});
  const Instant began = world_.now();
  EXPECT_EQ(move("ss2", 1min), "ss2");
  EXPECT_LT(world_.now() - began, 5s);
  EXPECT_TRUE(holds(noise(20 << 20, 1)));
}

TEST_F(PartitionCopies, OneAfterTheOtherShareAConnection) {
  begin({"--replication-path", "direct"}, 8);
  std::vector<std::string> paths;
  for (int n = 0; n < 12; ++n) {
    const std::string folder = "/d" + std::to_string(n);
    run("CREATEFOLDER " + folder);
    run("PUT /a " + paths.emplace_back(folder + "/f"));
  }
  EXPECT_EQ(move("ss2", 1min), "ss2");
  const size_t sockets = world_.net().open_sockets();
  for (const std::string& path : paths) EXPECT_EQ(move("ss2", 1min, path.c_str()), "ss2");
  EXPECT_LE(world_.net().open_sockets(), sockets + 2);
}

TEST_F(PartitionCopies, GoThroughTheNameNodeWherePairsDoNotReachEachOther) {
  begin({"--replication-path", "direct"}, 4 << 20);
  world_.net().partition("ss1", "ss2");
  EXPECT_EQ(move("ss2", 1min), "ss2");
  EXPECT_TRUE(holds(noise(4 << 20, 1)));
}

// Files that are made together in a large store share a partition. The name node counts none that is deleted.
TEST_F(PartitionCopies, BringDeletedFilesInFewRoundTrips) {
  cluster_.start("nm");
  start_pair("ss1", 1);
  SimDisk& alice = world_.host("alice").disk;
  for (uint64_t n = 0; n < kFilesBeforeRuns; ++n) alice.put("/many/" + std::to_string(n), "");
  for (int n = 0; n < 128; ++n) alice.put("/run/" + std::to_string(n), "");
  alice.put("/left/64", "");
  for (const char* line : {"PUT -r /many /many", "PUT -r /run /run", "SYNC --delete /left /run", "WAIT"})
    ASSERT_FALSE(run(line).contains("error")) << line;
  start_pair("ss2", 2);
  world_.net().set_link("nm", "ss2", {.latency_min = 100ms, .latency_max = 100ms});
  const Instant began = world_.now();
  EXPECT_EQ(move("ss2", 1min, "/run/64"), "ss2");
  EXPECT_LT(world_.now() - began, 2s);
}

TEST_F(PartitionCopies, BringTheLongPastOfASmallFileInFewRoundTrips) {
  cluster_.start("nm");
  start_pair("ss1", 1);
  for (int n = 0; n < 1500; ++n) ASSERT_TRUE(put(std::to_string(n)));
  start_pair("ss2", 2);
  world_.net().set_link("nm", "ss2", {.latency_min = 100ms, .latency_max = 100ms});
  const Instant began = world_.now();
  EXPECT_EQ(move("ss2", 1min), "ss2");
  EXPECT_LT(world_.now() - began, 4s);
}

// The first attempt leaves a tombstone at the target, and by the next one the file has another.
TEST_F(PartitionCopies, BringWhatCameBetweenTwoDeletions) {
  bool applied = false;
  cluster_.watch_answers([&](const std::string& server, uint16_t type, const Reply&) {
    applied |= server == "ss2_backup" && type == wire::APPLY;
  });
  begin({}, 8);
  ASSERT_TRUE(put("first"));
  world_.net().set_link("nm", "ss2", {.latency_min = 100ms, .latency_max = 100ms});
  move("ss2", 0s);
  ASSERT_TRUE(run("DELETE /a").starts_with("deleted"));
  applied = false;
  ASSERT_TRUE(world_.run_until([&] { return applied; }, 1min));
  world_.kill(*world_.find_process("ss2_backup"));
  world_.run_for(5s);
  ASSERT_FALSE(cluster_.catalogue()->moves().empty());
  for (const char* line : {"UNDELETE /a", "APPEND /a second", "DELETE /a"})
    ASSERT_FALSE(run(line).contains("error")) << line;
  cluster_.start("ss2_backup");
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->moves().empty(); }, 5min));
  run("UNDELETE /a");
  EXPECT_TRUE(run("INFO /a").contains("ss2_backup"));
  EXPECT_TRUE(run("READ /a").contains("second"));
}

TEST_F(PartitionCopies, BringTheAppendsOfABigFileInFewRoundTrips) {
  begin({}, 5 << 20);
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(*alice.await(alice.session().append("/a", "x"), 1min));
  world_.net().set_link("nm", "ss2", {.latency_min = 50ms, .latency_max = 50ms});
  const Instant began = world_.now();
  EXPECT_EQ(move("ss2", 1min), "ss2");
  EXPECT_LT(world_.now() - began, 5s);
}

Task<void> overwrite_each_second(Env* env, client::Session* session) {
  for (uint64_t n = 2;; ++n) {
    EXPECT_TRUE(co_await session->put("/a", noise(1 << 20, n), {}));
    co_await sleep_for(*env, 1s);
  }
}

TEST_F(PartitionCopies, EndAlthoughRetentionIsFasterThanTheirRate) {
  begin({"--move-rate", "400000", "--retain-versions", "1"}, 1 << 20);
  SimClient& alice = cluster_.client("alice");
  alice.spawn(overwrite_each_second(&alice.env(), &alice.session()));
  EXPECT_EQ(move("ss2", 2min), "ss2");
}

// The first copy is of a line that the source has left. With it goes the name that the target got meanwhile.
TEST_F(PartitionCopies, ThatAreMadeAnewEndWithTheNewestName) {
  uint16_t last_at_target = 0;
  cluster_.watch_answers([&](const std::string& server, uint16_t type, const Reply&) {
    if (server == "ss2_backup") last_at_target = type;
  });
  const auto until_target_takes = [&](uint16_t type) {
    last_at_target = 0;
    return world_.run_until([&] { return last_at_target == type; }, 2min);
  };
  begin({"--move-rate", "2000000"}, 8);
  slow_down({"ss1_backup"});
  ASSERT_TRUE(put(noise(4 << 20, 2)));
  move("ss2", 0s);
  ASSERT_TRUE(until_target_takes(wire::STORE_CHUNK) && until_target_takes(wire::APPLY));
  for (const char* half : {"ss1", "ss2_backup"}) world_.kill(*world_.find_process(half));
  world_.net().set_link("nm", "ss1_backup", {});
  world_.host("alice").disk.put("/other", noise(4 << 20, 3));
  ASSERT_TRUE(run("PUT /other /a").contains("put /a"));
  cluster_.start("ss1");
  world_.run_for(5s);  // A hand-back during the second copy would have it compare once more.
  cluster_.start("ss2_backup");
  ASSERT_TRUE(until_target_takes(wire::STORE_CHUNK));
  ASSERT_TRUE(run("MOVE /a /b").starts_with("moved"));
  ASSERT_EQ(move("ss2", 2min, "/b"), "ss2");
  run("WAIT");
  const Node file = const_cast<Catalogue*>(cluster_.catalogue())->find("/b").value();
  for (const char* half : {"ss2", "ss2_backup"})
    EXPECT_EQ(cluster_.server(half)->state()->store->member_stat(file.id).value().meta_version(),
              file.meta_version);
}

// The reader knows only the folder, and the server at which it found the file there.
TEST_F(PartitionCopies, HideNoFileFromWhoeverReadItByNameWhileTheNameNodeIsAway) {
  cluster_.start("nm");
  start_pair("ss1", 1);
  run("SETPLACE / ss1");
  for (const char* name : {"/d/a", "/d/b", "/d/c"}) world_.host("alice").disk.put(name, name);
  run("PUT -r /d /d");
  run("WAIT");
  SimClient& bob = cluster_.client("bob");
  auto read = [&bob](const char* path) {
    const auto answer = bob.await(bob.session().read(path, {.length = 100}), 1min).value();
    return answer ? answer->bytes : Bytes(code_name(answer.error().code));
  };
  for (const char* name : {"/d/a", "/d/b", "/d/c"}) ASSERT_EQ(read(name), name);
  start_pair("ss2", 2);
  ASSERT_EQ(move("ss2", 1min, "/d/c"), "ss2");
  world_.run_for(2s);
  world_.net().partition("bob", "nm");
  EXPECT_EQ(read("/d/c"), "UNAVAILABLE");
}

TEST_F(PartitionCopies, LeaveTheLastRoomOfADiskToUsers) {
  begin({}, 1 << 20);
  world_.host("ss2_backup").disk.set_quota(60 << 20);
  world_.run_for(3s);
  EXPECT_EQ(move("ss2", 5s), "ss1");
  EXPECT_TRUE(run("STATUS").contains("waits: the disk of ss2_backup is nearly full"));
  world_.host("ss2_backup").disk.set_quota(std::nullopt);
  EXPECT_EQ(move("ss2", 1min), "ss2");
}

TEST_F(PartitionCopies, InOppositeDirectionsDoNotOutbidEachOthersEpochs) {
  begin({}, 8);
  run("SETPLACE / ss2");
  run("PUT /a /b");
  for (const char* server : {"ss1", "ss2"}) world_.host(server).disk.set_quota(60 << 20);
  world_.run_for(3s);
  move("ss2", 1s);
  move("ss1", 5s, "/b");
  const Epoch epoch = cluster_.catalogue()->pair("ss1")->epoch;
  world_.run_for(10s);
  EXPECT_EQ(cluster_.catalogue()->pair("ss1")->epoch, epoch);
  for (const char* server : {"ss1", "ss2"}) world_.host(server).disk.set_quota(std::nullopt);
  EXPECT_EQ(move("ss2", 1min), "ss2");
  EXPECT_EQ(move("ss1", 1min, "/b"), "ss1");
}

TEST_F(PartitionCopies, GoOnForAsLongAsTheyGetFurther) {
  begin({"--move-rate", "10000", "--heartbeat-interval", "5s"}, 6 << 20);
  EXPECT_EQ(move("ss2", 1s), "ss1");
  for (const Duration copied : {11min, 1min}) {
    world_.kill(*world_.find_process("ss2_backup"));
    world_.kill(*world_.find_process("ss2"));
    world_.run_for(4min);
    start_pair("ss2", 2);
    world_.run_for(copied);
    const std::string status = run("STATUS");
    EXPECT_TRUE(status.contains("ss1 to ss2") && !status.contains("waits: ")) << status;
  }
  EXPECT_FALSE(run("EVENTS").contains("move-undone"));
}

// A server keeps chunks that no version names for ten minutes.
TEST_F(PartitionCopies, BringAFileThatTakesLongerThanChunksAreKept) {
  begin({"--move-rate", "8000", "--heartbeat-interval", "20s"}, 8 << 20);
  EXPECT_EQ(move("ss2", 0s), "ss1");
  world_.run_for(40min);
  EXPECT_EQ(move("ss2", 0s), "ss2");
}

// Without a spool, what came from a pipe cannot be sent again.
TEST_F(PartitionCopies, WaitForALongUpload) {
  begin({}, 8);
  const Bytes content = noise(68 << 20, 2);
  CommandRun& upload = cluster_.client("alice").begin("PUT --spool off - /a");
  upload.type(content);
  world_.run_for(5s);
  EXPECT_EQ(move("ss2", 3s), "ss1");
  world_.run_for(25min);  // A dump waits for a lock.
  upload.end_input();
  world_.run_until([&] { return upload.ended(); }, 2min);
  EXPECT_TRUE(upload.output().starts_with("put /a")) << upload.output();
  EXPECT_EQ(move("ss2", 1min), "ss2");
}

TEST_F(PartitionCopies, DoNotBreakALongUploadToTheirTarget) {
  begin({}, 8);
  EXPECT_EQ(move("ss2", 1min), "ss2");
  CommandRun& upload = cluster_.client("alice").begin("PUT --spool off - /b");
  upload.type(noise(68 << 20, 2));
  world_.run_for(5s);
  EXPECT_EQ(move("ss1", 1min), "ss1");  // Which begins another epoch for it.
  world_.run_for(70s);                  // The first capability has expired.
  upload.end_input();
  world_.run_until([&] { return upload.ended(); }, 2min);
  EXPECT_TRUE(upload.output().starts_with("put /b")) << upload.output();
}

TEST_F(PartitionCopies, CountOlderVersionsBeforeAPairRetires) {
  begin({}, 4 << 20);
  EXPECT_TRUE(put("small"));
  run("SETPLACE / any");
  world_.host("ss2").disk.leave_free(3 << 20);
  world_.run_for(2min);
  const std::string said = run("RETIRE ss1");
  EXPECT_TRUE(said.contains("NO_SPACE")) << said;
}

class DamagedSource : public PartitionCopies, public testing::WithParamInterface<size_t> {
 protected:
  // ss1 is started anew, so that it has nothing of the file in its memory.
  void begin_with_bad_block(std::vector<std::string> options) {
    options.insert(options.end(), {"--heartbeat-misses", "100"});
    begin(options, GetParam());
    EXPECT_TRUE(cluster_.stop("ss1"));
    world_.run_for(5s);
    cluster_.start("ss1");
    world_.run_for(20s);
    run("HANDBACK ss1");
    SimDisk& disk = world_.host("ss1").disk;
    const std::string segment = "/data/segments/" + disk.find("/data/segments")->entries.begin()->first;
    const size_t at = disk.peek(segment)->find(noise(GetParam(), 1).substr(20'000, 32));
    ASSERT_TRUE(disk.spoil(segment, at, at + 1));
  }
};

TEST_P(DamagedSource, WithoutRoomForTheRepairGivesItsPartnersCopy) {
  begin_with_bad_block({});
  world_.host("ss1").disk.leave_free(0);
  ASSERT_EQ(move("ss2", 2min), "ss2");
  EXPECT_TRUE(holds(noise(GetParam(), 1)));
}

TEST_P(DamagedSource, WaitsForAPartnerThatHasNotFailedYet) {
  begin_with_bad_block({});
  world_.net().partition("ss1", "ss2");
  world_.net().set_link("nm", "ss1", {.latency_min = 100ms, .latency_max = 100ms});
  move("ss2", 0s);
  world_.run_for(100ms);
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(1min);
  cluster_.start("ss1_backup");
  ASSERT_EQ(move("ss2", 2min), "ss2");
  EXPECT_TRUE(holds(noise(GetParam(), 1)));
}

INSTANTIATE_TEST_SUITE_P(SmallAndBig, DamagedSource, testing::Values(40'000, 2 << 20));

TEST_F(PartitionCopies, TellHowFarABigFileIs) {
  begin({"--move-rate", "1000000"}, 8 << 20);
  EXPECT_EQ(move("ss2", 12s), "ss1");
  const auto status = cluster_.status();
  ASSERT_TRUE(status && status->moves_size() == 1);
  EXPECT_LT(status->moves(0).bytes_left(), 5u << 20);
  EXPECT_GT(status->moves(0).left_ms(), 1'000);
  EXPECT_LT(status->moves(0).left_ms(), 12'000);
}

TEST_F(PartitionCopies, OfOneBigFileDecideWhenAPairWillHaveRetired) {
  begin({"--move-rate", "200000"}, 8 << 20);
  run("SETPLACE / any");
  run("RETIRE ss1");
  world_.run_for(60s);
  const auto status = cluster_.status();
  const Instant told = world_.now();
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pairs().size() == 1; }, 5min));
  const auto took_ms = (world_.now() - told) / 1ms;
  EXPECT_GT(status->balance_left_ms(), took_ms / 2);
  EXPECT_LT(status->balance_left_ms(), took_ms * 2);
  EXPECT_GT(status->balance_bytes_left(), 0u);
  EXPECT_LT(status->balance_bytes_left(), 6u << 20);
}

TEST_F(PartitionCopies, AreNotWaitedForMuchLongerThan3s) {
  // With a rate the time of a round does not tell that the rest will be late.
  begin({"--heartbeat-interval", "20s", "--move-rate", "100000000"}, 8 << 20);
  slow_down({"ss2", "ss2_backup"});
  EXPECT_EQ(move("ss2", 0s), "ss1");
  const uint64_t last = 6;
  Duration held{}, longest{};
  for (uint64_t round = 1; round <= last + 20; ++round) {
    if (round > 1 && round <= last) EXPECT_TRUE(put(noise(8 << 20, round)));
    for (const Instant next = world_.now() + 10s; world_.now() < next; world_.run_for(20ms)) {
      held = cluster_.server("ss1")->state()->partitions.fence().holds_any() ? held + 20ms : 0ms;
      longest = std::max(longest, held);
    }
  }
  EXPECT_GT(longest, 2s);  // More had changed than gets there in that time,
  EXPECT_LT(longest, 4s);  // and came while people went on.
  EXPECT_EQ(move("ss2", 0s), "ss2");
  EXPECT_TRUE(holds(noise(8 << 20, last)));
}

// The file's records, and those that took it away, become gaps. An index of before would have it still.
TEST_F(PartitionCopies, NoPowerCutBehindARepairBringsBackWhatHasMoved) {
  begin({}, 100);
  run("WAIT");
  const std::vector<std::string> scrubbing = {"--scrub-interval", "1s"};
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  world_.run_for(5s);
  cluster_.start("ss1_backup", scrubbing);
  run("WAIT");
  ASSERT_EQ(move("ss2", 1min), "ss2");
  auto store = [&] { return cluster_.server("ss1_backup")->state()->store; };
  ASSERT_TRUE(world_.run_until([&] { return store()->file_count() == 0; }, 10s));
  const uint64_t end = number(store()->durable_lsn());
  run("CREATEFOLDER /behind");
  run("WAIT");
  SimHost& host = world_.host("ss1_backup");
  const std::string segment = "/data/segments/" + host.disk.find("/data/segments")->entries.begin()->first;
  for (uint64_t byte = 64; byte < end; byte += 8) ASSERT_TRUE(host.disk.flip_bit(segment, byte));
  auto last_bytes = [&] { return host.disk.peek(segment, /*durable=*/true)->substr(end - 8, 8); };
  const Bytes damaged = last_bytes();
  ASSERT_TRUE(world_.run_until([&] { return last_bytes() != damaged; }, 1min));
  world_.power_cut(host);
  world_.power_on(host);
  (void)host.disk.remove("/data/index.db-wal");  // At worst none of its commits has reached the disk.
  // It is to be right by itself.
  world_.net().partition("nm", "ss1_backup");
  cluster_.start("ss1_backup");
  world_.run_for(1s);
  EXPECT_EQ(store()->file_count(), 0u);
  EXPECT_FALSE(store()->damaged_at_start());
}

}  // namespace
}  // namespace understudy::sim
