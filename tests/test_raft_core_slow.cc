// A member whose machine applies entries far more slowly than the others'.
#include "tests/raft_fixture.h"

namespace understudy::raft {
namespace {

using namespace std::chrono_literals;

class SlowMember : public RaftTest {
 protected:
  // Member 3 has stored an import, and applied little of it.
  void import(Settings settings = {}) {
    Begin(3, settings);
    group_.slow = {3};
    ASSERT_TRUE(group_.submit(1, 10'000, 300));
    group_.pass(1s);
    ASSERT_EQ(At(3).stored_commit_index(), At(1).last_index());
  }
  uint64_t unapplied(MemberId id) { return At(id).last_index() - At(id).applied_index(); }
  void apply_all(MemberId id) {
    while (Host(id).resting) group_.end_rest(id);
  }
};

TEST_F(SlowMember, MakesAMajorityBeforeItHasApplied) {
  import();
  group_.crash(2);
  Submit(1);
  group_.pass(2s);
  EXPECT_TRUE(At(1).leads());
  EXPECT_EQ(unapplied(1), 0U);
  const uint64_t left = unapplied(3);
  ASSERT_GT(left, 200U);
  group_.end_rest(3);
  EXPECT_EQ(unapplied(3), left - 2);
  apply_all(3);
  EXPECT_EQ(Host(3).database, Host(1).database);
}

TEST_F(SlowMember, KeepsABoundedPartUnapplied) {
  import({.unapplied_bytes = 1'000'000});
  EXPECT_THAT(unapplied(3), testing::AllOf(testing::Gt(90U), testing::Le(100U)));
}

TEST_F(SlowMember, LetsTheOthersStandFirst) {
  import();
  for (const MemberId id : {2, 3}) At(id).lost(1, group_.now);
  EXPECT_LE(At(2).deadline(), group_.now + 100ms);
  EXPECT_GE(At(3).deadline(), group_.now + 200ms);
}

TEST_F(SlowMember, PassesOnALeadThatItWins) {
  import();
  group_.crash(1);
  group_.elect(3);
  ASSERT_EQ(At(3).leader(), 3U);
  group_.pass(300ms);
  EXPECT_TRUE(At(2).leads());
}

TEST_F(SlowMember, KeepsTheLeadIfTheOtherOneIsAsSlow) {
  Begin(3);
  group_.slow = {2, 3};
  ASSERT_TRUE(group_.submit(1, 10'000, 300));
  group_.pass(1s);
  group_.crash(1);
  group_.elect(3);
  const uint64_t term = At(3).term();
  group_.pass(2s);
  apply_all(3);
  EXPECT_EQ(At(3).term(), term);
  EXPECT_TRUE(group_.submit(3));
}

TEST_F(SlowMember, IsHandedTheLeadOnlyOnceItHasApplied) {
  import();
  const uint64_t term = At(1).term();
  ASSERT_TRUE(At(1).transfer(3, group_.now));
  group_.pass(1s);
  EXPECT_EQ(At(1).term(), term);
  ASSERT_TRUE(At(1).transfer(kNobody, group_.now));
  group_.pass(200ms);
  ASSERT_TRUE(At(2).leads());
  apply_all(3);
  ASSERT_TRUE(At(2).transfer(3, group_.now));
  group_.pass(300ms);
  EXPECT_TRUE(At(3).leads());
}

TEST_F(SlowMember, NeedsNoCopyAfterAShortSilence) {
  Begin(3, SmallSnapshots(0));
  group_.cut_off = {3};
  Submit(1, 35);
  group_.cut_off.clear();
  group_.pass(300ms);
  EXPECT_EQ(Host(3).fetches, 0);
  EXPECT_EQ(Host(3).database, Host(1).database);
  EXPECT_LT(At(1).last_index() - At(1).log().base_index(), 10U) << "what was kept for it has gone";
}

TEST_F(SlowMember, IsABetterHeirThanOneThatLacksMuch) {
  Begin(3);
  group_.slow = {3};
  group_.cut_off = {2};
  ASSERT_TRUE(group_.submit(1, 10'000, 300));
  group_.pass(300ms);
  ASSERT_TRUE(At(1).transfer(kNobody, group_.now));
  apply_all(3);
  group_.pass(200ms);
  EXPECT_TRUE(At(3).leads());
}

TEST_F(SlowMember, TellsWhatThePresentLeaderMadeFromOlderEntries) {
  import();
  const uint64_t older = At(3).last_index();
  EXPECT_TRUE(At(3).is_from_other_leader(older));
  group_.crash(1);
  group_.elect(2);
  EXPECT_FALSE(At(3).is_from_other_leader(older));
  EXPECT_TRUE(At(3).is_from_other_leader(older + 1));
  EXPECT_FALSE(At(2).is_from_other_leader(older + 1));
}

TEST_F(SlowMember, FindsWhatFollowsACopyThatTookLongToInstall) {
  BeginWithThirdFetching();
  while (!group_.network.empty()) group_.deliver(0);
  group_.begin_copy(3);
  group_.end_copy(3);
  group_.cut_off = {3};
  group_.pass(30s);
  Submit(1, 35);
  group_.cut_off.clear();
  group_.pass(1s);
  EXPECT_EQ(Host(3).fetches, 1);
  EXPECT_EQ(Host(3).database, Host(1).database);
}

}  // namespace
}  // namespace understudy::raft
