#include "common/base/charset.h"

#include <iconv.h>

#include <array>
#include <cerrno>

namespace understudy {
namespace {

// From these, iconv holds a letter back and joins it with the marks that follow. The way back gives other
// bytes then.
bool joins_marks(std::string_view from) { return from == "WINDOWS-1255" || from == "WINDOWS-1258"; }

std::expected<Bytes, size_t> convert_whole(iconv_t conversion, BytesView text) {
  Bytes converted(text.size() + 16, '\0');
  size_t done = 0;
  // Without an input it puts out what it holds back.
  const auto convert = [&](char** in, size_t* in_left) {
    while (true) {
      char* out = converted.data() + done;
      size_t out_left = converted.size() - done;
      const size_t result = iconv(conversion, in, in_left, &out, &out_left);
      done = converted.size() - out_left;
      if (result != static_cast<size_t>(-1) || errno != E2BIG) return result != static_cast<size_t>(-1);
      converted.resize(converted.size() + converted.size() / 2);
    }
  };
  char* in = const_cast<char*>(text.data());  // It is only read.
  size_t in_left = text.size();
  if (!convert(&in, &in_left) || !convert(nullptr, nullptr)) return std::unexpected(text.size() - in_left);
  converted.resize(done);
  return converted;
}

// A call of iconv for each byte would take seconds for a long sentence.
std::expected<Bytes, size_t> convert_each_byte(iconv_t conversion, BytesView text) {
  std::array<Bytes, 256> letters;
  Bytes converted;
  converted.reserve(text.size());
  for (size_t at = 0; at < text.size(); ++at) {
    Bytes& letter = letters[static_cast<uint8_t>(text[at])];
    if (letter.empty()) letter = convert_whole(conversion, text.substr(at, 1)).value_or("");
    if (letter.empty()) return std::unexpected(at);
    for (const char byte : letter) converted.push_back(byte);
  }
  return converted;
}

}  // namespace

std::expected<Bytes, size_t> convert_text(BytesView text, const char* from, const char* to) {
  if (text.empty()) return Bytes();
  const iconv_t conversion = iconv_open(to, from);
  if (conversion == reinterpret_cast<iconv_t>(-1)) return std::unexpected(0);
  auto converted = joins_marks(from) ? convert_each_byte(conversion, text) : convert_whole(conversion, text);
  iconv_close(conversion);
  return converted;
}

}  // namespace understudy
