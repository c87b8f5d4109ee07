#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <random>

#include "nm/core/hinted_ranges.h"

namespace understudy {
namespace {

TEST(HintedRanges, NeighboursAreSkippedTogetherUpToAGap) {
  HintedRanges hinted;
  hinted.note(0, 10);
  hinted.note(10, 20);
  hinted.note(21, 30);
  EXPECT_EQ(hinted.skip(0, UINT64_MAX), 20u);
  EXPECT_EQ(hinted.skip(15, 0), 20u);
  EXPECT_EQ(hinted.skip(21, 0), 30u);
  EXPECT_EQ(hinted.skip(31, 0), 31u);
}

TEST(HintedRanges, AChangedJobCostsItsRangeAlone) {
  HintedRanges hinted;
  for (uint64_t after = 0; after < 30; after += 10) hinted.note(after, after + 10);
  hinted.forget(20);
  hinted.forget(20);
  EXPECT_EQ(hinted.skip(0, 0), 10u);
  EXPECT_EQ(hinted.skip(20, 0), 30u);
}

TEST(HintedRanges, WhatDidNotFitIsReadAgainWhenThereIsRoom) {
  HintedRanges hinted;
  hinted.note(0, 10, 500);
  EXPECT_EQ(hinted.skip(0, 499), 10u);
  EXPECT_EQ(hinted.skip(0, 500), 0u);
}

TEST(HintedRanges, ANoteTakesThePlaceOfJustWhatItOverlaps) {
  constexpr uint64_t kJobs = 40;
  std::mt19937 random(1);
  for (int run = 0; run < 200; ++run) {
    HintedRanges hinted;
    std::array<std::optional<uint64_t>, kJobs + 2> unfit_bytes;  // By sequence number.
    for (int notes = 0; notes < 8; ++notes) {
      const uint64_t after = random() % kJobs, upto = random() % (kJobs + 1), bytes = random() % 4;
      hinted.note(after, upto, bytes);
      for (uint64_t job = after + 1; job <= upto; ++job) unfit_bytes[job] = bytes;
    }
    for (uint64_t after = 0; after <= kJobs; ++after) {
      const uint64_t room = random() % 3;
      uint64_t last = after;
      while (unfit_bytes[last + 1] > room) ++last;
      ASSERT_EQ(hinted.skip(after, room), last) << run;
    }
  }
}

}  // namespace
}  // namespace understudy
