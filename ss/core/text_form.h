// What the bytes of a file are as text: characters of an encoding, or no text at all.
//
// An encoding counts as known where a byte-order mark or the bytes themselves leave no
// doubt: UTF-8, and UTF-16 of either byte order. Text that is neither is of one of the
// older encodings with 8 bits a character, which look alike: unless its writer says which one
// it is, only characters of ASCII can be typed into it. What is typed comes in UTF-8.
//
// Pure.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/base/types.h"

namespace understudy {

enum class Encoding : uint8_t {
  kUtf8,  // And whatever has ASCII's characters in ASCII's places.
  kUtf16Le,
  kUtf16Be,
  kBytes,  // No file's form, but a way to count one: no byte beyond ASCII closes a sentence, alone or with
           // others.
};

enum class CharacterKind : uint8_t { kBlank, kCloser, kOther };

constexpr bool is_blank(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

struct Character {
  CharacterKind kind = CharacterKind::kOther;
  uint8_t size = 1;    // In bytes.
  bool counts = true;  // Not so the second half of one that UTF-16 writes in two.
  bool valid = true;   // False: a byte that is no character there.
  char32_t code = 0;
  bool blank() const { return kind == CharacterKind::kBlank; }
  bool closes() const { return kind == CharacterKind::kCloser; }
};

Character beyond_ascii(Encoding encoding, BytesView text);

// `text` is not empty.
inline Character first_character(Encoding encoding, BytesView text) {
  const char c = text.front();
  if (encoding != Encoding::kUtf8 || static_cast<uint8_t>(c) >= 0x80) return beyond_ascii(encoding, text);
  const bool closes = c == '.' || c == '!' || c == '?';
  return {.kind = is_blank(c) ? CharacterKind::kBlank
                  : closes    ? CharacterKind::kCloser
                              : CharacterKind::kOther,
          .code = static_cast<char32_t>(c)};
}

// A control character that no text has.
bool is_binary(char c);

// Text that is cut anywhere: so many bytes at its end begin a character that goes on behind it, and so many
// at its beginning, `offset` into the file, may end one from before.
size_t cut_at_end(Encoding encoding, BytesView text);
size_t cut_at_begin(Encoding encoding, BytesView text, uint64_t offset);

struct TextForm {
  Encoding encoding = Encoding::kUtf8;
  uint8_t mark_size = 0;             // Of the byte-order mark; the text begins behind it.
  const char* if_no_text = nullptr;  // What it would be if it is no text: "gzip data".
  bool operator==(const TextForm&) const = default;
};

// So much of a file's beginning says what it is.
inline constexpr size_t kFormSampleSize = 4096;
TextForm form_of(BytesView beginning);

// What was found in a text.
struct TextTraits {
  uint64_t returns = 0;            // CR,
  uint64_t feeds = 0;              // LF,
  uint64_t returns_and_feeds = 0;  // and both, one behind the other.
  uint64_t beyond_utf8 = 0;        // Bytes that are no UTF-8,
  uint64_t wide = 0;               // and characters beyond ASCII that are.
  bool zeros = false;
  bool controls = false;      // That no text has.
  bool wide_closers = false;  // Among the wide characters.
  bool beyond_ascii() const { return beyond_utf8 + wide > 0; }
  // With at most a few bytes broken.
  bool is_mostly_utf8() const { return 4 * beyond_utf8 < wide; }
  // Letters of an older encoding have spelled them by chance.
  bool has_false_closers() const { return wide_closers && !is_mostly_utf8(); }
  bool operator==(const TextTraits&) const = default;
};

// How typed text goes into a file.
class TextStyle {
 public:
  TextStyle() = default;
  TextStyle(TextForm form, const TextTraits& traits, uint64_t size_bytes);

  const TextForm& form() const { return form_; }
  Encoding encoding() const { return form_.encoding; }
  // What people call it; empty: UTF-8.
  std::string name() const;
  // No text in any encoding.
  bool is_binary() const { return no_text_ && !name().starts_with("text "); }
  // INVALID, naming what the file is, if nobody can write in it as in a text.
  Status check() const;
  // What its writer says it is; empty: nothing. INVALID if it is something else, or that is not known here.
  Status say(const std::string& encoding);
  // What was typed, in UTF-8, with the file's own ends of lines. INVALID: it has no place in the file.
  Result<Bytes> typed(BytesView text) const;
  // INVALID if the file would count as binary data with what was typed, so that nobody could edit it any
  // more.
  Status check_stays_text(BytesView typed) const;
  // The file's bytes for a text in UTF-8, and the other way; of an 8-bit encoding that nobody named both are
  // the bytes as they stand.
  Result<Bytes> to_file(Bytes text) const;
  Result<Bytes> from_file(Bytes text) const;
  // The same of a few bytes beside a place between characters, where half a character may stand at the far
  // end.
  Bytes edge_from_file(BytesView text) const;
  // How to count a sentence that is being written, so that the file's own count agrees.
  Encoding counted_as(BytesView sentence) const;

 private:
  // Its name, if texts have to be converted for it; else nullptr.
  const char* converted() const;
  enum class Lines : uint8_t { kFeed, kReturnAndFeed, kReturn };
  TextForm form_;
  Lines lines_ = Lines::kFeed;
  bool no_text_ = false;
  bool eight_bit_ = false;    // Some bytes are no UTF-8,
  bool broken_utf8_ = false;  // though the text is.
  bool beyond_ascii_ = false;
  bool wide_closers_ = false;    // True ones.
  const char* named_ = nullptr;  // The 8-bit encoding, by iconv's name.
  bool half_at_end_ = false;     // UTF-16 with an odd number of bytes.
};

}  // namespace understudy
