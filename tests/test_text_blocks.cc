#include <gtest/gtest.h>

#include <random>

#include "ss/core/text_summary.h"

namespace understudy {
namespace {

// One character is less than a block.
TextSummary character_by_character(BytesView text) {
  TextSummary whole;
  while (!text.empty()) {
    const size_t size = first_character(Encoding::kUtf8, text).size;
    whole.append(TextSummary::of(text.substr(0, size)));
    text.remove_prefix(size);
  }
  return whole;
}

TEST(TextBlocks, CountAsAScanOfCharactersDoes) {
  const std::vector<Bytes> pieces = {
      "a", "word", " ", Bytes(70, ' '), "\t", "\r", "\n", "\r\n", ".", "!", "?", Bytes(70, '.'),
      Bytes(70, 'x'), "é", "。", "؟", "語", "😀", Bytes(1, 0), "\x01", "\x1B", "\x7F",
      // No characters: halves, a long form, a surrogate, beyond Unicode.
      "\x80", "\xC3", "\xE3\x80", "\xF0\x9F\x98", "\xC0\xAE", "\xED\xA0\x80", "\xF4\x90\x80\x80", "\xFF"};
  for (uint32_t seed = 0; seed < 20'000; ++seed) {
    std::minstd_rand random(seed + 1);
    random.discard(2);
    // Of few kinds, so that no trait is in all texts.
    std::vector<Bytes> some(2 + random() % 6);
    for (Bytes& piece : some) piece = pieces[random() % pieces.size()];
    Bytes text;
    for (const size_t size = random() % 300; text.size() < size;) text += some[random() % some.size()];
    const TextSummary found = TextSummary::of(text), wanted = character_by_character(text);
    ASSERT_EQ(found.counts(), wanted.counts()) << seed;
    ASSERT_EQ(found.traits(), wanted.traits()) << seed;
    for (const SentenceState entry :
         {SentenceState::kBetween, SentenceState::kOpen, SentenceState::kClosing}) {
      ASSERT_EQ(found.sentences(entry), wanted.sentences(entry)) << seed;
      ASSERT_EQ(found.exit(entry), wanted.exit(entry)) << seed;
    }
  }
}

}  // namespace
}  // namespace understudy
