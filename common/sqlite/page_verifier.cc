#include "common/sqlite/page_verifier.h"

#include <fmt/format.h>

#include "common/env/direct_read.h"
#include "common/env/env_util.h"
#include "common/sqlite/checked_vfs.h"

namespace understudy {
namespace {

constexpr uint32_t kVerifiedAtOnce = 1 << 20;
constexpr int kLooks = 5;
constexpr Duration kBetweenLooks = std::chrono::milliseconds(200);

// The first of them that does not fit; those.size(): all do.
size_t first_misfit(BytesView pages, uint64_t offset, uint32_t page_size) {
  for (size_t at = 0; at + page_size <= pages.size(); at += page_size) {
    if (!page_fits(pages.substr(at, page_size), offset + at)) return at;
  }
  return pages.size();
}

// What the disk cannot read is damage too.
Result<std::string> unread(const Error& error) {
  if (error.code != Code::kCorrupt) return std::unexpected(error);
  return "a page cannot be read (" + error.message + ")";
}

}  // namespace

Task<Result<std::string>> PageVerifier::verify(uint64_t bytes_per_second) {
  if (!file_) {
    CO_ASSIGN_OR_RETURN(file_, open_for_verifying(env_, path_));
  }
  std::shared_ptr<File> file = file_;
  auto first = file->read(0, 4096);
  auto header = co_await first;
  if (!header) co_return unread(header.error());
  // A header that says otherwise later is damaged itself.
  if (page_size_ == 0) page_size_ = checked_page_size(*header);
  const uint32_t page_size = page_size_;
  if (page_size == 0) co_return std::string();
  std::string problems;
  int looks = 0;
  for (uint64_t offset = 0;;) {
    auto read = file->read(offset, kVerifiedAtOnce);
    auto pages = std::make_shared<Result<Bytes>>(co_await read);
    if (!*pages) co_return unread(pages->error());
    if ((*pages)->size() < page_size) co_return problems;
    auto misfit = std::make_shared<size_t>(0);
    auto looking = env_.workers.run([pages, misfit, offset, page_size] { *misfit = first_misfit(**pages, offset, page_size); });
    co_await looking;
    const uint64_t whole = (*pages)->size() / page_size * page_size;
    Duration pause = std::chrono::nanoseconds(bytes_per_second ? whole * 1'000'000'000 / bytes_per_second : 0);
    if (*misfit >= whole) {
      offset += whole;
      looks = 0;
    } else if (*misfit > 0) {
      offset += *misfit;  // Those before it are done with.
      looks = 1;
      pause = kBetweenLooks;
    } else if (++looks < kLooks) {
      pause = kBetweenLooks;  // Somebody may be writing it.
    } else {
      problems += fmt::format("{}page {} does not fit its checksum", problems.empty() ? "" : "; ", offset / page_size + 1);
      offset += page_size;
      looks = 0;
    }
    auto moment = sleep_for(env_, pause);
    co_await moment;
  }
}

}  // namespace understudy
