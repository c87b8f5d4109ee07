// What SEARCH finds.
#include <gtest/gtest.h>

#include "common/base/name_match.h"

namespace understudy {
namespace {

bool finds(std::string_view wanted, std::string_view name) { return NameMatch(wanted)(name); }

TEST(NameMatch, TextInAnyLetterCase) {
  EXPECT_TRUE(finds("readme", "README.md"));
  EXPECT_TRUE(finds("ME.M", "README.md"));
  EXPECT_TRUE(finds("ÄRGER", "kein ärger"));
  EXPECT_TRUE(finds("отчёт", "ОТЧЁТ 2024"));
  EXPECT_TRUE(finds("Ψωμί", "ψωμί"));
  EXPECT_TRUE(finds("会议", "周一会议记录"));
  EXPECT_FALSE(finds("readme", "read me"));
}

TEST(NameMatch, PatternsFitTheWholeName) {
  EXPECT_TRUE(finds("*.txt", "notes.TXT"));
  EXPECT_FALSE(finds("*.txt", "notes.txt.gz"));
  EXPECT_TRUE(finds("a?c*", "ABCdef"));
  EXPECT_TRUE(finds("?会*", "周会.md"));
  EXPECT_TRUE(finds("*a*b*", "xaxxabx"));
  EXPECT_FALSE(finds("a*b", "abc"));
  // A name that has the very text is found as ever.
  EXPECT_TRUE(finds("2*2", "what is 2*2"));
}

TEST(NameMatch, OfAnyLength) {
  const std::string longest(255, 'a'), stars(1'000'000, '*');
  std::string by_turns;
  for (const char letter : longest) by_turns += std::string("**") + letter;
  EXPECT_TRUE(finds(stars + "z" + stars, "xyz"));
  EXPECT_TRUE(finds(by_turns + stars, longest));
  EXPECT_FALSE(finds(by_turns + stars + "a", longest));
  EXPECT_FALSE(finds(longest + longest + longest + "*", longest));
}

}  // namespace
}  // namespace understudy
