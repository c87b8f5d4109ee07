#include "ss/core/text_form.h"

#include <algorithm>

#include "common/base/charset.h"
#include "common/base/path.h"
#include "common/base/utf8.h"

namespace understudy {
namespace {

// Unicode 14's Sentence_Terminal beyond ASCII, without the historic scripts beyond U+FFFF.
constexpr char16_t kClosers[] = {
    0x0589, 0x061D, 0x061E, 0x061F, 0x06D4, 0x0700, 0x0701, 0x0702, 0x07F9, 0x0837, 0x0839, 0x083D, 0x083E,
    0x0964, 0x0965, 0x104A, 0x104B, 0x1362, 0x1367, 0x1368, 0x166E, 0x1735, 0x1736, 0x1803, 0x1809, 0x1944,
    0x1945, 0x1AA8, 0x1AA9, 0x1AAA, 0x1AAB, 0x1B5A, 0x1B5B, 0x1B5E, 0x1B5F, 0x1B7D, 0x1B7E, 0x1C3B, 0x1C3C,
    0x1C7E, 0x1C7F, 0x203C, 0x203D, 0x2047, 0x2048, 0x2049, 0x2E2E, 0x2E3C, 0x2E53, 0x2E54, 0x3002, 0xA4FF,
    0xA60E, 0xA60F, 0xA6F3, 0xA6F7, 0xA876, 0xA877, 0xA8CE, 0xA8CF, 0xA92F, 0xA9C8, 0xA9C9, 0xAA5D, 0xAA5E,
    0xAA5F, 0xAAF0, 0xAAF1, 0xABEB, 0xFE52, 0xFE56, 0xFE57, 0xFF01, 0xFF0E, 0xFF1F, 0xFF61};

CharacterKind kind_of(char32_t code) {
  if (code < 0x80)
    return first_character(Encoding::kUtf8, BytesView(reinterpret_cast<const char*>(&code), 1)).kind;
  const bool closes = code >= kClosers[0] && std::ranges::binary_search(kClosers, code);
  return closes ? CharacterKind::kCloser : CharacterKind::kOther;
}

char16_t unit_at(Encoding encoding, BytesView text, size_t at) {
  const auto first = static_cast<uint8_t>(text[at]), second = static_cast<uint8_t>(text[at + 1]);
  return static_cast<char16_t>(encoding == Encoding::kUtf16Le ? second << 8 | first : first << 8 | second);
}

// Of control characters these stand in texts: BEL and BS to ESC in what terminals were shown, SUB where DOS
// ended a file.
bool is_text_control(char32_t code) { return (code >= 0x07 && code <= 0x0D) || code == 0x1A || code == 0x1B; }

// Text of western letters has a zero in every other byte, always on the same side, and nothing else has.
// Greek, Cyrillic, Armenian, Hebrew and Arabic letters have 3 to 6 there, which no other text has either.
bool is_unmarked_utf16(Encoding encoding, BytesView text) {
  size_t letters = 0;
  const size_t units = text.size() / 2;
  for (size_t i = 0; i < units; ++i) {
    const char16_t unit = unit_at(encoding, text, 2 * i);
    if (unit < 0x20 && !is_text_control(unit)) return false;
    if (unit >= 0xFFFE || (unit >= 0xE000 && unit < 0xF900)) return false;
    const bool first = unit >= 0xD800 && unit < 0xDC00, second = unit >= 0xDC00 && unit < 0xE000;
    if (second) return false;
    if (first && ++i < units && (unit_at(encoding, text, 2 * i) & 0xFC00) != 0xDC00) return false;
    letters += unit < 0x100 || (unit >= 0x370 && unit < 0x700);
  }
  return letters > units / 2;
}

// One line in an Asian script may have no zero at all. Any two small letters of ASCII are a Chinese character
// too, so it takes more: punctuation, or letters that are no plain text when read byte by byte. That is
// enough to refuse a file, not to write in it.
bool seems_asian_utf16(Encoding encoding, BytesView text) {
  if (text.size() % 2 != 0) return false;
  size_t kana = 0, southern = 0;
  bool punctuation = false;
  for (size_t at = 0; at < text.size(); at += 2) {
    const char16_t unit = unit_at(encoding, text, at);
    auto within = [unit](char16_t first, char16_t last) { return unit >= first && unit <= last; };
    if (std::u16string_view(u"、。！，？").contains(unit)) {
      punctuation = true;
    } else if (within(0x3041, 0x30FF)) {
      ++kana;
    } else if (within(0x0900, 0x10FF) || within(0x1780, 0x17FF)) {  // Devanagari to Georgian; Khmer.
      ++southern;
    } else {
      const bool han_or_hangul = within(0x4E00, 0x9FFF) || within(0xAC00, 0xD7A3);
      const bool sign = within(0x2010, 0x2026) || within(0x3000, 0x301F) || within(0xFF01, 0xFFEF);
      if (!han_or_hangul && !sign && !within(0xD800, 0xDFFF)) return false;
    }
  }
  const bool controls = std::ranges::any_of(text, is_binary);
  const size_t units = text.size() / 2;
  return punctuation || (controls && southern > units / 2) ||
         (kana > std::max<size_t>(1, units / 4) && (controls || !is_valid_utf8(text)));
}
constexpr char kAsianUtf16[] = "text that seems to be UTF-16 without a byte-order mark";

// Of Japanese mail. It looks like ASCII, but a byte that is a full stop there may be half a letter here.
constexpr char kIso2022[] = "text in ISO-2022-JP";

struct Signature {
  BytesView bytes;
  const char* name;
};
constexpr Signature kSignatures[] = {
    {{"\x1F\x8B", 2}, "gzip data"},
    {{"PK\x03\x04", 4}, "a ZIP archive, or a document of an office program"},
    {{"%PDF-", 5}, "a PDF document"},
    {{"\x89PNG", 4}, "a PNG picture"},
    {{"\xFF\xD8\xFF", 3}, "a JPEG picture"},
    {{"BZh", 3}, "bzip2 data"},
    {{"\xFD"
      "7zXZ",
      5},
     "xz data"},
    {{"\x28\xB5\x2F\xFD", 4}, "Zstandard data"},
    {{"\x7F"
      "ELF",
      4},
     "a program"},
    {{"SQLite format 3", 15}, "an SQLite database"},
    {{"\xD0\xCF\x11\xE0", 4}, "a document of an older office program"},
    {{"\xFF\xFE\x00\x00", 4}, "text in UTF-32"},
    {{"\x00\x00\xFE\xFF", 4}, "text in UTF-32"},
};

// Encodings with one byte a character and ASCII's in their places, by which people know them.
constexpr const char* kNamed[] = {
    "WINDOWS-1252", "WINDOWS-1250", "WINDOWS-1251", "WINDOWS-1253", "WINDOWS-1254", "WINDOWS-1255",
    "WINDOWS-1256", "WINDOWS-1257", "WINDOWS-1258", "ISO-8859-1",   "ISO-8859-2",   "ISO-8859-3",
    "ISO-8859-4",   "ISO-8859-5",   "ISO-8859-6",   "ISO-8859-7",   "ISO-8859-8",   "ISO-8859-9",
    "ISO-8859-10",  "ISO-8859-13",  "ISO-8859-14",  "ISO-8859-15",  "ISO-8859-16",  "KOI8-R",
    "KOI8-U",       "MACINTOSH",    "CP437",        "CP850",        "CP852",        "CP866"};

std::string capitals(std::string text) {
  for (char& c : text) c = static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
  return text;
}

const char* iconv_name(Encoding encoding) {
  return encoding == Encoding::kUtf8 ? "UTF-8" : encoding == Encoding::kUtf16Le ? "UTF-16LE" : "UTF-16BE";
}

bool is_ascii(BytesView text) {
  return std::ranges::none_of(text, [](char c) { return static_cast<uint8_t>(c) >= 0x80; });
}

}  // namespace

Character beyond_ascii(Encoding encoding, BytesView text) {
  if (encoding == Encoding::kUtf8) {
    BytesView rest = text;
    const uint32_t code = take_character(rest);
    if (code == kNoCharacter) return {.valid = false, .code = 0xFFFD};
    return {.kind = kind_of(code), .size = static_cast<uint8_t>(text.size() - rest.size()), .code = code};
  }
  if (encoding == Encoding::kBytes && is_ascii(text.substr(0, 1)))
    return first_character(Encoding::kUtf8, text);
  if (encoding == Encoding::kBytes || text.size() < 2) return {.valid = false, .code = 0xFFFD};
  const char16_t unit = unit_at(encoding, text, 0);
  return {.kind = kind_of(unit), .size = 2, .counts = (unit & 0xFC00) != 0xDC00, .code = unit};
}

bool is_binary(char c) { return static_cast<uint8_t>(c) < 0x20 && !is_text_control(static_cast<uint8_t>(c)); }

size_t cut_at_end(Encoding encoding, BytesView text) {
  if (encoding == Encoding::kBytes) return 0;
  if (encoding != Encoding::kUtf8) return text.size() % 2;
  for (size_t back = 1; back <= std::min<size_t>(3, text.size()); ++back) {
    const auto byte = static_cast<uint8_t>(text[text.size() - back]);
    if (byte < 0x80) return 0;
    if (byte < 0xC0) continue;
    const size_t size = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : 2;
    return size > back ? back : 0;
  }
  return 0;
}

size_t cut_at_begin(Encoding encoding, BytesView text, uint64_t offset) {
  if (encoding == Encoding::kBytes) return 0;
  if (encoding != Encoding::kUtf8) return std::min<size_t>(offset % 2, text.size());
  size_t size = 0;
  while (size < std::min<size_t>(3, text.size()) && (static_cast<uint8_t>(text[size]) & 0xC0) == 0x80) ++size;
  return size;
}

TextForm form_of(BytesView beginning) {
  const BytesView sample = beginning.substr(0, kFormSampleSize);
  for (const Signature& signature : kSignatures) {
    if (sample.starts_with(signature.bytes)) return {.if_no_text = signature.name};
  }
  if (sample.starts_with("\xEF\xBB\xBF")) return {.mark_size = 3};
  if (sample.starts_with("\xFF\xFE")) return {Encoding::kUtf16Le, 2};
  if (sample.starts_with("\xFE\xFF")) return {Encoding::kUtf16Be, 2};
  const bool asian =
      seems_asian_utf16(Encoding::kUtf16Le, sample) || seems_asian_utf16(Encoding::kUtf16Be, sample);
  if (!asian && std::ranges::none_of(sample, is_binary)) {
    const bool shifts = sample.contains("\x1B$B") || sample.contains("\x1B$@");
    return {.if_no_text = shifts ? kIso2022 : nullptr};
  }
  for (const Encoding encoding : {Encoding::kUtf16Le, Encoding::kUtf16Be}) {
    if (is_unmarked_utf16(encoding, sample)) return {encoding, 0};
  }
  return {.if_no_text = asian ? kAsianUtf16 : nullptr};
}

TextStyle::TextStyle(TextForm form, const TextTraits& traits, uint64_t size_bytes)
    : form_(form), half_at_end_(form.encoding != Encoding::kUtf8 && size_bytes % 2 != 0) {
  if (traits.feeds > 0 && traits.feeds == traits.returns_and_feeds) lines_ = Lines::kReturnAndFeed;
  if (traits.feeds == 0 && traits.returns > 0) lines_ = Lines::kReturn;
  if (form_.encoding != Encoding::kUtf8) return;
  beyond_ascii_ = traits.beyond_ascii();
  eight_bit_ = traits.beyond_utf8 > 0;
  broken_utf8_ = eight_bit_ && (form_.mark_size > 0 || traits.is_mostly_utf8());
  wide_closers_ = traits.wide_closers && (form_.mark_size > 0 || !traits.has_false_closers());
  no_text_ = traits.zeros || (eight_bit_ && traits.controls) || form.if_no_text == kIso2022 ||
             form.if_no_text == kAsianUtf16;
}

std::string TextStyle::name() const {
  if (no_text_) return form_.if_no_text == nullptr ? "binary data" : form_.if_no_text;
  if (eight_bit_ && !broken_utf8_) return "an older encoding, such as Windows-1252";
  return form_.encoding == Encoding::kUtf8 ? "" : iconv_name(form_.encoding);
}

Status TextStyle::check() const {
  if (is_binary()) return fail(Code::kInvalid, "the file is no text but " + name() + "; use GET and PUT");
  if (no_text_)
    return fail(Code::kInvalid, "the file is " + name() + ", which cannot be edited here; use GET and PUT");
  if (half_at_end_)
    return fail(Code::kInvalid, "the file is text in UTF-16 that ends within a character; use GET and PUT");
  return {};
}

Status TextStyle::say(const std::string& encoding) {
  if (encoding.empty()) return {};
  std::string said = capitals(encoding);
  if (said.starts_with("CP125")) said.replace(0, 2, "WINDOWS-");
  if (said == "LATIN1" || said == "LATIN-1") said = "ISO-8859-1";
  const std::string found = iconv_name(form_.encoding);
  if (broken_utf8_ && said == found) return {};
  // UTF-16 is of either order.
  if (!eight_bit_ && (said == found || (form_.encoding != Encoding::kUtf8 && said == "UTF-16"))) return {};
  const auto known = std::ranges::find(kNamed, said, [](const char* name) { return std::string(name); });
  const bool is_unicode = said.starts_with("UTF-");
  if (known == std::end(kNamed) && !is_unicode) {
    return fail(Code::kInvalid, printable(encoding) +
                                    " is no encoding known here; give windows-1252, iso-8859-15 or the like");
  }
  if (eight_bit_ && is_unicode) return fail(Code::kInvalid, "the file is not in " + said);
  if (is_unicode || form_.encoding != Encoding::kUtf8 || form_.mark_size > 0 ||
      (beyond_ascii_ && !eight_bit_)) {
    return fail(Code::kInvalid, "the file is in " + found + ", not in " + said);
  }
  named_ = *known;
  return {};
}

const char* TextStyle::converted() const {
  return form_.encoding == Encoding::kUtf8 ? named_ : iconv_name(form_.encoding);
}

Result<Bytes> TextStyle::typed(BytesView text) const {
  RETURN_IF_ERROR(check());
  if (!is_valid_utf8(text)) {
    // Whoever types in an older encoding may have the file in it too, unless that is known to be in another.
    const bool may_be_its_own = form_ == TextForm{.if_no_text = form_.if_no_text} && named_ == nullptr &&
                                (eight_bit_ || !beyond_ascii_);
    if (!may_be_its_own) return fail(Code::kInvalid, printable(text) + " is not valid UTF-8");
  } else if (named_ != nullptr) {
    if (auto possible = convert_text(text, "UTF-8", named_); !possible) {
      const BytesView rest = text.substr(possible.error());
      return fail(Code::kInvalid, printable(rest.substr(0, first_character(Encoding::kUtf8, rest).size)) +
                                      " has no place in " + named_ + ", which the file is in");
    }
  } else if (eight_bit_ && !broken_utf8_ && !is_ascii(text)) {
    return fail(Code::kInvalid, "the file is not in UTF-8 but in " + name() +
                                    "; say which with --encoding NAME, or type only letters without accents");
  }
  if (lines_ == Lines::kFeed) return Bytes(text);
  Bytes typed;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool bare = text[i] == '\n' && (i == 0 || text[i - 1] != '\r');
    if (bare)
      typed += lines_ == Lines::kReturn ? "\r" : "\r\n";
    else
      typed.push_back(text[i]);
  }
  return typed;
}

Status TextStyle::check_stays_text(BytesView typed) const {
  const bool eight_bit = eight_bit_ || named_ != nullptr || !is_valid_utf8(typed);
  const auto control =
      std::ranges::find_if(typed, [=](char c) { return c == 0 || (eight_bit && understudy::is_binary(c)); });
  if (control == typed.end()) return {};
  return fail(Code::kInvalid, "the control character " + printable(BytesView(&*control, 1)) +
                                  " would make the file binary data; leave it out, and give lines in UTF-8");
}

Result<Bytes> TextStyle::to_file(Bytes text) const {
  if (converted() == nullptr) return text;
  auto bytes = convert_text(text, "UTF-8", converted());
  if (!bytes) return fail(Code::kInvalid, "what was typed has no place in " + std::string(converted()));
  return *std::move(bytes);
}

Result<Bytes> TextStyle::from_file(Bytes bytes) const {
  if (converted() == nullptr) return bytes;
  auto text = convert_text(bytes, converted(), "UTF-8");
  if (!text)
    return fail(Code::kInvalid, "there is something in it that is no character of " +
                                    std::string(converted()) + "; use GET and PUT");
  return *std::move(text);
}

Encoding TextStyle::counted_as(BytesView sentence) const {
  if (named_ != nullptr) return Encoding::kBytes;
  if (form_.encoding != Encoding::kUtf8 || wide_closers_ || broken_utf8_) return Encoding::kUtf8;
  return eight_bit_ || !is_valid_utf8(sentence) ? Encoding::kBytes : Encoding::kUtf8;
}

Bytes TextStyle::edge_from_file(BytesView text) const {
  if (form_.encoding == Encoding::kUtf8) return Bytes(text);
  // Half a pair of UTF-16 is as good as any letter.
  Bytes edge;
  while (text.size() >= 2) {
    const bool is_pair = text.size() >= 4 && (unit_at(form_.encoding, text, 0) & 0xFC00) == 0xD800 &&
                         (unit_at(form_.encoding, text, 2) & 0xFC00) == 0xDC00;
    const BytesView character = text.substr(0, is_pair ? 4 : 2);
    edge += convert_text(character, iconv_name(form_.encoding), "UTF-8").value_or("x");
    text.remove_prefix(character.size());
  }
  return edge;
}

}  // namespace understudy
