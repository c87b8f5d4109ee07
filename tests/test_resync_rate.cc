// What a half that was away lacks comes no faster than --resync-rate says, whichever way it takes,
// and nobody else waits for it.
#include <gmock/gmock.h>

#include "nm/name_node.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kFiles = 20;
constexpr uint64_t kFileBytes = 400'000;

class ResyncRate : public testing::TestWithParam<std::string> {
 protected:
  bool in_sync(bool wanted) {
    auto status = cluster_.status();
    if (!status || status->pairs_size() != 1) return false;
    bool all = true;
    for (const auto& member : status->pairs(0).members()) all = all && member.in_sync();
    return status->pairs(0).members_size() == 2 && all == wanted;
  }
  bool until_in_sync(bool wanted, Duration limit) {
    for (const Instant end = world_.now() + limit; world_.now() < end; world_.run_for(100ms)) {
      if (in_sync(wanted)) return true;
    }
    return false;
  }
  bool put(uint64_t n, uint64_t bytes) {
    auto put = cluster_.client("alice").await(
        cluster_.client("alice").session().put("/f" + std::to_string(n), Bytes(bytes, static_cast<char>('a' + n)), {}), 10s);
    return put && *put;
  }
  // When such an event of ss1_backup came last.
  std::chrono::microseconds at(const std::string& kind) {
    std::chrono::microseconds last{};
    for (const auto& event : cluster_.events()) {
      if (event.kind() == kind && event.server() == "ss1_backup") last = std::chrono::microseconds(event.time_us());
    }
    return last;
  }
  // From its return until it has everything, with a write of somebody else's meanwhile.
  std::chrono::microseconds resync(std::string rate, bool hints = false, uint64_t files = kFiles) {
    cluster_.start("nm", {"--hints", hints ? "on" : "off", "--replication-path", GetParam(), "--resync-rate", rate});
    cluster_.start("ss1");
    SimProcess& backup = cluster_.start("ss1_backup");
    EXPECT_TRUE(until_in_sync(true, 30s));
    world_.kill(backup);
    EXPECT_TRUE(until_in_sync(false, 30s));
    for (uint64_t n = 0; n < files; ++n) EXPECT_TRUE(put(n, kFiles * kFileBytes / files));
    if (hints) world_.run_for(40s);  // --hint-interval
    cluster_.start("ss1_backup");
    world_.run_for(500ms);
    const Instant began = world_.now();
    EXPECT_TRUE(put(files, 10));
    EXPECT_LT(world_.now() - began, 500ms);
    EXPECT_TRUE(until_in_sync(true, 60s));
    return at("in-sync") - at("registered");
  }

  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_P(ResyncRate, IsKept) {
  const auto took = resync("1000000");
  // The last file may be on its way when the others' time is over.
  EXPECT_GE(took, 7500ms);
  EXPECT_LE(took, 12s);
}

TEST_P(ResyncRate, IsKeptByHintsInChunks) { EXPECT_NEAR(resync("1000000", /*hints=*/true) / 1ms, 9000, 2000); }

TEST_P(ResyncRate, IsKeptByHintsOfSmallFiles) { EXPECT_NEAR(resync("1000000", /*hints=*/true, 400) / 1ms, 8000, 3000); }

TEST_P(ResyncRate, WithoutOneItIsAsFastAsItCan) { EXPECT_LT(resync("0"), 3s); }

INSTANTIATE_TEST_SUITE_P(Paths, ResyncRate, testing::Values("relay", "direct"), [](const auto& info) { return info.param; });

// Its 20 MB take 40 s.
class SlowCopy : public OnePair {
 protected:
  void begin(std::vector<std::string> options) {
    options.insert(options.end(), {"--resync-rate", "500000"});
    start({}, options);
    kill("ss1_backup");
    world_.run_for(5s);
    world_.host("alice").disk.put("/big", some_bytes(1, 20'000'000));
    perform("PUT /big /big");
    world_.run_for(40s);  // --hint-interval
    cluster_.start("ss1_backup");
  }
  void kill(const std::string& server) { world_.kill(*world_.find_process(server)); }
  Duration time_of(const std::string& command) {
    const Instant began = world_.now();
    perform(command);
    return world_.now() - began;
  }
};

TEST_F(SlowCopy, OfAHintShowsItsProgressAndHoldsUpNoFailover) {
  begin({});
  world_.run_for(10s);
  EXPECT_THAT(perform("STATUS"), testing::HasSubstr("MB of 20 MB"));
  kill("ss1");
  EXPECT_LT(time_of("CREATE /new"), 8s);
}

TEST_F(SlowCopy, GoesToAHalfThatIsUpAndNotInSync) {
  begin({});
  world_.run_for(10s);
  MetricsPage page;
  cluster_.name_nodes().at("nm")->write_metrics(&page);
  EXPECT_THAT(page.text(), testing::HasSubstr(R"(member_up{pair="ss1",server="ss1_backup"} 1)"));
  EXPECT_THAT(page.text(), testing::HasSubstr(R"(member_in_sync{pair="ss1",server="ss1_backup"} 0)"));
}

TEST_F(SlowCopy, HurriesInFrontOfAPromisedHint) {
  begin({});
  world_.run_for(5s);
  perform("SETDURABILITY / sync");
  world_.run_for(2s);
  put("/big", "promised");
  EXPECT_LT(time_of("WAIT"), 5s);
}

TEST_F(SlowCopy, IsNotMadeOfAPromisedHint) {
  begin({"--durability", "sync"});
  EXPECT_LT(time_of("WAIT"), 5s);
}

TEST_F(SlowCopy, GoesOnThoughItsReceiverStartsLongBeforeItsSource) {
  begin({"--hints", "off"});
  world_.run_for(30s);
  for (const char* server : {"ss1", "ss1_backup"}) world_.power_cut(world_.host(server));
  for (const char* server : {"ss1", "ss1_backup"}) world_.power_on(world_.host(server));
  cluster_.start("ss1_backup");
  world_.run_for(20min);
  cluster_.start("ss1");
  EXPECT_LT(time_of("WAIT"), 25s);
}

}  // namespace
}  // namespace understudy::sim
