// Which moves of partitions begin, and which wait for their turn.
#include <gtest/gtest.h>

#include "nm/core/move_turns.h"

namespace understudy {
namespace {

using Ids = std::vector<uint64_t>;

constexpr MoveLimits kLimits{.at_once = 4, .of_a_pair = 2, .waiting = 3};

TEST(MoveTurns, SomeAtOnceAndFewOfAPair) {
  std::vector<WantedMove> moves;
  for (uint64_t id = 1; id <= 4; ++id) moves.push_back({.id = id, .from = 1, .to = 1 + id});
  EXPECT_EQ(moves_to_begin(moves, kLimits), (Ids{1, 2}));
  // Others go on meanwhile, but no more than can.
  for (uint64_t id = 5; id <= 8; ++id) moves.push_back({.id = id, .from = 10 * id, .to = 11 * id});
  EXPECT_EQ(moves_to_begin(moves, kLimits), (Ids{1, 2, 5, 6}));
  moves[0].under_way = moves[4].under_way = true;
  EXPECT_EQ(moves_to_begin(moves, kLimits), (Ids{2, 6}));
  // A pair that gets counts like one that gives.
  EXPECT_EQ(moves_to_begin(
                {{.id = 1, .from = 2, .to = 9}, {.id = 2, .from = 3, .to = 9}, {.id = 3, .from = 4, .to = 9}},
                kLimits),
            (Ids{1, 2}));
}

TEST(MoveTurns, WhatWaitsHoldsUpNoOthers) {
  std::vector<WantedMove> moves;
  for (uint64_t id = 1; id <= 2; ++id)
    moves.push_back({.id = id, .from = 1, .to = 2, .under_way = true, .waits = true});
  for (uint64_t id = 3; id <= 6; ++id) moves.push_back({.id = id, .from = 1 + id, .to = 10 + id});
  EXPECT_EQ(moves_to_begin(moves, kLimits), (Ids{3, 4, 5, 6}));
  // Nor does it count for its pair.
  moves.push_back({.id = 7, .from = 1, .to = 2});
  moves.erase(moves.begin() + 2, moves.begin() + 6);
  EXPECT_EQ(moves_to_begin(moves, kLimits), (Ids{7}));
  // But so many that wait are enough, between those two pairs.
  moves.push_back({.id = 8, .from = 1, .to = 2, .under_way = true, .waits = true});
  moves.push_back({.id = 9, .from = 1, .to = 3});
  EXPECT_EQ(moves_to_begin(moves, kLimits), Ids{9});
  for (uint64_t id = 10; id < 19; ++id)
    moves.push_back({.id = id, .from = id, .to = 2, .under_way = true, .waits = true});
  EXPECT_EQ(moves_to_begin(moves, kLimits), Ids());
}

TEST(MoveTurns, EightSmallOnesCountAsOne) {
  std::vector<WantedMove> moves;
  for (uint64_t id = 1; id <= 20; ++id)
    moves.push_back({.id = id, .from = 1, .to = 2, .under_way = id <= 15, .small = id <= 15});
  EXPECT_EQ(moves_to_begin(moves, kLimits), Ids{16});
  moves[15].under_way = moves[15].small = true;
  EXPECT_EQ(moves_to_begin(moves, kLimits), Ids());
}

TEST(MoveTurns, OneOfThatPartitionIsInTheWay) {
  EXPECT_EQ(moves_to_begin({{.id = 1, .from = 1, .to = 2, .in_the_way = true}, {.id = 2, .from = 1, .to = 2}},
                           kLimits),
            (Ids{2}));
}

}  // namespace
}  // namespace understudy
