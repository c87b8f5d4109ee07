// The rules of nm/core/raft as stories: what is to happen, and what broke other programs. The group checks
// what may never be (tests/sim/raft_group.h) in each of them.
#include "tests/raft_fixture.h"

namespace understudy::raft {
namespace {

// ---- Ordinary life --------------------------------------------------------------------------

TEST_F(RaftTest, OneAloneLeadsAtOnce) {
  Begin(1);
  Submit(1, 3);
  EXPECT_EQ(Host(1).done.size(), 3u);
  EXPECT_EQ(At(1).deadline(), Instant::max());
}

TEST_F(RaftTest, ThreeHaveWhatOneWasTold) {
  Begin(3);
  Submit(1, 3);
  EXPECT_EQ(Host(1).done.size(), 3u);
  group_.pass(milliseconds(200));
  for (MemberId id : {2, 3}) EXPECT_EQ(Host(id).database, Host(1).database) << id;
}

TEST_F(RaftTest, ALeaderDiesAndAnotherOneHasItAllWithinASecond) {
  Begin(3);
  Submit(1, 3);
  group_.crash(1);
  group_.pass(milliseconds(1000));
  ASSERT_NE(group_.leader(), kNobody);
  EXPECT_EQ(At(group_.leader()).applied_index(), 6u);  // The members, a barrier, three, a barrier.
}

TEST_F(RaftTest, WhoAsksForVotesAndHearsNoAnswerHoldsTheOthersUpOnceOnly) {
  group_.found({1, 2, 3});
  group_.cut_off = {1};
  for (int turn = 0; turn < 300 && group_.leader() == kNobody; ++turn) {
    group_.now += milliseconds(10);
    for (MemberId id : {1, 2, 3}) group_.timer(id);
    // 1 is heard before any answer of the others.
    for (MemberId id : {2, 3})
      Give(
          {.from = 1, .to = id, .term = At(1).term(), .body = VoteRequest{true, 1, At(1).log().last_term()}});
    group_.settle();
  }
  EXPECT_NE(group_.leader(), kNobody);
}

TEST_F(RaftTest, NothingLeavesBeforeTheTermIsDurable) {
  group_.found({1, 2, 3});
  group_.now += group_.settings_.election * 2;
  group_.timer(1);
  for (const Message& message : Take<VoteRequest>(2)) Give(message);
  for (const Message& message : Take<VoteAnswer>(1)) Give(message);
  EXPECT_TRUE(Host(1).saving);
  EXPECT_THAT(Take<VoteRequest>(2), IsEmpty());
  group_.end_save(1);
  EXPECT_EQ(Take<VoteRequest>(2).size(), 1u);
}

TEST_F(RaftTest, ALateVoteCountsButMakesNobodyLeadTwiceInATerm) {
  const auto lose_patience = [this] {
    group_.now += group_.settings_.election * 3;
    group_.timer(1);
  };
  const auto grant = [this](MemberId from, bool pre) {
    Give({.from = from, .to = 1, .term = At(1).term(), .body = VoteAnswer{.pre = pre, .granted = true}});
  };
  group_.found({1, 2, 3});
  lose_patience();
  grant(2, /*pre=*/true);
  group_.end_save(1);
  for (int n = 0; n < 2; ++n) lose_patience();
  grant(2, /*pre=*/false);
  EXPECT_EQ(At(1).leader(), 1u);
  for (int n = 0; n < 6; ++n) lose_patience();
  for (MemberId id : {2, 3}) grant(id, /*pre=*/false);
  EXPECT_EQ(At(1).leader(), kNobody);
}

TEST_F(RaftTest, WhatIsAskedTogetherSharesOneWriteAndOneMessage) {
  Begin(3);
  ASSERT_TRUE(group_.submit(1, 8, 1000));
  ASSERT_EQ(Host(1).writing.size(), 1u);
  EXPECT_EQ(Host(1).writing[0].entries.size(), 1000u);
  EXPECT_EQ(Take<Append>(2).size(), 1u);
}

TEST_F(RaftTest, SeveralWritesAndMessagesAreUnderWay) {
  Begin(3);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(group_.submit(1));
  EXPECT_EQ(Host(1).writing.size(), 3u);
  EXPECT_EQ(std::ranges::count(group_.network, 2u, &Message::to), 3);
  while (!group_.network.empty()) group_.deliver(0);
  EXPECT_EQ(Host(2).writing.size(), 3u);
  // Two others have it: that is a majority, though nothing is applied here before it is durable here.
  for (MemberId id : {2, 3}) group_.end_write(id, 3);
  while (!group_.network.empty()) group_.deliver(0);
  EXPECT_EQ(At(1).commit_index(), 5u);
  EXPECT_EQ(At(1).applied_index(), 2u);
  group_.end_write(1, 2);
  EXPECT_EQ(At(1).applied_index(), 4u);
}

TEST_F(RaftTest, AMemberThatHangsDoesNotFillMemoryOrNetwork) {
  Settings settings;
  settings.message_entries = 10;
  Begin(3, settings);
  group_.hosts[3].raft.reset();
  size_t messages = 0;
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(group_.submit(1, 8, 10));
    messages += Take<Append>(3).size();
    group_.settle();
  }
  EXPECT_EQ(messages, 4u);
}

TEST_F(RaftTest, AWriteThatWasCutMeanwhileCountsUpToTheCut) {
  Begin(3);
  group_.cut_off = {1};
  ASSERT_TRUE(group_.submit(1, 8, 3));  // 3 to 5, which nobody else has, and which its disk still writes.
  group_.cut_off = {};
  group_.now += group_.settings_.election * 2;
  group_.timer(2);
  while (!At(2).leads()) {
    for (MemberId id : {2, 3}) {
      while (group_.end_disk_step(id)) {
      }
    }
    if (Host(1).saving) group_.end_save(1);
    ASSERT_FALSE(group_.network.empty());
    group_.deliver(0);
  }
  while (!group_.network.empty()) group_.deliver(0);
  ASSERT_EQ(Host(1).writing.size(), 2u);
  group_.end_write(1);
  EXPECT_EQ(At(1).applied_index(), 2u);
  for (const Message& answer : Take<AppendAnswer>(2))
    EXPECT_LE(std::get<AppendAnswer>(answer.body).match, 2u);
  group_.end_write(1);
  const std::vector<Message> answers = Take<AppendAnswer>(2);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(std::get<AppendAnswer>(answers[0].body).match, 3u);
}

// ---- Who leads ------------------------------------------------------------------------------

TEST_F(RaftTest, WhoWasCutOffDeposesNobody) {
  Begin(3);
  const uint64_t term = At(1).term();
  group_.cut_off = {3};
  group_.pass(std::chrono::seconds(5));
  EXPECT_EQ(At(3).term(), term);
  group_.cut_off = {};
  group_.now += group_.settings_.heartbeat;
  group_.timer(3);  // Before it hears of the leader.
  group_.settle();
  EXPECT_EQ(group_.leader(), 1u);
  EXPECT_EQ(At(1).term(), term);
}

TEST_F(RaftTest, ARequestForAVoteThatWasLostIsRepeated) {
  group_.found({1, 2, 3});
  group_.now += group_.settings_.election * 2;
  group_.timer(1);
  group_.network.clear();
  group_.now += group_.settings_.heartbeat;
  group_.timer(1);
  group_.settle();
  EXPECT_EQ(group_.leader(), 1u);
}

TEST_F(RaftTest, OneVoteATermAndOnlyForWhoHasAll) {
  Begin(3);  // To entry 2, of term 2.
  auto vote = [&](MemberId from, uint64_t term, uint64_t last_index, uint64_t last_term) {
    Give({.from = from,
          .to = 3,
          .term = term,
          .body = VoteRequest{.last_index = last_index, .last_term = last_term}});
    group_.settle();
    return At(3).describe().find("voted-for " + std::to_string(from)) != std::string::npos;
  };
  EXPECT_FALSE(vote(1, 5, 1, 1));
  EXPECT_FALSE(vote(1, 5, 7, 1));  // Longer, and older.
  EXPECT_TRUE(vote(1, 5, 2, 2));
  EXPECT_FALSE(vote(2, 5, 3, 2));
  EXPECT_TRUE(vote(2, 6, 1, 3));
}

TEST_F(RaftTest, APreVoteThatComesLateIsNoVote) {
  group_.found({1, 2, 3});
  group_.now += group_.settings_.election * 2;
  group_.timer(3);
  for (MemberId id : {1, 2}) {
    for (const Message& message : Take<VoteRequest>(id)) Give(message);
  }
  for (const Message& message : Take<VoteAnswer>(3)) Give(message);
  EXPECT_EQ(At(3).term(), 2u);
  EXPECT_EQ(At(3).leader(), kNobody);
}

TEST_F(RaftTest, ATermThatOnlyTheLogTellsOfCounts) {
  Begin(1);
  Submit(1);
  group_.crash(1);
  group_.hosts[1].disk.vote = {.term = 1, .voted_for = 1};  // Older programs did not wait for that file.
  group_.start(1);
  group_.settle();
  EXPECT_EQ(At(1).term(), 3u);
}

TEST_F(RaftTest, ALeaderWithoutAMajorityStepsDown) {
  Begin(3);
  group_.cut_off = {1};
  group_.pass(milliseconds(300));
  EXPECT_TRUE(At(1).leads());
  group_.pass(milliseconds(400));
  EXPECT_FALSE(At(1).leads());
  EXPECT_EQ(At(1).leader(), kNobody);
  EXPECT_EQ(Refusal(At(1).submit({std::make_shared<const Bytes>("late")})), Code::kUnavailable);
}

TEST_F(RaftTest, LeadershipIsHandedOver) {
  Begin(3);
  ASSERT_TRUE(group_.submit(1));
  ASSERT_TRUE(At(1).transfer(3, group_.now));
  EXPECT_FALSE(group_.submit(1));  // Else it would never have everything.
  group_.carry(1);
  group_.settle();
  EXPECT_EQ(group_.leader(), 3u);
  EXPECT_EQ(Host(3).database.index, 4u);
}

TEST_F(RaftTest, AHandOverThatFailsIsGivenUp) {
  Begin(3);
  group_.cut_off = {3};
  ASSERT_TRUE(At(1).transfer(3, group_.now));
  group_.pass(milliseconds(600));
  EXPECT_EQ(group_.leader(), 1u);
  EXPECT_TRUE(group_.submit(1));
}

TEST_F(RaftTest, ALeaderWhoseDiskHangsHandsOver) {
  Begin(3);
  ASSERT_TRUE(group_.submit(1));
  for (int i = 0; i < 100 && group_.leader() == 1; ++i) {
    group_.now += milliseconds(10);
    for (MemberId id : {1, 2, 3}) {
      if (At(id).deadline() <= group_.now) group_.timer(id);
    }
    while (!group_.network.empty()) {
      group_.deliver(0);
      for (MemberId id : {2, 3}) {
        while (group_.end_disk_step(id)) {
        }
      }
      if (Host(1).saving) group_.end_save(1);
    }
  }
  EXPECT_NE(group_.leader(), 1u);
}

TEST_F(RaftTest, ALeaderWhoseDiskIsAlwaysALittleBehindStays) {
  Begin(3);
  for (int i = 0; i < 200; ++i) {
    while (group_.end_disk_step(1)) {
    }
    ASSERT_TRUE(group_.submit(1)) << i;
    while (!group_.network.empty()) {
      group_.deliver(0);
      while (group_.end_disk_step(2) || group_.end_disk_step(3)) {
      }
    }
    group_.now += milliseconds(10);
    for (MemberId id : {1, 2, 3}) {
      if (At(id).deadline() <= group_.now) group_.timer(id);
    }
  }
  EXPECT_EQ(group_.leader(), 1u);
}

// ---- Full disks -----------------------------------------------------------------------------

TEST_F(RaftTest, TheLeaderRefusesWhileMostDisksAreFull) {
  Begin(3);
  for (MemberId id : {2, 3}) At(id).room(Room::kLow);
  group_.pass(milliseconds(200));
  const auto command = std::make_shared<const Bytes>("command");
  EXPECT_EQ(Refusal(At(1).submit({command})), Code::kNoSpace);
  EXPECT_TRUE(At(1).submit({command}, Raft::Need::kFreeing));
  for (MemberId id : {2, 3}) At(id).room(Room::kSpent);
  group_.pass(milliseconds(200));
  EXPECT_EQ(Refusal(At(1).submit({command}, Raft::Need::kFreeing)), Code::kNoSpace);
  EXPECT_TRUE(At(1).submit({command}, Raft::Need::kUrgent));
  At(3).room(Room::kEnough);
  group_.pass(milliseconds(200));
  EXPECT_TRUE(group_.submit(1));
}

TEST_F(RaftTest, AFullLeaderHandsOverToOneThatHasRoom) {
  Begin(3);
  At(1).room(Room::kLow);
  At(2).room(Room::kLow);
  group_.pass(milliseconds(500));
  EXPECT_EQ(group_.leader(), 3u);
}

TEST_F(RaftTest, AloneWithAFullDiskItIsReadAllTheSame) {
  Begin(1);
  At(1).room(Room::kLow);
  EXPECT_EQ(Refusal(At(1).submit({std::make_shared<const Bytes>("command")})), Code::kNoSpace);
  EXPECT_TRUE(group_.read(1));
  EXPECT_EQ(Host(1).reads_answered, 1u);
}

// ---- Reading --------------------------------------------------------------------------------

TEST_F(RaftTest, AReadIsAnsweredOnceAMajorityConfirmed) {
  Begin(3);
  ASSERT_TRUE(group_.read(1));
  ASSERT_TRUE(group_.read(1));
  EXPECT_EQ(Host(1).reads_answered, 0u);
  group_.settle();
  EXPECT_EQ(Host(1).reads_answered, 2u);
}

TEST_F(RaftTest, ALeaderThatWasDeposedAnswersNoRead) {
  Begin(3);
  group_.cut_off = {1};
  group_.elect(2);
  Submit(2);
  ASSERT_TRUE(At(1).leads());  // As it believes.
  ASSERT_TRUE(group_.read(1));
  group_.cut_off = {};
  group_.pass(std::chrono::seconds(1));
  EXPECT_EQ(Host(1).reads_answered, 0u);
}

TEST_F(RaftTest, AnOldAnswerConfirmsNoRead) {
  Begin(3);
  group_.now += milliseconds(100);
  group_.timer(1);
  while (!std::ranges::all_of(group_.network, [](const Message& message) { return message.to == 1; }))
    group_.deliver(0);
  const std::vector<Message> answers = Take<AppendAnswer>(1);
  ASSERT_EQ(answers.size(), 2u);
  group_.cut_off = {1};
  ASSERT_TRUE(group_.read(1));
  for (const Message& answer : answers) Give(answer);
  EXPECT_EQ(Host(1).reads_answered, 0u);
}

// ---- Members --------------------------------------------------------------------------------

TEST_F(RaftTest, FromOneToThreeAndBack) {
  Begin(1);
  Submit(1, 5);
  for (MemberId id : {2, 3}) {
    AddStandby(id);
    ASSERT_TRUE(Change(1, id, Role::kVoter)) << id;
    group_.settle();
  }
  group_.pass(milliseconds(200));
  for (MemberId id : {2, 3}) EXPECT_EQ(Host(id).database, Host(1).database) << id;
  group_.crash(3);
  Submit(1);
  group_.start(3);
  ASSERT_TRUE(At(1).transfer(3, group_.now));
  group_.pass(milliseconds(100));
  ASSERT_EQ(group_.leader(), 3u);
  for (MemberId id : {1, 2}) {
    ASSERT_TRUE(At(3).remove(id)) << id;
    group_.carry(3);
    group_.pass(std::chrono::seconds(2));
    EXPECT_TRUE(Host(id).removed) << id;
  }
  Submit(3);
  EXPECT_EQ(Host(3).done.size(), 1u);
}

TEST_F(RaftTest, ASpareGetsNothingAndAStandbyHasNoVote) {
  Begin(2);
  group_.join(3);
  ASSERT_TRUE(Change(1, 3, Role::kSpare));
  group_.settle();
  EXPECT_EQ(At(3).last_index(), 0u);
  ASSERT_TRUE(Change(1, 3, Role::kStandby));
  group_.settle();
  EXPECT_EQ(At(3).last_index(), At(1).last_index());
  group_.crash(2);
  ASSERT_TRUE(group_.submit(1));
  group_.settle();
  EXPECT_EQ(At(3).last_index(), At(1).last_index());
  EXPECT_LT(At(1).commit_index(), At(1).last_index());  // Two of two voters are needed.
}

TEST_F(RaftTest, WhoLacksMuchGetsNoVoteYet) {
  Begin(1);
  group_.join(2);
  EXPECT_EQ(Refusal(Change(1, 2, Role::kVoter)), Code::kUnavailable);
  ASSERT_TRUE(Change(1, 2, Role::kStandby));
  EXPECT_EQ(Refusal(Change(1, 2, Role::kVoter)), Code::kUnavailable);
  group_.settle();
  EXPECT_TRUE(Change(1, 2, Role::kVoter));
}

TEST_F(RaftTest, TheLeaderStaysAVoterAndChangesGoOneByOne) {
  Begin(3);
  EXPECT_EQ(Refusal(At(1).remove(1)), Code::kConflict);
  EXPECT_EQ(Refusal(Change(1, 1, Role::kStandby)), Code::kConflict);
  EXPECT_EQ(Refusal(At(1).remove(7)), Code::kNotFound);
  ASSERT_TRUE(At(1).remove(3));
  EXPECT_EQ(Refusal(At(1).remove(2)), Code::kUnavailable);
  group_.carry(1);
  group_.settle();
  EXPECT_TRUE(At(1).remove(2));
}

TEST_F(RaftTest, MembersStandInTheLogAsTheyAlwaysDid) {
  const Membership members = {{.id = 1, .role = Role::kVoter, .address = "1"},
                              {.id = 258, .role = Role::kSpare, .address = "10.0.0.1:7400"}};
  const Bytes bytes(
      "\1\2\0\0\0\0\0\0\0"
      "\1\0\0\0\0\0\0\0"
      "1\0\1"
      "\2\1\0\0\0\0\0\0"
      "10.0.0.1:7400\0\2"
      "\0\0\0\0\0",
      48);
  EXPECT_EQ(encode(members), bytes);
  EXPECT_EQ(decode_membership(bytes), members);
  for (size_t size = 0; size < 43; ++size)
    EXPECT_FALSE(decode_membership(BytesView(bytes).substr(0, size))) << size;
}

// ---- What broke others ----------------------------------------------------------------------

TEST_F(RaftTest, APromotedMemberThatDoesNotKnowVotesAllTheSame) {
  Begin(2);
  AddStandby(3);
  group_.cut_off = {3};
  ASSERT_TRUE(Change(1, 3, Role::kVoter));
  group_.settle();
  ASSERT_EQ(At(1).commit_index(), At(1).last_index());
  group_.cut_off = {};
  group_.crash(1);
  group_.crash(2);
  group_.start(1);
  ASSERT_FALSE(is_voter(At(3).membership(), 3));
  group_.pass(std::chrono::seconds(2));
  EXPECT_EQ(group_.leader(), 1u);
}

TEST_F(RaftTest, AloneItsNewStartIsANewTerm) {
  Begin(1);
  const uint64_t term = At(1).term();
  ASSERT_TRUE(group_.submit(1));
  group_.crash(1);  // Entry 3 is lost,
  group_.start(1);
  group_.settle();
  Submit(1);  // and there is another one now.
  EXPECT_GT(At(1).term(), term);
}

TEST_F(RaftTest, MembersChangeOnlyOnceAnOwnEntryIsCommitted) {
  Begin(3);
  group_.pass(milliseconds(200));
  // 1 and 2 change different things, neither knowing of the other: 1 of an entry that nobody got, 2 as its
  // successor.
  group_.cut_off = {1};
  ASSERT_TRUE(At(1).remove(3));
  group_.carry(1);
  group_.lead(2);
  EXPECT_EQ(Refusal(At(2).remove(1)), Code::kUnavailable);
  group_.settle();
  EXPECT_TRUE(At(2).remove(1));
}

TEST_F(RaftTest, AChangeBehindAnotherEntryStandsWhereItStands) {
  Begin(3);
  group_.cut_off = {3};
  ASSERT_TRUE(group_.submit(1));
  Submit(1);
  ASSERT_TRUE(At(1).remove(3));
  group_.carry(1);
  group_.settle();
  group_.cut_off = {};
  // 2 restarts without the last entry, which goes to it again behind others in one message.
  const Entry removal = At(1).log().at(5);
  const Message message{.from = 1,
                        .to = 3,
                        .term = At(1).term(),
                        .body = Append{.round = 1,
                                       .previous_index = 2,
                                       .previous_term = 2,
                                       .commit = 2,
                                       .entries = {At(1).log().at(3), At(1).log().at(4), removal}}};
  Give(message);
  EXPECT_EQ(At(3).log().membership_index(), 5u);
  EXPECT_EQ(At(3).membership().size(), 2u);
  // Another leader has something else there: the members are those of before.
  Entry other{.index = 5, .term = 9, .kind = EntryKind::kBarrier, .bytes = std::make_shared<const Bytes>()};
  Give(
      {.from = 2,
       .to = 3,
       .term = 9,
       .body = Append{.round = 1, .previous_index = 4, .previous_term = 2, .commit = 2, .entries = {other}}});
  EXPECT_EQ(At(3).membership().size(), 3u);
}

TEST_F(RaftTest, AnAppendFromTheBeginningComesAgainAfterCompaction) {
  Begin(3, SmallSnapshots(0));
  Submit(1);
  const Message first{.from = 1,
                      .to = 2,
                      .term = At(1).term(),
                      .body = Append{.round = 1,
                                     .previous_index = 0,
                                     .previous_term = 0,
                                     .commit = 2,
                                     .entries = {At(1).log().at(1), At(1).log().at(2), At(1).log().at(3)}}};
  Submit(1, 15);
  group_.pass(milliseconds(200));
  ASSERT_GT(At(2).log().base_index(), 3u);
  const uint64_t last = At(2).last_index();
  Give(first);
  EXPECT_EQ(At(2).last_index(), last);
  Submit(1);
  EXPECT_EQ(At(2).last_index(), last + 1);
}

TEST_F(RaftTest, WhoIsFilledAfterItsRemovalHearsOfIt) {
  Begin(3, SmallSnapshots(0));
  group_.cut_off = {3};
  ASSERT_TRUE(At(1).remove(3));
  group_.carry(1);
  Submit(1, 15);
  group_.cut_off = {};
  Give({.from = 1, .to = 3, .term = At(1).term(), .body = SnapshotOffer{.log_begins_behind = 10}});
  group_.pass(milliseconds(3000));
  EXPECT_GT(Host(3).fetches, 0);
  EXPECT_TRUE(Host(3).removed);
}

TEST_F(RaftTest, ALateSnapshotTakesNothingAway) {
  Begin(3, SmallSnapshots(0));
  group_.crash(3);
  group_.pass(milliseconds(2500));
  Submit(1, 15);
  group_.start(3);
  group_.now += milliseconds(100);
  group_.timer(1);
  std::vector<Message> offers;
  while (offers.empty()) {
    for (const Message& message : group_.network) {
      if (std::holds_alternative<SnapshotOffer>(message.body)) offers.push_back(message);
    }
    group_.deliver(0);
  }
  group_.pass(milliseconds(300));
  ASSERT_EQ(Host(3).database, Host(1).database);
  const uint64_t last = At(3).last_index();
  Give(offers[0]);  // Once more: there is nothing to fetch,
  EXPECT_EQ(Host(3).fetching_from, kNobody);
  // and the leader does not go back for what was answered then.
  Give({.from = 3, .to = 1, .term = At(1).term(), .body = AppendAnswer{.round = 1, .match = 12}});
  EXPECT_EQ(At(1).progress()[2].match, last);
}

TEST_F(RaftTest, ACopyThatComesAfterTheEntriesIsThrownAway) {
  BeginWithThirdFetching();
  group_.begin_copy(3);
  Raft& third = At(3);
  std::vector<Entry> entries;
  for (uint64_t index = third.last_index() + 1; index <= 20; ++index) {
    entries.push_back(
        {.index = index, .term = 2, .bytes = std::make_shared<const Bytes>(std::to_string(index))});
  }
  third.received({.from = 2,
                  .to = 3,
                  .term = 7,
                  .body = Append{.round = 1,
                                 .previous_index = entries[0].index - 1,
                                 .previous_term = 2,
                                 .commit = 18,
                                 .entries = entries}},
                 group_.now);
  EXPECT_FALSE(third.fetched({.index = 15, .term = 2, .membership = third.membership()}));
  EXPECT_EQ(third.commit_index(), 18u);
  group_.hosts[3].raft.reset();
}

TEST_F(RaftTest, ASnapshotOfWhatTheLogHasLeavesWhatIsBehindIt) {
  BeginWithThirdFetching();
  group_.begin_copy(3);
  // Before the copy is there, another leader that still has them sends the entries; 3 has acknowledged more
  // than the copy holds.
  std::vector<Entry> entries;
  for (uint64_t index = At(3).last_index() + 1; index <= 20; ++index) {
    entries.push_back(
        {.index = index, .term = 2, .bytes = std::make_shared<const Bytes>(std::to_string(index))});
  }
  Raft& third = At(3);
  third.received({.from = 2,
                  .to = 3,
                  .term = 7,
                  .body = Append{.round = 1,
                                 .previous_index = entries[0].index - 1,
                                 .previous_term = 2,
                                 .commit = 2,
                                 .entries = entries}},
                 group_.now);
  EXPECT_FALSE(third.fetched({.index = 15, .term = 2, .membership = third.membership()}));
  EXPECT_EQ(third.last_index(), 20u);
  group_.hosts[3].raft.reset();
}

TEST_F(RaftTest, ARefusalOfAPreVoteTellsTheHigherTerm) {
  Begin(3);
  group_.cut_off = {3};
  Submit(1);
  group_.crash(1);
  group_.crash(3);
  group_.hosts[3].disk.vote = {.term = 9, .voted_for = 3};  // It stood for election, and has less than 2.
  group_.start(3);
  group_.cut_off = {};
  group_.now += group_.settings_.election * 2;
  group_.timer(2);
  for (const Message& message : Take<VoteRequest>(3)) Give(message);
  for (const Message& message : Take<VoteAnswer>(2)) Give(message);
  EXPECT_EQ(At(2).term(), 9u);
  group_.pass(std::chrono::seconds(3));
  EXPECT_EQ(group_.leader(), 2u);
}

TEST_F(RaftTest, ALateRefusalStopsNothing) {
  Begin(3);
  Submit(1, 5);
  // What 3 said when it had nothing of this, again and again.
  for (uint64_t previous : {2, 5, 7, 9}) {
    Give({.from = 3,
          .to = 1,
          .term = At(1).term(),
          .body = AppendAnswer{.round = 1,
                               .match = 0,
                               .refused = true,
                               .previous_index = previous,
                               .hint_index = 1,
                               .hint_term = 1}});
    Take<Append>(3);  // And what it sends on that is lost.
    Submit(1);
  }
  group_.pass(milliseconds(300));
  EXPECT_EQ(Host(3).database, Host(1).database);
}

TEST_F(RaftTest, CopiesOfAnEarlierTermsEntryProveNothing) {
  Settings settings;
  settings.message_entries = 1;
  Begin(3, settings);
  group_.cut_off = {1};
  ASSERT_TRUE(group_.submit(1));  // 3, of term 2, is at 1 only,
  group_.lead(2);
  group_.network.clear();  // and 3 of term 3 at 2 only.
  group_.cut_off = {2};
  group_.lead(1);
  while (At(3).last_index() < 3) group_.deliver(0);
  while (group_.end_disk_step(3)) {
  }
  Take<Append>(3);
  for (const Message& answer : Take<AppendAnswer>(1)) Give(answer);
  // A majority has entry 3 of term 2. 2 could still win an election, and take it back.
  ASSERT_EQ(At(1).progress()[2].match, 3u);
  EXPECT_EQ(At(1).commit_index(), 2u);
  group_.settle();
  EXPECT_EQ(At(1).commit_index(), 4u);
}

TEST_F(RaftTest, WhatWasNotComparedIsNotCommitted) {
  Begin(3);
  group_.cut_off = {1};
  ASSERT_TRUE(group_.submit(1, 8, 3));  // 3 to 5, which nobody else has.
  group_.settle();
  // A later leader has committed others at 3 to 5, and says so before it knows how far 1 is.
  Give({.from = 2,
        .to = 1,
        .term = 7,
        .body = Append{.round = 1, .previous_index = 2, .previous_term = 2, .commit = 5, .entries = {}}});
  EXPECT_EQ(At(1).commit_index(), 2u);
}

TEST_F(RaftTest, WhatAMemberHadInAnotherTermDoesNotCount) {
  Begin(5);
  // 2 gets six entries from 1, and nobody else does.
  group_.cut_off = {3, 4, 5};
  Submit(1, 6);
  ASSERT_EQ(At(1).progress()[1].match, 8u);
  // 3 leads then, and only 1 hears of its first entry, which takes the place of those six.
  group_.cut_off = {1, 2};
  group_.now += group_.settings_.election * 2;
  group_.timer(3);
  group_.settle();
  ASSERT_EQ(group_.leader(), 3u);
  group_.cut_off = {2, 4, 5};
  group_.pass(milliseconds(200));
  ASSERT_EQ(At(1).last_index(), 3u);
  // 1 leads again. 4 and 5 vote for it; 2 hears nothing, and has what it had.
  group_.cut_off = {2, 3};
  group_.elect(1);
  ASSERT_EQ(At(1).leader(), 1u);
  EXPECT_EQ(At(1).progress()[1].match, 0u);
  Give({.from = 2,
        .to = 1,
        .term = 2,
        .body = AppendAnswer{.round = 1, .match = 3}});  // What it said then comes late.
  EXPECT_EQ(At(1).progress()[1].match, 0u);
}

}  // namespace
}  // namespace understudy::raft
