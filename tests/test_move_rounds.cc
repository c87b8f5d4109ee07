// When a move stops catching up, and holds up its writers.
#include <gtest/gtest.h>

#include "nm/core/move_rounds.h"

namespace understudy {
namespace {

// How many rounds are made, if each brings so many files and takes so much of the time of the one before.
int rounds_made(Duration first, uint64_t changed, double part, bool slowed = false) {
  MoveRounds rounds(std::chrono::minutes(1));
  int made = 1;
  for (std::chrono::duration<double> took = first;
       rounds.wants_another(changed, std::chrono::duration_cast<Duration>(took), slowed); took *= part)
    ++made;
  return made;
}

TEST(MoveRounds, GoOnWhileTheyGetShorterAndWouldBeFelt) {
  EXPECT_EQ(rounds_made(std::chrono::seconds(10), 1, 0.1), 4);
  EXPECT_EQ(rounds_made(std::chrono::seconds(10), 1, 0.95), 3);
  EXPECT_EQ(rounds_made(std::chrono::seconds(10), 1, 2), 2);
  EXPECT_EQ(rounds_made(std::chrono::seconds(10), 0, 0.5), 1);
}

TEST(MoveRounds, GoOnWhileNobodyCouldWaitForOne) {
  EXPECT_EQ(rounds_made(std::chrono::seconds(100), 1, 0.92), 8);
  EXPECT_EQ(rounds_made(std::chrono::seconds(100), 1, 2, /*slowed=*/true), 2);
}

TEST(MoveRounds, EndAlthoughManyFilesKeepChanging) {
  EXPECT_EQ(rounds_made(std::chrono::seconds(1), 100, 1), 20);
}

}  // namespace
}  // namespace understudy
