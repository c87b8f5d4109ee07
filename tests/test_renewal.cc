#include <gtest/gtest.h>

#include "ss/core/renewal.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr auto kDay = 24h;
constexpr WallTime kIssued{20'000 * kDay}, k1970{};
constexpr Instant kStart{};

Renewal started_at(WallTime wall) {
  Renewal renewal;
  renewal.loaded(kIssued, kIssued + 30 * kDay, wall, kStart);
  return renewal;
}

TEST(Renewal, IsDueAfterTwoThirds) {
  const Renewal renewal = started_at(kIssued + 15 * kDay);
  EXPECT_FALSE(renewal.is_due(kIssued + 19 * kDay, kStart + 4 * kDay));
  EXPECT_TRUE(renewal.is_due(kIssued + 20 * kDay, kStart + 5 * kDay));
  EXPECT_TRUE(renewal.is_due(kIssued + 2 * kDay, kStart + 5 * kDay)) << "the clock was set back";
}

TEST(Renewal, GoesByAClockThatIsCorrectedAfterTheStart) {
  const Renewal renewal = started_at(k1970);
  EXPECT_FALSE(renewal.is_due(k1970 + 1min, kStart + 1min));
  EXPECT_FALSE(renewal.is_due(kIssued + 19 * kDay, kStart + 1h));
  EXPECT_TRUE(renewal.is_due(kIssued + 21 * kDay, kStart + 1min));
}

TEST(Renewal, OneFromTheFutureIsRenewedOnce) {
  Renewal renewal = started_at(k1970);
  EXPECT_TRUE(renewal.is_due(k1970 + 1h, kStart + 1h));
  renewal.issued(30 * kDay);
  EXPECT_FALSE(renewal.is_due(k1970 + 19 * kDay, kStart + 19 * kDay));
}

}  // namespace
}  // namespace understudy
