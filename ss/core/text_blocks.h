// Counts in UTF-8 what TextSummary needs, 64 bytes at a time: each kind of byte is a mask of bits, and the
// rules for words and sentences are sums of masks. The result is that of a scan character by character, for
// any bytes.
//
// Pure.
#pragma once

#include "ss/core/document.h"

namespace understudy {

// How the text before ends.
struct TextEnd {
  SentenceState state = SentenceState::kBetween;
  bool in_word = false;
  bool after_return = false;
};

// Takes whole characters off the front of `text` until less than a block is left. Adds them to `traits`, and
// moves `end` behind them.
TextCounts count_blocks(BytesView& text, TextEnd& end, TextTraits& traits);

}  // namespace understudy
