// Big files take a line for minutes. Smaller ones get their second copy meanwhile. Times are the simulator's.
#include <gtest/gtest.h>

#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

class SmallBesideBig : public SlowLines {
 protected:
  CommandRun& begin_put(const std::string& user, const std::string& path, size_t size) {
    world_.host(user).disk.put(path, some_bytes(++files_, size));
    return cluster_.client(user).begin("PUT " + path + " " + path);
  }
  void put(const std::string& path, size_t size) { end(begin_put("alice", path, size)); }
  std::string output_of(const std::string& line) {
    const CommandRun& run = begin(line);
    end(run);
    return run.output();
  }
  void kill(const std::string& server) {
    world_.kill(*world_.find_process(server));
    world_.run_for(5s);
  }
  wire::MemberStatus member(const std::string& server) {
    const wire::StatusReply status = cluster_.status().value_or(wire::StatusReply());
    for (const auto& pair : status.pairs()) {
      for (const auto& one : pair.members()) {
        if (one.server() == server) return one;
      }
    }
    return {};
  }
  // How long it takes until `server` has so many hints.
  Duration until_hints(const std::string& server, uint64_t hints) {
    const Instant began = world_.now();
    while (member(server).hints() < hints && world_.now() < began + 5min) world_.run_for(1s);
    return world_.now() - began;
  }
  void narrow_the_relay() { set_lines_of("nm", {.bytes_per_second = 1'000'000}); }

  uint64_t files_ = 0;
};

TEST_F(SmallBesideBig, APhotoPassesTwoVideos) {
  narrow_the_relay();
  for (const char* video : {"/a", "/b"}) put(video, 70'000'000);
  world_.run_for(3s);
  put("/photo", 2'000'000);
  EXPECT_LT(end(begin("WAIT /photo")), 25s) << "the videos take 140 s";
}

TEST_F(SmallBesideBig, ALetterPassesThousandsOfDeletions) {
  make_tree(5000, 10);
  put_tree();
  end(begin("DELETEFOLDER -r /t"));
  world_.host("ss1_backup").disk.set_latency({1ms, 1ms}, {1s, 1s}, {1ms, 1ms});
  end(begin("PURGE"));
  put("/letter", 200'000);
  world_.run_for(100ms);
  ASSERT_GE(member("ss1_backup").job_bytes(), 200'000u);
  for (int i = 0; i < 100 && member("ss1_backup").job_bytes() > 0; ++i) world_.run_for(500ms);
  EXPECT_EQ(member("ss1_backup").job_bytes(), 0u);
  EXPECT_GT(member("ss1_backup").jobs(), 1000u);
}

TEST_F(SmallBesideBig, ASyncWritePassesFourVideos) {
  narrow_the_relay();
  for (const std::string user : {"sync-a", "sync-b", "sync-c", "sync-d"})
    begin_put(user, "/" + user, 20'000'000);
  world_.run_for(5s);
  EXPECT_LT(end(begin_put("sync-e", "/letter", 200'000)), 15s) << "the videos take 80 s";
}

TEST_F(SmallBesideBig, TheRescueOfAVideoHoldsUpNoOtherFile) {
  narrow_the_relay();
  put("/video", 60'000'000);
  world_.run_for(1s);
  world_.net().partition("nm", "ss1");
  put("/unannounced", 1000);
  kill("ss1");
  world_.net().heal_all();
  put("/meanwhile", 1000);
  cluster_.start("ss1");
  world_.run_for(15s);
  const std::string info = output_of("INFO /meanwhile");
  EXPECT_TRUE(info.contains("ss1: version ")) << "the video takes 55 s: " << info;
  const auto is_rescued = [this](const std::string& path) {
    return std::ranges::any_of(cluster_.events(), [&](const auto& event) {
      return event.kind() == "rescued" && event.path() == path;
    });
  };
  EXPECT_TRUE(is_rescued("/unannounced"));
  EXPECT_FALSE(is_rescued("/video"));
  EXPECT_FALSE(member("ss1").in_sync());
  EXPECT_GT(end(begin("WAIT /meanwhile")), 30s) << "it outlasts its patience, for the rescue moves";
  EXPECT_TRUE(is_rescued("/video"));
  end(begin("GET /video /back"));
  EXPECT_TRUE(world_.host("alice").disk.peek("/back") == world_.host("alice").disk.peek("/video"));
}

TEST_F(SmallBesideBig, DocumentsGetTheirHintsBeforeAVideo) {
  kill("ss1_backup");
  narrow_the_relay();
  put("/before", 1000);
  put("/video", 60'000'000);
  put("/behind", 1000);
  EXPECT_LT(until_hints("ss1_backup", 2), 31s) << "the video takes 60 s";
  EXPECT_LT(until_hints("ss1_backup", 3), 2min);
}

TEST_F(SmallBesideBig, AStreamOfDocumentsDoesNotKeepAVideoFromItsHint) {
  kill("ss1_backup");
  put("/video", 5'000'000);
  for (int n = 0; n < 20; ++n) put(fmt::format("/f{}", n), 10);
  set_lines_of("nm", {.latency_min = 100ms, .latency_max = 100ms});
  for (int n = 0; n < 1200; ++n) {
    begin_put(fmt::format("writer{}", n % 10), fmt::format("/g{}", n), 10);
    world_.run_for(50ms);
  }
  EXPECT_GT(member("ss1_backup").hint_bytes(), 5'000'000u);
}

TEST_F(SmallBesideBig, TheHintOfAVideoKeepsNoOtherPairFromActing) {
  end(begin("CREATEFOLDER /one"));
  end(begin("SETPLACE /one ss1"));
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
  world_.run_for(5s);
  end(begin("CREATEFOLDER /two"));
  end(begin("SETPLACE /two ss2"));
  kill("ss1_backup");
  kill("ss2_backup");
  narrow_the_relay();
  put("/one/video", 60'000'000);
  put("/two/letter", 1000);
  ASSERT_LT(until_hints("ss2_backup", 1), 31s);
  kill("ss2");
  cluster_.start("ss2_backup");
  EXPECT_LT(end(begin_put("alice", "/two/next", 1000)), 10s);
  EXPECT_EQ(member("ss1_backup").hints(), 0u) << "the video was through already";
}

}  // namespace
}  // namespace understudy::sim
