#include <fmt/format.h>
#include <gtest/gtest.h>

#include "ss/core/known_damage.h"
#include "tests/away_partner.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

std::string shown(const KnownDamage& damage) {
  std::string text;
  for (const auto& [from, stretch] : damage.stretches())
    text += fmt::format("{}-{}{} ", number(from), number(stretch.to), stretch.why);
  return text;
}

TEST(KnownDamageTest, WhatIsForgottenLeavesTheRestOfAStretch) {
  KnownDamage damage;
  damage.note(Lsn{100}, Lsn{400}, "a");
  damage.note(Lsn{500}, Lsn{600}, "b");
  damage.forget(Lsn{200}, Lsn{300});
  EXPECT_EQ(shown(damage), "100-200a 300-400a 500-600b ");
  damage.forget(Lsn{350}, Lsn{550});
  EXPECT_EQ(shown(damage), "100-200a 300-350a 550-600b ");
  damage.forget(Lsn{200}, Lsn{300});
  EXPECT_EQ(shown(damage), "100-200a 300-350a 550-600b ");
}

TEST(KnownDamageTest, ANoteInsideAStretchHidesNothingBehindIt) {
  KnownDamage damage;
  damage.note(Lsn{100}, Lsn{400}, "a");
  damage.note(Lsn{200}, Lsn{300}, "b");
  EXPECT_EQ(shown(damage), "100-200a 200-300b 300-400a ");
  for (const uint64_t lsn : {100, 250, 399}) EXPECT_TRUE(damage.contains(Lsn{lsn})) << lsn;
  for (const uint64_t lsn : {99, 400}) EXPECT_FALSE(damage.contains(Lsn{lsn})) << lsn;
  EXPECT_TRUE(damage.was_told(Lsn{150}, Lsn{201}, "b"));
  EXPECT_FALSE(damage.was_told(Lsn{200}, Lsn{300}, "a"));
}

class HangsOnce final : public AwayPartner {
 public:
  explicit HangsOnce(Env& env) : env_(env) {}
  Task<Result<Bytes>> chunk(FileId file, ChunkHash hash, Version version) override {
    if (!std::exchange(asked, true)) co_await sleep_for(env_, std::chrono::hours(1));
    co_return co_await AwayPartner::chunk(file, hash, version);
  }
  bool asked = false;

 private:
  Env& env_;
};

TEST(KnownDamage, HasWhatAReaderWasRefusedOverBesideARepair) {
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  ASSERT_TRUE(ss.open());
  HangsOnce partner(ss.process().env());
  ss->set_partner(&partner);
  ASSERT_EQ(ss.upload(1, some_bytes(1, 2 << 20)), "3.1");
  ASSERT_TRUE(ss.disk().flip_bit("/data/segments/0000000000000000.log", 100'000));
  ss.spawn(ss->scrub({}));
  ASSERT_TRUE(world.run_until([&] { return partner.asked; }, std::chrono::minutes(1)));
  EXPECT_EQ(ss.get(1), "CORRUPT");
  EXPECT_EQ(ss->scrub_status().damaged(), 1u);
  EXPECT_EQ(ss.disk().peek("/data/damage"), "segment 0\n");
  ss.kill();
}

}  // namespace
}  // namespace understudy
