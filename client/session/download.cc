// Downloads: a window of range reads under way, written in order.
#include <deque>

#include "client/session/session.h"
#include "common/base/chunk_hash.h"
#include "common/base/path.h"
#include "common/env/sync.h"

namespace understudy::client {
namespace {

// How often it begins anew before it gives up.
constexpr int kRestartsMax = 5;

// The range reads of a download under way.
struct Fetching {
  explicit Fetching(Session* session)
      : session(session), changed(session->env().executor), tasks(session->env().executor) {}
  Session* session;
  Notifier changed;
  std::deque<std::optional<Result<ReadAnswer>>> window;  // In file order.
  uint64_t first = 0;                                    // Which chunk window.front() is.
  TaskGroup tasks;                                       // Last: its tasks use the rest.
};

uint64_t range_size(const ReadAnswer& answer) {
  return answer.hashed ? answer.hashed->size : answer.bytes.size();
}

Task<Status> write_range(ReadAnswer* answer, Sink* sink) {
  return answer->hashed ? sink->write_hashed(*answer->hashed) : sink->write(std::move(answer->bytes));
}

Task<void> fetch_chunk(std::string path, uint64_t index, ReadWant want, LineWindow* line,
                       Fetching* fetching) {
  const auto share = co_await line->take(want.length);
  auto reading = fetching->session->read(std::move(path), want);
  auto answer = co_await reading;
  if (!answer && answer.error().code == Code::kUnavailable) share->gave_up();
  if (answer && answer->hashed) share->went_unused();
  fetching->window[index - fetching->first].emplace(std::move(answer));
  fetching->changed.notify_all();
}

Task<Status> fetch_rest(Session* session, LineWindow* line, std::string path, FileId file, Version version,
                        uint64_t from, uint64_t to, Sink* sink, DownloadOptions options) {
  Fetching fetching(session);
  uint64_t asked = from;
  uint64_t written = from;
  while (written < to) {
    while (asked < to && fetching.window.size() < kWindowChunks) {
      uint32_t length = static_cast<uint32_t>(std::min<uint64_t>(kChunkSizeMax, to - asked));
      uint64_t index = fetching.first + fetching.window.size();
      fetching.window.emplace_back();
      fetching.tasks.spawn(
          fetch_chunk(path, index, {asked, length, version, file, sink->takes_hashes()}, line, &fetching));
      asked += length;
    }
    while (!fetching.window.front()) {
      auto changed = fetching.changed.wait();
      co_await changed;
    }
    Result<ReadAnswer> answer = *std::move(fetching.window.front());
    fetching.window.pop_front();
    ++fetching.first;
    if (!answer) co_return std::unexpected(std::move(answer).error());
    uint64_t wanted = std::min<uint64_t>(kChunkSizeMax, to - written);
    if (range_size(*answer) != wanted) co_return fail(Code::kInternal, "a server answered with a short read");
    written += wanted;
    auto writing = write_range(&*answer, sink);
    CO_RETURN_IF_ERROR(co_await writing);
    if (options.progress) options.progress(written - options.first.value_or(0));
  }
  co_return Status{};
}

}  // namespace

Task<Result<ReadAnswer>> Session::download(std::string path, DownloadOptions options, Sink* sink) {
  for (int restarts = 0;; ++restarts) {
    uint64_t from = options.first.value_or(0);
    const uint64_t more = options.last && *options.last >= from ? *options.last - from : UINT64_MAX;
    const auto length = static_cast<uint32_t>(std::min<uint64_t>(more, kChunkSizeMax - 1) + 1);
    auto reading =
        read(path, {from, length, options.version, kNoFile, sink->takes_hashes() && !options.last});
    auto start = co_await reading;
    if (!start) co_return start;
    bool ranged = options.first || options.last;
    uint64_t last = options.last.value_or(start->size_bytes == 0 ? 0 : start->size_bytes - 1);
    if (ranged && (from >= start->size_bytes || last >= start->size_bytes)) {
      co_return fail(Code::kOutOfRange, printable(path) + " has " + std::to_string(start->size_bytes) +
                                            " bytes; the range ends behind them");
    }
    uint64_t to = start->size_bytes == 0 ? 0 : last + 1;
    if (start->bytes.size() > to - from) start->bytes.resize(to - from);
    if (options.size) options.size(to - from);
    uint64_t got = range_size(*start);
    Status status;
    if (got > 0) {
      auto writing = write_range(&*start, sink);
      status = co_await writing;
      if (options.progress) options.progress(got);
    }
    if (status && got < to - from) {
      auto fetching = fetch_rest(this, links_.line_from(start->server), path, start->file, start->version,
                                 from + got, to, sink, options);
      status = co_await fetching;
    }
    start->bytes.clear();
    if (status) co_return start;
    // The version that it began with may be gone with its server, or its name may be another file's.
    bool again = status.error().code == Code::kNotFound && !options.version && restarts < kRestartsMax;
    if (!again) co_return std::unexpected(std::move(status).error());
    CO_RETURN_IF_ERROR(sink->restart());
  }
}

}  // namespace understudy::client
