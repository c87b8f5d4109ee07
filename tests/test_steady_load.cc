// A cluster is never quite idle. What goes on all the time keeps nothing else from ending.
#include <fmt/format.h>

#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

class SteadyLoad : public OnePair {
 protected:
  void start_without_backup() {
    start({}, {"--hint-interval", "1s", "--hint-bytes", "4000000"});
    world_.kill(*world_.find_process("ss1_backup"));
    world_.run_for(5s);
  }
  void overwrite(int times) {
    for (int n = 0; n < times; ++n) {
      put("/latest", some_bytes(n, 50'000));
      world_.run_for(300ms);
    }
  }
  void leave_backup_alone() {
    world_.kill(*world_.find_process("ss1"));
    cluster_.start("ss1_backup");
    world_.run_for(10s);
  }
};

Task<void> make_folders(SimClient* client, Duration every) {
  for (int n = 0;; ++n) {
    wire::CreateFolderRequest request;
    request.set_path(fmt::format("/d{}", n));
    (void)co_await client->session().change(wire::CREATE_FOLDER, request);
    co_await sleep_for(client->env(), every);
  }
}

TEST_F(SteadyLoad, AFarHalfTakesOverWhileFoldersAreMade) {
  start();
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 20ms, .latency_max = 20ms});
  SimClient& bob = cluster_.client("bob");
  TaskGroup making(bob.env().executor);
  making.spawn(make_folders(&bob, 10ms));
  world_.run_for(1s);
  const Instant began = world_.now();
  perform("PROMOTE ss1");
  EXPECT_LT(world_.now() - began, 1s);
  making.cancel();
}

Task<void> append_lines(SimClient* client, size_t* acknowledged) {
  for (;; ++*acknowledged) {
    const auto done = co_await client->session().append("/log", "x");
    EXPECT_TRUE(done) << done.error().message;
  }
}

TEST_F(SteadyLoad, AFarHalfTakesOverWithEveryLineOfALog) {
  start();
  put("/log", "");
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 100ms, .latency_max = 100ms});
  world_.net().set_link("nm", "ss1", {.latency_min = 10ms, .latency_max = 10ms});
  size_t acknowledged = 0;
  SimClient& bob = cluster_.client("bob");
  TaskGroup appending(bob.env().executor);
  appending.spawn(append_lines(&bob, &acknowledged));
  // At other moments of a batch each time: the last lines are to be announced while their job is under way.
  for (int n = 0; n < 4; ++n) {
    world_.run_for(1s + n * 70ms);
    perform("PROMOTE ss1");
    perform("HANDBACK ss1");
  }
  world_.run_for(1s);
  appending.cancel();
  EXPECT_GE(read("carl", "/log").size(), acknowledged);
}

TEST_F(SteadyLoad, AFileThatIsOverwrittenAllTheTimeLeavesHintsToOthers) {
  start_without_backup();
  overwrite(100);
  put("/document", some_bytes(0, 500'000));
  world_.run_for(3s);
  leave_backup_alone();
  perform("PROMOTE ss1 --force");
  EXPECT_TRUE(read("bob", "/document") == some_bytes(0, 500'000));
}

TEST_F(SteadyLoad, OnceItRestsItGetsThoseThatFit) {
  start_without_backup();
  overwrite(72);
  world_.run_for(3s);
  leave_backup_alone();
  EXPECT_TRUE(read("bob", "/latest") == some_bytes(71, 50'000));
  put("/latest", "the other half acts by itself");
}

TEST_F(SteadyLoad, ABigLogGoesOnGettingHints) {
  start_without_backup();
  put("/log", "");
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < 4; ++n) alice.await(alice.session().append("/log", some_bytes(n, 800'000)), 60s);
  for (int n = 0; n < 50; ++n) {
    alice.await(alice.session().append("/log", "line"), 60s);
    world_.run_for(300ms);
  }
  leave_backup_alone();
  perform("PROMOTE ss1 --force");
  SimClient& bob = cluster_.client("bob");
  EXPECT_GT(
      bob.await(bob.session().read("/log", {.offset = 3'200'000, .length = 1000}), 60s)->value().bytes.size(),
      40 * 4u);
}

}  // namespace
}  // namespace understudy::sim
