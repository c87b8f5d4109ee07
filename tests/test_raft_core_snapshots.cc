// The rules of nm/core/raft for snapshots: when they are taken, and how a member gets one.
#include "tests/raft_fixture.h"

namespace understudy::raft {
namespace {

TEST_F(RaftTest, ASnapshotMakesTheLogShort) {
  Begin(1, SmallSnapshots(1000));
  Submit(1, 25);
  EXPECT_EQ(Host(1).disk.snapshot.index, 20u);
  EXPECT_EQ(Host(1).disk.log.size(), 7u);
  group_.crash(1);
  group_.start(1);
  group_.settle();
  EXPECT_EQ(Host(1).database.index, 28u);
  At(1).snapshot_soon();
  group_.carry(1);
  group_.settle();
  EXPECT_EQ(Host(1).disk.snapshot.index, 28u);
  EXPECT_THAT(Host(1).disk.log, IsEmpty());
}

TEST_F(RaftTest, ASnapshotThatFailedIsTakenWithTheNextEntry) {
  Begin(1, SmallSnapshots(0));
  for (int i = 0; i < 9; ++i) {
    ASSERT_TRUE(group_.submit(1));
    if (!Host(1).writing.empty()) group_.end_write(1);
  }
  ASSERT_TRUE(Host(1).taking);
  group_.end_take(1, false);
  EXPECT_FALSE(Host(1).taking);
  ASSERT_TRUE(group_.submit(1));
  group_.end_write(1);
  EXPECT_TRUE(Host(1).taking);
}

TEST_F(RaftTest, WhoIsALittleLateNeedsNoSnapshot) {
  Begin(3, SmallSnapshots(20));
  Submit(1, 10);
  group_.crash(3);
  Submit(1, 15);
  EXPECT_GT(Host(1).disk.snapshot.index, 12u);
  group_.start(3);
  group_.pass(milliseconds(300));
  EXPECT_EQ(Host(3).fetches, 0);
  EXPECT_EQ(Host(3).database, Host(1).database);
}

TEST_F(RaftTest, WhoWaitsForASnapshotGetsNoVoteYet) {
  Begin(1, SmallSnapshots(0));
  Submit(1, 15);
  group_.join(2);
  ASSERT_TRUE(Change(1, 2, Role::kStandby));
  while (group_.end_disk_step(1)) {
  }
  for (int beat = 0; beat < 3; ++beat) {
    group_.now += milliseconds(100);
    group_.timer(1);
    do {
      while (group_.end_disk_step(2)) {
      }
      if (!group_.network.empty()) group_.deliver(0);
    } while (!group_.network.empty());
  }
  ASSERT_NE(Host(2).fetching_from, kNobody);
  EXPECT_EQ(Refusal(Change(1, 2, Role::kVoter)), Code::kUnavailable);
  group_.pass(milliseconds(300));
  EXPECT_TRUE(Change(1, 2, Role::kVoter));
}

// It refuses nothing while it installs, so a new leader has only its word for what it lacks.
TEST_F(RaftTest, WhoInstallsASnapshotGetsNoVoteFromTheNextLeader) {
  Begin(3, SmallSnapshots(0));
  Submit(1, 15);
  auto do_all_but_install = [&] {
    for (bool busy = true; busy;) {
      busy = !group_.network.empty();
      if (busy) group_.deliver(0);
      for (MemberId id : {1, 2, 3, 4}) busy |= group_.end_disk_step(id);
    }
  };
  auto beats = [&](MemberId leader) {
    for (int beat = 0; beat < 3; ++beat) {
      group_.now += milliseconds(100);
      group_.timer(leader);
      do_all_but_install();
    }
  };
  group_.join(4);
  ASSERT_TRUE(Change(1, 4, Role::kStandby));
  beats(1);
  group_.begin_copy(4);
  group_.end_copy(4);
  ASSERT_TRUE(Host(4).installing);
  ASSERT_TRUE(At(1).transfer(2, group_.now));
  group_.carry(1);
  do_all_but_install();
  ASSERT_EQ(group_.leader(), 2u);
  beats(2);
  ASSERT_TRUE(Host(4).installing);
  EXPECT_EQ(Refusal(Change(2, 4, Role::kVoter)), Code::kUnavailable);
}

TEST_F(RaftTest, WhoIsLateGetsASnapshotAndWhatFollowsIt) {
  BeginWithThirdFetching();
  group_.begin_copy(3);
  // Meanwhile life goes on, and more snapshots are taken: what follows the copy is kept for it.
  for (int i = 0; i < 25; ++i) {
    ASSERT_TRUE(group_.submit(1));
    for (MemberId id : {1, 2}) {
      while (group_.end_disk_step(id)) {
      }
    }
    while (!group_.network.empty()) {
      group_.deliver(0);
      for (MemberId id : {1, 2}) {
        while (group_.end_disk_step(id)) {
        }
      }
    }
  }
  EXPECT_GT(Host(1).disk.snapshot.index, 30u);
  group_.end_copy(3);
  ASSERT_TRUE(group_.can_install(3));
  group_.end_install(3);
  group_.pass(milliseconds(300));
  EXPECT_EQ(Host(3).fetches, 1);
  EXPECT_EQ(Host(3).database, Host(1).database);
}

TEST_F(RaftTest, ACopyThatFailedIsOfferedAgain) {
  BeginWithThirdFetching();
  group_.end_copy(3);
  EXPECT_EQ(Host(3).fetching_from, kNobody);
  group_.pass(milliseconds(200));
  EXPECT_EQ(Host(3).database, Host(1).database);
}

TEST_F(RaftTest, ASnapshotNamesTheMembersOfItsTime) {
  Begin(2);
  group_.cut_off = {2};
  ASSERT_TRUE(At(1).change({.id = 3, .role = Role::kStandby, .address = "host"}));
  At(1).snapshot_soon();
  group_.carry(1);
  EXPECT_FALSE(Host(1).taking);
  EXPECT_EQ(At(1).snapshot_at(2).membership.size(), 2u);
  EXPECT_EQ(At(1).membership().size(), 3u);
}

// 3 fetches a snapshot, and hears of a new leader's entries while it saves that one's term.
TEST_F(RaftTest, WhileItInstallsAMemberTakesNothingAndStandsForNothing) {
  BeginWithThirdFetching();
  group_.begin_copy(3);
  auto append = [&](uint64_t previous) {
    const Entry entry{.index = previous + 1, .term = 2, .bytes = std::make_shared<const Bytes>("entry")};
    Give({.from = 2,
          .to = 3,
          .term = 7,
          .body = Append{
              .round = 1, .previous_index = previous, .previous_term = 2, .commit = 2, .entries = {entry}}});
  };
  append(2);
  ASSERT_TRUE(Host(3).saving);
  ASSERT_EQ(At(3).last_index(), 3u);
  group_.end_copy(3);
  ASSERT_TRUE(group_.can_install(3));
  group_.end_save(3);
  append(3);
  EXPECT_THAT(Host(3).writing, IsEmpty());
  EXPECT_EQ(At(3).last_index(), 3u);
  group_.now += group_.settings_.election * 2;
  group_.timer(3);
  EXPECT_THAT(Take<VoteRequest>(1), IsEmpty());
  group_.end_install(3);
  EXPECT_EQ(Host(3).database, Host(1).database);
}

}  // namespace
}  // namespace understudy::raft
