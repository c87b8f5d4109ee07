// A group of Raft members that a test moves step by step.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "nm/core/raft/raft.h"
#include "tests/sim/raft_group.h"

namespace understudy::raft {

using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::IsEmpty;

inline Settings SmallSnapshots(uint64_t trailing) {
  Settings settings;
  settings.snapshot_entries = 10;
  settings.trailing_entries = trailing;
  return settings;
}

class RaftTest : public testing::Test {
 protected:
  void TearDown() override { EXPECT_THAT(group_.problems, IsEmpty()); }

  Raft& At(MemberId id) { return group_.at(id); }
  const RaftHost& Host(MemberId id) { return group_.hosts[id]; }

  // Voters 1 to `voters`, and 1 leads.
  void Begin(MemberId voters, Settings settings = {}) {
    group_.settings_ = settings;
    std::vector<MemberId> ids;
    for (MemberId id = 1; id <= voters; ++id) ids.push_back(id);
    group_.found(ids);
    if (voters > 1) group_.elect(1);
    group_.settle();
    ASSERT_EQ(group_.leader(), 1u);
  }
  // Of three voters 3 has missed a snapshot, and has just been offered it.
  void BeginWithThirdFetching() {
    Begin(3, SmallSnapshots(0));
    group_.crash(3);
    group_.pass(milliseconds(2500));  // Then no log is kept for it.
    Submit(1, 15);
    group_.start(3);
    group_.now += milliseconds(100);
    group_.timer(1);
    while (Host(3).fetching_from == kNobody) group_.deliver(0);
  }
  void Submit(MemberId id, size_t times = 1) {
    for (; times > 0; --times) {
      ASSERT_TRUE(group_.submit(id));
      group_.settle();
    }
  }
  Result<Place> Change(MemberId leader, MemberId id, Role role) {
    auto place = At(leader).change({.id = id, .role = role, .address = "host"});
    group_.carry(leader);
    return place;
  }
  // INVALID would do too for "none": nothing here is refused so.
  template <class T>
  static Code Refusal(const Result<T>& result) {
    return result ? Code::kInvalid : result.error().code;
  }
  void AddStandby(MemberId id) {
    group_.join(id);
    ASSERT_TRUE(Change(1, id, Role::kStandby));
    group_.settle();
  }
  // Takes the messages of one kind to one member out of the network.
  template <class Body>
  std::vector<Message> Take(MemberId to) {
    std::vector<Message> taken;
    std::erase_if(group_.network, [&](const Message& message) {
      if (message.to != to || !std::holds_alternative<Body>(message.body)) return false;
      taken.push_back(message);
      return true;
    });
    return taken;
  }
  void Give(Message message) {
    group_.network.insert(group_.network.begin(), std::move(message));
    group_.deliver(0);
  }

  RaftGroup group_;
};

}  // namespace understudy::raft
