// Commands that go through more names than one call, or one page, has room for.
#include <fmt/format.h>

#include "client/commands/listing.h"
#include "client/shell/shell.h"
#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class LargeFolders : public OnePair {
 protected:
  // /t, with so many folders of so many files.
  void fill(int folders, int files) {
    start();
    ASSERT_TRUE(cluster_.add_users({"bob"}));
    for (int n = 0; n < folders * files; ++n)
      world_.host("alice").disk.put(fmt::format("/t/{}/f{:04}", n / files, n % files), "x");
    perform("PUT -r /t /t");
    perform("WAIT");
  }
  void slow_log(Duration sync) {
    world_.host("nm").disk.set_latency({10us, 10us}, {sync, sync}, {10us, 10us});
  }
  std::string output(const std::string& line, const std::string& user = "alice") {
    CommandRun& run = cluster_.client(user).begin(line);
    run.end_input();
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 10min)) << line;
    return run.output();
  }
  client::Completion complete(const std::string& line) {
    SimClient& alice = cluster_.client("alice");
    CommandRun console(alice.env(), "");
    client::Output output(false, false, console);
    client::Shell shell(alice.env(), &alice.session(), &output);
    return alice.await(shell.complete(line), 60s).value();
  }
};

TEST_F(LargeFolders, AClientWaitsForACallThatGetsOn) {
  fill(3, 2000);
  slow_log(600ms);
  const Instant began = world_.now();
  EXPECT_EQ(output("GIVE -r /t bob"), "/t belongs to bob now, with 6003 in it\n");
  EXPECT_GT(world_.now() - began, client::kNameNodeSilence);
}

TEST_F(LargeFolders, AWalkThatChangesNamesLetsTheQueuesShrink) {
  fill(12, 1000);
  for (const char* half : {"ss1", "ss1_backup"})
    world_.host(half).disk.set_latency({10us, 10us}, {8ms, 8ms}, {10us, 10us});
  CommandRun& run = cluster_.client("alice").begin("GIVE -r /t bob");
  run.end_input();
  uint64_t most = 0;
  const auto ended = [&] {
    most = std::max(most, cluster_.catalogue()->jobs_queued());
    return run.ended();
  };
  ASSERT_TRUE(world_.run_until(ended, 10min));
  EXPECT_EQ(run.output(), "/t belongs to bob now, with 12012 in it\n");
  EXPECT_LT(most, JobTable::kFewMax);
}

TEST_F(LargeFolders, AWalkThatChangesNamesDoesNotWaitForAHalfThatIsAway) {
  fill(7, 1000);
  const auto time_to_give = [&](const std::string& to, const std::string& from) {
    const Instant began = world_.now();
    EXPECT_EQ(output("GIVE -r /t " + to, from), "/t belongs to " + to + " now, with 7007 in it\n");
    return world_.now() - began;
  };
  const Duration with_both = time_to_give("bob", "alice");
  perform("WAIT");
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  ASSERT_TRUE(
      world_.run_until([&] { return !cluster_.catalogue()->half("ss1_backup").server->in_sync; }, 1min));
  EXPECT_LT(time_to_give("alice", "bob"), 2 * with_both);
}

TEST_F(LargeFolders, NobodyIsAskedAboutFilesThatMayNotBeRead) {
  fill(1, 50);
  ASSERT_EQ(output("VIEW", "bob"), "you have no files; VIEW -a shows everybody's\n");
  const uint64_t before = world_.net().bytes_delivered();
  output("VIEW -a", "bob");
  const uint64_t of_names = world_.net().bytes_delivered() - before;
  EXPECT_EQ(std::ranges::count(output("VIEW -a -l", "bob"), '?'), 3 * 50);
  EXPECT_LT(world_.net().bytes_delivered() - before, 2.5 * of_names);
}

TEST_F(LargeFolders, AWalkInPiecesMissesNoName) {
  fill(5, 1000);
  EXPECT_EQ(std::ranges::count(output("SEARCH f0997"), '\n'), 5);
  EXPECT_EQ(std::ranges::count(output("SEARCH 7"), '\n'), 5 * 271);
  EXPECT_EQ(std::ranges::count(output("VIEW"), '\n'), 5000);
}

TEST_F(LargeFolders, AWalkStaysInItsFolder) {
  fill(12, 250);
  SimDisk& disk = world_.host("alice").disk;
  for (int n = 0; n < 2500; ++n) disk.put(fmt::format("/in/{}/g{:04}", n / 100, n), "x");
  disk.put("/links/f", "x");
  ASSERT_TRUE(cluster_.client("alice").env().disk.make_link("/t/1", "/links/way"));
  for (const char* line : {"PUT -r /in /t/1", "PUT -r /links /links"}) perform(line);
  const auto lines = [&](const char* line) { return std::ranges::count(output(line), '\n'); };
  EXPECT_EQ(lines("VIEW /t/1"), 2750);  // Nothing of /t/10.
  EXPECT_EQ(lines("VIEW -l /t/1"), 2751);
  EXPECT_EQ(lines("VIEW /links/way"), 2750);
  EXPECT_EQ(output("VIEW /"), output("VIEW"));
  EXPECT_EQ(output("SEARCH 0249 /t/1"), "/t/1/2/g0249\n/t/1/f0249\n");
  EXPECT_EQ(output("VIEW /t/1", "bob"), "you have no files in /t/1; VIEW -a shows everybody's\n");
  EXPECT_TRUE(output("VIEW /links/f").contains("NOT_FOLDER"));
  EXPECT_TRUE(output("SEARCH f /none").contains("NOT_FOUND"));
}

TEST_F(LargeFolders, AFewFilesGoIntoALargeOneWithoutAListOfIt) {
  fill(1, 21'000);
  SimDisk& disk = world_.host("alice").disk;
  for (const char* name : {"f0000", "f3000", "f9999", "new"}) disk.put(std::string("/few/0/") + name, "x");
  perform("PUT -r /few /t");
  const auto bytes_of = [&](const std::string& line, std::string_view said) {
    const uint64_t before = world_.net().bytes_delivered();
    EXPECT_TRUE(output(line).contains(said)) << line;
    return world_.net().bytes_delivered() - before;
  };
  perform("WAIT");
  const uint64_t all = bytes_of("SYNC --delete --dry-run /few /t", "20997 changes");
  EXPECT_LT(bytes_of("PUT -r /few/0 /t/0", "4 files unchanged"), all / 50);
  EXPECT_LT(bytes_of("PUT -r /few /t", "4 files unchanged"), all * 2 / 3);
}

TEST_F(LargeFolders, NamesAreAskedForInParts) {
  fill(2, 4500);
  std::vector<std::string> names, there;
  for (int n = 0; n < 4500; ++n) {
    const std::string name = fmt::format("f{:04}", n);
    if (n % 100 == 7) continue;
    there.push_back(name);
    names.push_back(name);
    if (n % 9 == 0) names.push_back(name + "-not");
    names.push_back(name + "\xE9");
  }
  SimClient& alice = cluster_.client("alice");
  client::StoredFolder listed[2];
  std::vector<client::ListedFolder> wanted;
  for (const int n : {0, 1}) {
    const std::string path = fmt::format("/t/{}", n);
    const uint64_t id = alice.await(alice.session().look_up(path, true), 60s).value()->file_id();
    wanted.push_back({id, path, &listed[n], [&] { return &names; }});
  }
  ASSERT_TRUE(alice.await(client::list_folders(&alice.session(), wanted), 60s).value());
  for (const auto& folder : listed)
    EXPECT_TRUE(std::ranges::equal(folder, there, {}, &client::StoredEntry::name));

  // An answer that is full ends within the names.
  const auto ask = [&](std::vector<std::string> only, uint32_t limit) {
    const std::vector<client::PageWanted> two(2, {wanted[0].id, "/t/0", "", false, std::move(only)});
    return alice.await(client::list_pages(&alice.session(), two, limit), 60s).value();
  };
  const auto pages = ask(there, 100).value();
  ASSERT_EQ(pages.size(), 1u);
  EXPECT_TRUE(pages[0].more() && pages[0].entries_size() == 100);
  // These are refused, so the client lists all, as with an older name node.
  EXPECT_FALSE(ask(std::vector<std::string>(5001, "none"), 0).value()[0].only_named());
  EXPECT_FALSE(ask({std::string(100'000, 'x')}, 0).value()[0].only_named());
}

TEST_F(LargeFolders, APairThatIsAwayIsWaitedForOnce) {
  fill(1, 3000);
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  const Instant began = world_.now();
  const std::string said = output("GIVE -r /t bob");
  EXPECT_TRUE(said.contains("/t belongs to bob now, with 3001 in it")) << said;
  EXPECT_LT(world_.now() - began, 10s);
}

TEST_F(LargeFolders, SmallFoldersAreGivenManyAtOnce) {
  fill(400, 1);
  const uint64_t before = cluster_.catalogue()->applied_index();
  EXPECT_EQ(output("GIVE -r /t bob"), "/t belongs to bob now, with 800 in it\n");
  EXPECT_LT(cluster_.catalogue()->applied_index() - before, 30u);
}

TEST_F(LargeFolders, ManyRemovedFoldersShareTheirSyncs) {
  fill(400, 1);
  world_.host("alice").disk.put("/other/f", "x");
  perform("SYNC --delete /other /t");
  const uint64_t before = world_.host("nm").disk.calls(DiskCall::kSync);
  perform("PURGE");
  EXPECT_LT(world_.host("nm").disk.calls(DiskCall::kSync) - before, 200u);
  perform("WAIT");
  EXPECT_EQ(cluster_.digest("ss1_backup")->files(), 1u);
}

TEST_F(LargeFolders, AFolderOnAPairThatIsAwayHoldsUpNoOther) {
  fill(1, 495);
  for (const char* half : {"ss2", "ss2_backup"}) cluster_.start(half);
  world_.run_for(5s);
  perform("SETPLACE / ss2");
  for (const char* line : {"PUT -r /t /u", "PUT -r /t /v", "PUT -r /t /w", "WAIT"}) perform(line);
  for (const char* name : {"/t", "/u", "/v", "/w"}) perform(std::string("DELETEFOLDER -r ") + name);
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  world_.run_for(5s);
  const uint64_t before = cluster_.catalogue()->applied_index();
  output("PURGE");
  world_.run_for(10s);
  EXPECT_EQ(cluster_.digest("ss2")->files(), 0u);
  EXPECT_LT(cluster_.catalogue()->applied_index() - before, 200u);
}

TEST_F(LargeFolders, WhatIsDeletedDuringAPurgeCanComeBack) {
  fill(1, 3000);
  world_.host("alice").disk.put("/other/0/f", "x");
  perform("SYNC --delete /other /t");
  put("/file", "precious");
  slow_log(100ms);
  CommandRun& purging = cluster_.client("alice").begin("PURGE -a");
  world_.run_for(150ms);
  for (const char* line : {"DELETE /file", "DELETEFOLDER -r /t"}) output(line, "admin");
  ASSERT_FALSE(purging.ended());
  ASSERT_TRUE(world_.run_until([&] { return purging.ended(); }, 1min));
  for (const char* line : {"UNDELETE /file", "UNDELETE /t"}) perform(line);
  EXPECT_EQ(read("alice", "/file"), "precious");
}

TEST_F(LargeFolders, AnyNameIsCompleted) {
  fill(1, 1200);
  EXPECT_EQ(complete("READ /t/0/f1199").text, "/t/0/f1199 ");
  EXPECT_EQ(complete("READ /t/0/f119").choices.size(), 10u);
  // The first page has only names that go on with a zero.
  EXPECT_EQ(complete("READ /t/0/f").text, "/t/0/f");
  perform("CREATEFOLDER /t/0/last");
  EXPECT_EQ(complete("CD /t/0/").text, "/t/0/last/");
}

TEST_F(LargeFolders, OfALocalFolderTabShowsOnePage) {
  start();
  cluster_.client("alice");
  for (int i = 1000; i < 2200; ++i) world_.host("alice").disk.put(fmt::format("/in/f{}", i), "");
  EXPECT_EQ(complete("PUT /in/f2199").text, "/in/f2199 ");
  EXPECT_EQ(complete("PUT /in/f").text, "/in/f");
  EXPECT_LT(complete("PUT /in/f").choices.size(), 600u);
}

TEST_F(LargeFolders, TabDoesNotWaitLongForANameNodeThatHangs) {
  fill(1, 1);
  world_.net().set_link("alice", "nm", {60s, 60s});
  const Instant began = world_.now();
  EXPECT_EQ(complete("READ /t/").text, "/t/");
  EXPECT_LT(world_.now() - began, 4s);
}

using RemovedFolders = OnePair;

TEST_F(RemovedFolders, APairThatIsAwayKeepsOnlyItsOwnFiles) {
  start();
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
  world_.run_for(5s);
  cluster_.client("alice");
  for (int n = 0; n < 1200; ++n) world_.host("alice").disk.put(fmt::format("/in/{}/{}", n % 3, n), "x");
  for (const char* line : {"CREATEFOLDER -p /t/a", "CREATEFOLDER /t/b", "SETPLACE /t/a ss2",
                           "SETPLACE /t/b ss1", "PUT -r /in /t/a/in", "PUT -r /in /t/b/in", "WAIT"})
    perform(line);
  ASSERT_EQ(cluster_.digest("ss1")->files(), 1200u);
  // Some of these come before it.
  for (int n = 0; n < 8; ++n) {
    for (const char* line : {"CREATEFOLDER /s{}", "SETPLACE /s{} ss2", "CREATE /s{}/f", "WAIT /s{}"})
      perform(fmt::format(fmt::runtime(line), n));
  }
  for (const char* server : {"ss2", "ss2_backup"}) world_.kill(*world_.find_process(server));
  world_.run_for(5s);
  for (int n = 0; n < 8; ++n) perform(fmt::format("DELETEFOLDER -r /s{}", n));
  for (const char* line : {"DELETEFOLDER -r /t", "PURGE -a"}) perform(line);
  world_.run_for(5s);
  EXPECT_EQ(cluster_.digest("ss1")->files(), 0u);
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
  world_.run_for(30s);
  EXPECT_EQ(cluster_.digest("ss2")->files(), 0u);
  EXPECT_TRUE(const_cast<Catalogue*>(cluster_.catalogue())->trash(1).empty());
}

}  // namespace
}  // namespace understudy::sim
