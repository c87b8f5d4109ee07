// What a half's segments lose comes back from its partner, all of it: afterwards the half serves alone.
#include <fmt/format.h>

#include "common/segment_log/log_format.h"
#include "ss/store/check.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class DamagedSegments : public OnePair {
 protected:
  static Bytes text(int n) { return some_text(n, 2'000); }
  static std::string path_of(int n) { return fmt::format("/t{}", n); }
  void put_texts() {
    for (int n = 0; n < kTexts; ++n) put(path_of(n), text(n));
    world_.run_for(10s);
  }
  void stop(const std::string& server) {
    ASSERT_TRUE(cluster_.stop(server));
    world_.run_for(5s);
  }
  // With nothing in its memory.
  void restart(const std::string& server, const std::vector<std::string>& options = {}) {
    stop(server);
    cluster_.start(server, options);
    world_.run_for(20s);
  }
  std::string first_segment(const std::string& server) {
    return "/data/segments/" + world_.host(server).disk.find("/data/segments")->entries.begin()->first;
  }
  // In the middle of a big file of ss1, so nothing opens it by itself.
  std::string pack_of_chunks() {
    const std::string name =
        std::next(world_.host("ss1").disk.find("/data/segments")->entries.begin(), 2)->first;
    EXPECT_TRUE(name.ends_with(".pack"));
    return "/data/segments/" + name;
  }
  std::string stop_with_a_pack_of(const Bytes& big) {
    start({"--segment-size", "131072"});
    put("/big", big);
    put("/behind", "two");
    world_.run_for(10s);
    stop("ss1");
    return pack_of_chunks();
  }
  // In a segment that is not compressed.
  void rot_text(const std::string& server, int n) {
    SimDisk& disk = world_.host(server).disk;
    const size_t at = disk.peek(first_segment(server))->find(text(n));
    ASSERT_NE(at, Bytes::npos);
    disk.flip_bit(first_segment(server), at);
  }
  // Without its state the scrubber of ss1 makes one pass at the start, and the next a day later.
  void rot_for_the_scrubber(const std::vector<int>& texts) {
    stop("ss1");
    for (const int n : texts) rot_text("ss1", n);
    ASSERT_TRUE(world_.host("ss1").disk.remove("/data/scrub"));
    cluster_.start("ss1");
  }
  void rot_a_block_of_the_pack() {
    const std::string pack = first_segment("ss1");
    ASSERT_TRUE(pack.ends_with(".pack"));
    for (uint64_t byte = 8192; byte < 16384; byte += 8) world_.host("ss1").disk.flip_bit(pack, byte);
  }
  void remove_index(const std::string& server) {
    for (const char* part : {"", "-wal", "-shm"})
      (void)world_.host(server).disk.remove(std::string("/data/index.db") + part);
  }
  int64_t events(const std::string& kind, const std::string& server = "ss1") {
    return std::ranges::count_if(cluster_.events(), [&](const wire::Event& event) {
      return event.kind() == kind && event.server() == server;
    });
  }
  void expect_all_without_the_backup() {
    world_.kill(*world_.find_process("ss1_backup"));
    for (int n = 0; n < kTexts; ++n) ASSERT_TRUE(read("alice", path_of(n)) == text(n)) << n;
  }

  static constexpr int kTexts = 200;
};

TEST_F(DamagedSegments, DamageInCompressedSegmentsIsRepaired) {
  start({"--segment-size", "131072", "--scrub-interval", "3s"});
  auto long_text = [](int n) { return some_text(n, n % 3 == 0 ? 100'000 : 50'000); };
  for (int n = 0; n < 9; ++n) put(path_of(n), long_text(n));
  world_.run_for(10s);
  SimDisk& disk = world_.host("ss1").disk;
  int damaged = 0;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    if (name.ends_with(".pack"))
      damaged += disk.flip_bit("/data/segments/" + name, inode->content.size() / 3);
  }
  ASSERT_GE(damaged, 4);
  world_.run_for(20s);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "repaired", &wire::Event::kind), damaged);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 9; ++n) EXPECT_TRUE(read("alice", path_of(n)) == long_text(n)) << n;
}

TEST_F(DamagedSegments, AFarPartnerIsAskedForManyRecordsAtOnce) {
  start({"--compress", "off"});
  put_texts();
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 30ms, .latency_max = 30ms});
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  const Bytes segment = *disk.peek(first_segment("ss1"));
  for (size_t at = segment.find(text(10)), end = segment.find(text(160)); at < end; at += 8)
    disk.flip_bit(first_segment("ss1"), at);
  ASSERT_TRUE(disk.remove("/data/scrub"));
  answers_.clear();
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::FETCH] > 1; }, 2min));
  world_.run_for(3s);
  EXPECT_GE(events("repaired"), 150) << "one by one they take 9 s";
  world_.run_for(10s);
  expect_all_without_the_backup();
}

// As a file system leaves a file that lost its last blocks, or all. Perhaps the index is gone too.
class SegmentCutShort : public DamagedSegments,
                        public testing::WithParamInterface<std::tuple<std::string, uint64_t, bool>> {};

TEST_P(SegmentCutShort, TheRestComesBack) {
  const auto& [compress, size, with_index] = GetParam();
  start({"--segment-size", "131072", "--scrub-interval", "3s", "--compress", compress});
  put_texts();
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  const std::string path = first_segment("ss1");
  ASSERT_EQ(path.ends_with(".pack"), compress == "on");
  disk.put(path, disk.peek(path)->substr(0, size));
  if (!with_index) remove_index("ss1");
  cluster_.start("ss1", {"--segment-size", "131072", "--scrub-interval", "3s"});
  world_.run_for(30s);
  expect_all_without_the_backup();
}

INSTANTIATE_TEST_SUITE_P(At, SegmentCutShort,
                         testing::Combine(testing::Values("on", "off"),
                                          testing::Values(0, 64, 96, 8192, 8195), testing::Bool()));

// As if it were another user's. Reads go to the partner meanwhile, and nothing else waits for it.
class SegmentDoesNotOpen : public DamagedSegments, public testing::WithParamInterface<std::string> {};

TEST_P(SegmentDoesNotOpen, ItCountsAsDamageUntilItDoes) {
  const std::vector<std::string> options{"--segment-size", "131072", "--compress", GetParam()};
  start(options);
  put("/gap", text(0));  // A pack has no record where it stood.
  perform("DELETE /gap");
  perform("PURGE");
  world_.run_for(10s);
  put_texts();
  put("/purged", some_bytes(1, 1 << 20));
  put("/behind", "all");
  world_.run_for(10s);
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  const std::string path = first_segment("ss1");
  ASSERT_TRUE(disk.rename(path, "/data/away") && disk.make_folder(path));
  cluster_.start("ss1", options);
  world_.run_for(20s);
  auto ss1 = [&] { return cluster_.status()->pairs(0).members(0); };
  EXPECT_GT(ss1().scrub().damaged(), 0);
  EXPECT_TRUE(read("alice", path_of(3)) == text(3));
  const uint64_t before = ss1().space().stored();
  perform("DELETE /purged");
  perform("PURGE");
  world_.run_for(3min);
  EXPECT_LT(ss1().space().stored(), before - (1 << 19));
  EXPECT_EQ(events("damaged"), 1);

  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(disk.remove(path) && disk.rename("/data/away", path));
  world_.run_for(70s);
  EXPECT_EQ(ss1().scrub().damaged(), 0);
  for (int n = 0; n < kTexts; ++n) ASSERT_TRUE(read("alice", path_of(n)) == text(n)) << n;
}

INSTANTIATE_TEST_SUITE_P(Compress, SegmentDoesNotOpen, testing::Values("on", "off"));

TEST_F(DamagedSegments, TheScrubberGoesOnBehindASegmentThatDoesNotOpen) {
  start({"--segment-size", "131072", "--compress", "off", "--scrub-interval", "3s"});
  put_texts();
  SimDisk& disk = world_.host("ss1").disk;
  const std::string first = first_segment("ss1");
  stop("ss1");
  ASSERT_TRUE(disk.remove(first));
  ASSERT_TRUE(disk.flip_bit(first_segment("ss1"), 50'000) && disk.make_folder(first));
  cluster_.start("ss1", {"--scrub-interval", "3s"});
  world_.run_for(20s);
  EXPECT_EQ(events("repaired"), 1);
}

// The disk could read nothing of a pack when that was opened. Nobody else has its files, and no repair comes
// by so soon.
TEST_F(DamagedSegments, APackIsWholeSoonAfterTheDiskReadsAgain) {
  start({"--segment-size", "131072"});
  put_texts();
  stop("ss1_backup");
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  const std::string pack = first_segment("ss1");
  ASSERT_TRUE(disk.spoil(pack, 0, disk.peek(pack)->size()));
  cluster_.start("ss1");
  world_.run_for(8s);
  ASSERT_GT(events("damaged"), 0);
  disk.find(pack)->bad_blocks.clear();
  const Instant began = world_.now();
  EXPECT_TRUE(read("alice", path_of(3)) == text(3));
  EXPECT_LT(world_.now() - began, 10s);
}

// One lost block reaches over several files, and somebody reads one of them. No scrubber comes by.
TEST_F(DamagedSegments, AReadRepairsAllThatWasDamagedWithItsFile) {
  start({"--segment-size", "131072"});
  put_texts();
  restart("ss1");
  rot_a_block_of_the_pack();
  for (int n = 0; events("repaired") == 0; ++n) {
    ASSERT_TRUE(read("alice", path_of(n)) == text(n)) << n;
    world_.run_for(2s);
  }
  EXPECT_GT(events("repaired"), 3);
  expect_all_without_the_backup();
}

TEST_F(DamagedSegments, AReadHasAPlainSegmentLookedThrough) {
  start();
  put_texts();
  restart("ss1");
  for (const int n : {3, 30}) rot_text("ss1", n);
  ASSERT_TRUE(read("alice", path_of(3)) == text(3));
  world_.run_for(5s);
  EXPECT_EQ(events("repaired"), 2);
}

// Each repair in a pack writes all of it anew. The partner is away at first, so that all stretches are known.
TEST_F(DamagedSegments, ManyStretchesOfOnePackComeBackTogether) {
  start({"--segment-size", "262144"});
  put_texts();
  stop("ss1_backup");
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  const std::string pack = first_segment("ss1");
  const uint64_t size = disk.peek(pack)->size();
  for (uint64_t byte = 4096; byte + 4096 < size; byte += 4096) disk.flip_bit(pack, byte);
  ASSERT_TRUE(disk.remove("/data/scrub"));
  cluster_.start("ss1");
  world_.run_for(20s);
  auto damaged = [&] { return cluster_.status()->pairs(0).members(0).scrub().damaged(); };
  const uint64_t stretches = damaged();
  ASSERT_GT(stretches, 15);
  const uint64_t before = disk.calls(DiskCall::kSync);
  cluster_.start("ss1_backup");
  world_.run_for(2min);
  EXPECT_EQ(damaged(), 0);
  EXPECT_LT(disk.calls(DiskCall::kSync) - before, stretches);
  expect_all_without_the_backup();
}

// Both become known while the partner is away. A name is repaired by an append, a content in its place.
TEST_F(DamagedSegments, AStretchThatNeedsRoomHoldsUpNoOther) {
  start({"--compress", "off"});
  perform("CREATEFOLDER /somewhere");
  put_texts();
  stop("ss1_backup");
  SimDisk& disk = world_.host("ss1").disk;
  ASSERT_TRUE(disk.flip_bit(first_segment("ss1"), disk.peek(first_segment("ss1"))->find("somewhere")));
  disk.set_quota(1);
  rot_for_the_scrubber({7});
  world_.run_for(20s);
  auto damaged = [&] { return cluster_.status()->pairs(0).members(0).scrub().damaged(); };
  ASSERT_EQ(damaged(), 2);
  cluster_.start("ss1_backup");
  world_.run_for(2min);
  EXPECT_EQ(damaged(), 1);
}

// A full disk stands for whatever holds the repair up. The half answers itself, and calls nothing repaired.
TEST_F(DamagedSegments, NoReaderWaitsForAPackToBeWrittenAnew) {
  start({"--segment-size", "131072"});
  put_texts();
  restart("ss1");
  rot_a_block_of_the_pack();
  world_.host("ss1").disk.set_quota(1);
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < kTexts; ++n) {
    const auto answer = *alice.await(alice.session().read(path_of(n), {.length = 1 << 20}), 60s);
    ASSERT_TRUE(answer && answer->bytes == text(n)) << n;
    ASSERT_EQ(answer->server, "ss1") << n;
  }
  world_.run_for(5s);
  EXPECT_GT(events("damaged"), 0);
  EXPECT_EQ(events("repaired"), 0);
  world_.host("ss1").disk.set_quota(std::nullopt);
  world_.run_for(2min);
  expect_all_without_the_backup();
}

TEST_F(DamagedSegments, NoReaderOfAChunkWaitsEither) {
  start({"--segment-size", "131072"});
  const Bytes big = some_text(1, 900'000);
  put("/big", big);
  put("/behind", "two");
  world_.run_for(10s);
  restart("ss1", {"--segment-size", "131072"});
  SimDisk& disk = world_.host("ss1").disk;
  ASSERT_TRUE(disk.flip_bit(pack_of_chunks(), 8192));
  disk.set_quota(1);
  SimClient& alice = cluster_.client("alice");
  const auto answer = *alice.await(alice.session().read("/big", {.length = 1 << 20}), 60s);
  ASSERT_TRUE(answer && answer->bytes == big);
  EXPECT_EQ(answer->server, "ss1");
}

// The scrubber has found three files damaged while the partner is away, and does not come by again.
TEST_F(DamagedSegments, ToReadOneRecordForgetsNoOther) {
  start({"--segment-size", "131072", "--compress", "off"});
  put_texts();
  stop("ss1_backup");
  rot_for_the_scrubber({10, 11, 12});
  world_.run_for(20s);
  ASSERT_GT(events("damaged"), 0);
  EXPECT_EQ(read("alice", path_of(10)), "UNAVAILABLE");
  cluster_.start("ss1_backup");
  world_.run_for(2min);
  expect_all_without_the_backup();
}

TEST_F(DamagedSegments, WhatCameBackIsNotFetchedAgainForANeighbourThatDidNot) {
  start({"--segment-size", "131072", "--compress", "off"});
  put_texts();
  restart("ss1_backup");
  rot_text("ss1_backup", 11);
  rot_for_the_scrubber({10, 11, 12});
  world_.run_for(5min);
  EXPECT_GT(events("damaged"), 0);
  EXPECT_EQ(events("repaired"), 2);
}

class DamagedOnBoth : public DamagedSegments {
 protected:
  // So many bytes from where that content begins.
  void rot_on_both(const Bytes& content, size_t size) {
    for (const char* half : {"ss1_backup", "ss1"}) stop(half);
    for (const char* half : {"ss1_backup", "ss1"}) {
      SimDisk& disk = world_.host(half).disk;
      const size_t from = disk.peek(first_segment(half))->find(content);
      ASSERT_NE(from, Bytes::npos);
      for (size_t at = from; at < from + size; at += 8) disk.flip_bit(first_segment(half), at);
      cluster_.start(half, options_);
    }
    world_.run_for(2min);
  }
  uint64_t damaged() {
    const wire::PairStatus pair = cluster_.status()->pairs(0);
    return pair.members(0).scrub().damaged() + pair.members(1).scrub().damaged();
  }
  void expect_logs_to_give_their_indexes() {
    for (const char* half : {"ss1_backup", "ss1"}) {
      stop(half);
      SimProcess& process = world_.start(world_.host(half), "check");
      auto say = [&](const std::string& line) { ADD_FAILURE() << half << ": " << line; };
      EXPECT_TRUE(world_.await(process, check_store(process.env(), "/data", say)));
    }
  }

  const std::vector<std::string> options_ = {"--segment-size",   "131072", "--compress", "off",
                                             "--scrub-interval", "3s"};
};

TEST_F(DamagedOnBoth, EachFileIsNamedAndTheDamageEndsWithIt) {
  start(options_, {"--durability", "sync"});
  put_texts();
  perform("CREATEFOLDER /d");
  perform("MOVE /t11 /d");
  rot_on_both(text(10), 3'000);
  std::set<std::string> named;
  for (const wire::Event& event : cluster_.events()) {
    if (event.kind() == "damaged") named.insert(event.path());
  }
  EXPECT_EQ(named, (std::set<std::string>{"/t10", "/d/t11"}));
  put("/t10", "anew");
  perform("DELETEFOLDER -r /d");
  perform("PURGE");
  world_.run_for(5min);
  EXPECT_EQ(damaged(), 2u) << "the first version of /t10 is kept, and lost";
  perform("DELETE /t10");
  perform("PURGE");
  world_.run_for(5min);
  EXPECT_EQ(damaged(), 0u);
  EXPECT_EQ(events("halves-differ"), 0);
  expect_logs_to_give_their_indexes();
}

// A writer that goes by an older look-up brings an older name along.
TEST_F(DamagedOnBoth, ATrimmedVersionThatHadTheNewestNameGetsItAgain) {
  start(options_, {"--retain-versions", "1"});
  put("/a", "one");
  SimClient& bob = cluster_.client("bob");
  ASSERT_TRUE(*bob.await(bob.session().put("/a", "two", {}), 60s));
  perform("MOVE /a /b");
  perform("WAIT");
  put("/b", text(1));
  for (int n = 0; n < 4; ++n) ASSERT_TRUE(*bob.await(bob.session().put("/a", "more", {}), 60s));
  world_.run_for(30s);
  rot_on_both(text(1), 1);
  EXPECT_EQ(damaged(), 0u);
  auto brings_the_name = [](const wire::Event& event) { return event.text().contains("/b: its name"); };
  EXPECT_EQ(std::ranges::count_if(cluster_.events(), brings_the_name), 2);
  expect_logs_to_give_their_indexes();
}

// No scrubber comes by, and nobody reads before the partner is gone.
TEST_F(DamagedSegments, ChunksThatANewIndexLacksComeBackAtOnce) {
  start();
  const Bytes big = some_text(1, 900'000);
  put("/big", big);
  put("/behind", "two");
  world_.run_for(5s);
  stop("ss1");
  ASSERT_TRUE(world_.host("ss1").disk.flip_bit(first_segment("ss1"), 5'000));
  remove_index("ss1");
  cluster_.start("ss1");
  world_.run_for(10s);
  for (const wire::Event& event : cluster_.events()) EXPECT_FALSE(event.text().contains(" 0 versions"));
  world_.kill(*world_.find_process("ss1_backup"));
  EXPECT_TRUE(read("alice", "/big") == big);
}

TEST_F(DamagedSegments, APackThatWasCutShortIsFoundAtTheStart) {
  const Bytes big = some_text(1, 900'000);
  const std::string pack = stop_with_a_pack_of(big);
  SimDisk& disk = world_.host("ss1").disk;
  disk.put(pack, disk.peek(pack)->substr(0, 8192));
  cluster_.start("ss1", {"--segment-size", "131072"});
  world_.run_for(10s);
  world_.kill(*world_.find_process("ss1_backup"));
  EXPECT_TRUE(read("alice", "/big") == big);
}

TEST_F(DamagedSegments, TheSegmentBehindTheLastPackIsMissedWithoutAnIndexToo) {
  stop_with_a_pack_of(some_text(1, 1'000'000));
  SimDisk& disk = world_.host("ss1").disk;
  for (std::string last; (last = disk.find("/data/segments")->entries.rbegin()->first).ends_with(".log");)
    ASSERT_TRUE(disk.remove("/data/segments/" + last));
  remove_index("ss1");
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return events("in-sync") > 0; }, 1min));
  EXPECT_TRUE(cluster_.server("ss1")->state()->store->damaged_at_start());
  world_.kill(*world_.find_process("ss1_backup"));
  EXPECT_EQ(read("alice", "/behind"), "two");
}

// As if memory had failed before the record's checksum was made.
TEST_F(DamagedSegments, AChunkThatIsKnownNotToFitItsHashIsNotServed) {
  start({"--compress", "off"});
  const Bytes content = some_bytes(1, 300'000);
  put("/f", content);
  perform("WAIT");
  for (const char* half : {"ss1_backup", "ss1"}) stop(half);
  SimDisk& disk = world_.host("ss1").disk;
  Bytes log = *disk.peek(first_segment("ss1"));
  RecordHeader header;
  uint64_t at = kSegmentHeaderSize;
  while (decode_record_header(BytesView(log).substr(at, kRecordHeaderSize), Lsn{at}, header) &&
         header.body_size < 10'000)
    at += record_size(header.payload_size());
  const Bytes other =
      encode_record(Lsn{at}, header.type, log.substr(at + kRecordHeaderSize, header.head_size),
                    Bytes(header.body_size, 'x'));
  disk.put(first_segment("ss1"), log.replace(at, other.size(), other));
  ASSERT_TRUE(disk.remove("/data/scrub"));
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return events("damaged") > 0; }, 1min));
  CommandRun& get = cluster_.client("alice").begin("GET /f /back");
  ASSERT_TRUE(world_.run_until([&] { return get.ended(); }, 2min));
  EXPECT_NE(get.status(), 0);
  EXPECT_TRUE(get.output().contains("does not fit its hash")) << get.output();
}

TEST_F(DamagedSegments, APackThatWasCutShortIsCompressedAgain) {
  const std::string pack = stop_with_a_pack_of(some_text(1, 900'000));
  SimDisk& disk = world_.host("ss1").disk;
  const size_t before = disk.peek(pack)->size();
  disk.put(pack, disk.peek(pack)->substr(0, 8192));
  cluster_.start("ss1", {"--segment-size", "131072"});
  world_.run_for(10s);
  EXPECT_GT(disk.peek(pack)->size(), 8192u);
  EXPECT_LT(disk.peek(pack)->size(), before + before / 4);
}

TEST_F(DamagedSegments, AServerThatWasFilledWithoutItsFirstSegmentPassesTheCheck) {
  stop_with_a_pack_of(some_text(1, 900'000));
  ASSERT_TRUE(world_.host("ss1").disk.remove(first_segment("ss1")));
  remove_index("ss1");
  cluster_.start("ss1", {"--segment-size", "131072"});
  world_.run_for(3min);
  stop("ss1");
  SimProcess& process = world_.start(world_.host("ss1"), "check");
  const auto say = [](const std::string& line) { EXPECT_FALSE(line.contains("DAMAGED")) << line; };
  EXPECT_TRUE(world_.await(process, check_store(process.env(), "/data", say)));
}

TEST_F(DamagedSegments, ALostListOfChunksIsLookedForUntilItIsBack) {
  start({"--compress", "off"});
  cluster_.client("alice");
  world_.host("alice").disk.put("/big", some_bytes(1, 48 << 20));
  perform("PUT /big /big");
  put("/behind", "two");
  world_.run_for(10s);
  stop("ss1");
  SimDisk& disk = world_.host("ss1").disk;
  int lists = 0;
  for (const auto& [name, inode] : disk.find("/data/segments")->entries) {
    const size_t at = disk.peek("/data/segments/" + name)->find("ULIST");
    if (at != Bytes::npos) lists += disk.flip_bit("/data/segments/" + name, at);
  }
  ASSERT_GT(lists, 0);
  ASSERT_TRUE(disk.flip_bit(first_segment("ss1"), 5'000));  // A chunk that it names.
  remove_index("ss1");
  disk.set_quota(60 << 20);  // Enough for the index, and too little for a content.
  cluster_.start("ss1");
  world_.run_for(20s);
  disk.set_quota(std::nullopt);
  world_.run_for(2min);
  world_.kill(*world_.find_process("ss1_backup"));
  perform("GET /big /back");
}

// A full disk holds the first attempt up. No scrubber comes by.
TEST_F(DamagedSegments, APackThatWasCutShortCountsAsDamageUntilItIsMended) {
  const Bytes big = some_text(1, 900'000);
  const std::string pack = stop_with_a_pack_of(big);
  SimDisk& disk = world_.host("ss1").disk;
  disk.put(pack, disk.peek(pack)->substr(0, 8192));
  disk.set_quota(1);
  cluster_.start("ss1", {"--segment-size", "131072", "--scrub-rate", "0"});
  auto damaged = [&] { return cluster_.status()->pairs(0).members(0).scrub().damaged(); };
  world_.run_for(10s);
  EXPECT_GT(damaged(), 0);
  disk.set_quota(std::nullopt);
  world_.run_for(2min);
  EXPECT_EQ(damaged(), 0);
  world_.kill(*world_.find_process("ss1_backup"));
  EXPECT_TRUE(read("alice", "/big") == big);
}

// Only its table shows it, and nothing opens that pack by itself.
TEST_F(DamagedSegments, APackThatWasKnownAsDamagedStillCountsAfterAStart) {
  const std::string pack = stop_with_a_pack_of(some_text(1, 900'000));
  SimDisk& disk = world_.host("ss1").disk;
  ASSERT_TRUE(disk.flip_bit(pack, disk.peek(pack)->size() - 10));
  disk.put("/data/damage",
           fmt::format("segment {}\n", std::stoull(pack.substr(pack.rfind('/') + 1), nullptr, 16)));
  disk.set_quota(1);
  cluster_.start("ss1", {"--segment-size", "131072", "--scrub-rate", "0"});
  world_.run_for(10s);
  EXPECT_GT(cluster_.status()->pairs(0).members(0).scrub().damaged(), 0);
}

class LostRemoval : public DamagedSegments, public testing::WithParamInterface<std::string> {};

// Only the half that still has the folder lists it, and the name node has forgotten it.
TEST_P(LostRemoval, TheHalvesComeToAgree) {
  const std::string server = GetParam();
  start();
  put("/f", "one");
  perform("CREATEFOLDER /d");
  world_.run_for(2s);
  auto log_end = [&] { return number(cluster_.server(server)->state()->store->durable_lsn()); };
  const uint64_t removal_from = log_end();
  perform("DELETEFOLDER /d");
  world_.run_for(2s);
  const uint64_t removal_to = log_end();
  put("/behind", "two");
  world_.run_for(2s);
  stop(server);
  for (uint64_t byte = removal_from; byte < removal_to; byte += 8)
    ASSERT_TRUE(world_.host(server).disk.flip_bit(first_segment(server), byte));
  remove_index(server);
  cluster_.start(server);
  world_.run_for(11min);
  EXPECT_GT(events("damaged", server) + events("repaired", server), 0);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "halves-differ", &wire::Event::kind), 0);
}

INSTANTIATE_TEST_SUITE_P(On, LostRemoval, testing::Values("ss1", "ss1_backup"));

}  // namespace
}  // namespace understudy::sim
