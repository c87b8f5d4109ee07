#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <utility>

#include "nm/core/balance.h"

namespace understudy {
namespace {

constexpr uint64_t kGiB = 1 << 30;
constexpr uint32_t kUnits = 1024;  // Of each pair.

class BalanceTest : public testing::Test {
 protected:
  // A pair with so many bytes in its files, which are alike in size.
  void add(uint64_t pair, uint64_t bytes, uint64_t size = 1000 * kGiB) {
    pairs_.push_back({.pair = pair, .size_bytes = size});
    for (uint32_t partition = 0; partition < kUnits; ++partition)
      units_.push_back({pair, partition, bytes / kUnits});
  }
  BalancePair& pair(uint64_t number) { return *std::ranges::find(pairs_, number, &BalancePair::pair); }
  std::map<uint64_t, uint64_t> held() const {
    std::map<uint64_t, uint64_t> bytes;
    for (const BalancePair& one : pairs_) bytes[one.pair];
    for (const BalanceUnit& unit : units_) bytes[unit.pair] += unit.bytes;
    return bytes;
  }
  // Plans, and moves it.
  BalancePlan balance(const BalanceOptions& options = {}) {
    BalancePlan plan = plan_balance(pairs_, units_, options);
    uint64_t bytes = 0;
    std::map<std::pair<uint64_t, uint32_t>, BalanceUnit*> units;
    for (BalanceUnit& unit : units_) units[{unit.pair, unit.partition}] = &unit;
    for (const BalanceMove& move : plan.moves) {
      BalanceUnit* from = units.at({move.from, move.partition});
      EXPECT_NE(move.from, move.to);
      EXPECT_EQ(from->bytes, move.bytes);
      units.at({move.to, move.partition})->bytes += std::exchange(from->bytes, 0);
      bytes += move.bytes;
    }
    EXPECT_EQ(plan.bytes, bytes);
    return plan;
  }

  std::vector<BalancePair> pairs_;
  std::vector<BalanceUnit> units_;
};

TEST_F(BalanceTest, AJoiningPairIsFilledWithNoMoreThanItsShare) {
  for (uint64_t one = 1; one <= 3; ++one) add(one, 400 * kGiB);
  add(4, 0);
  const BalancePlan plan = balance();
  EXPECT_NEAR(static_cast<double>(plan.bytes), 300.0 * kGiB, 1.0 * kGiB);
  for (const auto& [number, bytes] : held())
    EXPECT_NEAR(static_cast<double>(bytes), 300.0 * kGiB, 1.0 * kGiB);
  EXPECT_TRUE(balance().moves.empty());
}

// Each of the many has hardly more than its share, and gives a little all the same; what small differences
// there are among them stay.
TEST_F(BalanceTest, OneAmongManyIsFilledToo) {
  for (uint64_t one = 1; one <= 200; ++one) add(one, (380 + one % 41) * kGiB);
  add(201, 0);
  const BalancePlan plan = balance();
  EXPECT_NEAR(static_cast<double>(plan.bytes), 398.0 * kGiB, 2.0 * kGiB);
  const auto elsewhere =
      std::ranges::count_if(plan.moves, [](const BalanceMove& move) { return move.to != 201; });
  EXPECT_LT(elsewhere, 20);
}

TEST_F(BalanceTest, ARetiringPairGivesEverythingAndNobodyElseAnything) {
  for (uint64_t one = 1; one <= 4; ++one) add(one, (280 + 10 * one) * kGiB);
  pair(2).retiring = true;
  const BalancePlan plan = balance();
  EXPECT_EQ(plan.moves.size(), kUnits);
  for (const BalanceMove& move : plan.moves) EXPECT_EQ(move.from, 2u);
  EXPECT_EQ(plan.no_room_bytes, 0u);
  for (uint64_t one : {1, 3, 4}) EXPECT_NEAR(static_cast<double>(held()[one]), 406.0 * kGiB, 4.0 * kGiB);
}

TEST_F(BalanceTest, ARetiringPairWithoutPlaceElsewhereIsToldOf) {
  add(1, 700 * kGiB), add(2, 700 * kGiB);
  pair(2).retiring = true;
  BalancePlan plan = balance();
  EXPECT_NEAR(static_cast<double>(plan.no_room_bytes), 500.0 * kGiB, 1.0 * kGiB);
  EXPECT_LE(held()[1], 900 * kGiB);
  pair(1).away = true;
  plan = plan_balance(pairs_, units_);
  EXPECT_TRUE(plan.moves.empty());
  EXPECT_EQ(plan.no_room_bytes, held()[2]);
}

TEST_F(BalanceTest, WhatRetiresPassesAPairWhoseDiskIsFull) {
  add(1, 100 * kGiB);
  add(2, 0);
  add(3, 50 * kGiB);
  pair(2).room_bytes = 10 * kGiB;
  pair(3).retiring = true;
  pair(3).stored_bytes = 100 * kGiB;  // Half of it is the past.
  EXPECT_EQ(balance({.tolerance = 1e9}).no_room_bytes, 0u);
  EXPECT_EQ(held()[3], 0u);
  EXPECT_LE(held()[2], 5 * kGiB);
}

TEST_F(BalanceTest, WhatRetiresPassesAPairThatIsTooSmall) {
  add(1, 100 * kGiB);
  add(2, 0, 10 * kGiB);
  add(3, 0);
  units_.back().bytes = 50 * kGiB;
  pair(3).retiring = true;
  EXPECT_EQ(balance({.tolerance = 1e9}).no_room_bytes, 0u);
  EXPECT_EQ(held()[1], 150 * kGiB);
}

TEST_F(BalanceTest, APairGetsNoMoreThanFitsAndHoldsUpNoOther) {
  add(1, 900 * kGiB);
  add(2, 0);
  add(3, 0);
  pair(2).room_bytes = 10 * kGiB;
  EXPECT_TRUE(balance().lacks_room);
  EXPECT_EQ(held()[2] / kGiB, 9u);
  EXPECT_GT(held()[3], 290 * kGiB);
}

TEST_F(BalanceTest, WhatDoesNotFitOfOnePairLeavesTheRoomToAnother) {
  add(1, 0);
  for (size_t unit = 0; unit < 18; ++unit) units_[unit].bytes = 50 * kGiB;
  add(2, 800 * kGiB);
  add(3, 0);
  pair(3).room_bytes = 40 * kGiB;
  balance();
  EXPECT_EQ(held()[3] / kGiB, 39u);
}

TEST_F(BalanceTest, MoreFitsOfCompressedFiles) {
  add(1, 900 * kGiB);
  add(2, 0);
  pair(1).stored_bytes = 90 * kGiB;
  pair(2).room_bytes = 50 * kGiB;
  EXPECT_FALSE(balance().uneven);
}

TEST_F(BalanceTest, SparseAndCompressedFilesNeedTheRoomThatTheyTake) {
  add(1, 2000 * kGiB), add(2, 3000 * kGiB);
  pair(1).stored_bytes = pair(2).stored_bytes = 400 * kGiB;
  pair(2).retiring = true;
  EXPECT_EQ(plan_balance(pairs_, units_).no_room_bytes, 0u);
  pair(2).stored_bytes = 600 * kGiB;
  EXPECT_GT(plan_balance(pairs_, units_).no_room_bytes, 0u);
  add(3, 2000 * kGiB);
  pair(3).stored_bytes = 400 * kGiB;
  EXPECT_GT(plan_balance(pairs_, units_).no_room_bytes, 0u) << "either might get all that is not sparse";
}

TEST_F(BalanceTest, UnevenDisksGetTheirShare) {
  add(1, 600 * kGiB), add(2, 600 * kGiB, 4000 * kGiB), add(3, 600 * kGiB, 1000 * kGiB);
  balance();
  EXPECT_NEAR(static_cast<double>(held()[1]), 300.0 * kGiB, 1.0 * kGiB);
  EXPECT_NEAR(static_cast<double>(held()[2]), 1200.0 * kGiB, 1.0 * kGiB);
}

TEST_F(BalanceTest, SmallDifferencesMoveNothing) {
  add(1, 95 * kGiB), add(2, 105 * kGiB), add(3, 100 * kGiB);
  EXPECT_TRUE(balance().moves.empty());
  units_.clear(), pairs_.clear();
  add(1, 1 << 20), add(2, 0);
  EXPECT_TRUE(balance().moves.empty());
  EXPECT_FALSE(balance({.least_bytes = 0}).moves.empty());
}

TEST_F(BalanceTest, WhereSomebodyWantsFilesTheyStayUnlessTheirPairRetires) {
  add(1, 400 * kGiB), add(2, 0);
  for (BalanceUnit& unit : units_)
    unit.bytes = unit.pair == 1 && stays_in_place(unit.partition) ? 25 * kGiB : 0;
  pair(1).named = true;
  BalancePlan plan = balance();
  EXPECT_TRUE(plan.moves.empty());
  EXPECT_TRUE(plan.uneven);
  pair(1).retiring = true;
  plan = balance();
  ASSERT_EQ(plan.moves.size(), kUnits);
  EXPECT_TRUE(stays_in_place(plan.moves.back().partition)) << "it may be told to stay";
}

TEST_F(BalanceTest, TheyMayGoOnceNoFolderNamesThePairButForOnePartition) {
  add(1, 0), add(2, 0);
  for (BalanceUnit& unit : units_)
    unit.bytes = unit.pair == 1 && stays_in_place(unit.partition) ? 25 * kGiB : 0;
  const BalancePlan plan = balance();
  EXPECT_EQ(plan.moves.size(), 8u);
  EXPECT_FALSE(plan.uneven);
  units_.clear(), pairs_.clear();
  add(1, 0), add(2, 0, 1'000'000 * kGiB);
  for (BalanceUnit& unit : units_)
    unit.bytes = unit.pair == 1 && stays_in_place(unit.partition) ? 25 * kGiB : 0;
  EXPECT_EQ(balance().moves.size(), 15u);
}

TEST_F(BalanceTest, OneHugeFileDoesNotCostItsPairAllOtherPartitions) {
  add(1, kGiB), add(2, 0);
  units_[3].bytes = 500 * kGiB;
  EXPECT_EQ(balance().moves.size(), kUnits - 16 - 64);
}

TEST_F(BalanceTest, ASmallDiskKeepsNoMoreThanItsShareForThat) {
  add(1, 400 * kGiB), add(2, 0, 39'000 * kGiB);
  balance();
  EXPECT_NEAR(static_cast<double>(held()[1]), 10.0 * kGiB, 1.0 * kGiB);
}

TEST_F(BalanceTest, OfAFewBigFilesAsManyMoveAsHelp) {
  add(1, 0), add(2, 0);
  for (int i = 0; i < 5; ++i) units_[static_cast<size_t>(i * 7)].bytes = 50 * kGiB;
  EXPECT_EQ(balance().moves.size(), 2u);
  EXPECT_TRUE(balance().moves.empty());
  // A single one is best where it is.
  for (BalanceUnit& unit : units_) unit.bytes = 0;
  units_[3].bytes = 50 * kGiB;
  EXPECT_TRUE(balance().moves.empty());
}

TEST_F(BalanceTest, APairThatIsAwayNeitherGivesNorGets) {
  add(1, 500 * kGiB), add(2, 100 * kGiB), add(3, 0), add(4, 900 * kGiB);
  pair(3).away = pair(4).away = true;
  const BalancePlan plan = balance();
  EXPECT_NEAR(static_cast<double>(plan.bytes), 200.0 * kGiB, 1.0 * kGiB);
  for (const BalanceMove& move : plan.moves) EXPECT_EQ(move.to, 2u);
}

// Random clusters, of uneven disks, and files: whatever joins or retires, no more moves than has to,
// everybody has their share, and a second plan has nothing to add.
TEST_F(BalanceTest, NoMoreMovesThanHasTo) {
  for (uint64_t seed = 1; seed <= 25; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    auto below = [&random](uint64_t limit) { return random() % limit; };
    units_.clear(), pairs_.clear();
    const uint64_t count = 2 + below(30);
    for (uint64_t one = 1; one <= count; ++one) add(one, 0, (500 + below(8) * 500) * kGiB);
    // Filled to the same part, about, by files of different sizes.
    const uint64_t filled = 5 + below(55);
    for (BalanceUnit& unit : units_) {
      const uint64_t usual = pair(unit.pair).size_bytes / 100 * filled / kUnits;
      unit.bytes = usual / 2 + below(usual);
      if (below(5) == 0) unit.bytes = 0;  // Was moved before.
    }
    for (uint64_t joined = count + 1; joined <= count + below(4); ++joined) add(joined, 0);
    if (below(2) == 0) pair(1 + below(count)).retiring = true;

    const auto before = held();
    double bytes = 0, size = 0;
    for (const BalancePair& one : pairs_) {
      bytes += static_cast<double>(before.at(one.pair));
      size += one.retiring ? 0 : static_cast<double>(one.size_bytes);
    }
    auto share = [&](const BalancePair& one) {
      return one.retiring ? 0 : bytes * static_cast<double>(one.size_bytes) / size;
    };
    // Whoever has more than tolerated gives so much, whoever lacks more gets it.
    double too_much = 0, missing = 0;
    for (const BalancePair& one : pairs_) {
      const double excess = static_cast<double>(before.at(one.pair)) - share(one);
      if (excess > 0.1 * share(one)) too_much += excess;
      if (-excess > 0.1 * share(one)) missing -= excess;
    }
    const BalancePlan plan = balance();
    if (plan.no_room_bytes > 0) continue;
    EXPECT_LE(static_cast<double>(plan.bytes), 1.1 * std::max(too_much, missing));
    const auto after = held();
    double moved = 0;
    for (const BalancePair& one : pairs_) {
      const double now = static_cast<double>(after.at(one.pair));
      EXPECT_LE(std::abs(now - share(one)), 0.11 * share(one)) << "pair " << one.pair;
      moved += std::max(0.0, static_cast<double>(before.at(one.pair)) - now);
    }
    // Nothing went two ways, or in and out again.
    EXPECT_NEAR(static_cast<double>(plan.bytes), moved, 1.0);
    EXPECT_EQ(balance().bytes, 0u);
  }
}

}  // namespace
}  // namespace understudy
