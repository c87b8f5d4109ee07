// A client or an understudy in another town: what is many does not take a round trip each. Times are the
// simulator's.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "tests/sim/some_bytes.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

constexpr Duration kTrip = 60ms;
constexpr LinkOptions kLong{.latency_min = kTrip / 2, .latency_max = kTrip / 2};
constexpr LinkOptions kNarrow{.bytes_per_second = 1'200'000};

class FarClient : public SlowLines {
 protected:
  FarClient() {
    set_lines_of("alice", kLong);
    world_.net().set_link("alice", "nm", kLong);
  }
  std::string run(const std::string& line) {
    const CommandRun& command = begin(line);
    end(command);
    return command.output();
  }
  SimDisk& disk() { return world_.host("alice").disk; }
};

TEST_F(FarClient, ATreeComesInFewRoundTrips) {
  make_tree(1500, 100, 300);
  put_tree();
  EXPECT_LT(get_tree() / kTrip, 20);
  disk().put("/back/d7/e71/extra", "x");
  EXPECT_LT(end(begin("SYNC --back --delete /t /back")) / kTrip, 16);
  EXPECT_FALSE(disk().peek("/back/d7/e71/extra"));
  EXPECT_LT(end(begin("SYNC --checksum /tree /t")) / kTrip, 24);
}

TEST_F(FarClient, AFileInEachOfManyFoldersGoesAndComesBackInFewRoundTrips) {
  for (int i = 0; i < 300; ++i) {
    for (const char* name : {"stays", "goes"}) disk().put(fmt::format("/tree/d{}/{}", i, name), name);
  }
  run("PUT -r /tree /t");
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(disk().remove(fmt::format("/tree/d{}/goes", i)));
  EXPECT_LT(end(begin("SYNC --delete /tree /t")) / kTrip, 30);
  EXPECT_LT(end(begin("UNDELETE -r --dry-run /t")) / kTrip, 30);
  EXPECT_THAT(run("UNDELETE -r --dry-run /t"),
              HasSubstr("undelete /t/d98/goes\nundelete /t/d99/goes\nwould bring back in /t: 300 files"));
  EXPECT_LT(end(begin("UNDELETE -r /t")) / kTrip, 30);
  EXPECT_THAT(run("SYNC --delete --dry-run /tree /t"), HasSubstr(" 300 changes"));
}

TEST_F(FarClient, ADryRunOfTheWayBackTakesFewRoundTripsAndKeepsItsOrder) {
  for (int i = 100; i < 300; ++i) disk().put(fmt::format("/tree/d{}/f", i), "one");
  run("PUT -r /tree /t");
  std::string lines;
  for (int i = 299; i >= 100; --i) {
    if (i % 2 == 0) disk().put(fmt::format("/tree/d{}/f", i), "two");
    if (i % 2 == 0) lines += fmt::format("get /tree/d{}/f\n", i);
    disk().put(fmt::format("/tree/d{}/extra", i), "x");
    lines += fmt::format("delete /tree/d{}/extra\n", i);
  }
  const CommandRun& dry = begin("SYNC --back --delete --checksum --dry-run /t /tree");
  EXPECT_LT(end(dry) / kTrip, 14);
  EXPECT_EQ(dry.output(), lines + "synced /t: 300 changes to make, nothing is changed\n");
}

TEST_F(FarClient, APutIntoAFolderIsNotTriedOntoIt) {
  disk().put("/f", "content");
  run("CREATEFOLDER /d");
  run("PUT /f /first");
  EXPECT_EQ(end(begin("PUT /f /d/")) / kTrip, 3);
  EXPECT_EQ(run("READ /d/f"), "content");
}

TEST_F(FarClient, SmallFoldersAreListedManyAtOnce) {
  for (int i = 0; i < 4000; ++i) disk().put(fmt::format("/tree/d{}/f", i), "x");
  EXPECT_LT(end(begin("PUT -r /tree /t")) / kTrip, 24);
  EXPECT_LT(end(begin("SYNC --delete --renames /tree /t")) / kTrip, 28);
}

TEST_F(FarClient, WhatOnlyHashesTravelForDoesNotWaitForTheLine) {
  Bytes image = some_bytes(1, 96 << 20);
  disk().put("/tree/image", image);
  run("PUT -r /tree /t");
  world_.run_for(10s);  // The line's window is small again.
  EXPECT_LT(end(begin("SYNC --checksum /tree /t")) / kTrip, 16);
  image.insert(50 << 20, "changed");
  disk().put("/tree/image", image);
  EXPECT_LT(end(begin("SYNC /tree /t")) / kTrip, 16);
  run("GET -r /t /back");
  EXPECT_TRUE(disk().peek("/back/image") == image);
}

TEST_F(FarClient, AnImageWithLongRunsOfZerosTravelsInFewRoundTrips) {
  Bytes image = Bytes(300'001, 'a') + Bytes(120 << 20, '\0') + "middle" + Bytes(40 << 20, '\0');
  disk().put("/tree/image", image);
  run("VIEW");
  EXPECT_LT(end(begin("PUT -r /tree /t")) / kTrip, 14);
  EXPECT_LT(end(begin("GET -r /t /back")) / kTrip, 14);
  EXPECT_TRUE(disk().peek("/back/image") == image);
  EXPECT_LT(end(begin("SYNC --checksum /tree /t")) / kTrip, 14);
  EXPECT_THAT(run("SYNC --checksum /tree /t"), HasSubstr("1 file unchanged"));

  image[90 << 20] = 'x';
  disk().put("/tree/image", image);
  EXPECT_THAT(run("SYNC --checksum --dry-run /tree /t"), HasSubstr("1 change to make"));
  disk().put("/back/image", image + "longer");
  run("GET -r /t /back");
  image[90 << 20] = '\0';
  EXPECT_TRUE(disk().peek("/back/image") == image);
}

TEST_F(FarClient, FilesAndLinksTakeEachOthersPlacesTogether) {
  make_tree(600, 100, 300);
  put_tree();
  for (const auto& [name, content] : tree_)
    ASSERT_TRUE(disk().remove("/tree" + name) && disk().make_link("to", "/tree" + name));
  EXPECT_LT(end(begin("SYNC /tree /t")) / kTrip, 40);
  EXPECT_THAT(run("SYNC --dry-run /tree /t"), HasSubstr(" 0 changes"));
  for (const auto& [name, content] : tree_) ASSERT_TRUE(disk().remove("/tree" + name));
  make_tree(600, 100, 300);
  EXPECT_LT(end(begin("SYNC /tree /t")) / kTrip, 40);
  get_tree();
}

TEST_F(FarClient, SubfoldersOfEveryPageAreEntered) {
  make_tree(10'100, 1);
  for (const std::string name : {"/a/b/first", "/z/y/last"}) disk().put("/tree" + name, tree_[name] = name);
  put_tree();
  get_tree();
  EXPECT_THAT(run("SYNC --back --delete --dry-run /t /back"), HasSubstr(" 0 changes"));
}

TEST_F(FarClient, AFolderThatIsReplacedLongBeforeItsTurnComesAsItIsThen) {
  make_tree(40, 1'000'000);
  disk().put("/tree/d/e/old", "old");
  put_tree();
  set_lines_of("alice", kNarrow);
  const CommandRun& get = begin("GET -r /t /back");
  world_.run_for(2s);
  for (const char* line : {"MOVE /t/d /old", "CREATEFOLDER -p /t/d/f", "CREATE /t/d/f/new"})
    end(cluster_.client("admin").begin(line));
  end(get);
  EXPECT_TRUE(disk().peek("/back/d/f/new"));
  EXPECT_FALSE(get.output().contains("vanished")) << get.output();
}

TEST_F(FarClient, NoFolderMakesWayForALinkThatIsNoMore) {
  make_tree(40, 1'000'000);
  ASSERT_TRUE(disk().make_link("f0", "/tree/z"));
  put_tree();
  set_lines_of("alice", kNarrow);
  const CommandRun& sync = begin("SYNC --back --delete /t /back");
  world_.run_for(2s);
  disk().put("/back/z/mine", "not stored yet");
  for (const char* line : {"DELETE /t/z", "CREATEFOLDER /t/z", "CREATE /t/z/new"})
    end(cluster_.client("admin").begin(line));
  ASSERT_TRUE(world_.run_until([&] { return sync.ended(); }, 2min));
  EXPECT_EQ(sync.status(), 0) << sync.output();
  EXPECT_EQ(disk().peek("/back/z/new"), "");
  EXPECT_EQ(disk().peek("/back/z/mine"), "not stored yet");
}

TEST_F(FarClient, AFolderThatBecomesAFileBeforeItsTurnIsNotPassedOverInSilence) {
  make_tree(40, 1'000'000);
  disk().put("/tree/d/old", "old");
  put_tree();
  set_lines_of("alice", kNarrow);
  const CommandRun& get = begin("GET -r /t /back");
  world_.run_for(2s);
  for (const char* line : {"MOVE /t/d /old", "CREATE /t/d"}) end(cluster_.client("admin").begin(line));
  ASSERT_TRUE(world_.run_until([&] { return get.ended(); }, 2min));
  EXPECT_EQ(get.status(), 1);
  EXPECT_THAT(get.output(), HasSubstr("/t/d: was replaced"));
}

TEST_F(FarClient, WhatIsStoredBehindTheListingIsNotDeletedHere) {
  make_tree(300, 10, 300);
  put_tree();
  get_tree();
  for (const auto& [name, content] : tree_) disk().put("/back" + name + ".extra", "x");
  const CommandRun& sync = begin("SYNC --back --delete /t /back");
  ASSERT_TRUE(world_.run_until([&] { return !disk().peek("/back/d9/e99/f99.extra"); }, 10s));
  disk().put("/back/d0/e0/new", "");
  end(cluster_.client("admin").begin("CREATE /t/d0/e0/new"));
  EXPECT_LT(end(sync) / kTrip, 15);
  EXPECT_FALSE(disk().peek("/back/d0/e0/f0.extra"));
  EXPECT_TRUE(disk().peek("/back/d0/e0/new"));
}

TEST_F(FarClient, ContentsAreComparedWithoutBeingFetched) {
  make_tree(4, 2'500'000);
  disk().put("/tree/empty", "");
  put_tree();
  for (const auto& [name, at] :
       std::map<std::string, size_t>{{"/f0", 0}, {"/f1", 1 << 20}, {"/f2", 2'499'999}}) {
    ++tree_[name][at];
    disk().put("/tree" + name, tree_[name]);
  }
  EXPECT_THAT(run("SYNC --checksum /tree /t"), HasSubstr("; 2 files unchanged"));
  EXPECT_EQ(read_bytes_, 0u);
  get_tree();
}

TEST_F(FarClient, EachComparisonHasAKeyOfItsOwn) {
  make_tree(1, 1000);
  put_tree();
  std::set<Bytes> hashes;
  cluster_.watch_answers([&](const std::string&, uint16_t type, const Reply& reply) {
    if (wire::ReadReply read; type == wire::READ && read.ParseFromString(reply.message))
      hashes.insert(read.keyed_hash());
  });
  for (int n = 0; n < 2; ++n) EXPECT_THAT(run("SYNC --checksum /tree /t"), HasSubstr("; 1 file unchanged"));
  cluster_.watch_answers(nullptr);
  EXPECT_EQ(hashes.size(), 2u);
  EXPECT_FALSE(hashes.contains(""));
}

class FarNameNodes : public SlowLines {
 protected:
  FarNameNodes() {
    for (const char* name : {"nm2", "nm3"}) cluster_.start(name);
    world_.run_for(10s);
  }
  void set_round_trip(Duration trip) {
    for (const auto& [one, other] : {std::pair("nm", "nm2"), {"nm", "nm3"}, {"nm2", "nm3"}})
      world_.net().set_link(one, other, {.latency_min = trip / 2, .latency_max = trip / 2});
  }
  Duration replace_hanging_leader() {
    const std::string leader = cluster_.leader();
    const Instant began = world_.now();
    world_.net().isolate(leader);
    world_.run_until([&] { return !cluster_.leader().empty() && cluster_.leader() != leader; }, 10s);
    return world_.now() - began;
  }
};

TEST_F(FarNameNodes, TheLeaderStaysWhileItsLineIsFullAndIsReplacedWhenItHangs) {
  set_round_trip(150ms);
  world_.run_for(2s);
  for (const Duration trip : {650ms, 150ms, 1000ms, 150ms}) {
    set_round_trip(trip);
    EXPECT_FALSE(world_.run_until([&] { return cluster_.leader() != "nm"; }, 3s)) << trip / 1ms;
  }
  EXPECT_LT(replace_hanging_leader(), 2500ms);
}

TEST_F(FarNameNodes, ThoseWhoLoseTheirLeaderDoNotSplitTheVote) {
  set_round_trip(150ms);
  for (int round = 0; round < 10; ++round) {
    world_.run_for(5s);
    const std::string leader = cluster_.leader();
    world_.kill(*world_.find_process(leader));
    ASSERT_TRUE(world_.run_until([&] { return !cluster_.leader().empty(); }, 1100ms)) << round;
    cluster_.start(leader);
  }
}

TEST_F(FarNameNodes, AMajorityThatIsFarFromNowOnGetsALeaderThatStays) {
  for (const char* near : {"nm", "nm2"})
    world_.net().set_link(near, "nm3", {.latency_min = 230ms, .latency_max = 230ms});
  world_.run_for(5s);
  world_.kill(*world_.find_process("nm"));
  ASSERT_TRUE(world_.run_until([&] { return !cluster_.leader().empty(); }, 8s));
  EXPECT_FALSE(world_.run_until([&] { return cluster_.leader().empty(); }, 10s));
}

TEST_F(FarNameNodes, ALineThatWasSlowAWhileAgoDelaysNoElection) {
  set_round_trip(250ms);
  world_.run_for(2s);
  set_round_trip(1ms);
  world_.run_for(21s);
  EXPECT_LT(replace_hanging_leader(), 900ms);
}

// By replication path.
class FarUnderstudy : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  FarUnderstudy() : SlowLines(GetParam()) {}
  void set_line(LinkOptions line) {
    for (const char* host : {"nm", "ss1"}) world_.net().set_link(host, "ss1_backup", line);
  }
  void expect_no_failure() {
    EXPECT_EQ(std::ranges::count(cluster_.events(), "failed", &wire::Event::kind), 0);
  }
  void kill(const std::string& server) {
    world_.kill(*world_.find_process(server));
    world_.run_for(10s);
  }
  Duration bring_back(const std::string& server) {
    const Instant began = world_.now();
    cluster_.start(server);
    auto in_sync = [&] {
      return std::ranges::all_of(cluster_.status()->pairs(0).members(),
                                 [](const auto& half) { return half.in_sync(); });
    };
    while (!in_sync() && world_.now() < began + 2min) world_.run_for(kTrip);
    return world_.now() - began;
  }
  void fail_with_a_backlog() {
    make_tree(500, 10'000);
    set_line(kNarrow);
    end(begin("PUT -r /tree /t"));
    kill("ss1");
    EXPECT_LT(cluster_.digest("ss1_backup")->files(), 200u);
    set_line(kLong);
  }
  Duration retire(LinkOptions line) {
    put_tree();
    for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
    world_.run_for(5s);
    for (const char* host : {"nm", "ss2", "ss2_backup"}) set_lines_of(host, line);
    const Instant began = world_.now();
    end(begin("RETIRE ss1"));
    while (cluster_.digest("ss2_backup")->files() < tree_.size() && world_.now() < began + 5min)
      world_.run_for(kTrip);
    return world_.now() - began;
  }
  void retire_over_narrow_lines() {
    EXPECT_LT(retire(kNarrow), 40s);
    expect_no_failure();
    get_tree();
  }
};

// By the relay only.
class FarPair : public FarUnderstudy {
 protected:
  // From the first hint to the last. They alone bring the tree to the backup.
  Duration hint_tree(LinkOptions line) {
    kill("ss1_backup");
    world_.net().set_link("ss1", "nm", line);
    end(begin("PUT -r /tree /t"));
    auto hints = [&] { return cluster_.catalogue()->all_hints().hints; };
    EXPECT_TRUE(world_.run_until([&] { return hints() > 0; }, 1min));
    const Instant began = world_.now();
    EXPECT_TRUE(world_.run_until([&] { return hints() == tree_.size(); }, 2min));
    const Duration took = world_.now() - began;
    EXPECT_EQ(std::ranges::count(cluster_.events(), "failed", &wire::Event::kind), 1);
    kill("ss1");
    cluster_.start("ss1_backup");
    world_.run_for(20s);
    get_tree();
    return took;
  }
};

TEST_P(FarUnderstudy, GetsDocumentsManyAtOnce) {
  make_tree(200, 100'000);
  set_line(kLong);
  EXPECT_LT(put_tree() / kTrip, 55) << "a simulated connection carries 512 KiB in one";
  expect_whole_on_backup();
}

TEST_P(FarUnderstudy, GetsSyncDocumentsManyAtOnce) {
  cluster_.ask_for_sync("alice");
  make_tree(200, 100'000);
  set_line(kLong);
  EXPECT_LT(put_tree() / kTrip, 55);
  expect_whole_on_backup();
}

TEST_P(FarUnderstudy, GetsABigFileWhileItComes) {
  make_tree(1, 40'000'000);
  set_lines_of("alice", {.bytes_per_second = 7'000'000});
  set_line(kLong);
  end(begin("PUT /tree/f0 /f0"));
  EXPECT_GT(answers_[wire::STORE_CHUNK], answers_[wire::STAGE] * 2 / 3);
}

TEST_P(FarUnderstudy, SyncWritesWaitWhileTheirChunksTravelOnce) {
  cluster_.ask_for_sync("alice");
  make_tree(14, 4'000'000);
  set_line(kNarrow);
  EXPECT_LT(put_tree(), 55s) << "the line takes 47 s, and --timeout is 30";
  expect_no_failure();
  expect_whole_on_backup();
}

TEST_P(FarUnderstudy, GetsItsHintsManyAtOnce) {
  cluster_.ask_for_sync("alice");
  make_tree(120, 100'000);
  kill("ss1_backup");
  end(begin("PUT -r /tree /t"));
  set_line(kLong);
  EXPECT_LT(bring_back("ss1_backup") / kTrip, 60);
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 120u) << "into the hints, and from there";
  expect_whole_on_backup();
}

TEST_P(FarUnderstudy, AHintThatTakesLongIsFetchedOnce) {
  cluster_.ask_for_sync("alice");
  make_tree(1, 90'000'000);
  kill("ss1_backup");
  world_.net().set_link("ss1", "nm", kNarrow);
  EXPECT_LT(end(begin("PUT -r /tree /t")), 90s) << "the line needs 75 s";
  kill("ss1");
  cluster_.start("ss1_backup");
  world_.run_for(20s);
  get_tree();
}

TEST_P(FarPair, SyncWritesBecomeHintsInFewRoundTrips) {
  cluster_.ask_for_sync("alice");
  make_tree(200, 70'000);
  world_.host("alice").disk.put("/big", tree_["/big"] = some_bytes(1000, 20'000'000));
  kill("ss1_backup");
  world_.net().set_link("ss1", "nm", kLong);
  EXPECT_LT(end(begin("PUT -r /tree /t")) / kTrip, 45);
  EXPECT_LT(end(begin("PUT /big /t/big")) / kTrip, 55);
  end(begin("CREATE /log"));
  Duration took{};
  for (int n = 0; n < 60; ++n) took += end(begin("APPEND /log line"));
  EXPECT_LT(took / kTrip, 75);
  kill("ss1");
  cluster_.start("ss1_backup");
  world_.run_for(20s);
  get_tree();
}

TEST_P(FarPair, AsyncWritesBecomeHintsInFewRoundTrips) {
  make_tree(200, 70'000);
  world_.host("alice").disk.put("/tree/big", tree_["/big"] = some_bytes(1000, 20'000'000));
  EXPECT_LT(hint_tree(kLong) / kTrip, 90);
}

TEST_P(FarPair, AsyncAppendsBecomeHintsWithoutATripEach) {
  make_tree(1, 200'000);
  put_tree();
  kill("ss1_backup");
  world_.net().set_link("ss1", "nm", kLong);
  answers_.clear();
  for (int n = 0; n < 300; ++n) {
    tree_["/f0"] += fmt::format("line{}", n);
    CommandRun& append = begin("APPEND /t/f0 -");
    append.type(fmt::format("line{}", n));
    append.end_input();
    end(append);
  }
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->all_hints().hints == 300; }, 1min));
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u);
  kill("ss1");
  cluster_.start("ss1_backup");
  world_.run_for(20s);
  get_tree();
}

TEST_P(FarPair, TheHintsOfALongLogComeInGrowingParts) {
  make_tree(1, 200'000);
  put_tree();
  kill("ss1_backup");
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < 200; ++n)
    ASSERT_TRUE(*alice.await(alice.session().append("/t/f0", some_bytes(n, 40'000)), 10s));
  answers_.clear();
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->all_hints().hints == 200; }, 1min));
  EXPECT_LT(answers_[wire::FETCH], 20u) << "two for each part";
}

TEST_P(FarUnderstudy, IsSentNoChunksOfAFileThatDidNotFit) {
  world_.host("ss1_backup").disk.leave_free(20 << 20);
  set_line({.bytes_per_second = 10'000'000});
  make_tree(1, 20'000'000);
  end(begin("PUT -r /tree /t"));
  world_.run_for(3min);
  answers_.clear();
  world_.run_for(5min);
  EXPECT_EQ(answers_[wire::FETCH_CHUNK], 0u);
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  end(begin("WAIT"));
}

TEST_P(FarUnderstudy, GetsManySmallChangesOfAFileAtOnce) {
  make_tree(1, 70'000);
  put_tree();
  kill("ss1_backup");
  for (int n = 0; n < 40; ++n) {
    world_.host("alice").disk.put("/tree/f0", tree_["/f0"] += "line");
    end(begin("PUT /tree/f0 /t/f0"));
    end(begin(fmt::format("CHECKPOINT /t/f0 c{}", n)));
  }
  set_line(kLong);
  EXPECT_LT(bring_back("ss1_backup") / kTrip, 28);
  expect_whole_on_backup();
}

TEST_P(FarPair, EmptyPartitionsWaitForNoTimer) {
  make_tree(1, 10);
  retire({});
  EXPECT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pair("ss1") == nullptr; }, 8s));
}

TEST_P(FarPair, AFileWithALongPastIsHintedInPartsAndHoldsUpNoOther) {
  make_tree(1, 1000);
  kill("ss1_backup");
  for (int n = 0; n < 1000; ++n) end(begin("PUT /tree/f0 /busy"));
  end(begin("PUT /tree/f0 /behind"));
  const Catalogue& catalogue = *cluster_.catalogue();
  auto hints = [&] { return catalogue.hint_totals(catalogue.server("ss1_backup")->id).hints; };
  ASSERT_TRUE(world_.run_until([&] { return hints() > 0; }, 1min));
  const uint64_t at_once = hints();
  EXPECT_LT(at_once, 1000u);
  ASSERT_TRUE(world_.run_until([&] { return hints() > at_once; }, 1s));
  EXPECT_EQ(hints(), at_once + 1) << "/behind comes before the rest of /busy";
  EXPECT_TRUE(world_.run_until([&] { return hints() == 1001; }, 1s));
}

TEST_P(FarUnderstudy, GetsTheOtherHintsWhenOneAmongThemIsDamaged) {
  cluster_.ask_for_sync("alice");
  make_tree(30, 100'000);
  kill("ss1_backup");
  end(begin("PUT -r /tree /t"));
  SimDisk& disk = world_.host("nm").disk;
  const std::string segment = "/data/hints/promised/0000000000000000.log";
  const size_t at = disk.peek(segment).value().find(tree_["/f15"].substr(0, 100));
  ASSERT_TRUE(disk.flip_bit(segment, at));
  bring_back("ss1_backup");
  EXPECT_LT(answers_[wire::FETCH_CHUNK], 30u + 5) << "into the hints, and only the damaged one once more";
  EXPECT_GT(answers_[wire::FETCH_CHUNK], 30u);
  expect_whole_on_backup();
}

TEST_P(FarUnderstudy, CatchesUpOnDeletionsManyAtOnceWhenItTakesOver) {
  make_tree(200, 100);
  put_tree();
  kill("ss1_backup");
  world_.host("alice").disk.put("/other/file", "x");
  end(begin("SYNC --delete /other /t"));
  world_.run_for(1min);  // For its hint.
  set_line(kLong);
  kill("ss1");
  cluster_.start("ss1_backup");
  auto backup = [&] { return cluster_.status()->pairs(0).members(1); };
  for (int trips = 0; trips < 500 && cluster_.status()->pairs(0).acting_primary() != "ss1_backup"; ++trips)
    world_.run_for(kTrip);
  ASSERT_EQ(cluster_.status()->pairs(0).acting_primary(), "ss1_backup");
  world_.run_for(20 * kTrip);
  EXPECT_EQ(backup().jobs(), 0u);
  EXPECT_LT(bring_back("ss1") / kTrip, 40);
}

TEST_P(FarUnderstudy, FilesWhoseUndeleteWasLostComeBackManyAtOnce) {
  make_tree(200, 100);
  put_tree();
  world_.host("alice").disk.put("/other/file", "x");
  end(begin("SYNC --delete /other /t"));
  end(begin("WAIT"));
  kill("ss1_backup");
  end(begin("UNDELETE -r /t"));
  world_.run_for(2s);
  kill("ss1");
  set_line(kLong);
  cluster_.start("ss1_backup");
  world_.run_for(5s);
  end(begin("REPLACE ss1 --force"));
  end(begin("PROMOTE ss1 --force"));
  world_.run_for(1s + 30 * kTrip);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "lost", &wire::Event::kind), 200);
}

TEST_P(FarUnderstudy, GetsWhatOnlyTheFailedHalfHadManyAtOnce) {
  fail_with_a_backlog();
  EXPECT_LT(bring_back("ss1") / kTrip, 60);
  expect_whole_on_backup();
}

TEST_P(FarPair, ALongRescueShowsNoOlderContent) {
  make_tree(1, 42'000'000);
  end(begin("CREATE /f"));
  end(begin("WAIT"));
  world_.net().isolate("ss1_backup");
  for (int n = 0; n < 30; ++n) end(begin("APPEND /f older"));
  end(begin("PUT /tree/f0 /f"));
  world_.kill(*world_.find_process("ss1"));
  world_.net().cut("nm", "ss1_backup");
  world_.net().rejoin("ss1_backup");
  world_.run_for(10s);
  set_line(kNarrow);
  world_.net().set_link("nm", "ss1", kLong);
  cluster_.start("ss1");
  SimClient& bob = cluster_.client("bob");
  world_.net().partition("bob", "ss1");  // It would answer in the other one's place.
  for (uint64_t size = 0, looks = 0; size != tree_["/f0"].size(); world_.run_for(500ms)) {
    const auto stat = bob.await(bob.session().stat("/f", false), 60s);
    ASSERT_TRUE(stat && *stat && ++looks < 200);
    size = (*stat)->size_bytes();
    ASSERT_THAT(size, testing::AnyOf(0u, tree_["/f0"].size()));
  }
}

TEST_P(FarUnderstudy, PowerCutsAmidARescueLoseNothingAndBringNothingTwice) {
  fail_with_a_backlog();
  cluster_.start("ss1");
  for (const char* server : {"nm", "ss1", "ss1_backup"}) {
    const uint64_t before = answers_[wire::PUT];
    ASSERT_TRUE(world_.run_until([&] { return answers_[wire::PUT] > before + 20; }, 60s)) << server;
    world_.power_cut(world_.host(server));
    world_.run_for(5s);
    world_.power_on(world_.host(server));
    cluster_.start(server);
  }
  world_.run_for(30s);
  expect_whole_on_backup();
  for (const auto& [name, content] : tree_) {
    SimClient& alice = cluster_.client("alice");
    const auto history = alice.await(alice.session().history("/t" + name, {}), 10s);
    ASSERT_TRUE(history && *history) << name;
    EXPECT_EQ((*history)->entries_size(), 1) << name;
  }
}

TEST_P(FarUnderstudy, ALineThatWasWideAWhileAgoIsNotFlooded) {
  make_tree(4, 4'000'000);
  put_tree();
  set_line(kNarrow);
  world_.run_for(5s);
  end(begin("PUT -r /tree /again"));
  EXPECT_LT(end(begin("WAIT")), 16s);
  expect_no_failure();
}

TEST_P(FarUnderstudy, MovingSmallFilesLeavesRoomForHeartbeats) {
  make_tree(200, 60'000);
  retire_over_narrow_lines();
}

TEST_P(FarUnderstudy, MovingBigFilesLeavesRoomForHeartbeats) {
  make_tree(2, 6'000'000);
  retire_over_narrow_lines();
}

TEST_P(FarPair, SetAsideVersionsAreCopiedAndMovedManyAtOnce) {
  end(begin("CREATE /log"));
  end(begin("WAIT"));
  kill("ss1_backup");
  for (int n = 0; n < 200; ++n) end(begin("APPEND /log line"));
  kill("ss1");
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  end(begin("PROMOTE ss1 --force"));
  world_.host("alice").disk.put("/other", "other");
  end(begin("PUT /other /log"));
  bring_back("ss1");
  world_.run_for(10s);
  answers_.clear();
  kill("ss1_backup");
  end(begin("REPLACE ss1_backup"));
  cluster_.start("ss1_backup", {"--data", "/anew"});
  make_tree(1, 10);
  retire({});
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pair("ss1") == nullptr; }, 1min));
  world_.run_for(2s);
  const auto status = cluster_.status();
  for (const auto& half : status->pairs(0).members()) EXPECT_EQ(half.divergent(), 200u);
  EXPECT_LT(answers_[wire::KEEP_ASIDE], 100u) << "for 200 versions to each of three servers";
}

TEST_P(FarPair, ManySmallPartitionsMoveAtOnce) {
  make_tree(300, 10'000);
  EXPECT_LT(retire(kLong) / kTrip, 150);
  get_tree();
}

INSTANTIATE_TEST_SUITE_P(By, FarUnderstudy, testing::Values("relay", "direct"));
INSTANTIATE_TEST_SUITE_P(By, FarPair, testing::Values("relay"));

}  // namespace
}  // namespace understudy::sim
