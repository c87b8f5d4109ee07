// Damage on a running cluster's disks: what each part finds by itself, what it makes whole, and what it
// says where it cannot. (Where damage is met at every place of a workload: test_sim_sweeps.)
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "nm/catalogue/catalogue.h"
#include "ss/storage_server.h"
#include "ss/store/check.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

class SimIntegrity : public testing::Test {
 protected:
  void start(const std::string& name) {
    if (name == "nm") {
      cluster_.start(name, {"--heartbeat-interval", "200ms", "--compare-interval", "5s", "--scrub-interval", "3s", "--retain-versions", "2",
                            "--log-segment-size", "4096"});
    } else {
      cluster_.start(name, {"--segment-size", "16384", "--checkpoint-records", "10", "--scrub-interval", "3s", "--compress", compress_});
    }
  }
  void SetUp() override {
    for (const char* name : {"nm", "ss1", "ss1_backup"}) start(name);
    in_sync();
    for (int n = 0; n < 6; ++n) {
      const std::string path = "/f" + std::to_string(n);
      EXPECT_EQ(perform("CREATE " + path), "");
      for (int version = 0; version < 4; ++version) EXPECT_EQ(perform("APPEND " + path + " " + Bytes(2000, static_cast<char>('a' + n))), "");
    }
    EXPECT_EQ(perform("WAIT"), "");
  }
  std::string perform(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    run.end_input();
    world_.run_until([&] { return run.ended(); }, 60s);
    const bool failed = !run.ended() || run.status() != 0;
    constexpr std::string_view kTelling[] = {"READ", "STATUS", "EVENTS", "INFO", "HISTORY", "LISTCHECKPOINTS", "VIEWCHECKPOINT"};
    return failed || std::ranges::any_of(kTelling, [&](auto word) { return line.starts_with(word); }) ? run.output() : "";
  }
  bool in_sync() {
    for (int i = 0; i < 600; ++i) {
      world_.run_for(100ms);
      auto status = cluster_.status();
      if (!status || status->pairs_size() != 1 || status->pairs(0).members_size() != 2 || !status->pairs(0).serving()) continue;
      if (std::ranges::all_of(status->pairs(0).members(), [](auto& half) { return half.in_sync() && half.jobs() == 0; })) return true;
    }
    return false;
  }
  bool told(const std::string& kind, const std::string& text, Duration limit = 30s) {
    const Instant end = world_.now() + limit;
    while (world_.now() < end) {
      for (const auto& event : cluster_.events()) {
        if (event.kind() == kind && event.text().find(text) != std::string::npos) return true;
      }
      world_.run_for(500ms);
    }
    return false;
  }
  SimDisk& disk(const std::string& host) { return world_.host(host).disk; }
  // The name of the file in `folder` that ends so and is last.
  std::string last_of(const std::string& host, const std::string& folder, const std::string& ending) {
    std::string last;
    for (auto& [name, inode] : disk(host).find(folder)->entries) {
      if (name.ends_with(ending)) last = folder + "/" + name;
    }
    return last;
  }
  // Of a half's log, the first record with that content.
  void spoil_record(const std::string& host, const Bytes& content) {
    for (auto& [name, inode] : disk(host).find("/data/segments")->entries) {
      const size_t at = inode->content.find(content);
      if (at != Bytes::npos) return (void)disk(host).flip_bit("/data/segments/" + name, at + 10);
    }
    FAIL() << "nothing like that in the log of " << host;
  }
  void forget_index(const std::string& host) {
    for (const char* part : {"", "-wal", "-shm"}) (void)disk(host).remove("/data/index.db" + std::string(part));
  }
  void check_folder(const std::string& name) {
    if (auto* running = world_.find_process(name); running->alive()) world_.kill(*running);
    auto& process = world_.start(world_.host(name), "check-" + name);
    std::string said;
    auto checked = world_.try_await(process, check_store(process.env(), "/data", [&](std::string line) { said += line + "\n"; }));
    ASSERT_TRUE(checked && *checked);
    EXPECT_EQ((*checked)->damages, 0u) << said;
    world_.kill(process);
  }

  std::string compress_ = "off";  // So that records are found by their contents.
  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_F(SimIntegrity, HalvesThatDifferAreFoundByComparing) {
  auto node = const_cast<Catalogue*>(cluster_.catalogue())->find("/f1");
  ASSERT_TRUE(node);
  // What no rule allows: one half gets a version that the name node is never told of.
  FileStore* store = cluster_.server("ss1")->state()->store;
  auto& process = *world_.find_process("ss1");
  auto history = store->info(node->id, {});
  ASSERT_TRUE(history);
  wire::FetchRequest wanted;
  auto* item = wanted.add_items();
  item->set_file_id(number(node->id));
  auto fetched = world_.await(process, store->fetch(wanted));
  ASSERT_TRUE(fetched && fetched->files(0).versions_size() > 0);
  wire::VersionRecord version = *fetched->files(0).versions().rbegin();
  *version.mutable_parent() = version.version();
  version.mutable_version()->set_counter(version.version().counter() + 1);
  version.clear_request();
  wire::ApplyRequest request;
  request.set_epoch(version.version().epoch());
  *request.add_items()->mutable_version() = version;
  auto applied = world_.await(process, store->apply(request));
  ASSERT_TRUE(applied && applied->outcomes(0).outcome() == wire::ApplyOutcome::APPLIED) << applied->ShortDebugString();
  EXPECT_TRUE(told("halves-differ", "ss1"));
  ASSERT_TRUE(in_sync());
  auto one = cluster_.digest("ss1"), other = cluster_.digest("ss1_backup");
  ASSERT_TRUE(one && other);
  EXPECT_TRUE(std::ranges::equal(one->partitions(), other->partitions()));
}

TEST_F(SimIntegrity, HalvesAreComparedBesideAFileThatOneRefuses) {
  disk("ss1_backup").set_quota(1000);
  ASSERT_EQ(perform("APPEND /f1 more"), "");
  ASSERT_TRUE(told("refused", "/f1"));
  const int64_t before_us = cluster_.status()->pairs(0).compared_us();
  world_.run_for(15s);
  EXPECT_GT(cluster_.status()->pairs(0).compared_us(), before_us);
  EXPECT_FALSE(told("halves-differ", "ss1", 10s));
}

TEST_F(SimIntegrity, ANameNodeThatRunsForLessThanItsIntervalComparesTheHalves) {
  world_.kill(*world_.find_process("nm"));
  cluster_.start("nm", {"--compare-interval", "24h"});
  ASSERT_TRUE(in_sync());
  world_.run_for(1min);
  const int64_t before_us = cluster_.status()->pairs(0).compared_us();
  world_.run_for(10min);
  EXPECT_GT(cluster_.status()->pairs(0).compared_us(), before_us);
}

// Clients share the read of a chunk, so that one is asked for as by the other half.
Task<void> read_into(FileStore* store, FileId file, std::vector<std::string>* said) {
  const auto chunks = co_await store->chunks(file, {});
  wire::FetchChunkRequest request;
  request.set_file_id(number(file));
  if (chunks && !chunks->empty()) request.set_hash(Bytes(chunks->front().hash.view()));
  auto reading = request.hash().empty() ? store->read(file, {}, 0, 100) : store->fetch_chunk(request);
  auto bytes = co_await reading;
  said->push_back(bytes ? bytes->substr(0, 100) : bytes.error().to_string());
}

Task<std::vector<std::string>> read_twice_at_once(Env& env, FileStore* store, FileId file) {
  std::vector<std::string> said;
  TaskGroup readers(env.executor);
  for (int n = 0; n < 2; ++n) readers.spawn(read_into(store, file, &said));
  co_await readers.join();
  co_return said;
}

// In a version's record, and in a chunk.
TEST_F(SimIntegrity, WhoMeetsARepairUnderWayReadsToo) {
  for (const auto& [letter, size] : {std::pair('x', 900), std::pair('y', 100'000)}) {
    const std::string path = std::string("/") + letter;
    disk("alice").put(path, Bytes(size, letter));
    ASSERT_EQ(perform("PUT " + path + " " + path), "");
    ASSERT_EQ(perform("WAIT"), "");
    world_.kill(*world_.find_process("ss1_backup"));  // It has the content in memory.
    start("ss1_backup");
    ASSERT_TRUE(in_sync());
    spoil_record("ss1_backup", Bytes(900, letter));
    const auto node = const_cast<Catalogue*>(cluster_.catalogue())->find(path);
    ASSERT_TRUE(node);
    auto& process = *world_.find_process("ss1_backup");
    FileStore* store = cluster_.server("ss1_backup")->state()->store;
    EXPECT_EQ(world_.await(process, read_twice_at_once(process.env(), store, node->id)), std::vector(2, Bytes(100, letter)));
  }
}

// As long as it was, whatever length that is.
TEST_F(SimIntegrity, FirstVersionsComeBackToTheirPlaces) {
  constexpr int kFiles = 8;
  for (int n = 0; n < kFiles; ++n) {
    const std::string path = "/first" + std::to_string(n);
    disk("alice").put(path, Bytes(static_cast<size_t>(900 + n), static_cast<char>('p' + n)));
    ASSERT_EQ(perform("PUT " + path + " " + path), "");
  }
  ASSERT_EQ(perform("WAIT"), "");
  world_.run_for(1s);
  for (int n = 0; n < kFiles; ++n) {
    const Bytes content(900, static_cast<char>('p' + n));
    bool flipped = false;
    for (auto& [name, inode] : disk("ss1_backup").find("/data/segments")->entries) {
      const size_t at = inode->content.find(content);
      if (at != Bytes::npos) flipped = disk("ss1_backup").flip_bit("/data/segments/" + name, at + 10);
    }
    ASSERT_TRUE(flipped) << n;
  }
  auto repaired = [&] { return std::ranges::count(cluster_.events(), "repaired", [](auto& event) { return event.kind(); }); };
  for (const Instant end = world_.now() + 60s; repaired() < kFiles && world_.now() < end;) world_.run_for(500ms);
  EXPECT_EQ(repaired(), kFiles);
  check_folder("ss1_backup");
}

// A pair that could not be in sync for the sake of one version that nobody can read would have no failover for all others.
TEST_F(SimIntegrity, WhatRotsBeforeItIsCopiedHoldsUpNobody) {
  disk("alice").put("/small", Bytes(900, 'x'));
  disk("alice").put("/big", Bytes(100'000, 'y'));
  ASSERT_EQ(perform("PUT /small /f0"), "");
  ASSERT_EQ(perform("WAIT"), "");
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(3s);  // Until that is known.
  disk("alice").put("/small", Bytes(900, 'X'));
  ASSERT_EQ(perform("PUT /small /f0"), "");
  ASSERT_EQ(perform("PUT /big /f1"), "");
  ASSERT_EQ(perform("PUT /small /well"), "");
  (void)cluster_.stop("ss1");  // With its index whole, and nothing in memory.
  world_.run_until([&] { return cluster_.result("ss1").has_value(); }, 30s);
  for (const char letter : {'X', 'y'}) {
    const Bytes content(800, letter);
    bool flipped = false;
    for (auto& [name, inode] : disk("ss1").find("/data/segments")->entries) {
      const size_t at = inode->content.find(content);
      if (at != Bytes::npos && !flipped) flipped = disk("ss1").flip_bit("/data/segments/" + name, at + 10);
    }
    ASSERT_TRUE(flipped) << letter;
  }
  start("ss1");
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  EXPECT_TRUE(told("damaged", "which is lost"));
  world_.kill(*world_.find_process("ss1"));
  for (const char* path : {"/f0", "/f1"}) {
    const std::string read = perform("READ " + std::string(path));
    EXPECT_NE(read.find("its content is lost"), std::string::npos) << read;
    EXPECT_NE(perform("APPEND " + std::string(path) + " more").find("error: CORRUPT"), std::string::npos);
    EXPECT_NE(perform("CHECKPOINT " + std::string(path) + " tag").find("error: CORRUPT"), std::string::npos);
  }
  EXPECT_EQ(perform("READ /well").substr(0, 900), Bytes(900, 'X'));
  EXPECT_EQ(perform("UNDO /f0"), "");
  EXPECT_EQ(perform("READ /f0").substr(0, 900), Bytes(900, 'x'));
  EXPECT_EQ(perform("PUT /small /f1"), "");
  start("ss1");
  ASSERT_TRUE(in_sync());
  EXPECT_EQ(perform("READ /f1").substr(0, 900), Bytes(900, 'X'));
}

// What stood there nobody here knows any more; the other half does.
TEST_F(SimIntegrity, ThePastComesBackToo) {
  for (const char letter : {'P', 'Q', 'R', 'S'}) {
    disk("alice").put("/doc", Bytes(900, letter));
    disk("alice").put("/big", Bytes(150'000, letter));
    for (const char* name : {"doc", "big"}) {
      ASSERT_EQ(perform(fmt::format("PUT /{0} /{0}", name)), "");
      if (letter != 'S') ASSERT_EQ(perform(fmt::format("CHECKPOINT /{} {}", name, letter)), "");
    }
  }
  ASSERT_EQ(perform("WAIT"), "");
  const char* const kAsked[] = {"HISTORY /doc", "LISTCHECKPOINTS /doc", "VIEWCHECKPOINT /doc P", "VIEWCHECKPOINT /doc Q", "VIEWCHECKPOINT /doc R",
                                "HISTORY /big", "LISTCHECKPOINTS /big", "VIEWCHECKPOINT /big Q"};
  std::vector<std::string> before;
  for (const char* line : kAsked) before.push_back(perform(line));
  world_.run_for(2s);
  world_.kill(*world_.find_process("ss1_backup"));
  // With all records between.
  for (auto& [name, inode] : disk("ss1_backup").find("/data/segments")->entries) {
    const size_t first = inode->content.find(Bytes(900, 'P')), last = inode->content.find(Bytes(900, 'R'));
    for (size_t at = first; first != Bytes::npos && at < std::min(last, inode->content.size()); at += 100) {
      ASSERT_TRUE(disk("ss1_backup").flip_bit("/data/segments/" + name, at));
    }
    if (first == Bytes::npos && last != Bytes::npos) ASSERT_TRUE(disk("ss1_backup").flip_bit("/data/segments/" + name, last));
  }
  forget_index("ss1_backup");
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  world_.run_for(10s);
  auto status = cluster_.status();
  ASSERT_TRUE(status);
  for (auto& half : status->pairs(0).members()) EXPECT_EQ(half.scrub().damaged(), 0u) << half.server() << perform("EVENTS");
  EXPECT_TRUE(told("repaired", "versions of the past that the log lost came back"));
  world_.kill(*world_.find_process("ss1"));
  ASSERT_TRUE(world_.run_until([&] {
    auto now = cluster_.status();
    return now && now->pairs(0).acting_primary() == "ss1_backup" && now->pairs(0).serving();
  }, 10s));
  world_.run_for(1s);
  for (size_t i = 0; i < std::size(kAsked); ++i) EXPECT_EQ(perform(kAsked[i]).substr(0, 2000), before[i].substr(0, 2000)) << kAsked[i];
  start("ss1");
  ASSERT_TRUE(in_sync());
  check_folder("ss1_backup");
}

// The records of ss1 with these texts are damaged while it is down, and its index is gone.
class LostPast : public SimIntegrity {
 protected:
  void put(char letter) {
    disk("alice").put("/doc", Bytes(900, letter));
    ASSERT_EQ(perform("PUT /doc /doc"), "");
  }
  void lose(const std::vector<Bytes>& texts) {
    ASSERT_EQ(perform("WAIT"), "");
    world_.kill(*world_.find_process("ss1"));
    for (const Bytes& text : texts) spoil_record("ss1", text);
    forget_index("ss1");
  }
  void expect_checkpoint_on_ss1_alone(char letter) {
    start("ss1");
    ASSERT_TRUE(in_sync());
    world_.run_for(90s);
    world_.kill(*world_.find_process("ss1_backup"));
    world_.run_for(5s);
    EXPECT_EQ(perform(std::string("VIEWCHECKPOINT /doc ") + kTag).substr(0, 900), Bytes(900, letter)) << perform("EVENTS");
  }
  static constexpr char kTag[] = "a-tag-of-some-length";
};

TEST_F(LostPast, RetentionWaitsForACheckpointThatIsToComeBack) {
  put('P');
  ASSERT_EQ(perform(std::string("CHECKPOINT /doc ") + kTag), "");
  for (const char letter : {'Q', 'R', 'S', 'T'}) put(letter);
  lose({kTag});
  expect_checkpoint_on_ss1_alone('P');
}

TEST_F(LostPast, RetentionDoesNotWaitForAPartnerWithANewDisk) {
  put('P');
  put('Q');
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  world_.kill(*world_.find_process("ss1"));
  spoil_record("ss1", Bytes(900, 'P'));
  forget_index("ss1");
  start("ss1");
  world_.run_for(5s);
  ASSERT_EQ(perform("REPLACE ss1_backup --force"), "");
  disk("alice").put("/big", some_bytes(1, 50'000'000));
  ASSERT_EQ(perform("PUT /big /big"), "");
  disk("ss1_backup").leave_free(40 << 20);
  cluster_.start("ss1_backup", {"--data", "/anew", "--reserve", "2000000"});
  world_.run_for(30s);
  for (const char letter : {'R', 'S', 'T', 'U', 'V', 'W'}) put(letter);
  world_.run_for(60s);
  ASSERT_TRUE(perform("STATUS").contains("not in sync"));
  EXPECT_EQ(std::ranges::count(perform("HISTORY /doc"), '\n'), 3);
}

TEST_F(LostPast, ComesBackBesideARecordThatThePartnerCannotRead) {
  put('P');
  ASSERT_EQ(perform(std::string("CHECKPOINT /doc ") + kTag), "");
  put('Q');
  lose({kTag});
  spoil_record("ss1_backup", Bytes(900, 'Q'));
  expect_checkpoint_on_ss1_alone('P');
}

// Acknowledged, and announced; the index went too, and nobody has it any more.
TEST_F(SimIntegrity, WhatADamagedOnlyCopyLostIsNamed) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(3s);  // Until that is known.
  disk("alice").put("/small", Bytes(900, 'X'));
  ASSERT_EQ(perform("PUT /small /f0"), "");
  disk("alice").put("/small", Bytes(900, 'Z'));
  ASSERT_EQ(perform("PUT /small /only"), "");
  disk("alice").put("/small", Bytes(900, 'Y'));
  ASSERT_EQ(perform("PUT /small /well"), "");
  world_.run_for(2s);
  world_.kill(*world_.find_process("ss1"));
  spoil_record("ss1", Bytes(800, 'X'));
  spoil_record("ss1", Bytes(800, 'Z'));
  forget_index("ss1");
  start("ss1");
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  EXPECT_TRUE(told("lost", "/f0: version"));
  EXPECT_TRUE(told("lost", "nothing is left of it"));
  EXPECT_EQ(std::ranges::count(cluster_.events(), "lost", [](auto& event) { return event.kind(); }), 2);
  // Alice saw what is lost, and is not told for ever to try again.
  EXPECT_EQ(perform("READ /f0").substr(0, 8000), Bytes(8000, 'a'));
  EXPECT_NE(perform("READ /only").find("error: NOT_FOUND: /only: its versions are lost"), std::string::npos) << perform("READ /only");
  EXPECT_NE(perform("INFO /f0").find("was lost on the disk of ss1"), std::string::npos) << perform("INFO /f0");
  EXPECT_EQ(perform("READ /well").substr(0, 900), Bytes(900, 'Y'));
}

// A pair to which the file moves asks so, and the scrubber's next pass may be a day away.
TEST_F(SimIntegrity, ALostChunkComesBackForWhoCopiesIt) {
  const Bytes content(100'000, 'q');
  disk("alice").put("/big", content);
  for (const char* line : {"PUT /big /big", "CREATE /later", "WAIT"}) EXPECT_EQ(perform(line), "");
  ASSERT_TRUE(world_.run_until([&] { return disk("ss1").peek("/data/scrub", /*durable=*/true).has_value(); }, 30s));
  world_.kill(*world_.find_process("ss1"));
  spoil_record("ss1", content);
  forget_index("ss1");
  SimProcess& process = cluster_.start("ss1", {"--compress", compress_, "--scrub-interval", "24h"});
  world_.run_for(10s);
  ASSERT_TRUE(in_sync());
  const Node node = *const_cast<Catalogue*>(cluster_.catalogue())->find("/big");
  wire::FetchChunkRequest request;
  request.set_file_id(number(node.id));
  request.set_hash(Bytes(chunk_hash(content).view()));
  *request.mutable_version() = to_wire(node.announced);
  const auto fetched = world_.await(process, cluster_.server("ss1")->state()->store->fetch_chunk(request));
  ASSERT_TRUE(fetched) << fetched.error().to_string();
  EXPECT_TRUE(*fetched == content);
}

TEST_F(SimIntegrity, ARottenPageOfTheIndexMakesItAnew) {
  (void)cluster_.stop("ss1_backup");  // It leaves all of its index in the database.
  world_.run_until([&] { return cluster_.result("ss1_backup").has_value(); }, 30s);
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  ASSERT_TRUE(disk("ss1_backup").flip_bit("/data/index.db", 2 * 4096 + 1000));
  world_.run_until([&] { return cluster_.result("ss1_backup").has_value(); }, 30s);
  auto ended = cluster_.result("ss1_backup");
  ASSERT_TRUE(ended && !*ended);
  EXPECT_NE(ended->error().message.find("page 3 does not fit its checksum; the next start makes the index anew"), std::string::npos)
      << ended->error().message;
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  check_folder("ss1_backup");
}

// As a power cut in the middle of a checkpoint leaves it: the database's write-ahead log has the page whole.
TEST_F(SimIntegrity, ATornPageIsNoDamageWhileTheLogHasIt) {
  world_.run_for(10s);
  EXPECT_EQ(perform("APPEND /f0 more"), "");
  world_.run_for(500ms);
  const Bytes log = *disk("ss1_backup").peek("/data/index.db-wal");
  constexpr size_t kHeader = 32, kFrameHeader = 24, kPage = 4096;
  ASSERT_GT(log.size(), kHeader + kFrameHeader + kPage);
  uint32_t page = 0;
  for (size_t i = 0; i < 4; ++i) page = page << 8 | static_cast<uint8_t>(log[kHeader + i]);
  ASSERT_TRUE(disk("ss1_backup").flip_bit("/data/index.db", (page - 1) * kPage + 1000));
  world_.run_for(10s);
  EXPECT_FALSE(cluster_.result("ss1_backup").has_value()) << cluster_.result("ss1_backup")->error().message;
}

TEST_F(SimIntegrity, AFrameOfAPackedSegmentKeepsNobodyFromStarting) {
  world_.run_for(10s);
  for (const bool table : {false, true}) {
    const std::string path = last_of("ss1_backup", "/data/segments", ".pack");
    ASSERT_NE(path, "");
    world_.kill(*world_.find_process("ss1_backup"));
    ASSERT_TRUE(disk("ss1_backup").flip_bit(path, table ? disk("ss1_backup").peek(path)->size() - 3 : 20));
    start("ss1_backup");
    ASSERT_TRUE(in_sync()) << cluster_.result("ss1_backup").has_value();
    world_.run_for(10s);
    check_folder("ss1_backup");
    start("ss1_backup");
    ASSERT_TRUE(in_sync());
  }
  // Of one that runs, and has nothing to compact.
  world_.run_for(5s);
  const std::string path = last_of("ss1_backup", "/data/segments", ".pack");
  auto mended = [&] {
    return std::ranges::count_if(cluster_.events(), [](auto& event) { return event.text().find("what frames the segment") != std::string::npos; });
  };
  const auto before = mended();
  ASSERT_TRUE(disk("ss1_backup").flip_bit(path, 20));
  EXPECT_TRUE(world_.run_until([&] { return mended() > before; }, 30s));
  check_folder("ss1_backup");
}

TEST_F(SimIntegrity, ARecordOfAPackedSegmentComesBack) {
  world_.run_for(10s);
  const std::string path = last_of("ss1_backup", "/data/segments", ".pack");
  ASSERT_NE(path, "");
  // In the middle of each record that has content, and in the small ones between.
  const Bytes before = *disk("ss1_backup").peek(path);
  for (size_t at = 120; at + 100 < before.size(); at += before.size() / 5) ASSERT_TRUE(disk("ss1_backup").flip_bit(path, at));
  world_.run_for(20s);
  check_folder("ss1_backup");
  start("ss1_backup");
  ASSERT_TRUE(in_sync());
  for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("READ /f" + std::to_string(n)).size(), 8000u);
}

TEST_F(SimIntegrity, TheNameNodeMakesItsLogWhole) {
  const std::string path = last_of("nm", "/data/raft/log", ".log");
  ASSERT_TRUE(disk("nm").flip_bit(path, 200));
  EXPECT_TRUE(told("repaired", "the name node's Raft log was damaged"));
  world_.run_for(1s);
  world_.power_cut(world_.host("nm"));
  world_.run_for(1s);
  world_.power_on(world_.host("nm"));
  start("nm");
  ASSERT_TRUE(in_sync()) << (cluster_.result("nm") ? cluster_.result("nm")->error().to_string() : "");
  for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("READ /f" + std::to_string(n)).size(), 8000u);
}

TEST_F(SimIntegrity, TheNameNodeStartsWithADamagedLogThatItsCatalogueHas) {
  world_.run_for(1s);  // What was applied is committed.
  world_.kill(*world_.find_process("nm"));
  ASSERT_TRUE(disk("nm").flip_bit(last_of("nm", "/data/raft/log", ".log"), 200));
  start("nm");
  ASSERT_TRUE(in_sync()) << (cluster_.result("nm") ? cluster_.result("nm")->error().to_string() : "");
  EXPECT_EQ(perform("CREATE /more"), "");
  world_.power_cut(world_.host("nm"));
  world_.run_for(1s);
  world_.power_on(world_.host("nm"));
  start("nm");
  ASSERT_TRUE(in_sync());
  for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("READ /f" + std::to_string(n)).size(), 8000u);
  EXPECT_EQ(perform("READ /more"), "");
}

TEST_F(SimIntegrity, WhatTheCatalogueHasNotAndTheLogLostIsSaid) {
  world_.kill(*world_.find_process("nm"));
  ASSERT_TRUE(disk("nm").flip_bit(last_of("nm", "/data/raft/log", ".log"), 200));
  for (const char* part : {"", "-wal", "-shm"}) (void)disk("nm").remove(std::string("/data/catalogue.db") + part);
  disk("nm").put("/data/catalogue.db", "");
  start("nm");
  world_.run_for(1s);
  auto ended = cluster_.result("nm");
  ASSERT_TRUE(ended && !*ended);
  EXPECT_EQ(ended->error().code, Code::kCorrupt);
  EXPECT_NE(ended->error().message.find("--rebuild-from-servers"), std::string::npos) << ended->error().message;
}

TEST_F(SimIntegrity, ARottenPageOfTheCatalogueIsSaid) {
  world_.kill(*world_.find_process("nm"));
  start("nm");
  ASSERT_TRUE(in_sync());
  // All that is in the write-ahead log goes into the database with a snapshot.
  ASSERT_TRUE(disk("nm").flip_bit(last_of("nm", "/data/raft/log", ".log"), 200));
  ASSERT_TRUE(told("repaired", "the name node's Raft log was damaged"));
  ASSERT_GT(disk("nm").peek("/data/catalogue.db")->size(), 5u * 4096);
  ASSERT_TRUE(disk("nm").flip_bit("/data/catalogue.db", 4 * 4096 + 2000));
  EXPECT_TRUE(told("damaged", "catalogue.db: page 5 does not fit its checksum"));
  EXPECT_TRUE(perform("STATUS").starts_with("the catalogue of name node 1 is damaged"));
}

// What the disk can neither read nor write any more, where a start has to look. Everything comes back from the
// partner, into other places.
struct BadBlocks {
  const char* host;
  const char* where;
  // The index had been told of what stood there. Else nobody knows; of the end of the log, all is as it was as soon as the halves
  // were compared.
  bool known = true;
  bool compressed = false;
};

class SimBadBlocks : public SimIntegrity, public testing::WithParamInterface<BadBlocks> {
 protected:
  SimBadBlocks() { compress_ = GetParam().compressed ? "on" : "off"; }
  // The process is gone, with its index behind its log.
  bool spoil(const std::string& host, const std::string& where) {
    auto spoil_file = [&](const std::string& path, bool first, bool last) {
      // Without the zeros, in whose place nothing stands yet.
      const uint64_t size = disk(host).peek(path).value_or("").find_last_not_of('\0') + 1;
      if (size == 0) return false;
      return disk(host).spoil(path, first ? 0 : last ? size - 1 : size / 2, first && last ? size : first ? 1 : last ? size : size / 2 + 1);
    };
    const std::string newest = last_of(host, "/data/segments", ".log");
    if (where == "first_block") return spoil_file(newest, true, false);
    if (where == "tail") return spoil_file(newest, false, true);
    if (where == "all_of_the_last") return spoil_file(newest, true, true);
    if (where == "index") return spoil_file("/data/index.db", false, false);
    CHECK(where == "closed_first_block");
    for (auto& [name, inode] : disk(host).find("/data/segments")->entries) {
      if ("/data/segments/" + name != newest) return spoil_file("/data/segments/" + name, true, false);
    }
    return false;
  }
  bool has_bad_blocks(const std::string& host) {
    for (auto& [name, inode] : disk(host).find("/data/segments")->entries) {
      if (!inode->bad_blocks.empty()) return true;
    }
    return !disk(host).find("/data/index.db")->bad_blocks.empty();
  }
};

class SimBadBlocksAtOnce : public SimIntegrity {};

TEST_P(SimBadBlocks, TheServerStartsAndAllComesBack) {
  const std::string host = GetParam().host, where = GetParam().where;
  for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("APPEND /f" + std::to_string(n) + " " + Bytes(3000, 'z')), "");
  EXPECT_EQ(perform("WAIT"), "");
  if (GetParam().known) world_.run_for(1500ms);
  world_.kill(*world_.find_process(host));
  ASSERT_TRUE(spoil(host, where));
  start(host);
  // An index that cannot be read ends the server, as ever, and the next start makes it anew.
  if (!in_sync() && cluster_.result(host)) start(host);
  ASSERT_TRUE(in_sync()) << (cluster_.result(host) && !*cluster_.result(host) ? cluster_.result(host)->error().to_string() : "");
  // What was found is mended a moment after the start, and the rest by a pass.
  for (int i = 0; i < 150; ++i) {
    world_.run_for(1s);
    if (cluster_.result(host)) start(host);
  }
  EXPECT_EQ(perform("APPEND /f0 more"), "");
  EXPECT_EQ(perform("WAIT"), "");
  EXPECT_FALSE(has_bad_blocks(host));
  for (const char* reader : {"alice", "backup-bob"}) {
    for (int n = 0; n < 6; ++n) {
      CommandRun& run = cluster_.client(reader).begin("READ /f" + std::to_string(n));
      run.end_input();
      world_.run_until([&] { return run.ended(); }, 60s);
      const Bytes wanted = Bytes(8000, static_cast<char>('a' + n)) + Bytes(3000, 'z') + (n == 0 ? "more" : "");
      EXPECT_TRUE(run.output().starts_with(wanted)) << reader << n << ": " << run.output().substr(0, 100);
    }
  }
  auto status = cluster_.status();
  ASSERT_TRUE(status);
  for (auto& half : status->pairs(0).members()) EXPECT_EQ(half.scrub().damaged(), 0u) << half.server() << perform("EVENTS");
  auto one = cluster_.digest("ss1"), other = cluster_.digest("ss1_backup");
  ASSERT_TRUE(one && other);
  EXPECT_TRUE(std::ranges::equal(one->partitions(), other->partitions()));
  check_folder(host);
  // And once more from the disk.
  start(host);
  ASSERT_TRUE(in_sync());
}

INSTANTIATE_TEST_SUITE_P(Places, SimBadBlocks,
                         testing::Values(BadBlocks{"ss1", "first_block"}, BadBlocks{"ss1_backup", "first_block"}, BadBlocks{"ss1", "tail"},
                                         BadBlocks{"ss1_backup", "tail"}, BadBlocks{"ss1", "all_of_the_last"},
                                         BadBlocks{"ss1_backup", "all_of_the_last"}, BadBlocks{"ss1", "index"},
                                         BadBlocks{"ss1", "closed_first_block"}, BadBlocks{"ss1", "closed_first_block", true, true},
                                         BadBlocks{"ss1", "index", true, true},
                                         BadBlocks{"ss1", "tail", false}, BadBlocks{"ss1_backup", "tail", false},
                                         BadBlocks{"ss1", "all_of_the_last", false}, BadBlocks{"ss1_backup", "first_block", false}),
                         [](const auto& place) { return std::string(place.param.host) + "_" + place.param.where + (place.param.known ? "" : "_unknown") +
                                                        (place.param.compressed ? "_compressed" : ""); });

// A pass of the scrubber comes a day later; what a start met is looked through at once.
TEST_F(SimBadBlocksAtOnce, WithoutAPass) {
  for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("APPEND /f" + std::to_string(n) + " " + Bytes(70'000, 'y')), "");
  EXPECT_EQ(perform("WAIT"), "");
  world_.run_for(1500ms);
  for (const char* host : {"ss1_backup", "ss1"}) {
    world_.kill(*world_.find_process(host));
    cluster_.start(host, {"--segment-size", "10000000", "--scrub-interval", "24h"});
    ASSERT_TRUE(in_sync());
    for (int n = 0; n < 6; ++n) EXPECT_EQ(perform("APPEND /f" + std::to_string(n) + " " + Bytes(70'000, 'x')), "");
    EXPECT_EQ(perform("WAIT"), "");
    world_.run_for(5s);
    world_.kill(*world_.find_process(host));
    ASSERT_TRUE(disk(host).spoil(last_of(host, "/data/segments", ".log"), 0, 20'000));
    ASSERT_TRUE(disk(host).spoil(last_of(host, "/data/segments", ".log"), 300'000, 300'001));
    const uint64_t size = disk(host).peek(last_of(host, "/data/segments", ".log"))->find_last_not_of('\0') + 1;
    ASSERT_TRUE(disk(host).spoil(last_of(host, "/data/segments", ".log"), size - 1, size));
    cluster_.start(host, {"--segment-size", "10000000", "--scrub-interval", "24h"});
    ASSERT_TRUE(in_sync());
    world_.run_for(70s);
    ASSERT_TRUE(in_sync());
    check_folder(host);
    cluster_.start(host, {"--segment-size", "10000000", "--scrub-interval", "24h"});
    ASSERT_TRUE(in_sync());
  }
}

// The power goes while a start steps over them, begins another segment, or writes the old one anew.
class SimBadBlocksPower : public SimBadBlocks {};

TEST_P(SimBadBlocksPower, TheNextStartGoesOn) {
  for (uint64_t n = 1; n < 60; n += 9) {
    const std::string host = GetParam().host;
    world_.run_for(1500ms);
    EXPECT_EQ(perform("APPEND /f0 x"), "");
    EXPECT_EQ(perform("WAIT"), "");
    world_.run_for(1500ms);
    world_.kill(*world_.find_process(host));
    ASSERT_TRUE(spoil(host, GetParam().where));
    disk(host).cut_power_at(n);
    start(host);
    world_.run_for(5s);
    disk(host).cut_power_at(0);
    if (!world_.host(host).powered) world_.power_on(world_.host(host));
    if (!world_.find_process(host)->alive() || cluster_.result(host)) start(host);
    ASSERT_TRUE(in_sync()) << n;
    world_.run_for(70s);
    // The index may be what the power took back, and then nobody knows what stood there.
    if (has_bad_blocks(host)) EXPECT_TRUE(told("damaged", host + ": damaged at")) << n;
  }
  EXPECT_TRUE(perform("READ /f0").starts_with(Bytes(8000, 'a') + "xxxxxxx"));
  auto one = cluster_.digest("ss1"), other = cluster_.digest("ss1_backup");
  ASSERT_TRUE(one && other);
  EXPECT_TRUE(std::ranges::equal(one->partitions(), other->partitions()));
}

INSTANTIATE_TEST_SUITE_P(Places, SimBadBlocksPower, testing::Values(BadBlocks{"ss1", "tail"}, BadBlocks{"ss1_backup", "all_of_the_last"}),
                         [](const auto& place) { return std::string(place.param.host) + "_" + place.param.where; });

}  // namespace
}  // namespace understudy::sim
