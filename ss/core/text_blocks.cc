#include "ss/core/text_blocks.h"

#include <bit>
#include <cstring>

namespace understudy {
namespace {

constexpr size_t kMaskedBytes = 64;
using Block = uint8_t __attribute__((ext_vector_type(kMaskedBytes)));
using Mask = uint64_t;  // Bit 0 is of the block's first byte.
static_assert(std::endian::native == std::endian::little);

#define MASK_OF(comparison) \
  __builtin_bit_cast(       \
      Mask, __builtin_convertvector(comparison, bool __attribute__((ext_vector_type(kMaskedBytes)))))

uint64_t ones(Mask mask) { return static_cast<uint64_t>(std::popcount(mask)); }
bool last_of(Mask mask) { return mask >> (kMaskedBytes - 1) != 0; }
// Of the bytes that stand right behind those of `mask`. `before`: the byte before the block is of that kind.
Mask behind(Mask mask, bool before) { return mask << 1 | Mask{before}; }

// The characters of several bytes that begin in a block. Each byte of one stands for its kind.
struct WideCharacters {
  Mask bytes = 0;
  Mask closers = 0;
  uint64_t count = 0;
  size_t end = kMaskedBytes;  // The last one may reach out of the block.
};

WideCharacters wide_characters(BytesView text, Mask beginnings) {
  WideCharacters wide;
  for (; beginnings != 0; beginnings &= beginnings - 1) {
    const auto at = static_cast<size_t>(std::countr_zero(beginnings));
    const Character character = beyond_ascii(Encoding::kUtf8, text.substr(at));
    if (!character.valid) continue;
    const Mask its_bytes = ((Mask{1} << character.size) - 1) << at;
    wide.bytes |= its_bytes;
    if (character.closes()) wide.closers |= its_bytes;
    ++wide.count;
    wide.end = std::max(wide.end, at + character.size);
  }
  return wide;
}

// A sentence begins with what follows a closer, over any blanks, unless that is a closer right behind it.
uint64_t sentences_in(Mask blanks, Mask closers, SentenceState& state) {
  Mask sum = 0;  // Its carries run through the blanks.
  const bool runs_out = __builtin_add_overflow(blanks, behind(closers, state != SentenceState::kOpen), &sum);
  const Mask goes_on_closing = closers & behind(closers, state == SentenceState::kClosing);
  state = last_of(closers) ? SentenceState::kClosing
          : runs_out       ? SentenceState::kBetween
                           : SentenceState::kOpen;
  return ones(sum & ~blanks & ~goes_on_closing);
}

}  // namespace

TextCounts count_blocks(BytesView& text, TextEnd& end, TextTraits& traits) {
  TextCounts counts;
  while (text.size() >= kMaskedBytes) {
    Block block;
    std::memcpy(&block, text.data(), kMaskedBytes);
    const Mask blanks = MASK_OF(block == ' ' || (block >= '\t' && block <= '\r'));
    const Mask returns = MASK_OF(block == '\r'), feeds = MASK_OF(block == '\n');
    const Mask high = MASK_OF(block >= 0x80);
    WideCharacters wide;
    if (high != 0) {
      const Mask goes_on = MASK_OF((block & 0xC0) == 0x80) >> 1 | Mask{1} << (kMaskedBytes - 1);
      wide = wide_characters(text, MASK_OF(block >= 0xC0) & goes_on);
    }
    counts.bytes += wide.end;
    counts.characters += ones(~wide.bytes) + wide.count;
    counts.words += ones(~blanks & behind(blanks, !end.in_word));
    const Mask closers = MASK_OF(block == '.' || block == '!' || block == '?') | wide.closers;
    counts.sentences += sentences_in(blanks, closers, end.state);
    traits.returns += ones(returns);
    traits.feeds += ones(feeds);
    traits.returns_and_feeds += ones(feeds & behind(returns, end.after_return));
    traits.beyond_utf8 += ones(high & ~wide.bytes);
    traits.wide += wide.count;
    traits.wide_closers |= wide.closers != 0;
    Mask rare = MASK_OF(block < 0x20) & ~blanks;
    for (; rare != 0 && !(traits.zeros && traits.controls); rare &= rare - 1) {
      const char control = text[static_cast<size_t>(std::countr_zero(rare))];
      traits.zeros |= control == 0;
      traits.controls |= is_binary(control);
    }
    end.in_word = !last_of(blanks);
    end.after_return = last_of(returns);
    text.remove_prefix(wide.end);
  }
  return counts;
}

#undef MASK_OF

}  // namespace understudy
