// What a run of bytes is to whoever counts sentences and words across it, whatever
// stands before it: so a chunk is looked at once, and files, versions and positions
// that share it add its summary up with others'.
//
// Pure. Summaries concatenate as the texts do.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/types.h"
#include "ss/core/document.h"

namespace understudy {

// Of whole characters.
class TextSummary {
 public:
  // Of nothing.
  TextSummary() = default;
  static TextSummary of(BytesView text, Encoding encoding = Encoding::kUtf8);

  // `next` stands right behind it.
  void append(const TextSummary& next);

  uint64_t bytes() const { return bytes_; }
  // How many sentences begin in it, and how the scan leaves it, for one that enters it so.
  uint64_t sentences(SentenceState entry) const { return sentences_[static_cast<size_t>(entry)]; }
  SentenceState exit(SentenceState entry) const { return exit_[static_cast<size_t>(entry)]; }
  // As of a whole text.
  TextCounts counts() const;
  const TextTraits& traits() const { return traits_; }

 private:
  uint64_t bytes_ = 0;
  uint64_t characters_ = 0;
  uint64_t words_ = 0;  // If a blank stands before it.
  std::array<uint64_t, kSentenceStates> sentences_{};
  std::array<SentenceState, kSentenceStates> exit_ = {SentenceState::kBetween, SentenceState::kOpen,
                                                      SentenceState::kClosing};
  TextTraits traits_;
  bool begins_in_word_ = false;
  bool ends_in_word_ = false;
  bool begins_with_feed_ = false;
  bool ends_with_return_ = false;
};

// Of a part of a file that is cut anywhere: what belongs to characters that go on in
// other parts stands beside the summary as it is.
struct PartSummary {
  // Of the file's first part, which says of what form the file is.
  static PartSummary of_first(BytesView part);
  static PartSummary of(BytesView part, uint64_t offset, Encoding encoding);

  // `next` stands right behind it.
  void append(const PartSummary& next, Encoding encoding);
  // All of it may end a character from before.
  bool only_goes_on() const { return whole.bytes() == 0 && behind.empty(); }

  TextForm form;  // Of the first part only.
  Bytes before;   // At most three bytes each, of one chunk.
  TextSummary whole;
  Bytes behind;
};

// A file read part by part.
class TextScan {
 public:
  explicit TextScan(TextForm form) : form_(form) { at_.offset = form.mark_size; }
  void add(const PartSummary& part);
  void end();

  // Up to here all is counted.
  const ScanPoint& at() const { return at_; }
  // What was added behind that: the beginning of a character.
  const Bytes& cut() const { return cut_; }
  const TextSummary& whole() const { return whole_; }
  const TextForm& form() const { return form_; }

 private:
  void count(const TextSummary& text);
  void count_cut(size_t size);

  TextForm form_;
  ScanPoint at_;
  TextSummary whole_;
  Bytes cut_;
};

}  // namespace understudy
