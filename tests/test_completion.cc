// What TAB makes of a line, and how lines stand on a narrow terminal.
#include <gtest/gtest.h>

#include "client/shell/completion.h"
#include "client/terminal/columns.h"

namespace understudy::client {
namespace {

std::string completed(std::string_view line, const std::vector<Candidate>& candidates) {
  const Completion completion = complete_word(line, candidates);
  return std::string(line.substr(0, completion.begin)) + completion.text;
}

TEST(Completion, NamesWithBlanksGoInQuotes) {
  EXPECT_EQ(completed("READ my", {{"my notes.txt"}}), "READ 'my notes.txt' ");
  EXPECT_EQ(completed("READ 'my n", {{"my notes.txt"}}), "READ 'my notes.txt' ");
  EXPECT_EQ(completed("READ it", {{"it's mine"}}), "READ \"it's mine\" ");
  EXPECT_EQ(completed("CD my", {{"my folder/", false}}), "CD 'my folder/");
  EXPECT_EQ(completed("READ 'my folder/a", {{"my folder/a b"}}), "READ 'my folder/a b' ");
  EXPECT_EQ(completed("PUT ~/my", {{"~/my notes"}}), "PUT ~/'my notes' ");
  EXPECT_EQ(completed("READ pla", {{"plain"}}), "READ plain ");
}

TEST(Completion, LettersOfAnyScriptStayWhole) {
  EXPECT_EQ(completed("READ ä", {{"äpfel"}}), "READ äpfel ");
  EXPECT_EQ(completed("READ 会", {{"会议一"}, {"会议二"}}), "READ 会议");
  // These two differ in their last byte only.
  EXPECT_EQ(completed("READ x", {{"xä"}, {"xö"}}), "READ x");
  EXPECT_EQ(complete_word("READ x", {{"xä"}, {"xö"}}).choices, (std::vector<std::string>{"xä", "xö"}));
}

TEST(Completion, ANameThatCannotBeTypedIsOnlyShown) {
  for (const auto& [name, shown] : {std::pair{"z\xe9", "z\\xe9"}, {"z\x1b[7m", "z\\x1b[7m"}}) {
    EXPECT_EQ(complete_word("PUT z", {{name}}).choices, std::vector<std::string>{shown});
    EXPECT_EQ(completed("PUT z", {{name}}), "PUT z");
  }
}

TEST(Columns, WidthIsWhatATerminalShows) {
  EXPECT_EQ(columns("abc"), 3u);
  EXPECT_EQ(columns("会议"), 4u);
  EXPECT_EQ(columns("e\u0301"), 1u);
}

TEST(Columns, LinesEndBetweenWords) {
  EXPECT_EQ(wrapped("one two three four", 9), "one two\n  three\n  four");
  EXPECT_EQ(wrapped("short\nlines", 9), "short\nlines");
  EXPECT_EQ(wrapped("    indented words go on", 16), "    indented\n      words go\n      on");
  EXPECT_EQ(wrapped("/a/very/long/path/without/blanks", 10), "/a/very/long/path/without/blanks");
  EXPECT_EQ(wrapped("any length", 0), "any length");
  EXPECT_EQ(wrapped("会议 记录 会议", 9), "会议 记录\n  会议");
}

}  // namespace
}  // namespace understudy::client
