// Servers that have as many clients as they can take.
#include <gmock/gmock.h>

#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class CrowdedServers : public testing::TestWithParam<std::string> {
 protected:
  void start(const std::string& name) {
    cluster_.start(name, {"--clients", name == GetParam() ? "16" : "100"});
  }
  CommandRun& run(int user, const std::string& line) {
    CommandRun& command = cluster_.client("user" + std::to_string(user)).begin(line);
    EXPECT_TRUE(world_.run_until([&] { return command.ended(); }, 120s)) << line;
    return command;
  }

  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_P(CrowdedServers, TellFurtherClientsWhyAndStillTakeServers) {
  for (const char* name : {"nm", "ss1", "ss1_backup"}) start(name);
  world_.run_for(3s);
  for (int user = 0; user < 20; ++user) cluster_.client("user" + std::to_string(user));
  world_.kill(*world_.find_process("ss1_backup"));
  std::string last;
  for (int user = 0; user < 20; ++user) last = run(user, "CREATE /f" + std::to_string(user)).output();
  EXPECT_THAT(last, HasSubstr("takes no more clients"));
  start("ss1_backup");
  world_.run_for(5s);
  EXPECT_THAT(run(0, "WAIT /f0 5s").output(), HasSubstr("both halves"));
}

INSTANTIATE_TEST_SUITE_P(Each, CrowdedServers, testing::Values("nm", "ss1"));

}  // namespace
}  // namespace understudy::sim
