#include "ss/store/damage_file.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"
#include "ss/store/number_lines.h"

namespace understudy {
namespace {

constexpr Duration kSaveDamageEvery = std::chrono::seconds(1);
constexpr size_t kDamageFileMax = 8192;
constexpr std::string_view kContentsLack = "contents lack\n";

Bytes damage_text(const DamageFile::Content& content) {
  Bytes text;
  for (const Lsn base : content.segments) {
    text += fmt::format("segment {}\n", number(base));
    if (text.size() > kDamageFileMax / 2) break;
  }
  if (content.contents_lack) text += kContentsLack;
  return text;
}

}  // namespace

Task<DamageFile::Content> DamageFile::load() {
  auto read = co_await read_small_file(env_, path_, kDamageFileMax);
  saved_ = read.value_or("");
  Content content;
  BytesView text = saved_;
  for (uint64_t base = 0; take_number(text, "segment ", base);) content.segments.insert(Lsn{base});
  content.contents_lack = text == kContentsLack;
  co_return content;
}

Task<void> DamageFile::keep(std::function<Content()> known) {
  struct Ending {
    DamageFile* file;
    ~Ending() {
      file->kept_ = false;
      file->tried_.notify_all();
    }
  } const ending{this};
  kept_ = true;
  for (bool failing = false;;) {
    const uint64_t askings = askings_;
    const Bytes text = damage_text(known());
    Status written;
    if (text != saved_) written = co_await replace_small_file(env_, path_, text);
    if (written) saved_ = text;
    if (!written && !failing)
      log_warning(written.error().message + "; a restart would forget newly found damage");
    failing = !written;
    answered_ = askings;
    tried_.notify_all();
    if (askings_ == answered_) co_await wait_until(env_, {&asked_}, env_.clock.now() + kSaveDamageEvery);
  }
}

Task<void> DamageFile::catch_up() {
  const uint64_t asking = ++askings_;
  asked_.notify_all();
  while (kept_ && answered_ < asking) {
    auto tried = tried_.wait();
    co_await tried;
  }
}

}  // namespace understudy
