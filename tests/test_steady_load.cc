// A cluster is never quite idle. What goes on all the time keeps nothing else from ending.
#include <fmt/format.h>

#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using SteadyLoad = OnePair;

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

TEST_F(SteadyLoad, AFileThatIsOverwrittenAllTheTimeLeavesHintsToOthers) {
  start({}, {"--hint-interval", "1s", "--hint-bytes", "4000000"});
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  for (int n = 0; n < 100; ++n) {
    put("/latest", some_bytes(n, 50'000));
    world_.run_for(300ms);
  }
  put("/document", some_bytes(0, 500'000));
  world_.run_for(3s);
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  perform("PROMOTE ss1 --force");
  EXPECT_TRUE(read("bob", "/document") == some_bytes(0, 500'000));
}

}  // namespace
}  // namespace understudy::sim
