#include <gtest/gtest.h>

#include "nm/core/refused_jobs.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr FileId kBig{7};
constexpr Instant kStart = Instant(100s);
constexpr RefusedJobs::Room kFree{.free_bytes = 50 << 20, .incarnation = 1};

TEST(RefusedJobs, EachIsTriedLaterThanTheTimeBefore) {
  RefusedJobs jobs;
  Instant now = kStart;
  for (Duration wait : {200ms, 400ms, 800ms, 1600ms}) {
    jobs.refuse(kBig, "full", {now, kFree}, now);
    EXPECT_TRUE(jobs.is_waiting(kBig, now + wait - 1ms, kFree));
    now += wait;
    EXPECT_FALSE(jobs.is_waiting(kBig, now, kFree));
  }
  for (int i = 0; i < 20; ++i) jobs.refuse(kBig, "full", {now, kFree}, now);
  EXPECT_FALSE(jobs.is_waiting(kBig, now + RefusedJobs::kLongestWait, kFree));
}

TEST(RefusedJobs, CopyingTakesLessAndLessOfTheTime) {
  RefusedJobs jobs;
  jobs.refuse(kBig, "full", {kStart, kFree}, kStart + 1min);
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 4min, kFree));
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart + 5min, kFree));
  jobs.refuse(kBig, "full", {kStart + 5min, kFree}, kStart + 6min);
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 13min, kFree));
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart + 14min, kFree));
}

TEST(RefusedJobs, ShortAttemptsAreNotHoursApart) {
  RefusedJobs jobs;
  for (int i = 0; i < 20; ++i) jobs.refuse(kBig, "over its quota", {kStart - 10s, kFree}, kStart);
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 9min, kFree));
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart + 10min, kFree));
}

TEST(RefusedJobs, MoreRoomThanBeforeIsWorthATry) {
  RefusedJobs jobs;
  jobs.refuse(kBig, "full", {kStart, kFree}, kStart + 1min);
  // What the attempt itself had taken is given back.
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 1min, kFree));
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart + 1min, {.free_bytes = 2 * kFree.free_bytes, .incarnation = 1}));
}

TEST(RefusedJobs, SoAreInodesThatAreBack) {
  constexpr RefusedJobs::Room kNoInodes{kFree.free_bytes, true, 1};
  RefusedJobs jobs;
  jobs.refuse(kBig, "no inode left", {kStart, kNoInodes}, kStart);
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart, kNoInodes));
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart, {}));
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart, kFree));
}

TEST(RefusedJobs, WaitsDoNotGrowWhileOthersThatWereRefusedGetThrough) {
  RefusedJobs jobs;
  for (uint64_t other = 100; other < 110; ++other) {
    jobs.refuse(FileId{other}, "full", {kStart, kFree}, kStart);
    jobs.taken(FileId{other});
    jobs.refuse(kBig, "full", {kStart, kFree}, kStart);
  }
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart + 200ms, kFree));
  jobs.taken(FileId{99});  // It was never refused.
  jobs.refuse(kBig, "full", {kStart, kFree}, kStart);
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 200ms, kFree));
}

TEST(RefusedJobs, ASmallOneGoesAgainWhenWhatFilledTheDiskMeanwhileHasGone) {
  constexpr FileId kSmall{8};
  constexpr RefusedJobs::Room kBefore{uint64_t{1} << 30}, kAmple{RefusedJobs::kAmpleRoom + 5},
      kLittle{RefusedJobs::kAmpleRoom};
  RefusedJobs jobs;
  jobs.refuse(kBig, "full", {kStart, kBefore}, kStart + 20s);
  jobs.refuse(kSmall, "full", {.began = kStart, .room = kBefore, .small = true}, kStart + 20s);
  EXPECT_TRUE(jobs.is_waiting(kSmall, kStart + 30s, kAmple)) << "a quota";
  jobs.saw_full(kStart + 21s, 5);
  EXPECT_FALSE(jobs.is_waiting(kSmall, kStart + 30s, kAmple));
  EXPECT_TRUE(jobs.is_waiting(kSmall, kStart + 30s, kLittle));
  EXPECT_TRUE(jobs.is_waiting(kBig, kStart + 30s, kAmple)) << "it may have filled the disk itself";
  jobs.refuse(kSmall, "full", {.began = kStart + 30s, .room = kAmple, .small = true}, kStart + 31s);
  EXPECT_TRUE(jobs.is_waiting(kSmall, kStart + 32s, kAmple));
}

TEST(RefusedJobs, WhatWasTakenIsForgotten) {
  RefusedJobs jobs;
  jobs.refuse(kBig, "full", {kStart, kFree}, kStart);
  jobs.refuse(FileId{8}, "full to the last byte", {kStart, kFree}, kStart);
  EXPECT_EQ(jobs.size(), 2u);
  EXPECT_EQ(jobs.why(), "full to the last byte");
  EXPECT_FALSE(jobs.is_waiting(FileId{9}, kStart, kFree));
  jobs.taken(kBig);
  EXPECT_FALSE(jobs.is_waiting(kBig, kStart, kFree));
  jobs.taken(FileId{8});
  EXPECT_EQ(jobs.size(), 0u);
}

}  // namespace
}  // namespace understudy
