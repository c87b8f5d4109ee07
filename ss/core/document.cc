#include "ss/core/document.h"

#include <algorithm>
#include <string>
#include <utility>

#include "ss/core/text_blocks.h"

namespace understudy {
namespace {

constexpr size_t kCountedStep = 1024;

// The whole characters of a step at the front of UTF-8 that is longer than one.
BytesView first_step(BytesView text) {
  return text.substr(0, kCountedStep - cut_at_end(Encoding::kUtf8, text.substr(0, kCountedStep)));
}

}  // namespace

std::vector<ByteSpan> split_words(BytesView text) {
  std::vector<ByteSpan> words;
  for (size_t at = 0; at < text.size();) {
    if (is_blank(text[at])) {
      ++at;
      continue;
    }
    size_t end = at;
    while (end < text.size() && !is_blank(text[end])) ++end;
    words.push_back({at, end - at});
    at = end;
  }
  return words;
}

std::vector<ByteSpan> split_sentences(BytesView text) {
  std::vector<ByteSpan> sentences;
  SentenceScanner scanner;
  for (size_t at = 0; at < text.size();) {
    const Character character = first_character(Encoding::kUtf8, text.substr(at));
    if (scanner.step(character.kind)) sentences.push_back({at, 0});
    at += character.size;
    // Blanks inside an open sentence count only once a non-blank follows them.
    if (!sentences.empty() && !character.blank()) sentences.back().size = at - sentences.back().offset;
  }
  return sentences;
}

TextCounts count_text(BytesView text) {
  TextCounts counts{.bytes = text.size()};
  SentenceScanner scanner;
  bool in_word = false;
  for (size_t at = 0; at < text.size();) {
    const Character character = first_character(Encoding::kUtf8, text.substr(at));
    counts.characters += character.counts;
    counts.words += !character.blank() && !in_word;
    counts.sentences += scanner.step(character.kind);
    in_word = !character.blank();
    at += character.size;
  }
  return counts;
}

int64_t sentences_begun(BytesView text, Encoding encoding) {
  TextEnd end;
  TextTraits traits;
  auto begun = static_cast<int64_t>(encoding == Encoding::kUtf8 ? count_blocks(text, end, traits).sentences : 0);
  SentenceScanner scanner(end.state);
  while (!text.empty()) {
    const Character character = first_character(encoding, text);
    begun += scanner.step(character.kind);
    text.remove_prefix(character.size);
  }
  return begun + (scanner.open() ? 0 : 1);
}

bool SentenceFinder::feed(BytesView piece) {
  if (phase_ == Phase::kFound || phase_ == Phase::kTooLong) return false;
  Bytes joined;
  if (!cut_.empty()) {
    joined = std::exchange(cut_, {}).append(piece);
    piece = joined;
  }
  const size_t cut = cut_at_end(encoding_, piece);
  cut_ = Bytes(piece.substr(piece.size() - cut));
  return scan(piece.substr(0, piece.size() - cut));
}

// Takes steps in which the sentence does not begin off the front, by counting, which is much quicker than a scan.
void SentenceFinder::pass_over(BytesView& whole) {
  while (phase_ == Phase::kSearching && encoding_ == Encoding::kUtf8 && whole.size() > kCountedStep) {
    BytesView rest = first_step(whole);
    TextEnd end{.state = scanner_.state()};
    TextTraits traits;
    const uint64_t started = started_ + count_blocks(rest, end, traits).sentences;
    if (started > wanted_) return;
    const auto taken = static_cast<size_t>(rest.data() - whole.data());
    started_ = started;
    scanner_ = SentenceScanner(end.state);
    position_ += taken;
    whole.remove_prefix(taken);
  }
}

// The same for steps in which it does not end: a table or a log may be one sentence of megabytes.
void SentenceFinder::take_open_run(BytesView& whole) {
  while (phase_ == Phase::kInside && scanner_.open() && encoding_ == Encoding::kUtf8 && whole.size() > kCountedStep) {
    BytesView rest = first_step(whole);
    TextEnd end{.state = SentenceState::kOpen};
    TextTraits traits;
    if (count_blocks(rest, end, traits).sentences > 0 || end.state != SentenceState::kOpen) return;
    const BytesView taken = whole.substr(0, static_cast<size_t>(rest.data() - whole.data()));
    const auto last = std::find_if_not(taken.rbegin(), taken.rend(), [](char c) { return is_blank(c); });
    if (last != taken.rend()) text_size_ = sentence_.text.size() + static_cast<size_t>(taken.rend() - last);
    sentence_.text.append(taken);
    position_ += taken.size();
    whole.remove_prefix(taken.size());
  }
}

// Of whole characters.
bool SentenceFinder::scan(BytesView whole) {
  pass_over(whole);
  take_open_run(whole);
  while (!whole.empty()) {
    const Character character = first_character(encoding_, whole);
    const bool was_closing = scanner_.closing();
    const bool starts = scanner_.step(character.kind);
    if (phase_ == Phase::kInside && was_closing && !scanner_.closing()) {
      phase_ = Phase::kFound;
      return false;
    }
    if (starts && started_++ == wanted_) {
      phase_ = Phase::kInside;
      sentence_.span.offset = position_;
    }
    if (phase_ == Phase::kInside) {
      if (sentence_.text.size() + character.size > size_max_) {
        phase_ = Phase::kTooLong;
        sentence_.text.clear();
        return false;
      }
      sentence_.text.append(whole.substr(0, character.size));
      if (!character.blank()) text_size_ = sentence_.text.size();
    }
    position_ += character.size;
    whole.remove_prefix(character.size);
    if (starts) take_open_run(whole);
  }
  return true;
}

Result<Sentence> SentenceFinder::finish() {
  if (phase_ == Phase::kSearching || phase_ == Phase::kInside) scan(std::exchange(cut_, {}));
  if (phase_ == Phase::kTooLong) {
    return fail(Code::kInvalid, "sentence " + std::to_string(wanted_) + " is longer than " +
                                    std::to_string(size_max_) + " bytes; use GET and PUT");
  }
  if (phase_ == Phase::kSearching) {
    bool may_begin = !scanner_.open();
    if (wanted_ == started_ && may_begin) {
      sentence_.at_end = true;
      sentence_.span.offset = position_;
      return std::move(sentence_);
    }
    std::string count = std::to_string(started_) + (started_ == 1 ? " sentence" : " sentences");
    uint64_t last = may_begin ? started_ : started_ - 1;
    return fail(Code::kOutOfRange, "sentence " + std::to_string(wanted_) + ": there " +
                                       (started_ == 1 ? "is " : "are ") + count +
                                       (may_begin ? "" : ", the last not closed") + "; use 0 to " +
                                       std::to_string(last));
  }
  sentence_.closed = !scanner_.open() || phase_ == Phase::kFound;
  sentence_.text.resize(text_size_);
  sentence_.span.size = sentence_.text.size();
  return std::move(sentence_);
}

}  // namespace understudy
