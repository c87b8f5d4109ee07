#include "common/base/charset.h"

#include <iconv.h>

#include <cerrno>

namespace understudy {
namespace {

// From these, iconv holds a letter back and joins it with the marks that follow. The way back gives other
// bytes then.
bool joins_marks(std::string_view from) { return from == "WINDOWS-1255" || from == "WINDOWS-1258"; }

}  // namespace

std::expected<Bytes, size_t> convert_text(BytesView text, const char* from, const char* to) {
  if (text.empty()) return Bytes();
  const iconv_t conversion = iconv_open(to, from);
  if (conversion == reinterpret_cast<iconv_t>(-1)) return std::unexpected(0);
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
  const size_t at_once = joins_marks(from) ? 1 : text.size();
  char* in = const_cast<char*>(text.data());  // It is only read.
  bool good = true;
  while (good && in != text.data() + text.size()) {
    size_t in_left = at_once;
    good = convert(&in, &in_left) && convert(nullptr, nullptr);
  }
  iconv_close(conversion);
  if (!good) return std::unexpected(static_cast<size_t>(in - text.data()));
  converted.resize(done);
  return converted;
}

}  // namespace understudy
