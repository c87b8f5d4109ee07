// What clients ask of names, on a whole cluster of the simulator, with requests that are repeated, late, or beside each
// other: each takes effect once, and its repeat gets its answer.
#include <gtest/gtest.h>

#include "nm/catalogue/catalogue.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLimit = 60s;

class NamespaceCallsTest : public ::testing::Test {
 protected:
  using Answer = std::shared_ptr<std::optional<Result<wire::ChangeReply>>>;

  void start(std::vector<std::string> servers) {
    cluster_.start("nm");
    for (const std::string& server : servers) cluster_.start(server);
    ASSERT_TRUE(world_.run_until([&] { return in_sync() == servers.size(); }, kLimit));
    cluster_.client("ann");
    cluster_.client("ben");
  }
  size_t in_sync() {
    size_t count = 0;
    if (const Catalogue* catalogue = cluster_.catalogue()) {
      for (const auto& [id, server] : catalogue->servers()) count += server.in_sync;
    }
    return count;
  }

  static Task<void> send(SimClient* client, uint16_t type, Bytes request, Answer answer) {
    answer->emplace(co_await client->session().ask<wire::ChangeReply>(static_cast<wire::MessageType>(type), std::move(request)));
  }
  template <class Request>
  Answer begin(const std::string& user, uint16_t type, uint64_t sequence, const std::string& path, Request request) {
    request.set_path(path);
    request.mutable_request()->set_client(77);
    request.mutable_request()->set_sequence(sequence);
    auto answer = std::make_shared<std::optional<Result<wire::ChangeReply>>>();
    SimClient& client = cluster_.client(user);
    client.spawn(send(&client, type, request.SerializeAsString(), answer));
    return answer;
  }
  Answer begin_delete(uint64_t sequence, const std::string& path, const std::string& user = "ann") {
    return begin(user, wire::REMOVE, sequence, path, wire::RemoveRequest());
  }
  Answer begin_undelete(uint64_t sequence, const std::string& path, const std::string& user = "ann") {
    return begin(user, wire::UNDELETE, sequence, path, wire::UndeleteRequest());
  }
  std::string end(const Answer& answer) {
    if (!world_.run_until([&] { return answer->has_value(); }, kLimit)) return "no answer";
    return **answer ? "done" : (*answer)->error().to_string();
  }
  // A shell's command, whole.
  CommandRun& begin_command(const std::string& line, const std::string& text, const std::string& user = "ben") {
    CommandRun& command = cluster_.client(user).begin(line);
    command.type(text);
    command.end_input();
    return command;
  }
  std::string run(const std::string& line, const std::string& text = "", const std::string& user = "ben") {
    CommandRun& command = begin_command(line, text, user);
    world_.run_until([&] { return command.ended(); }, kLimit);
    return command.output();
  }
  void put(const std::string& path, const std::string& text) {
    ASSERT_EQ(run("PUT - " + path, text).substr(0, 3), "put");
    world_.run_for(1s);  // Known on both halves.
  }
  std::string read(const std::string& path) { return run("READ " + path, "", "ann"); }
  void slow(const std::string& server, Duration latency) {
    world_.net().set_link("nm", server, {.latency_min = latency, .latency_max = latency});
  }
  Result<Node> node(const std::string& path) { return const_cast<Catalogue*>(cluster_.catalogue())->find(path); }
  NodeState state(const std::string& path) {
    auto found = node(path);
    return found ? found->state : NodeState::kDeleted;
  }
  // The path of a file at another pair than that one. What is in one folder is at one pair.
  std::string put_elsewhere(const std::string& pair, const std::string& text) {
    std::string path;
    for (int i = 0; i < 20 && (path.empty() || pair_of(path) == pair); ++i) {
      const std::string folder = "/d" + std::to_string(i);
      run("CREATEFOLDER " + folder);
      path = folder + "/b";
      put(path, text);
    }
    return path;
  }
  std::string pair_of(const std::string& path) { return cluster_.catalogue()->pair(node(path)->pair)->name; }

  SimWorld world_{5};
  Cluster cluster_{world_};
};

TEST_F(NamespaceCallsTest, ARepeatedDeleteLetsAnUndeleteBe) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  slow("ss1", 300ms);
  Answer back = begin_undelete(2, "/a");
  ASSERT_TRUE(world_.run_until([&] { return state("/a") == NodeState::kUndeleting; }, kLimit));
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  EXPECT_EQ(end(back), "done");
  world_.run_for(2s);
  EXPECT_EQ(read("/a"), "text");
}

TEST_F(NamespaceCallsTest, ARepeatedUndeleteGetsItsFirstAnswer) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  EXPECT_EQ(end(begin_undelete(2, "/a")), "done");
  EXPECT_EQ(end(begin_undelete(2, "/a")), "done");
  EXPECT_EQ(end(begin_delete(3, "/a")), "done");
  EXPECT_EQ(end(begin_undelete(2, "/a")), "done");
  EXPECT_EQ(state("/a"), NodeState::kDeleted);
  // Beside another one, which is to bring it back by itself.
  slow("ss1", 300ms);
  Answer back = begin_undelete(4, "/a");
  ASSERT_TRUE(world_.run_until([&] { return state("/a") == NodeState::kUndeleting; }, kLimit));
  EXPECT_EQ(end(begin_undelete(2, "/a")), "done");
  EXPECT_EQ(state("/a"), NodeState::kUndeleting) << "a repeat ended what another request had begun";
  EXPECT_EQ(end(back), "done");
  EXPECT_EQ(read("/a"), "text");
}

// Housekeeping ends what was begun; for one pair that may take long.
TEST_F(NamespaceCallsTest, WhatCameBackIsNotTakenForWhatWasDeletedBefore) {
  start({"ss1", "ss1_backup", "ss2", "ss2_backup"});
  put("/a", "text");
  const std::string b = put_elsewhere(pair_of("/a"), "other");
  const std::string here = pair_of("/a"), there = pair_of(b);
  ASSERT_NE(here, there);
  slow(here, 400ms);
  slow(there, 2s);
  Answer gone = begin_delete(1, "/a");
  Answer other = begin_delete(2, b);
  EXPECT_EQ(end(gone), "done");
  EXPECT_EQ(end(begin_undelete(3, "/a")), "done");
  EXPECT_EQ(read("/a"), "text");
  EXPECT_EQ(end(other), "done");
  world_.run_for(10s);
  EXPECT_EQ(read("/a"), "text");
}

// That others tried in vain too, and that the file has changed since, does not mean that it was deleted and came back.
TEST_F(NamespaceCallsTest, ARepeatOfARefusedDeleteDeletes) {
  start({"ss1", "ss1_backup"});
  put("/a", "One. Two.");
  CommandRun& writing = cluster_.client("ben").begin("WRITE /a 0");
  writing.type("0 Hello\n");
  world_.run_for(1s);
  EXPECT_EQ(end(begin_delete(1, "/a")).substr(0, 6), "LOCKED");
  EXPECT_EQ(end(begin_delete(2, "/a")).substr(0, 6), "LOCKED");
  writing.type("ETIRW\n");
  writing.end_input();
  ASSERT_TRUE(world_.run_until([&] { return writing.ended(); }, kLimit));
  world_.run_for(1s);
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  EXPECT_EQ(state("/a"), NodeState::kDeleted);
}

TEST_F(NamespaceCallsTest, ARefusedDeleteIsNotDoneLater) {
  start({"ss1", "ss1_backup", "ss2", "ss2_backup"});
  put("/a", "text");
  const std::string b = put_elsewhere(pair_of("/a"), "One. Two.");
  const std::string here = pair_of(b), there = pair_of("/a");
  ASSERT_NE(here, there);
  CommandRun& writing = cluster_.client("ben").begin("WRITE " + b + " 0");
  world_.run_for(1s);
  slow(here, 400ms);
  slow(there, 2s);
  Answer other = begin_delete(1, "/a");
  EXPECT_EQ(end(begin_delete(2, b)).substr(0, 6), "LOCKED");
  writing.type("ETIRW\n");
  writing.end_input();
  world_.run_until([&] { return writing.ended(); }, kLimit);
  EXPECT_EQ(end(other), "done");
  world_.run_for(10s);
  EXPECT_EQ(read(b), "One. Two.");
}

TEST_F(NamespaceCallsTest, APutBesideADeleteIsNotRefused) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  slow("ss1", 300ms);
  Answer gone = begin_delete(1, "/a");
  ASSERT_TRUE(world_.run_until([&] { return state("/a") == NodeState::kDeleting; }, kLimit));
  world_.run_for(350ms);  // Deleted at the primary, whose answer is on its way.
  EXPECT_EQ(run("PUT - /a", "new").substr(0, 3), "put");
  EXPECT_EQ(end(gone), "done");
  EXPECT_EQ(read("/a"), "new");
}

TEST_F(NamespaceCallsTest, APutWhoseFileWasDeletedOnTheWayMakesItAnew) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  cluster_.client("cat");  // Who never heard of it.
  world_.net().set_link("cat", "ss1", {.latency_min = 300ms, .latency_max = 300ms});
  CommandRun& putting = begin_command("PUT - /a", "new", "cat");
  world_.run_for(100ms);
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  world_.run_until([&] { return putting.ended(); }, kLimit);
  EXPECT_EQ(putting.output().substr(0, 3), "put") << putting.output();
  EXPECT_EQ(read("/a"), "new");
}

TEST_F(NamespaceCallsTest, ARepeatDoesNotGoToAnotherFileOfThatName) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  world_.net().set_link("ben", "ss1", {.latency_min = 300ms, .latency_max = 300ms});
  CommandRun& appending = begin_command("APPEND /a +more", "");
  ASSERT_TRUE(world_.run_until([&] { return node("/a")->announced.counter == 2; }, kLimit));
  world_.net().cut("ben", "ss1");  // Its answer is lost.
  EXPECT_EQ(run("MOVE /a /old", "", "ann").substr(0, 5), "moved");
  EXPECT_EQ(run("PUT - /a", "other", "ann").substr(0, 3), "put");
  world_.run_until([&] { return appending.ended(); }, kLimit);
  EXPECT_EQ(appending.output().substr(0, 35), "error: UNAVAILABLE: outcome unknown") << appending.output();
  EXPECT_EQ(read("/a"), "other");
  EXPECT_EQ(read("/old"), "text+more");
}

TEST_F(NamespaceCallsTest, ANameLivesAsLongAsItsContentIsOnTheWay) {
  start({"ss1", "ss1_backup"});
  SimClient& client = cluster_.client("ann");
  auto locate = [&](wire::LocateRequest::Create create) {
    wire::LocateRequest request;
    request.set_path("/a");
    request.set_create(create);
    request.set_right(wire::RIGHT_WRITE);
    request.mutable_request()->set_client(77);
    request.mutable_request()->set_sequence(1);
    auto answer = client.await(client.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString()), kLimit);
    return answer && *answer;
  };
  ASSERT_TRUE(locate(wire::LocateRequest::IF_MISSING));
  // As an upload does, only less often.
  for (int i = 0; i < 15; ++i) {
    world_.run_for(5min);
    run("CREATEFOLDER /" + std::to_string(i));  // The name node's time goes on with what it does.
    world_.run_for(1s);
    ASSERT_TRUE(locate(wire::LocateRequest::LOOK_UP)) << "after " << 5 * (i + 1) << " minutes";
  }
  world_.run_for(11min);
  run("CREATEFOLDER /late");
  world_.run_for(1s);
  EXPECT_EQ(state("/a"), NodeState::kDeleted) << "nobody wants it any more";
}

TEST_F(NamespaceCallsTest, ARepeatIsAnsweredWhateverHasItsNameSince) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  run("CREATEFOLDER /a");
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  EXPECT_EQ(end(begin_delete(2, "/a")), "IS_FOLDER: /a: is a folder; DELETEFOLDER removes it");
  EXPECT_EQ(state("/a"), NodeState::kLive);
}

// The half that acts since never heard that the file came back: what it has is a tombstone older than the newest version.
TEST_F(NamespaceCallsTest, ADeleteCountsBehindAFailover) {
  start({"ss1", "ss1_backup"});
  put("/a", "text");
  EXPECT_EQ(end(begin_delete(1, "/a")), "done");
  world_.run_for(2s);
  slow("ss1", 50ms);  // Dead before anybody fetches what came back.
  EXPECT_EQ(end(begin_undelete(2, "/a")), "done");
  ASSERT_TRUE(world_.run_until([&] { return node("/a")->announced.counter == 3; }, kLimit));
  world_.kill(*world_.find_process("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->pair("ss1")->acting == cluster_.catalogue()->server("ss1_backup")->id; }, kLimit));
  EXPECT_EQ(end(begin_delete(3, "/a")), "done");
  EXPECT_EQ(state("/a"), NodeState::kDeleted);
  cluster_.start("ss1");
  ASSERT_TRUE(world_.run_until([&] { return in_sync() == 2; }, kLimit));
  world_.run_for(5s);
  EXPECT_EQ(read("/a"), "error: NOT_FOUND: /a: no such file or folder\n");
}

// ^C in the first PUT of a file leaves its name, which nobody sees.
TEST_F(NamespaceCallsTest, ANameThatNobodyWillWriteKeepsNoFolder) {
  start({"ss1", "ss1_backup"});
  run("CREATEFOLDER /d");
  SimClient& ann = cluster_.client("ann");
  wire::LocateRequest request;
  request.set_path("/d/a");
  request.set_create(wire::LocateRequest::IF_MISSING);
  request.mutable_request()->set_client(77);
  request.mutable_request()->set_sequence(1);
  auto located = ann.await(ann.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString()), kLimit);
  ASSERT_TRUE(located && *located);
  EXPECT_EQ(run("DELETEFOLDER /d"), "error: NOT_EMPTY: /d: is not empty; -r removes what is in it too\n") << "she may yet write it";
  world_.kill(ann.process());
  world_.run_for(1s);
  EXPECT_EQ(run("DELETEFOLDER /d"), "deleted folder /d\n");
  EXPECT_EQ(state("/d/a"), NodeState::kDeleted);
}

TEST_F(NamespaceCallsTest, ManyNamesWithoutContentsGoTogetherWithTheirFolder) {
  start({"ss1", "ss1_backup"});
  run("CREATEFOLDER /d");
  SimClient& ann = cluster_.client("ann");
  wire::LocateRequest request;
  request.set_create(wire::LocateRequest::IF_MISSING);
  request.mutable_request()->set_client(77);
  for (int n = 1; n <= 200; ++n) {
    request.set_path("/d/" + std::to_string(n));
    request.mutable_request()->set_sequence(n);
    ASSERT_TRUE(*ann.await(ann.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString()), kLimit));
  }
  world_.kill(ann.process());
  world_.run_for(1s);
  world_.net().set_link("nm", "ss1", {.latency_min = 20ms, .latency_max = 20ms});
  const Instant began = world_.now();
  EXPECT_EQ(run("DELETEFOLDER /d"), "deleted folder /d\n");
  EXPECT_LT(world_.now() - began, 2s);
}

TEST_F(NamespaceCallsTest, ALongListingAsksAStorageServerOnce) {
  std::map<uint16_t, int> answers;
  cluster_.watch_answers([&](const std::string&, uint16_t type, const Reply&) { ++answers[type]; });
  start({"ss1", "ss1_backup"});
  for (int i = 0; i < 20; ++i) put("/" + std::to_string(i), "two words.");
  answers.clear();
  const std::string listed = run("VIEW -a -l");
  EXPECT_EQ(std::ranges::count(listed, '\n'), 21) << listed;
  EXPECT_NE(listed.find("        2          10"), std::string::npos) << listed;
  EXPECT_EQ(answers[wire::STAT], 0);
  EXPECT_EQ(answers[wire::STAT_FILES], 1);
}

TEST_F(NamespaceCallsTest, NoPathGetsTooLongByAMove) {
  start({"ss1", "ss1_backup"});
  std::string deep = "/deep";
  while (deep.size() + 101 <= 8192) deep += "/" + std::string(100, 'x');
  EXPECT_EQ(run("CREATEFOLDER -p " + deep).substr(0, 14), "created folder");
  run("CREATEFOLDER -p /" + std::string(60, 'y'));
  EXPECT_EQ(run("MOVE /deep /" + std::string(60, 'y')).substr(0, 14), "error: INVALID");
  EXPECT_EQ(run("MOVE /deep /d").substr(0, 5), "moved");
  EXPECT_EQ(run("DELETEFOLDER -r /d"), "deleted folder /d\n");
}

}  // namespace
}  // namespace understudy::sim
