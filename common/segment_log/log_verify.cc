#include "common/segment_log/log_verify.h"

#include "common/env/pace.h"
#include "common/segment_log/log_reader.h"

namespace understudy {
namespace {

constexpr uint64_t kBreatheEvery = 1 << 20;

}  // namespace

Task<Result<std::vector<std::pair<Lsn, Lsn>>>> verify_log(Env& env, SegmentLog* log, Lsn from, uint64_t bytes_per_second) {
  std::vector<std::pair<Lsn, Lsn>> damaged;
  const Lsn upto = log->durable_end();
  Pace pace(env, bytes_per_second, kBreatheEvery);
  for (Lsn base : log->segment_bases(from)) {
    if (base >= upto) break;
    auto opened = co_await log->open_segment(base, from, upto);
    if (!opened && opened.error().code == Code::kNotFound) continue;  // Nobody needs it any more.
    if (!opened) co_return std::unexpected(opened.error());
    auto whole = co_await log->header_is_whole(base);
    if (whole && !*whole) damaged.emplace_back(base, base);
    std::unique_ptr<LogReader> reader = *std::move(opened);
    while (true) {
      const Lsn at = reader->position();
      CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
      if (!record && reader->at_file_end()) break;
      if (!record) {
        CO_RETURN_IF_ERROR(co_await reader->skip_damage());
        damaged.emplace_back(at, reader->position());
      }
      co_await pace.used(number(reader->position()) - number(at));
    }
  }
  co_return damaged;
}

}  // namespace understudy
