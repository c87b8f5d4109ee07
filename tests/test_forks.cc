// Which messages show that their sender's log has forked.
#include <gtest/gtest.h>

#include "nm/core/name_node_member.h"
#include "nm/core/raft/forks.h"

namespace understudy::raft {
namespace {

constexpr uint64_t kFirst = 11, kSecond = 22, kOther = 33, kOthersNext = 44;
constexpr MemberId kThis = 1, kSender = 2;

Forks forks_of(std::vector<StartSpan> spans) {
  return Forks([spans = std::move(spans)](uint64_t index) {
    std::optional<StartSpan> found;
    for (const StartSpan& span : spans) {
      if (span.first <= index) found = span;
    }
    return found;
  });
}

// It has applied up to 80, in term 5.
class ForksTest : public testing::Test {
 protected:
  bool hears(std::vector<StartSpan> spans) {
    return forks_.hear({.from = kSender, .body = VoteRequest{}, .spans = std::move(spans)}, raft_);
  }
  static Message append_behind(uint64_t index, uint64_t of_term, uint64_t in_term) {
    return {
        .from = kSender, .term = in_term, .body = Append{.previous_index = index, .previous_term = of_term}};
  }

  Forks forks_ = forks_of({{kFirst, 10, 49}, {kSecond, 50, 80}});
  Raft raft_{{}, {.id = kThis, .snapshot = {.index = 80, .term = 5}, .applied = 80}, Instant{}};
};

TEST_F(ForksTest, WhoIsBehindOrAheadIsHeard) {
  EXPECT_TRUE(hears({}));
  EXPECT_TRUE(hears({{kOther, 2, 9}})) << "that start is forgotten here";
  EXPECT_TRUE(hears({{kFirst, 10, 49}}));
  EXPECT_TRUE(hears({{kSecond, 50, 200}}));
  EXPECT_TRUE(hears({{kOther, 81, 200}}));
}

TEST_F(ForksTest, OneEntryOfAnotherStartIsAFork) {
  for (const StartSpan told : {StartSpan{kFirst, 10, 50}, {kOther, 80, 200}, {kOther, 50, 60}}) {
    EXPECT_FALSE(hears({told})) << told.first;
    EXPECT_FALSE(hears({{kOthersNext, 300, 400}})) << "it cannot tell of that one";
    EXPECT_TRUE(hears({{kSecond, 50, 70}})) << "the right folder is back";
  }
}

TEST_F(ForksTest, AnAppendTellsOfTheStartInWhichItBegins) {
  Message message = append_behind(80, 5, 9);
  forks_of({{kFirst, 10, 49}, {kOther, 50, 99}, {kOthersNext, 100, 200}}).tell(&message);
  EXPECT_FALSE(forks_.hear(message, raft_));
}

TEST_F(ForksTest, OnlyADeposedLeaderMayHaveOtherTerms) {
  EXPECT_TRUE(forks_.hear(append_behind(80, 4, 4), raft_));
  EXPECT_TRUE(forks_.hear(append_behind(80, 5, 6), raft_));
  EXPECT_FALSE(forks_.hear(append_behind(80, 4, 5), raft_));
}

constexpr WallTime kToday{std::chrono::seconds(1'800'000'000)};

TEST(Groups, TheLastDecisionCounts) {
  const uint64_t restored = restored_group(kToday);
  const uint64_t alone = group_after(0, 2, kToday + std::chrono::seconds(1));
  EXPECT_TRUE(has_given_up(restored, 0, /*is_looked_for=*/false));
  EXPECT_FALSE(has_given_up(restored, alone, /*is_looked_for=*/true));
  EXPECT_FALSE(has_given_up(alone, 0, /*is_looked_for=*/false));
  EXPECT_TRUE(has_given_up(restored_group(kToday + std::chrono::seconds(2)), alone, /*is_looked_for=*/false));
}

TEST(Groups, OnlyTheOneThatWentOnIsLater) {
  for (const uint64_t group : {uint64_t{0}, UINT64_MAX - 5}) {
    for (const WallTime now : {WallTime(), kToday}) {
      const uint64_t next = group_after(group, 2, now);
      EXPECT_TRUE(is_later_group(next, group));
      EXPECT_TRUE(is_later_group(group_after(next, 1, WallTime()), next));
      EXPECT_NE(group_after(group, 3, now), next);
      EXPECT_FALSE(is_later_group(group, next));
    }
    EXPECT_FALSE(is_later_group(group, group));
  }
}

}  // namespace
}  // namespace understudy::raft
