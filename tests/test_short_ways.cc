// What an operation costs a whole cluster, in calls and bytes, and that the short ways lead where the long
// ones do.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "ss/core/announce_pace.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

TEST(AnnouncePaceTest, OnlyAStreamOfSmallOnesGathers) {
  AnnouncePace pace;
  Instant now{1h};
  for (int i = 0; i < 10; ++i) EXPECT_LE(pace.next(now, 1, 100), now);
  for (int i = 0; i < 1000; ++i) EXPECT_LE(pace.next(now, 500, 100), now);
  EXPECT_EQ(pace.next(now, 1, 100), now + AnnouncePace::kGather);
  EXPECT_LE(pace.next(now, 16, 1 << 20), now);
  now += 1s;
  EXPECT_LE(pace.next(now, 1, 100), now);
}

TEST(AnnouncePaceTest, OnlyWhatIsAnsweredQuicklyGrows) {
  AnnouncePace pace;
  pace.set_several(true);
  pace.answered(100, 1ms);
  EXPECT_EQ(pace.contents_max(), AnnouncePace::kContentsMin);
  for (int i = 0; i < 8; ++i) pace.answered(pace.contents_max(), 20ms);
  EXPECT_EQ(pace.contents_max(), AnnouncePace::kContentsMax);
  for (int i = 0; i < 8; ++i) pace.answered(pace.contents_max(), 400ms);
  EXPECT_EQ(pace.contents_max(), AnnouncePace::kContentsMin);
}

class ShortWays : public testing::Test {
 protected:
  static constexpr int kFolders = 60;

  void start(const std::vector<std::string>& servers = {}) {
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply& reply) {
      ++answers_[type];
      wire::ReadReply read;
      if (type == wire::READ && read.ParseFromString(reply.message) && read.file_id() != 0) ++by_name_;
    });
    cluster_.start("nm");
    cluster_.start("ss1", servers);
    cluster_.start("ss1_backup", servers);
    world_.run_for(5s);
  }
  void perform(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    run.end_input();
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 60s)) << line;
    EXPECT_EQ(run.status(), 0) << line << ": " << run.output();
  }
  void put(const std::string& path, Bytes content) {
    SimClient& alice = cluster_.client("alice");
    auto done = alice.await(alice.session().put(path, std::move(content), {}), 60s);
    EXPECT_TRUE(done && *done) << path;
  }
  Bytes read(const std::string& user, const std::string& path) {
    SimClient& client = cluster_.client(user);
    auto answer = *client.await(client.session().read(path, {.length = 1 << 20}), 60s);
    return answer ? answer->bytes : Bytes(code_name(answer.error().code));
  }
  // Each holds its own path.
  static std::string file(const std::string& top, int n) { return fmt::format("{}/d{}/f", top, n); }
  void make_tree(const std::string& top) {
    for (int n = 0; n < kFolders; ++n) {
      perform(fmt::format("CREATEFOLDER -p {}/d{}", top, n));
      put(file(top, n), file(top, n));
    }
  }
  // A megabyte of text to both halves, and back.
  uint64_t bytes_for_text() {
    const uint64_t before = world_.net().bytes_delivered();
    for (int n = 0; n <= 10; ++n) {
      const Bytes text = some_text(n, n == 0 ? 500'000 : 50'000);
      put(fmt::format("/t{}", n), text);
      EXPECT_TRUE(read("alice", fmt::format("/t{}", n)) == text);
    }
    perform("WAIT");
    return world_.net().bytes_delivered() - before;
  }

  std::map<uint16_t, int64_t> answers_;  // Of storage servers.
  int by_name_ = 0;
  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_F(ShortWays, TextTravelsCompressed) {
  start();
  EXPECT_LT(bytes_for_text(), 1'400'000u);
}

TEST_F(ShortWays, NotToWhoDoesNotTakeIt) {
  start({"--compress", "off"});
  EXPECT_GT(bytes_for_text(), 4'000'000u);
}

TEST_F(ShortWays, DamageInCompressedSegmentsIsRepaired) {
  start({"--segment-size", "131072", "--scrub-interval", "3s"});
  auto text = [](int n) { return some_text(n, n % 3 == 0 ? 100'000 : 50'000); };
  for (int n = 0; n < 9; ++n) put(fmt::format("/t{}", n), text(n));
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
  for (int n = 0; n < 9; ++n) EXPECT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

// As a file system leaves a file that lost its last blocks, or all.
class SegmentCutShort : public ShortWays,
                        public testing::WithParamInterface<std::tuple<std::string, uint64_t>> {};

TEST_P(SegmentCutShort, TheScrubberBringsTheRestBack) {
  const auto& [compress, size] = GetParam();
  start({"--segment-size", "131072", "--scrub-interval", "3s", "--compress", compress});
  auto text = [](int n) { return some_text(n, 2'000); };
  for (int n = 0; n < 200; ++n) put(fmt::format("/t{}", n), text(n));
  world_.run_for(10s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(5s);
  SimDisk& disk = world_.host("ss1").disk;
  const std::string path = "/data/segments/" + disk.find("/data/segments")->entries.begin()->first;
  ASSERT_EQ(path.ends_with(".pack"), compress == "on");
  disk.put(path, disk.peek(path)->substr(0, size));
  cluster_.start("ss1", {"--segment-size", "131072", "--scrub-interval", "3s"});
  world_.run_for(30s);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 200; ++n) ASSERT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

INSTANTIATE_TEST_SUITE_P(At, SegmentCutShort,
                         testing::Combine(testing::Values("on", "off"),
                                          testing::Values(0, 64, 96, 8192, 8195)));

// One lost block reaches over several files, and somebody reads one of them. No scrubber comes by.
TEST_F(ShortWays, AReadRepairsAllThatWasDamagedWithItsFile) {
  start({"--segment-size", "131072"});
  auto text = [](int n) { return some_text(n, 2'000); };
  for (int n = 0; n < 200; ++n) put(fmt::format("/t{}", n), text(n));
  world_.run_for(10s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(5s);
  cluster_.start("ss1");  // With nothing in its memory.
  world_.run_for(20s);
  const auto& [name, inode] = *world_.host("ss1").disk.find("/data/segments")->entries.begin();
  ASSERT_TRUE(name.ends_with(".pack"));
  for (uint64_t byte = 8192; byte < 16384; byte += 8)
    world_.host("ss1").disk.flip_bit("/data/segments/" + name, byte);
  auto repaired = [&] { return std::ranges::count(cluster_.events(), "repaired", &wire::Event::kind); };
  for (int n = 0; repaired() == 0; ++n) {
    ASSERT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
    world_.run_for(2s);
  }
  EXPECT_GT(repaired(), 3);
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < 200; ++n) EXPECT_TRUE(read("alice", fmt::format("/t{}", n)) == text(n)) << n;
}

TEST_F(ShortWays, AStreamOfWritesSharesItsWayToTheOtherHalf) {
  start();
  put("/f", "first");
  answers_.clear();
  const Instant began = world_.now();
  for (int n = 0; n < 500; ++n) put("/f", std::to_string(n));
  const int64_t turns = (world_.now() - began) / AnnouncePace::kGather;
  EXPECT_LE(answers_[wire::APPLY], turns + 20);
  world_.run_for(50ms);
  EXPECT_EQ(cluster_.digest("ss1")->SerializeAsString(), cluster_.digest("ss1_backup")->SerializeAsString());
}

TEST_F(ShortWays, ATreeDoesNotOutrunItsWayToTheOtherHalf) {
  start({"--compress", "off"});
  world_.host("ss1_backup").disk.set_latency({10us, 20us}, {15ms, 16ms}, {10us, 20us});
  const Bytes content = some_bytes(1, 50'000);
  for (int n = 0; n < 1200; ++n) world_.host("alice").disk.put(fmt::format("/tree/f{}", n), content);
  perform("PUT -r /tree /t");
  perform("WAIT");
  EXPECT_EQ(answers_[wire::FETCH], 0);
  EXPECT_LT(answers_[wire::APPLY], 80);
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), 1200u);
}

TEST_F(ShortWays, ADeletionTravelsOnce) {
  start();
  make_tree("/t");
  perform("WAIT");
  answers_.clear();
  for (int n = 0; n < kFolders; ++n) perform("DELETE " + file("/t", n));
  world_.run_for(50ms);
  EXPECT_LT(answers_[wire::FETCH], kFolders / 4);
  const auto status = cluster_.status();
  for (const auto& half : status->pairs(0).members()) EXPECT_EQ(half.jobs(), 0u);
}

TEST_F(ShortWays, NeighboursAreReadByNameAsFarAsOneMay) {
  start();
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  make_tree("/t");
  for (int n = 2; n < kFolders; ++n) perform(fmt::format("ADDACCESS -R /t/d{} bob", n));
  world_.run_for(2s);
  for (int n = 3; n < kFolders; ++n) EXPECT_EQ(read("bob", file("/t", n)), file("/t", n));
  EXPECT_GT(by_name_, kFolders / 2);
  EXPECT_EQ(read("bob", file("/t", 1)), "DENIED");
  perform("REMACCESS /t/d2 bob");
  EXPECT_EQ(read("bob", file("/t", 2)), "DENIED");
}

TEST_F(ShortWays, ATreeIsReadByPathsAsFarAsOneMay) {
  start();
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  auto deep = [](int n) { return fmt::format("/t/shared/{}/x/y", n); };
  for (int n = 0; n < kFolders; ++n) {
    perform("CREATEFOLDER -p " + deep(n));
    put(deep(n) + "/f", deep(n));
  }
  put("/t/secret", "secret");
  perform("ADDACCESS -R /t/shared bob");
  world_.run_for(2s);
  for (int n = 0; n < kFolders; ++n) EXPECT_EQ(read("bob", deep(n) + "/f"), deep(n));
  EXPECT_EQ(by_name_, kFolders - 2);
  // It goes on so for as long as it roams, with one question a second.
  world_.run_for(900ms);
  by_name_ = 0;
  for (int n = 2; n < kFolders; ++n) {
    EXPECT_EQ(read("bob", deep(n) + "/f"), deep(n));
    world_.run_for(40ms);
  }
  EXPECT_GE(by_name_, kFolders - 7);
  EXPECT_EQ(read("bob", "/t/secret"), "DENIED");
  perform("MOVE /t/shared/7 /t/7");
  EXPECT_EQ(read("bob", deep(7) + "/f"), "NOT_FOUND");
  EXPECT_EQ(read("bob", deep(8) + "/f"), deep(8));
  EXPECT_EQ(read("bob", deep(9) + "/f"), deep(9));
  perform("REMACCESS /t/shared bob");
  EXPECT_EQ(read("bob", deep(10) + "/f"), "DENIED");
}

TEST_F(ShortWays, TheNeighboursOfALinkAreNotThoseOfItsFolder) {
  start();
  make_tree("/t");
  perform("CREATEFOLDER /links");
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < kFolders; ++n) {
    wire::CreateLinkRequest link;
    link.set_path(fmt::format("/links/d{}", n));
    link.set_target(fmt::format("/t/d{}", kFolders - 1 - n));
    ASSERT_TRUE(*alice.await(alice.session().change(wire::CREATE_LINK, link), 60s));
  }
  world_.run_for(2s);
  for (int n = 0; n < kFolders; ++n) EXPECT_EQ(read("bob", file("/links", n)), file("/t", kFolders - 1 - n));
}

}  // namespace
}  // namespace understudy::sim
