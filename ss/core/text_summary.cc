#include "ss/core/text_summary.h"

#include "ss/core/text_blocks.h"

namespace understudy {

TextSummary TextSummary::of(BytesView text, Encoding encoding) {
  TextSummary summary;
  if (text.empty()) return summary;
  summary.bytes_ = text.size();
  TextTraits& traits = summary.traits_;
  // Scans that enter differently agree behind the first non-blank.
  std::array<SentenceScanner, kSentenceStates> scanners = {SentenceScanner(SentenceState::kBetween),
                                                           SentenceScanner(SentenceState::kOpen),
                                                           SentenceScanner(SentenceState::kClosing)};
  bool in_word = false, after_return = false, first = true;
  auto count = [&](const Character& character) {
    const bool blank = character.blank();
    summary.characters_ += character.counts;
    summary.words_ += !blank && !in_word;
    in_word = !blank;
    if (first) {
      summary.begins_in_word_ = !blank;
      summary.begins_with_feed_ = character.code == '\n';
      first = false;
    }
    if (character.code < 0x20) {
      traits.returns += character.code == '\r';
      traits.feeds += character.code == '\n';
      traits.returns_and_feeds += character.code == '\n' && after_return;
      traits.zeros |= character.code == 0;
      traits.controls |= is_binary(static_cast<char>(character.code));
    } else if (character.code >= 0x80) {
      ++(character.valid ? traits.wide : traits.beyond_utf8);
      traits.wide_closers |= character.closes();
    }
    after_return = character.code == '\r';
  };
  while (!text.empty() && !in_word) {
    const Character character = first_character(encoding, text);
    for (size_t i = 0; i < kSentenceStates; ++i) summary.sentences_[i] += scanners[i].step(character.kind);
    count(character);
    text.remove_prefix(character.size);
  }
  const bool agree = in_word;
  SentenceScanner rest = scanners[0];
  uint64_t begun = 0;
  if (encoding == Encoding::kUtf8) {
    TextEnd end{.state = rest.state(), .in_word = in_word, .after_return = after_return};
    const TextCounts counted = count_blocks(text, end, traits);
    summary.characters_ += counted.characters;
    summary.words_ += counted.words;
    begun = counted.sentences;
    rest = SentenceScanner(end.state);
    in_word = end.in_word;
    after_return = end.after_return;
  }
  while (!text.empty()) {
    const Character character = first_character(encoding, text);
    begun += rest.step(character.kind);
    count(character);
    text.remove_prefix(character.size);
  }
  for (size_t i = 0; i < kSentenceStates; ++i) {
    summary.sentences_[i] += begun;
    summary.exit_[i] = agree ? rest.state() : scanners[i].state();
  }
  summary.ends_in_word_ = in_word;
  summary.ends_with_return_ = after_return;
  return summary;
}

void TextSummary::append(const TextSummary& next) {
  if (next.bytes_ == 0) return;
  if (bytes_ == 0) {
    begins_in_word_ = next.begins_in_word_;
    begins_with_feed_ = next.begins_with_feed_;
  }
  characters_ += next.characters_;
  words_ += next.words_ - (ends_in_word_ && next.begins_in_word_);
  for (size_t i = 0; i < kSentenceStates; ++i) {
    sentences_[i] += next.sentences(exit_[i]);
    exit_[i] = next.exit(exit_[i]);
  }
  traits_.returns += next.traits_.returns;
  traits_.feeds += next.traits_.feeds;
  traits_.returns_and_feeds += next.traits_.returns_and_feeds + (ends_with_return_ && next.begins_with_feed_);
  traits_.beyond_utf8 += next.traits_.beyond_utf8;
  traits_.zeros |= next.traits_.zeros;
  traits_.controls |= next.traits_.controls;
  traits_.wide += next.traits_.wide;
  traits_.wide_closers |= next.traits_.wide_closers;
  bytes_ += next.bytes_;
  ends_in_word_ = next.ends_in_word_;
  ends_with_return_ = next.ends_with_return_;
}

TextCounts TextSummary::counts() const {
  return {.bytes = bytes_, .characters = characters_, .words = words_,
          .sentences = sentences(SentenceState::kBetween)};
}

PartSummary PartSummary::of_first(BytesView part) {
  const TextForm form = form_of(part);
  part.remove_prefix(form.mark_size);
  const size_t behind = cut_at_end(form.encoding, part);
  return {.form = form, .before = {}, .whole = TextSummary::of(part.substr(0, part.size() - behind), form.encoding),
          .behind = Bytes(part.substr(part.size() - behind))};
}

PartSummary PartSummary::of(BytesView part, uint64_t offset, Encoding encoding) {
  const size_t before = cut_at_begin(encoding, part, offset);
  const BytesView rest = part.substr(before);
  const size_t behind = cut_at_end(encoding, rest);
  return {.form = {}, .before = Bytes(part.substr(0, before)),
          .whole = TextSummary::of(rest.substr(0, rest.size() - behind), encoding),
          .behind = Bytes(rest.substr(rest.size() - behind))};
}

void PartSummary::append(const PartSummary& next, Encoding encoding) {
  (only_goes_on() ? before : behind) += next.before;
  const size_t joint = behind.size() - (next.only_goes_on() ? cut_at_end(encoding, behind) : 0);
  whole.append(TextSummary::of(BytesView(behind).substr(0, joint), encoding));
  whole.append(next.whole);
  behind.erase(0, joint).append(next.behind);
}

void TextScan::count(const TextSummary& text) {
  at_ = {at_.offset + text.bytes(), at_.sentences + text.sentences(at_.state), text.exit(at_.state)};
  whole_.append(text);
}

void TextScan::count_cut(size_t size) {
  count(TextSummary::of(BytesView(cut_).substr(0, size), form_.encoding));
  cut_.erase(0, size);
}

void TextScan::add(const PartSummary& part) {
  cut_ += part.before;
  // Whatever stands behind it begins with a character.
  if (!cut_.empty()) count_cut(part.only_goes_on() ? cut_.size() - cut_at_end(form_.encoding, cut_) : cut_.size());
  count(part.whole);
  cut_ += part.behind;
}

void TextScan::end() { count_cut(cut_.size()); }

}  // namespace understudy
