// A half that has returned, and is not in sync yet, is the second holder of sync writes that hints cannot
// hold.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "ss/storage_server.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

// By replication path.
class ReturningHolder : public OnePair, public testing::WithParamInterface<std::string> {
 protected:
  void start_with(std::vector<std::string> options, const std::string& rate = "100000") {
    options.insert(options.end(), {"--replication-path", GetParam(), "--resync-rate", rate});
    start({}, options);
  }
  void start_two_machines() {
    world_.host("ss1", world_.host("nm").machine);
    start_with({});
  }
  void kill(const std::string& name) {
    if (SimProcess* process = world_.find_process(name)) world_.kill(*process);
    world_.run_for(5s);
  }
  // To bring it takes minutes, and what is put later comes behind it.
  void leave_ballast_behind() {
    kill("ss1_backup");
    for (int n = 0; n < 40; ++n) put(fmt::format("/ballast{}", n), some_bytes(n, 500'000));
  }
  void come_back(const std::vector<std::string>& arguments = {}) {
    cluster_.start("ss1_backup", arguments);
    world_.run_for(3s);
  }
  void come_back_to_a_disk_that_is_full_for(Duration time) {
    leave_ballast_behind();
    come_back();
    SimDisk& disk = world_.host("ss1_backup").disk;
    disk.leave_free(0);
    world_.run_for(time);
    disk.leave_free(100'000'000);
  }
  // Its look-ups fill caches.
  Catalogue& catalogue() { return const_cast<Catalogue&>(*cluster_.catalogue()); }
  const Server& backup() { return *cluster_.catalogue()->server("ss1_backup"); }
  // Its second holder, or else all that it printed.
  std::string write(const std::string& user, const std::string& line, const Bytes& input) {
    CommandRun& run = cluster_.client(user).begin(line);
    run.type(input);
    run.end_input();
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 5min)) << line;
    const std::string said = run.output();
    const size_t at = said.rfind("also on ");
    return at == std::string::npos ? said : said.substr(at + 5, said.find('\n', at) - at - 5);
  }
  std::string sync_put(const std::string& path, const Bytes& content) {
    return write("sync-bob", "PUT - " + path, content);
  }
  std::string sync_append(const std::string& path, const Bytes& more) {
    return write("sync-bob", "APPEND " + path + " -", more);
  }
  void lose_the_primary() {
    ASSERT_FALSE(backup().in_sync);
    world_.kill(*world_.find_process("ss1"));
    world_.power_cut(world_.host("ss1_backup"));
    world_.run_for(5s);
    come_back(restart_);
    perform("REPLACE ss1 --force");
    perform("PROMOTE ss1 --force");
    world_.run_for(5s);
    std::vector<std::string> lost;
    for (const wire::Event& event : cluster_.events()) {
      if (event.kind() == "lost" && !event.path().empty()) lost.push_back(event.path());
    }
    EXPECT_FALSE(lost.empty());
    EXPECT_THAT(lost, testing::Each(HasSubstr("/ballast")));
  }
  void expect_both_the_same() {
    ASSERT_TRUE(world_.run_until([&] { return backup().in_sync; }, 10min));
    perform("WAIT");
    const auto one = cluster_.digest("ss1"), other = cluster_.digest("ss1_backup");
    ASSERT_TRUE(one && other);
    EXPECT_TRUE(std::ranges::equal(one->partitions(), other->partitions()));
  }

  std::vector<std::string> restart_;
};

TEST_P(ReturningHolder, OnTwoMachinesItHoldsWhatOutlastsThePrimarysDiskAndAPowerCut) {
  start_two_machines();
  put("/known", "one");
  kill("ss1_backup");
  EXPECT_THAT(sync_put("/new", "refused"), HasSubstr("shares its machine"));
  leave_ballast_behind();
  put("/log", some_bytes(50, 900'000));
  come_back();
  EXPECT_EQ(sync_put("/new", "new"), "on ss1_backup");
  EXPECT_EQ(sync_append("/known", " two"), "on ss1_backup");
  EXPECT_EQ(sync_append("/log", "more"), "on ss1_backup");
  lose_the_primary();
  EXPECT_EQ(read("carl", "/new"), "new");
  EXPECT_EQ(read("carl", "/known"), "one two");
  EXPECT_TRUE(read("carl", "/log") == some_bytes(50, 900'000) + "more");
}

TEST_P(ReturningHolder, ANewDiskGetsTheWholePastOfAFileWithTheWrite) {
  start_with({"--hints", "off"});
  leave_ballast_behind();
  for (int n = 0; n < 3; ++n) put("/f", some_bytes(n, 200'000));
  perform("CHECKPOINT /f third");
  perform("REPLACE ss1_backup");
  come_back(restart_ = {"--data", "/fresh"});
  EXPECT_EQ(sync_append("/f", "more"), "on ss1_backup");
  lose_the_primary();
  EXPECT_TRUE(read("carl", "/f") == some_bytes(2, 200'000) + "more");
  EXPECT_THAT(perform("LISTCHECKPOINTS /f"), HasSubstr("third"));
}

TEST_P(ReturningHolder, TheLimitOfTheFillingDoesNotSlowAWriteDown) {
  start_two_machines();
  leave_ballast_behind();
  come_back();
  const Instant began = world_.now();
  EXPECT_EQ(sync_put("/new", some_bytes(50, 3'000'000)), "on ss1_backup");
  EXPECT_LT(world_.now() - began, 2s);
  expect_both_the_same();
}

TEST_P(ReturningHolder, HintsGoFirstUntilOneWouldNotFit) {
  start_with({"--hint-bytes", "500000"});
  leave_ballast_behind();
  put("/log", some_bytes(50, 900'000));
  come_back();
  EXPECT_EQ(sync_put("/small", "one"), "on nm1");
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 400ms, .latency_max = 400ms});
  EXPECT_EQ(sync_append("/log", "ab"), "on ss1_backup");
  EXPECT_EQ(sync_append("/small", " two"), "on ss1_backup");
  world_.net().set_link("nm", "ss1_backup", {});
  kill("ss1_backup");
  EXPECT_EQ(sync_append("/log", "c"), "on nm1") << "a hint of the change alone";
  come_back();
  lose_the_primary();
  EXPECT_EQ(read("carl", "/small"), "one two");
  EXPECT_TRUE(read("carl", "/log") == some_bytes(50, 900'000) + "abc");
}

TEST_P(ReturningHolder, ItHoldsWhatTurnsOutNotToFitTheHints) {
  start_with({"--hint-bytes", "500000"});
  put("/log", "");
  leave_ballast_behind();
  come_back();
  EXPECT_EQ(sync_append("/log", some_bytes(50, 900'000)), "on ss1_backup");
  expect_both_the_same();
}

TEST_P(ReturningHolder, ALongPastThatDoesNotFitTakesNoRoomOfTheHints) {
  start_with({"--hint-bytes", "10000000"});
  leave_ballast_behind();
  for (int n = 0; n < 250; ++n) put("/often", some_bytes(n, 60'000));
  come_back();
  uint64_t promised = 0;
  CommandRun& run = cluster_.client("sync-bob").begin("UNDO /often");
  ASSERT_TRUE(world_.run_until(
      [&] {
        promised += cluster_.catalogue()->all_hints().sync_hints;
        return run.ended();
      },
      1min));
  EXPECT_THAT(run.output(), HasSubstr("also on ss1_backup"));
  EXPECT_EQ(promised, 0u);
}

TEST_P(ReturningHolder, ATombstoneOfItsOwnDoesNotHoldAnUndeleteUp) {
  start_with({"--hints", "off"}, "500000");
  put("/f", "one");
  const FileId file = catalogue().find("/f")->id;
  perform("WAIT");
  kill("ss1");
  perform("DELETE /f");
  kill("ss1_backup");
  cluster_.start("ss1");
  world_.run_for(5s);
  leave_ballast_behind();
  for (int n = 40; n < 100; ++n) put(fmt::format("/ballast{}", n), some_bytes(n, 500'000));
  come_back();
  ASSERT_TRUE(world_.run_until([&] { return !catalogue().job(backup().id, file); }, 1min));
  EXPECT_EQ(write("sync-bob", "UNDELETE /f", ""), "on ss1_backup");
  EXPECT_GT(catalogue().lag(backup().id).jobs, 10u);
  expect_both_the_same();
}

TEST_P(ReturningHolder, WhatOnlyItHasIsRescuedFirst) {
  start_with({"--hints", "off"});
  put("/f", "one");
  perform("WAIT");
  kill("ss1_backup");
  put("/f", "only on ss1");
  kill("ss1");
  come_back();
  perform("PROMOTE ss1 --force");
  put("/f", "two");
  for (int n = 0; n < 40; ++n) put(fmt::format("/ballast{}", n), some_bytes(n, 500'000));
  world_.net().set_link("nm", "ss1", {.latency_min = 300ms, .latency_max = 300ms});
  cluster_.start("ss1");
  EXPECT_EQ(sync_put("/other", "one"), "on ss1");
  EXPECT_THAT(perform("LISTCHECKPOINTS /f"), HasSubstr("recovered-"));
  EXPECT_EQ(sync_append("/f", " three"), "on ss1");
  EXPECT_FALSE(cluster_.catalogue()->server("ss1")->in_sync);
  EXPECT_EQ(read("carl", "/f"), "two three");
}

TEST_P(ReturningHolder, AFullOneIsNotCountedOn) {
  start_two_machines();
  leave_ballast_behind();
  world_.host("ss1_backup").disk.leave_free(100'000);
  come_back();
  world_.run_for(20s);
  EXPECT_THAT(sync_put("/ballast0", some_bytes(50, 900'000)), HasSubstr("nothing was changed"));
  put("/ballast0", "it takes writes");
}

TEST_P(ReturningHolder, OneThatRefusesAWriteLeavesTheNextToTheHints) {
  start_with({"--hint-bytes", "4000000"});
  leave_ballast_behind();
  write("alice", "PUT - /log", some_bytes(50, 5'000'000));
  come_back();
  EXPECT_EQ(sync_append("/log", "more"), "on ss1_backup");
  SimDisk& disk = world_.host("ss1_backup").disk;
  disk.leave_free(1'000'000);
  disk.hide_quota();
  const Instant began = world_.now();
  EXPECT_EQ(sync_put("/new", some_bytes(51, 3'000'000)), "on nm1");
  EXPECT_LT(world_.now() - began, 1s);
  disk.set_quota(std::nullopt);
  expect_both_the_same();
}

TEST_P(ReturningHolder, AWriteThatItRefusedEndsOnceThereIsRoom) {
  start_two_machines();
  leave_ballast_behind();
  come_back();
  SimDisk& disk = world_.host("ss1_backup").disk;
  disk.leave_free(1'000'000);
  disk.hide_quota();
  CommandRun& run = cluster_.client("sync-bob").begin("PUT - /new");
  run.type(some_bytes(51, 3'000'000));
  run.end_input();
  ASSERT_FALSE(world_.run_until([&] { return run.ended(); }, 2s));
  disk.set_quota(std::nullopt);
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 20s));
  EXPECT_THAT(run.output(), HasSubstr("also on ss1_backup"));
}

TEST_P(ReturningHolder, ItHoldsAgainSoonAfterItsDiskWasFull) {
  start_two_machines();
  come_back_to_a_disk_that_is_full_for(1min);
  const Instant began = world_.now();
  EXPECT_EQ(sync_put("/new", "new"), "on ss1_backup");
  EXPECT_LT(world_.now() - began, 5s);
  EXPECT_TRUE(world_.run_until([&] { return backup().in_sync; }, 4min)) << "as long as the filling takes";
}

// A batch that goes at a limited rate ends long after its first refusal.
TEST_P(ReturningHolder, ItHoldsAgainIfItHasRoomBeforeASlowCopyEndsAsRefused) {
  start_two_machines();
  come_back_to_a_disk_that_is_full_for(55s);
  const auto has_refused = [&] {
    return std::ranges::count(cluster_.events(), "refused", &wire::Event::kind) > 0;
  };
  ASSERT_FALSE(has_refused());
  ASSERT_TRUE(world_.run_until(has_refused, 1min));
  const Instant began = world_.now();
  EXPECT_EQ(sync_put("/new", "new"), "on ss1_backup");
  EXPECT_LT(world_.now() - began, 5s);
}

TEST_P(ReturningHolder, AfterARestartItIsComparedBeforeALongCopyEnds) {
  world_.host("ss1", world_.host("nm").machine);
  start_with({}, "300000");
  kill("ss1_backup");
  write("alice", "PUT - /big", some_bytes(1, 20'000'000));
  come_back();
  world_.kill(*world_.find_process("ss1_backup"));
  const Instant began = world_.now();
  come_back();
  EXPECT_EQ(sync_put("/new", "new"), "on ss1_backup");
  EXPECT_LT(world_.now() - began, 15s);
  expect_both_the_same();
}

// By the length of its log an old copy of its folder is known.
TEST_P(ReturningHolder, TheNameNodeNotesHowFarItsLogHoldsTheWrite) {
  start_two_machines();
  leave_ballast_behind();
  come_back();
  const Lsn before = cluster_.server("ss1_backup")->state()->store->durable_lsn();
  EXPECT_EQ(sync_put("/new", "new"), "on ss1_backup");
  EXPECT_GT(backup().confirmed_lsn, before);
}

INSTANTIATE_TEST_SUITE_P(Paths, ReturningHolder, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
