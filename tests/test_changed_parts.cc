// A file that both sides have had, on a simulated cluster: only what the other side lacks travels.
#include <sys/stat.h>

#include <filesystem>

#include "client/session/replaced_file.h"
#include "common/base/zeros.h"
#include "common/env/folder.h"
#include "common/uv/uv_runtime.h"
#include "common/wire/trees.pb.h"
#include "ss/storage_server.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

constexpr size_t kMiB = 1 << 20;
constexpr uint64_t kNoContent = 40 << 10;  // Calls, and the names of chunks.

class ChangedPartsTest : public OnePair {
 protected:
  void SetUp() override {
    start();
    cluster_.client("alice");
  }
  SimDisk& disk() { return world_.host("alice").disk; }
  void file(const std::string& path, Bytes content) {
    disk().put(path, std::move(content));
    touch(path);
  }
  void touch(const std::string& path) {
    Env& env = cluster_.client("alice").env();
    EXPECT_TRUE(env.disk.set_attributes(path, 0644, env.clock.wall()));
    world_.run_for(1s);
  }
  void store(const Bytes& content) {
    file("/in/f", content);
    perform("PUT -r /in /t");
    perform("WAIT");
  }
  // The bytes between all machines.
  uint64_t carried_by(const std::string& line) {
    const uint64_t before = world_.net().bytes_delivered();
    perform(line);
    return world_.net().bytes_delivered() - before;
  }
  uint64_t carried_onto(Bytes older, const Bytes& wanted) {
    file("/out/f", std::move(older));
    const uint64_t carried = carried_by("GET -r /t /out");
    EXPECT_TRUE(disk().peek("/out/f") == wanted);
    return carried;
  }
  // Has the first range of /t/f by then, and goes on for some seconds.
  CommandRun& begin_slow_get() {
    for (const char* half : {"ss1", "ss1_backup"})
      world_.net().set_link(half, "alice", {.bytes_per_second = 4 * kMiB});
    const int64_t reads = answers_[wire::READ];
    CommandRun& getting = cluster_.client("alice").begin("GET -r /t /out");
    EXPECT_TRUE(world_.run_until([&] { return answers_[wire::READ] > reads + 1; }, 10s));
    return getting;
  }
  void expect_got(CommandRun& getting, const Bytes& wanted) {
    EXPECT_FALSE(getting.ended());
    ASSERT_TRUE(world_.run_until([&] { return getting.ended(); }, 60s));
    EXPECT_EQ(getting.status(), 0) << getting.output();
    EXPECT_TRUE(disk().peek("/out/f") == wanted);
  }
};

TEST_F(ChangedPartsTest, OnlyTheChangedPartsComeBack) {
  const Bytes content = some_bytes(1, 24 * kMiB), other = some_bytes(2, 12 * kMiB);
  store(content);
  EXPECT_LT(carried_onto(content, content), kNoContent);
  EXPECT_LT(carried_onto(content + other, content), kNoContent);
  EXPECT_LT(carried_onto(Bytes(content).replace(5 * kMiB, 5, "12345"), content), 2 * kMiB);
  EXPECT_LT(carried_onto(Bytes(content).erase(5 * kMiB, 7), content), 2 * kMiB);
  EXPECT_LT(carried_onto(Bytes(content).insert(5 * kMiB, other), content), 2 * kMiB);
  EXPECT_LT(carried_onto(content.substr(0, 22 * kMiB), content), 4 * kMiB);
  // A log that lost its beginning and grew at its end.
  EXPECT_LT(carried_onto(other + content.substr(0, 12 * kMiB), content), 15 * kMiB);
  EXPECT_GT(carried_onto(other, content), content.size());
}

// A disk image: data between long runs of zeros, none of them at a round place.
Bytes image() {
  const Bytes zeros(20 * kMiB + 77, 0);
  return some_bytes(1, 300'001) + zeros + some_bytes(2, 5) + zeros + zeros;
}

TEST_F(ChangedPartsTest, ZerosTravelOnce) {
  const Bytes content = image();
  file("/in/f", content);
  const uint64_t before = world_.net().bytes_delivered();
  perform("PUT -r /in /t");
  perform("WAIT");
  EXPECT_LE(answers_[wire::STAGE], 6);
  EXPECT_LE(answers_[wire::STORE_CHUNK], 6);
  EXPECT_LT(world_.net().bytes_delivered() - before, 12 * kMiB);
  const uint64_t reads = world_.host("ss1").disk.calls(DiskCall::kRead);
  uint64_t bytes = 0;
  cluster_.watch_answers(
      [&](const std::string&, uint16_t, const Reply& reply) { bytes += reply.body.size(); });
  perform("GET -r /t /out");
  EXPECT_TRUE(disk().peek("/out/f") == content);
  EXPECT_LT(bytes, 3 * kMiB);
  EXPECT_LT(world_.host("ss1").disk.calls(DiskCall::kRead) - reads, 20u);
  world_.kill(*world_.find_process("ss1"));
  perform("GET /t/f /from-the-backup");
  EXPECT_TRUE(disk().peek("/from-the-backup") == content);
}

TEST_F(ChangedPartsTest, AThinlyFilledFileCostsAboutItsData) {
  Bytes content;
  for (int n = 0; n < 150; ++n) content += some_bytes(n, 4096) + Bytes(n % 2 == 0 ? 700'000 : 1'300'000, 0);
  file("/in/f", content);
  uint64_t before = world_.net().bytes_delivered();
  perform("PUT /in/f /f");
  perform("WAIT");
  EXPECT_LT(world_.net().bytes_delivered() - before, 3 * content.size() / 20) << "it travels three times";
  for (const char* half : {"ss1", "ss1_backup"})
    EXPECT_LT(number(cluster_.server(half)->state()->store->durable_lsn()), content.size() / 20);
  content[5'000'000] = 'x';
  file("/in/f", content);
  answers_.clear();
  perform("PUT /in/f /f");
  perform("WAIT");
  EXPECT_LE(answers_[wire::STAGE], 5);
  perform("GET /f /out");
  EXPECT_TRUE(disk().peek("/out") == content);
  EXPECT_EQ(perform("READ /f --range 4999999-5000001"), Bytes("\0x\0", 3));
  world_.kill(*world_.find_process("ss1"));
  perform("GET /f /from-the-backup");
  EXPECT_TRUE(disk().peek("/from-the-backup") == content);
}

// No reader would meet that damage, but the other half's copy would.
TEST_F(ChangedPartsTest, AZeroChunkThatHasRottedIsSentAnew) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  const Bytes content = "begin" + Bytes(3 * kMiB, 0) + "end";
  file("/in/f", content);
  perform("PUT /in/f /f");
  SimDisk& stored = world_.host("ss1").disk;
  const auto& [name, segment] = *stored.find("/data/segments")->entries.begin();
  ASSERT_TRUE(stored.flip_bit("/data/segments/" + name, segment->content.find(Bytes(kMiB, 0)) + kMiB / 2));
  answers_.clear();
  perform("PUT /in/f /f");
  EXPECT_EQ(answers_[wire::STAGE], 1);
}

TEST_F(ChangedPartsTest, WhatStandsBehindALongerRunOfZerosIsFound) {
  const Bytes first = some_bytes(1, kMiB), last = some_bytes(2, 12 * kMiB);
  const Bytes content = first + Bytes(24 * kMiB, 0) + last;
  store(content);
  EXPECT_LT(carried_onto(first + Bytes(8 * kMiB, 0) + last, content), 2 * kMiB);
}

TEST_F(ChangedPartsTest, ACopyOfSomethingFarBackDoesNotLoseThePlace) {
  const Bytes older = some_bytes(1, 80 * kMiB);
  const Bytes content = Bytes(older).replace(60 * kMiB, 8 * kMiB, older, 2 * kMiB, 8 * kMiB);
  store(content);
  EXPECT_LT(carried_onto(older, content), 3 * kMiB);
}

TEST_F(ChangedPartsTest, AHugeFileIsNotSearchedForTheSakeOfASmallOne) {
  struct Endless : client::Source {
    Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
      read_to = std::max(read_to, offset + size);
      co_return Bytes(size, 'x');
    }
    uint64_t read_to = 0;
  } source;
  SimClient& alice = cluster_.client("alice");
  ChunkHasher hasher(alice.env(), 1);
  client::ReplacedFile replaced(alice.env(), &hasher, &source, 1000 * kMiB, 200'000);
  EXPECT_FALSE(alice.await(replaced.next({200'000, chunk_hash("another")}), 60s).value());
  EXPECT_LT(source.read_to, 16 * kMiB);
}

TEST_F(ChangedPartsTest, WhatWasAppendedIsNotCutByItsContentAndIsFoundToo) {
  for (const char* line : {"CREATEFOLDER /t", "CREATE /t/f"}) perform(line);
  SimClient& alice = cluster_.client("alice");
  Bytes log;
  for (uint64_t i = 0; i < 100; ++i) {
    const Bytes more = some_bytes(i, 50'000);
    ASSERT_TRUE(*alice.await(alice.session().append("/t/f", more), 10s));
    log += more;
  }
  perform("WAIT");
  EXPECT_LT(carried_onto(log.substr(0, log.size() - 100'000), log), 400'000);
  EXPECT_LT(carried_onto(Bytes(log).replace(kMiB, 1, "xx", 1), log), 500'000);
}

TEST_F(ChangedPartsTest, AFileOfMoreChunksThanOneAnswerNames) {
  Bytes content = some_bytes(1, kMiB);
  content.resize(260 * kMiB, 'x');
  content += some_bytes(2, 2 * kMiB);
  store(content);
  disk().put("/in/f", "");
  EXPECT_LT(carried_onto(content, content), kNoContent);
}

TEST_F(ChangedPartsTest, ATouchedFileTravelsNeitherWay) {
  for (const size_t size : {100'000, 900'000, 3'000'000})
    file("/in/" + std::to_string(size), some_bytes(size, size));
  for (const char* line : {"SYNC /in /t", "SYNC --back /t /out", "WAIT"}) perform(line);
  for (const char* path : {"/in/100000", "/in/900000", "/in/3000000"}) touch(path);
  EXPECT_LT(carried_by("SYNC /in /t") + carried_by("WAIT"), kNoContent);
  EXPECT_LT(carried_by("SYNC --back /t /out"), kNoContent);
  Disk& local = cluster_.client("alice").env().disk;
  for (const std::string name : {"/100000", "/900000", "/3000000"}) {
    EXPECT_TRUE(disk().peek("/out" + name) == disk().peek("/in" + name)) << name;
    EXPECT_EQ(local.info("/out" + name)->modified, local.info("/in" + name)->modified) << name;
  }
}

TEST_F(ChangedPartsTest, NoHalfReadsATouchedFileBecauseItsClientIsSlow) {
  const Bytes content = some_bytes(1, 900'000);
  store(content);
  const auto reads = [&] {
    const int64_t before = answers_[wire::READ];
    carried_onto(content, content);
    return answers_[wire::READ] - before;
  };
  const int64_t quick = reads();
  disk().set_latency({10us, 10us}, {10us, 10us}, {300ms, 300ms});
  EXPECT_EQ(reads(), quick);
}

TEST_F(ChangedPartsTest, AFileWithAnotherModeIsNotReadAnywhere) {
  const Bytes content = some_bytes(1, 8 * kMiB);
  store(content);
  for (const char* line : {"CHECKPOINT /t/f tag", "SYNC --back /t /out", "WAIT"}) perform(line);
  Disk& local = cluster_.client("alice").env().disk;
  const WallTime modified = local.info("/in/f")->modified;
  ASSERT_TRUE(local.set_attributes("/in/f", 0600, modified));
  const auto reads = [&] {
    return disk().calls(DiskCall::kRead) + answers_[wire::READ] + answers_[wire::STAGE_KNOWN];
  };
  const auto before = reads();
  for (const char* line : {"SYNC /in /t", "SYNC --back /t /out", "SYNC /in /t"}) perform(line);
  EXPECT_EQ(reads(), before);
  EXPECT_EQ(answers_[wire::SET_MODE], 1);
  EXPECT_EQ(local.info("/out/f")->mode, 0600u);

  perform("WAIT");
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(10s);
  perform("GET -r /t /anew");
  EXPECT_TRUE(disk().peek("/anew/f") == content);
  EXPECT_EQ(local.info("/anew/f")->mode, 0600u);
  EXPECT_EQ(local.info("/anew/f")->modified, modified);
}

// Another version of the same file, and another file with a version of the same number.
TEST_F(ChangedPartsTest, AModeIsNotPutOntoSomebodyElsesContent) {
  const Bytes content = some_bytes(1, 200'000);
  store(content);
  client::Session& alice = cluster_.client("alice").session();
  const auto listed = cluster_.client("alice").await(alice.look_up("/t/f", true), 10s).value().value();
  const auto set_mode = [&] {
    auto setting = alice.set_mode("/t/f", 0600, FileId{listed.file_id()}, from_wire(listed.announced()));
    const auto set = cluster_.client("alice").await(std::move(setting), 10s).value();
    return set ? Code{} : set.error().code;
  };
  perform("PUT /in/f /t/f");
  EXPECT_EQ(set_mode(), Code::kConflict);
  for (const char* line : {"DELETE /t/f", "PUT /in/f /t/f"}) perform(line);
  EXPECT_EQ(set_mode(), Code::kConflict);
}

TEST_F(ChangedPartsTest, WhoMayOnlyReadChangesNoMode) {
  store(some_bytes(1, 200'000));
  ASSERT_TRUE(cluster_.add_users({"reader"}));
  perform("ADDACCESS -R /t reader");
  SimClient& reader = cluster_.client("reader");
  const auto listed = reader.await(reader.session().look_up("/t/f", true), 10s).value().value();
  auto setting =
      reader.session().set_mode("/t/f", 0666, FileId{listed.file_id()}, from_wire(listed.announced()));
  const auto set = reader.await(std::move(setting), 60s).value();
  ASSERT_FALSE(set);
  EXPECT_EQ(set.error().code, Code::kDenied);
}

TEST_F(ChangedPartsTest, AFileThatIsKnownToBeDamagedIsSentWithItsMode) {
  const Bytes content = some_bytes(1, 1'000'000);
  store(content);
  for (const char* half : {"ss1", "ss1_backup"}) {
    SimDisk& its = world_.host(half).disk;
    const std::string path = "/data/segments/" + its.find("/data/segments")->entries.begin()->first;
    ASSERT_TRUE(its.flip_bit(path, its.peek(path)->find(content.substr(500'000, 32))));
  }
  CommandRun& getting = cluster_.client("alice").begin("GET /t/f /back");
  ASSERT_TRUE(world_.run_until([&] { return getting.ended(); }, 60s));
  ASSERT_NE(getting.status(), 0);
  Disk& local = cluster_.client("alice").env().disk;
  ASSERT_TRUE(local.set_attributes("/in/f", 0600, local.info("/in/f")->modified));
  for (const char* line : {"SYNC /in /t", "GET /t/f /back"}) perform(line);
  EXPECT_TRUE(disk().peek("/back") == content);
}

TEST_F(ChangedPartsTest, AFileOfUnderOneMiBThatGrewSendsItsEnd) {
  Bytes content = some_bytes(1, 1'000'000);
  store(content);
  file("/in/f", content += "more");
  perform("SYNC /in /t");
  EXPECT_EQ(answers_[wire::STAGE] + answers_[wire::STAGE_PATCH], 1);
  perform("GET /t/f /back");
  EXPECT_TRUE(disk().peek("/back") == content);
}

TEST_F(ChangedPartsTest, TheReplacedFileMayBeWrittenMeanwhile) {
  const Bytes known = some_bytes(1, 3 * kMiB), content = some_bytes(2, 20 * kMiB) + known;
  store(content);
  file("/out/f", known);
  CommandRun& getting = begin_slow_get();
  std::ranges::reverse(disk().find("/out/f")->content);  // Its chunks are known by now.
  expect_got(getting, content);
}

TEST_F(ChangedPartsTest, TheOtherHalfGoesOn) {
  const Bytes known = some_bytes(1, 3 * kMiB), content = some_bytes(2, 20 * kMiB) + known;
  store(content);
  file("/out/f", known);
  CommandRun& getting = begin_slow_get();
  world_.power_cut(world_.host("ss1"));
  expect_got(getting, content);
}

TEST_F(ChangedPartsTest, ChunksAreNamedOnlyFromWhereOneBegins) {
  const Bytes content = some_bytes(1, 2 * kMiB);
  store(content);
  SimClient& alice = cluster_.client("alice");
  const auto answer =
      **alice.await(alice.session().read("/t/f", {.offset = 1, .length = 9, .listed = true}), 10s);
  EXPECT_TRUE(answer.chunks.empty());
  EXPECT_EQ(answer.bytes, content.substr(1, 9));
}

TEST(RealFolderTest, APipeInThePlaceOfAFileIsNotWaitedFor) {
  std::string path = std::filesystem::temp_directory_path() / "understudy-pipe-XXXXXX";
  ASSERT_NE(mkdtemp(path.data()), nullptr);
  ASSERT_EQ(mkfifo((path + "/pipe").c_str(), 0600), 0);
  UvRuntime runtime;
  const auto opened = folders_of(runtime.env()).open_folder(path).value()->open_file("pipe");
  std::filesystem::remove_all(path);
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, Code::kInvalid);
}

}  // namespace
}  // namespace understudy::sim
