// Changes that reach the name node while another one is on its way into the log, as from a script for several
// machines. Each is judged with the effects of those before it.
#include "common/wire/trees.pb.h"
#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class ChangesAtOnce : public OnePair {
 protected:
  void kill(const std::string& name) {
    world_.kill(*world_.find_process(name));
    world_.run_for(5s);
  }
  void join(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      cluster_.start(name);
      world_.run_for(5s);
    }
  }
  int64_t carried_out(const std::vector<std::string>& lines) {
    std::vector<CommandRun*> runs;
    runs.reserve(lines.size());
    for (const std::string& line : lines) runs.push_back(&cluster_.client("alice").begin(line));
    EXPECT_TRUE(world_.run_until([&] { return std::ranges::all_of(runs, &CommandRun::ended); }, 2min));
    return std::ranges::count(runs, 0, &CommandRun::status);
  }
  void slow_log() { world_.host("nm").disk.set_latency({1ms, 1ms}, {100ms, 100ms}, {0ms, 0ms}); }
  // Somebody else's command, which the catalogue does not show yet.
  void just_before(const std::string& line) {
    slow_log();
    CommandRun& login = cluster_.client("carol").begin("VIEW");
    ASSERT_TRUE(world_.run_until([&] { return login.ended(); }, 10s));
    cluster_.client("carol").begin(line);
    world_.run_for(10ms);
  }
  void start_with_tree() {
    start();
    ASSERT_TRUE(cluster_.add_users({"bob"}));
    perform("CREATEFOLDER /d");
    put("/d/f", "hers");
    world_.run_for(1s);
  }
  bool is_bobs(const std::string& path) {
    return perform("INFO --json " + path).contains(R"("owner":"bob")");
  }
};

TEST_F(ChangesAtOnce, OnlyOneHalfIsReplaced) {
  start();
  put("/f", "kept");
  perform("WAIT");
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(1min);
  EXPECT_EQ(carried_out({"REPLACE ss1", "REPLACE ss1_backup"}), 1);
}

TEST_F(ChangesAtOnce, RemovalsLeaveAMajority) {
  start();
  join({"nm2", "nm3", "nm4", "nm5"});
  perform("CREATE /before");
  kill("nm5");
  EXPECT_EQ(carried_out({"NAMENODES --remove nm2", "NAMENODES --remove nm3", "NAMENODES --remove nm4"}), 2);
  perform("CREATE /after");
}

TEST_F(ChangesAtOnce, AServerIsEitherReplacedOrRegistered) {
  cluster_.use_certificates();
  start();
  put("/f", "kept");
  slow_log();
  for (Duration later = 0ms; later < 600ms; later += 20ms) {
    SCOPED_TRACE(later / 1ms);
    if (cluster_.server("ss1_backup") != nullptr) kill("ss1_backup");
    perform("REPLACE ss1_backup");
    world_.host("ss1_backup").disk.replace();
    cluster_.start("ss1_backup");
    world_.run_for(later);
    const bool replaced = carried_out({"REPLACE ss1_backup"}) == 1;
    world_.run_for(5s);
    if (cluster_.server("ss1_backup") == nullptr) {
      EXPECT_TRUE(replaced);
      continue;
    }
    ASSERT_TRUE(cluster_.catalogue()->server("ss1_backup")->in_sync);
    perform("PROMOTE ss1");
    perform("APPEND /f more");
    perform("HANDBACK ss1");
  }
}

TEST_F(ChangesAtOnce, ANameThatHasOnlyAKeyGetsATokenForAnother) {
  cluster_.use_certificates();
  start();
  cluster_.start("third", {"--backup-of", "ss1"});
  world_.run_for(10s);
  ASSERT_EQ(cluster_.catalogue()->server("third"), nullptr);
  perform("JOINTOKEN --for third");
  EXPECT_EQ(carried_out({"JOINTOKEN --for fourth"}), 0);
}

TEST_F(ChangesAtOnce, AnUnfinishedJoinHoldsUpARetirementOnlyIfNoLevelIsKnownAndStatusTellsThat) {
  start();
  join({"ss2", "ss2_backup"});
  perform("BALANCE pause");
  for (const char* path : {"/a", "/b", "/c", "/d"}) put(path, "moves");
  perform("RETIRE ss2");
  world_.host("nm2").disk.set_latency({1ms, 1ms}, {1s, 1s}, {0ms, 0ms});
  cluster_.start("nm2");
  for (int n = 0; n < 300 && !perform("NAMENODES").contains("nm2"); ++n) world_.run_for(100ms);
  kill("nm2");
  std::string status = perform("STATUS");
  EXPECT_FALSE(status.contains("waits for a name node")) << status;

  ASSERT_TRUE(cluster_.stop("nm"));
  world_.run_for(5s);
  world_.host("nm").disk.put("/data/levels", "");
  cluster_.start("nm");
  world_.run_for(5s);
  status = perform("STATUS");
  EXPECT_TRUE(status.contains("waits for a name node")) << status;
}

TEST_F(ChangesAtOnce, NoHalfIsReplacedWhileTheOtherComesEmpty) {
  start_with_tree();
  perform("PROMOTE ss1");
  ASSERT_TRUE(cluster_.stop("ss1_backup"));
  world_.run_for(5s);
  kill("ss1");
  world_.host("ss1_backup").disk.replace();
  world_.host("nm").disk.set_latency({1ms, 1ms}, {500ms, 500ms}, {0ms, 0ms});
  cluster_.start("ss1_backup");
  world_.run_for(300ms);
  EXPECT_EQ(carried_out({"REPLACE ss1"}), 0);
}

TEST_F(ChangesAtOnce, WhatLeavesATreeIsNotGivenWithIt) {
  start_with_tree();
  just_before("MOVE /d/f /private");
  perform("GIVE -r /d bob");
  EXPECT_EQ(read("bob", "/private"), "DENIED");
}

TEST_F(ChangesAtOnce, ATreeThatIsRenamedIsGivenWhole) {
  start_with_tree();
  just_before("MOVE /d /e");
  perform("GIVE -r /d bob");
  EXPECT_TRUE(is_bobs("/e") && is_bobs("/e/f"));
}

TEST_F(ChangesAtOnce, OrNotAtAll) {
  start_with_tree();
  just_before("MOVE /d /e");
  EXPECT_EQ(carried_out({"GIVE -r /e bob"}), 0);
  EXPECT_FALSE(is_bobs("/e"));
}

TEST_F(ChangesAtOnce, AFolderThatIsRemovedAsItComesCanBeBroughtBack) {
  start_with_tree();
  just_before("MOVE /d /e");
  perform("DELETEFOLDER -r /e");
  perform("UNDELETE /e");
  EXPECT_EQ(read("alice", "/e/f"), "hers");
}

TEST_F(ChangesAtOnce, ATreesDeletionTakesNoFileThatComesInItsPlace) {
  start_with_tree();
  perform("CREATEFOLDER /other");
  put("/other/f", "stays");
  SimClient& alice = cluster_.client("alice");
  wire::ChangeNamesRequest request;
  request.mutable_tree()->set_path("/d");
  request.mutable_tree()->set_id(alice.await(alice.session().look_up("/d", true), 10s).value()->file_id());
  request.add_changes()->mutable_remove()->set_path("/d/f");
  just_before("MOVE /d /old");
  cluster_.client("carol").begin("MOVE /other /d");
  world_.run_for(10ms);
  ASSERT_TRUE(alice
                  .await(alice.session().ask<wire::ChangeNamesReply>(
                             static_cast<wire::MessageType>(wire::CHANGE_NAMES), request.SerializeAsString()),
                         10s)
                  .value());
  EXPECT_EQ(read("carol", "/d/f"), "stays");
}

TEST_F(ChangesAtOnce, ServersThatRegisterTogetherEndNoSession) {
  const std::vector<std::string> lives{"--key-life", "10m", "--session-life", "10m"};
  start({}, lives);
  world_.run_for(9min);
  perform("WHOAMI");
  client::SessionOptions options = cluster_.client("alice").session().options();
  options.password.clear();
  kill("nm");
  world_.run_for(1min);
  slow_log();
  cluster_.start("nm", lives);
  world_.run_for(10s);
  SimClient by_token(world_, "by-token", options);
  CommandRun& run = by_token.begin("VIEW");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 1min));
  EXPECT_EQ(run.status(), 0) << run.output();
  world_.kill(by_token.process());
}

}  // namespace
}  // namespace understudy::sim
