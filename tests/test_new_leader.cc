// Clients and storage servers go on as soon as the name nodes have a new leader. Times are the simulator's.
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using NewLeader = OnePair;

TEST_F(NewLeader, NobodySleepsThroughTheNews) {
  start();
  for (const char* name : {"nm2", "nm3"}) {
    cluster_.start(name);
    world_.run_for(5s);
  }
  perform("CREATE /first");
  const auto somebody_leads = [this] {
    return std::ranges::any_of(cluster_.name_nodes(),
                               [](const auto& one) { return one.second->log()->is_leader(); });
  };
  for (int i = 0; i < 20; ++i) {
    const std::string was = cluster_.leader();
    world_.kill(*world_.find_process(was));
    CommandRun& run = cluster_.client("alice").begin("CREATEFOLDER /" + std::to_string(i));
    ASSERT_TRUE(world_.run_until(somebody_leads, 5s));
    const Instant elected = world_.now();
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 5s));
    EXPECT_EQ(run.status(), 0) << run.output();
    EXPECT_LE((world_.now() - elected) / 1ms, 40) << i;
    cluster_.start(was);
    world_.run_for(5s);
  }
}

}  // namespace
}  // namespace understudy::sim
