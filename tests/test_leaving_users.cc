// A user whose removal has begun: whatever happens until it ends, the next user of that name inherits
// nothing.
#include <gmock/gmock.h>

#include "common/wire/identity.pb.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

class LeavingUser : public OnePair {
 protected:
  // It is cut short behind its first step, by the name node's death and that of who asked.
  void SetUp() override {
    start();
    ASSERT_TRUE(cluster_.add_users({"ann", "bob", "carl"}));
    perform("CREATE /mine");
    for (const char* line : {"CREATE /hers", "REQUESTACCESS -R /mine"})
      ASSERT_EQ(as("ann", line).status(), 0);
    cluster_.client("dying");
    world_.pause(*world_.find_process("ss1"));  // DELUSER waits for it to end the sessions.
    cluster_.client("dying").begin("DELUSER ann --give-to bob");
    world_.run_for(500ms);
    for (const char* host : {"dying", "nm"}) world_.power_cut(world_.host(host));
    world_.resume(*world_.find_process("ss1"));
    world_.power_on(world_.host("nm"));
    cluster_.start("nm");
    ASSERT_THAT(perform("LIST"), HasSubstr("ann  (being removed)"));
  }

  CommandRun& as(const std::string& user, const std::string& line) {
    CommandRun& run = cluster_.client(user).begin(line);
    run.end_input();
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 60s)) << line;
    return run;
  }
};

TEST_F(LeavingUser, IsGivenNothing) {
  for (const char* line : {"GIVE /mine ann", "ADDACCESS -W /mine ann", "APPROVE 1", "ADDGROUP team ann",
                           "DELUSER carl --give-to ann"}) {
    EXPECT_THAT(as("alice", line).output(), HasSubstr("ann is being removed")) << line;
  }
}

TEST_F(LeavingUser, KeepsTheNameUntilTheRemovalIsRepeated) {
  EXPECT_EQ(cluster_.add_users({"ann"}).error().code, Code::kConflict);
  EXPECT_THAT(perform("DELUSER ann --give-to bob"), HasSubstr("1 of theirs"));
  EXPECT_TRUE(cluster_.add_users({"ann"}));
}

}  // namespace
}  // namespace understudy::sim
