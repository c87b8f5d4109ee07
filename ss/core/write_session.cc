#include "ss/core/write_session.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "ss/core/text_blocks.h"

namespace understudy {
namespace {

constexpr size_t kBlockSize = 64 << 10;
constexpr size_t kBlockSizeMax = 2 * kBlockSize;

// Those who write these put no blanks between words: Chinese and Japanese characters, their
// punctuation and full-width forms.
bool stands_without_blank(char32_t code) {
  return (code >= 0x2E80 && code < 0xA000 && !(code >= 0x3130 && code < 0x3190)) || (code >= 0xF900 && code < 0xFB00) ||
         (code >= 0xFE30 && code < 0xFE50) || (code >= 0xFF00 && code < 0xFFA0) || (code >= 0x1F200 && code < 0x1F300) ||
         (code >= 0x20000 && code < 0x40000);
}

Character last_character(BytesView text) {
  size_t size = 1;
  while (size < std::min<size_t>(4, text.size()) && (static_cast<uint8_t>(text[text.size() - size]) & 0xC0) == 0x80) ++size;
  const Character last = first_character(Encoding::kUtf8, text.substr(text.size() - size));
  return last.size == size ? last : Character{.valid = false};
}

// `in_word`: a word stands right before the text.
uint64_t words_begun(BytesView text, bool in_word) {
  TextEnd end{.in_word = in_word};
  TextTraits traits;
  uint64_t words = count_blocks(text, end, traits).words;
  for (char c : text) {
    const bool blank = is_blank(c);
    words += !blank && !end.in_word;
    end.in_word = !blank;
  }
  return words;
}

// The two would be one run of closers, which is the sentence before's.
bool prolongs(BytesView left, BytesView right) {
  return !left.empty() && !right.empty() && last_character(left).closes() && first_character(Encoding::kUtf8, right).closes();
}

}  // namespace

bool needs_blank(BytesView left, BytesView right) {
  if (left.empty() || right.empty() || is_blank(left.back()) || is_blank(right.front())) return false;
  return !stands_without_blank(last_character(left).code) &&
         !stands_without_blank(first_character(Encoding::kUtf8, right).code);
}

WriteSession::WriteSession(BytesView sentence) : blocks_(cut(sentence, false)), size_bytes_(sentence.size()) {
  for (const Block& block : blocks_) words_ += block.words;
}

std::vector<WriteSession::Block> WriteSession::cut(BytesView text, bool in_word) {
  std::vector<Block> blocks;
  while (!text.empty()) {
    BytesView piece = text.substr(0, kBlockSize);
    if (piece.size() < text.size()) piece.remove_suffix(cut_at_end(Encoding::kUtf8, piece));
    text.remove_prefix(piece.size());
    blocks.push_back({Bytes(piece), words_begun(piece, in_word)});
    in_word = !is_blank(piece.back());
  }
  return blocks;
}

bool WriteSession::in_word_before(size_t block) const { return block > 0 && !is_blank(blocks_[block - 1].bytes.back()); }

WriteSession::Place WriteSession::place_of(uint64_t word_index) const {
  for (size_t i = 0; i < blocks_.size(); ++i) {
    const Block& block = blocks_[i];
    if (word_index >= block.words) {
      word_index -= block.words;
      continue;
    }
    bool in_word = in_word_before(i);
    for (size_t at = 0;; ++at) {
      const bool blank = is_blank(block.bytes[at]);
      if (!blank && !in_word && word_index-- == 0) return {i, at};
      in_word = !blank;
    }
  }
  if (blocks_.empty()) return {};
  return {blocks_.size() - 1, blocks_.back().bytes.size()};
}

Status WriteSession::insert(uint64_t word_index, BytesView content) {
  if (content.empty()) return fail(Code::kInvalid, "nothing to insert; give <word index> <content>");
  if (word_index > words_) {
    return fail(Code::kOutOfRange, "word " + std::to_string(word_index) + ": the sentence has " + std::to_string(words_) +
                                       (words_ == 1 ? " word" : " words") + "; use 0 to " + std::to_string(words_));
  }
  if (size_bytes_ + content.size() + 2 > kSentenceSizeMax) {
    return fail(Code::kInvalid, "the sentence would be longer than " + std::to_string(kSentenceSizeMax) +
                                    " bytes; use PUT or APPEND");
  }
  const Place place = place_of(word_index);
  const bool at_head = place.block == 0 && place.offset == 0;
  const bool at_tail = word_index == words_;
  // Where a word begins, only the first one has no blank before it.
  const bool blank_before = at_tail && needs_blank(tail(), content);
  const bool blank_after = !at_tail && needs_blank(content, BytesView(blocks_[place.block].bytes).substr(place.offset));
  changed_ = true;
  if (at_head) head_inserted_ = true;
  if (at_tail) tail_inserted_ = true;
  Bytes inserted;
  if (blank_before) inserted.push_back(' ');
  inserted.append(content);
  if (blank_after) inserted.push_back(' ');
  if (blocks_.empty()) blocks_.emplace_back();
  Block& block = blocks_[place.block];
  const bool in_word = in_word_before(place.block);
  const bool joins_next = !at_tail && !is_blank(inserted.back());
  const uint64_t more = words_begun(inserted, place.offset == 0 ? in_word : !is_blank(block.bytes[place.offset - 1])) - joins_next;
  block.bytes.insert(place.offset, inserted);
  size_bytes_ += inserted.size();
  block.words += more;
  words_ += more;
  if (block.bytes.size() > kBlockSizeMax) {
    auto blocks = cut(block.bytes, in_word);
    const auto at = blocks_.erase(blocks_.begin() + static_cast<ptrdiff_t>(place.block));
    blocks_.insert(at, std::make_move_iterator(blocks.begin()), std::make_move_iterator(blocks.end()));
  }
  return {};
}

Bytes WriteSession::text() const {
  Bytes text;
  text.reserve(size_bytes_);
  for (const Block& block : blocks_) text += block.bytes;
  return text;
}

Bytes WriteSession::tail() const {
  Bytes tail;
  for (size_t i = blocks_.size(); i > 0 && tail.size() < 4; --i) {
    const Bytes& bytes = blocks_[i - 1].bytes;
    tail.insert(0, bytes, bytes.size() - std::min<size_t>(4, bytes.size()));
  }
  return tail;
}

Bytes WriteSession::result(BytesView before, BytesView behind) const {
  Bytes bytes;
  bytes.reserve(size_bytes_ + 2);
  if (head_inserted_ && (needs_blank(before, blocks_.front().bytes) || prolongs(before, blocks_.front().bytes))) bytes.push_back(' ');
  for (const Block& block : blocks_) bytes += block.bytes;
  if (tail_inserted_ && needs_blank(tail(), behind)) bytes.push_back(' ');
  return bytes;
}

}  // namespace understudy
