// Any bytes as a file: what is said of it does not depend on where it is cut, and a text that may be written
// in comes back from UTF-8 byte by byte.
//
// An input is the size of the pieces, then the file.
#include "common/base/path.h"
#include "ss/core/text_summary.h"
#include "tests/fuzz/input.h"

namespace understudy {
namespace {

void check(BytesView file, size_t piece_size) {
  const TextForm form = form_of(file);
  TextScan scan(form);
  // In lists of one, two and three chunks.
  for (size_t at = form.mark_size, lists = 0; at < file.size(); ++lists) {
    PartSummary list = PartSummary::of(file.substr(at, piece_size), at, form.encoding);
    for (size_t more = lists % 3; (at += piece_size) < file.size() && more > 0; --more)
      list.append(PartSummary::of(file.substr(at, piece_size), at, form.encoding), form.encoding);
    scan.add(list);
  }
  scan.end();
  const TextSummary whole = TextSummary::of(file.substr(form.mark_size), form.encoding);
  CHECK(scan.at().offset == file.size());
  CHECK(scan.whole().counts() == whole.counts() && scan.whole().traits() == whole.traits());

  const TextStyle style(form, whole.traits(), file.size());
  if (!style.check()) return;
  for (uint64_t i = 0; i < std::min<uint64_t>(whole.counts().sentences, 20); ++i) {
    SentenceFinder finder(i, {.offset = form.mark_size}, form.encoding);
    for (size_t at = form.mark_size; at < file.size() && finder.feed(file.substr(at, piece_size));)
      at += piece_size;
    auto sentence = finder.finish();
    CHECK(sentence.has_value() && sentence->text == file.substr(sentence->span.offset, sentence->span.size));
    auto text = style.from_file(sentence->text);
    if (!text) continue;
    CHECK(style.to_file(*text) == sentence->text);
    CHECK(form.encoding == Encoding::kUtf8 || is_valid_utf8(*text));
  }
}

}  // namespace
}  // namespace understudy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  understudy::fuzz::Input input(data, size);
  const size_t piece_size = 1 + input.byte();
  understudy::check(input.rest(), piece_size);
  return 0;
}
