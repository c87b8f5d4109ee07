#include <fmt/format.h>
#include <gtest/gtest.h>

#include "ss/core/known_damage.h"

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

}  // namespace
}  // namespace understudy
