// What an operation costs a whole cluster, in calls and bytes, and that the short ways lead where the long
// ones do.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "ss/core/announce_pace.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"
#include "tests/sim/statement_count.h"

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

class ShortWays : public OnePair {
 protected:
  static constexpr int kFolders = 60;

  // Each holds its own path.
  static std::string file(const std::string& top, int n) { return fmt::format("{}/d{}/f", top, n); }
  void make_tree(const std::string& top) {
    for (int n = 0; n < kFolders; ++n) {
      perform(fmt::format("CREATEFOLDER -p {}/d{}", top, n));
      put(file(top, n), file(top, n));
    }
  }
  // /t/1, /t/2 and so on, each with `below` behind it, lie at the pairs in turn. Each holds its number.
  void spread(int files, int pairs, const std::string& below = "") {
    start();
    for (int pair = 2; pair <= pairs; ++pair) cluster_.start(fmt::format("ss{}", pair));
    world_.run_for(5s);
    perform("CREATEFOLDER /t");
    for (int pair = 1; pair <= pairs; ++pair) {
      for (int n = pair; n <= files; n += pairs)
        world_.host("alice").disk.put(fmt::format("/in{}/{}{}", pair, n, below), std::to_string(n));
      perform(fmt::format("SETPLACE /t ss{}", pair));
      perform(fmt::format("PUT -r /in{} /t", pair));
    }
    world_.run_for(2s);
  }
  uint64_t bytes_to_compare_a_tree() {
    for (int n = 0; n < 1000; ++n) world_.host("alice").disk.put(fmt::format("/tree/photo-{}.jpg", n), "x");
    for (const char* line : {"SYNC /tree /tree", "WAIT"}) perform(line);
    const uint64_t before = world_.net().bytes_delivered();
    perform("SYNC /tree /tree");
    return world_.net().bytes_delivered() - before;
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
};

TEST_F(ShortWays, PlacingAFileCostsNoMoreBesideASubfolder) {
  instructions_run();  // Before the databases are opened.
  start();
  for (const char* name : {"ss2", "ss2_backup"}) cluster_.start(name);
  world_.run_for(5s);
  const auto cost = [&](const std::string& folder) {
    for (int n = 0; n < 1000; ++n) put(fmt::format("{}/f{}", folder, n), "x");
    const uint64_t before = instructions_run();
    for (int n = 0; n < 200; ++n) put(fmt::format("{}/g{}", folder, n), "x");
    return instructions_run() - before;
  };
  perform("CREATEFOLDER /plain");
  perform("CREATEFOLDER -p /photos/2025");
  const uint64_t plain = cost("/plain");
  EXPECT_LT(cost("/photos"), 2 * plain);
}

TEST_F(ShortWays, TextTravelsCompressed) {
  start();
  EXPECT_LT(bytes_for_text(), 1'400'000u);
}

TEST_F(ShortWays, NotToWhoDoesNotTakeIt) {
  start({"--compress", "off"});
  EXPECT_GT(bytes_for_text(), 4'000'000u);
}

TEST_F(ShortWays, ListingsTravelCompressed) {
  start();
  EXPECT_LT(bytes_to_compare_a_tree(), 20'000u);
}

TEST_F(ShortWays, UnlessTheNameNodeIsToldNotTo) {
  start({}, {"--compress", "off"});
  EXPECT_GT(bytes_to_compare_a_tree(), 50'000u);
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

TEST_F(ShortWays, AFolderThatLiesAtThreePairsIsReadByNames) {
  constexpr int kFiles = 1500;
  spread(kFiles, 3);
  perform("GET -r /t /out");
  // Those that leave before the first answer ask the name node.
  EXPECT_GT(by_name_, kFiles * 2 / 3);
}

TEST_F(ShortWays, SmallFoldersAtTwoPairsAreFetchedByPaths) {
  constexpr int kFiles = 1500;
  spread(kFiles, 2, "/x/f");
  perform("GET -r /t /out");
  EXPECT_GT(by_name_, kFiles * 2 / 3);
  for (int n = 1; n <= kFiles; ++n)
    EXPECT_EQ(world_.host("alice").disk.peek(fmt::format("/out/{}/x/f", n)), std::to_string(n));
}

TEST_F(ShortWays, OneGetOfManyFilesAsksEachAtItsPair) {
  constexpr int kFiles = 400;
  spread(kFiles, 2);
  std::string line = "GET";
  for (int n = 1; n <= kFiles; ++n) line += fmt::format(" /t/{}", n);
  perform(line + " /in1");
  EXPECT_GT(by_name_, kFiles * 4 / 5);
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

TEST_F(ShortWays, OneSlowAnswerCostsOneQuestionToTheNameNode) {
  start();
  make_tree("/t");
  world_.run_for(2s);
  for (int n = 0; n < 10; ++n) read("alice", file("/t", n));
  SimClient& alice = cluster_.client("alice");
  SimProcess& primary = *world_.find_process("ss1");
  world_.pause(primary);
  EXPECT_FALSE(alice.await(alice.session().read(file("/t", 10), {.length = 100}), 40ms));
  world_.resume(primary);
  world_.run_for(20ms);
  by_name_ = 0;
  for (int n = 11; n < 31; ++n) EXPECT_EQ(read("alice", file("/t", n)), file("/t", n));
  EXPECT_EQ(by_name_, 20);
  // While it hangs, only the first read waits for it twice.
  world_.pause(primary);
  read("alice", file("/t", 31));
  for (int n = 32; n < 36; ++n) {
    const Instant began = world_.now();
    EXPECT_EQ(read("alice", file("/t", n)), file("/t", n));
    EXPECT_LT(world_.now() - began, 2 * client::SessionOptions().hedge_after);
  }
}

struct CountedLogins final : client::TokenKeeper {
  void keep(const std::string&, const Bytes& kept) override {
    ++count;
    token = kept;
  }
  void forget(const std::string&) override {}
  void choose(const std::string&) override {}
  void password_changed(const std::string&) override {}
  int count = 0;
  Bytes token;
};

Task<void> look_up_root(client::Session* session, int* found) {
  *found += (co_await session->look_up("/", false)).has_value();
}

Task<int> look_ups_at_once(Env& env, client::SessionOptions options, int count) {
  client::Session session(env, std::move(options));
  int found = 0;
  TaskGroup all(env.executor);
  for (int n = 0; n < count; ++n) all.spawn(look_up_root(&session, &found));
  co_await all.join();
  co_return found;
}

TEST_F(ShortWays, RequestsThatFindTheirSessionOverShareOneLogIn) {
  start({}, {"--session-life", "1m"});
  perform("WHOAMI");
  world_.run_for(2min);
  SimClient& alice = cluster_.client("alice");
  client::SessionOptions options = alice.session().options();
  CountedLogins logins;
  options.keeper = &logins;
  EXPECT_EQ(alice.await(look_ups_at_once(alice.env(), options, 20), 5min), 20);
  EXPECT_EQ(logins.count, 1);
}

// Each run is a program of its own, that has the token of the last one and no password.
TEST_F(ShortWays, ATokenIsRenewedByItsOwnLife) {
  start({}, {"--session-life", "10m"});
  perform("WHOAMI");
  SimClient& alice = cluster_.client("alice");
  client::SessionOptions options = alice.session().options();
  CountedLogins kept;
  kept.token = options.token;
  options.keeper = &kept;
  options.password.clear();
  for (const Duration pause : {10s, 20s, 2min + 0s, 9min + 0s, 10s}) {
    world_.run_for(pause);
    options.token = kept.token;
    EXPECT_EQ(alice.await(look_ups_at_once(alice.env(), options, 1), 1min), 1);
    EXPECT_EQ(kept.token != options.token, pause > 1min);
  }
}

TEST_F(ShortWays, AlsoByAClientWhoseClockIsBehind) {
  start({}, {"--session-life", "10m"});
  perform("WHOAMI");
  SimClient& alice = cluster_.client("alice");
  world_.host("alice").clock.jump_wall(-24h);
  client::SessionOptions options = alice.session().options();
  CountedLogins kept;
  kept.token = options.token;
  options.keeper = &kept;
  options.password.clear();
  for (int run = 0; run < 5; ++run) {
    world_.run_for(5min);
    options.token = kept.token;
    EXPECT_EQ(alice.await(look_ups_at_once(alice.env(), options, 1), 1min), 1);
  }
}

TEST_F(ShortWays, ASlowHashIsWaitedForAndNotAskedForAgain) {
  start({}, {"--session-life", "1m"});
  perform("WHOAMI");
  world_.run_for(2min);
  world_.host("nm").work_takes = 12s;
  const Instant began = world_.now();
  perform("VIEW");
  EXPECT_GE(world_.now() - began, 12s);
  EXPECT_LT(world_.now() - began, 24s);
}

TEST_F(ShortWays, SoIsTheHashOfANewPassword) {
  start();
  perform("WHOAMI");
  world_.host("nm").work_takes = 12s;
  for (const char* line : {"ADDUSER carl", "PASSWD carl"}) {
    const Instant began = world_.now();
    CommandRun& run = cluster_.client("alice").begin(line);
    run.type("a-password\na-password\n");
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 2min)) << line;
    EXPECT_EQ(run.status(), 0) << run.output();
    EXPECT_GE(world_.now() - began, 12s) << line;
    EXPECT_LT(world_.now() - began, 24s) << line;
  }
}

TEST_F(ShortWays, ATreeNeedsNoNeighbours) {
  start();
  make_tree("/t");
  SimClient& alice = cluster_.client("alice");
  wire::LocateRequest request;
  request.set_path(file("/t", 0));
  request.set_with_folder(true);
  request.set_with_neighbours(true);
  for (const bool with_tree : {false, true}) {
    request.set_with_tree(with_tree);
    auto told =
        *alice.await(alice.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString()), 60s);
    ASSERT_TRUE(told);
    EXPECT_EQ(told->neighbours_size(), with_tree ? 0 : kFolders - 1);
  }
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
