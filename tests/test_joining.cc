// Whom a name node believes that it was taken out.
#include "nm/joining.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class Joining : public OnePair {
 protected:
  bool is_out(raft::MemberId id, uint64_t logged_term) {
    SimClient& asker = cluster_.client("admin");
    world_.host("admin").act_as(PeerIdentity::Role::kNameNode, "nm2");
    std::vector<Address> known = asker.session().options().name_nodes;
    return *asker.await(was_taken_out(asker.env(), {.id = id}, logged_term, &known), 60s);
  }
};

TEST_F(Joining, ALeaderOfAnEarlierTermMayNotKnowOfItYet) {
  start();
  EXPECT_FALSE(is_out(1, 1));
  EXPECT_TRUE(is_out(2, 1));
  EXPECT_FALSE(is_out(2, 1000));
}

}  // namespace
}  // namespace understudy::sim
