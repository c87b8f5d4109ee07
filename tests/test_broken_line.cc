#include <gtest/gtest.h>

#include "nm/core/broken_line.h"
#include "nm/core/long_line.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;
using Step = BrokenLine::Step;

TEST(BrokenLine, TwoLooksInARowHaveToFindTheSameHeirAndLine) {
  BrokenLine line;
  EXPECT_FALSE(line.is_confirmed_by({2, {"ss1"}}));
  EXPECT_FALSE(line.is_confirmed_by({3, {"ss1"}}));
  EXPECT_FALSE(line.is_confirmed_by({3, {"ss2"}}));
  EXPECT_TRUE(line.is_confirmed_by({3, {"ss1", "ss2"}}));
  EXPECT_FALSE(line.is_confirmed_by({}));
  EXPECT_FALSE(line.is_confirmed_by({}));
  EXPECT_FALSE(line.is_confirmed_by({3, {"ss1"}}));
}

TEST(BrokenLine, ALeadThatCameBackStaysTenMinutesOrForANameNodeADay) {
  const BrokenLine line;
  EXPECT_EQ(line.step({.gains_server = true}), Step::kTellAndPass);
  EXPECT_EQ(line.step({.gains_server = true, .told_ago = 9min}), Step::kStay);
  EXPECT_EQ(line.step({.gains_server = true, .told_ago = 10min}), Step::kTellAndPass);
  EXPECT_EQ(line.step({.told_ago = 23h}), Step::kStay);
  EXPECT_EQ(line.step({.told_ago = 24h}), Step::kTellAndPass);
}

TEST(BrokenLine, ItDoesNotStayWhileAPairIsNotServed) {
  EXPECT_EQ(BrokenLine().step({.gains_server = true, .unserved = true, .told_ago = 1s}), Step::kPass);
}

TEST(BrokenLine, ATryThatFailedIsRepeatedWithoutAnotherEvent) {
  BrokenLine line;
  line.passed(false);
  EXPECT_EQ(line.step({.told_ago = 30s}), Step::kPass);
}

TEST(LongLine, ThreeLooksInARowPassTheLeadOnOnceInTenMinutes) {
  LongLine line;
  for (const bool found : {true, true, false, true, true}) EXPECT_FALSE(line.gives_way(found, {}));
  EXPECT_TRUE(line.gives_way(true, {}));
  EXPECT_FALSE(line.gives_way(true, 9min));
  EXPECT_TRUE(line.gives_way(true, 10min));
}

}  // namespace
}  // namespace understudy
