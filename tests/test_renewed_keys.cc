// Storage servers of a simulated cluster take new keys, while connections and locations from before last.
#include <gmock/gmock.h>

#include "nm/name_node.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

struct SideHeartbeats : RequestObserver {
  std::string describe(uint16_t, BytesView) override { return {}; }
  void answered(const Peer&, const HeardRequest& request, const Result<Reply>& result) override {
    if (request.type == wire::SIDE_HEARTBEAT) ++(result ? taken : refused);
  }
  int taken = 0, refused = 0;
};

class RenewedKeys : protected SideHeartbeats, public OnePair {
 protected:
  RenewedKeys() {
    cluster_.use_certificates();
    start({}, options_);
    put("/f", "One two.");
  }
  void await_renewals(int count) {
    auto key = [this] { return world_.host("ss1").disk.peek("/data/server.pem"); };
    for (int i = 0; i < count; ++i) {
      const auto before = key();
      ASSERT_TRUE(world_.run_until([&] { return key() != before; }, 60s));
    }
    world_.run_for(100ms);
  }
  // The client knows an older key than the one that it meets when it dials again.
  void renew_and_reset() {
    await_renewals(1);
    for (const char* half : {"ss1", "ss1_backup"}) world_.net().cut("alice", half);
  }
  void expect_done_within(CommandRun* run, Duration time) {
    run->end_input();
    ASSERT_TRUE(world_.run_until([run] { return run->ended(); }, time)) << run->output().substr(0, 200);
    EXPECT_EQ(run->status(), 0) << run->output().substr(0, 200);
  }

  std::vector<std::string> options_{"--certificate-lifetime", "10s"};
};

// A leader that is passing the lead on refuses announcements.
TEST_F(RenewedKeys, AServerRegistersAgainOverItsOldConnection) {
  for (const char* name : {"nm2", "nm3"}) {
    cluster_.start(name, options_);
    world_.run_for(5s);
  }
  world_.net().set_link("nm", "nm2", {.latency_min = 100ms, .latency_max = 100ms});
  await_renewals(2);
  perform("APPEND /f more");
  cluster_.client("admin").begin("NAMENODES --lead nm2");
  for (int i = 0; i < 50; ++i) {
    perform("APPEND /f more");
    world_.run_for(20ms);
  }
  world_.run_for(5s);
  EXPECT_EQ(cluster_.leader(), "nm2");
  EXPECT_NE(cluster_.server("ss1"), nullptr);
}

TEST_F(RenewedKeys, ASideHeartbeatCounts) {
  cluster_.name_nodes().at("nm")->set_observer(this);
  world_.net().cut("nm", "ss1");
  world_.run_for(1s);
  await_renewals(2);
  taken = 0;
  world_.net().back_off("nm", "ss1", 1500ms);
  world_.run_for(3s);
  EXPECT_GT(taken, 0);
  EXPECT_EQ(refused, 0);
}

TEST_F(RenewedKeys, AnUploadGoesOn) {
  CommandRun& run = cluster_.client("alice").begin("PUT - /big");
  run.type(some_bytes(1, 12 << 20));
  world_.run_for(500ms);
  renew_and_reset();
  run.type(some_bytes(2, 12 << 20));
  expect_done_within(&run, 3s);
}

TEST_F(RenewedKeys, ADownloadGoesOn) {
  CommandRun& filling = cluster_.client("alice").begin("PUT - /big");
  filling.type(some_bytes(1, 12 << 20));
  expect_done_within(&filling, 3s);
  for (const char* half : {"ss1", "ss1_backup"})
    world_.net().set_link("alice", half, {.bytes_per_second = 500'000});
  CommandRun& run = cluster_.client("alice").begin("READ /big");
  renew_and_reset();
  ASSERT_FALSE(run.ended());
  for (const char* half : {"ss1", "ss1_backup"}) world_.net().clear_link("alice", half);
  expect_done_within(&run, 5s);
}

TEST_F(RenewedKeys, AnOpenSentenceIsCommitted) {
  CommandRun& run = cluster_.client("alice").begin("WRITE /f 0");
  run.type("1 more\n");
  renew_and_reset();
  run.type("ETIRW\n");
  expect_done_within(&run, 5s);
  EXPECT_THAT(read("alice", "/f"), testing::HasSubstr("more"));
}

}  // namespace
}  // namespace understudy::sim
