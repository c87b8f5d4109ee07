// What a wrong clock may not throw away.
#include <gtest/gtest.h>

#include "common/env/age_clock.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

class AgeClockTest : public testing::Test {
 protected:
  AgeClockTest() { host_.disk.put("/data/index.db", "written last"); }

  Task<void> serve(Env& env) {
    AgeClock ages(env, "/data", "index.db");
    co_await ages.open();
    if (host_.powered) host_.disk.find("/data/index.db")->modified = env.clock.wall();
    ages_ = &ages;
    co_await ages.keep();
  }
  // `cut_at`: the power goes out at that write or sync.
  void boot(Duration clock_jumps = {}, uint64_t cut_at = 0) {
    if (host_.powered) world_.power_cut(host_);
    world_.power_on(host_);
    host_.clock.jump_wall(clock_jumps);
    host_.disk.cut_power_at(cut_at);
    world_.start(host_, "ss1", [this](Env& env) { return serve(env); });
    world_.run_for(1s);
  }
  int64_t wall_us() { return host_.clock.wall(world_.now()).time_since_epoch().count(); }
  int64_t hours_since(int64_t stamp_us) {
    return (wall_us() - ages_->jumped_since_us(stamp_us) - stamp_us) / 3600'000'000;
  }

  sim::SimWorld world_{1};
  sim::SimHost& host_ = world_.host("ss1");
  AgeClock* ages_ = nullptr;
};

TEST_F(AgeClockTest, AClockThatIsAheadMakesNothingOldHoweverOftenTheServerStarts) {
  const int64_t before = wall_us();
  boot(120 * 24h);
  const int64_t meanwhile = wall_us();
  world_.run_for(50h);
  boot();
  EXPECT_EQ(hours_since(before), 50);
  EXPECT_EQ(hours_since(meanwhile), 50);
  host_.clock.jump_wall(-120 * 24h);
  EXPECT_EQ(hours_since(before), 50);
}

TEST_F(AgeClockTest, WhatIsOf1970KeepsItsAgeWhenTheClockIsSetRight) {
  const int64_t before = wall_us();
  const Duration since_1970 = std::chrono::microseconds(before) - 1h;
  boot(-since_1970);
  const int64_t meanwhile = wall_us();
  world_.run_for(210min);
  boot(since_1970);
  EXPECT_EQ(hours_since(meanwhile), 3);
  EXPECT_EQ(hours_since(before), 3);
}

TEST_F(AgeClockTest, AJumpIsNotedAsSoonAsItIsSeen) {
  boot();
  host_.clock.jump_wall(72h);
  const int64_t after = wall_us();
  EXPECT_EQ(hours_since(after), 0);
  world_.run_for(1s);
  boot(240h);
  EXPECT_EQ(hours_since(after), 0);
}

TEST_F(AgeClockTest, NightsCountAndSoDoWeeksInTheEnd) {
  const int64_t before = wall_us();
  for (int night = 0; night < 3; ++night) boot(15h);
  EXPECT_EQ(hours_since(before), 45);
  for (int week = 0; week < 10; ++week) boot(7 * 24h);
  EXPECT_EQ(hours_since(before), 45 + 2 * 7 * 24);
}

TEST_F(AgeClockTest, ThePowerGoesOutWhileAJumpIsNoted) {
  const int64_t before = wall_us();
  for (uint64_t at = 1; at <= 7; ++at) {
    boot(120 * 24h, at);
    boot();
    EXPECT_EQ(hours_since(before), 0) << at;
  }
}

TEST_F(AgeClockTest, ADamagedNoteIsAsNone) {
  for (const char* numbers : {"", "12", "1\n2\n", "-9223372036854775808\n", "x\n"}) {
    boot();
    const int64_t before = wall_us();
    host_.disk.put("/data/clocks", std::string("understudy clocks, format 1\n") + numbers);
    boot(120 * 24h);
    EXPECT_EQ(hours_since(before), 0) << numbers;
  }
}

}  // namespace
}  // namespace understudy
