// Downloads: a window of range reads under way, written in order.
#include <deque>

#include "client/session/half_away.h"
#include "client/session/patched_reads.h"
#include "client/session/replaced_file.h"
#include "client/session/session.h"
#include "common/base/chunk_hash.h"
#include "common/base/path.h"
#include "common/base/zeros.h"
#include "common/env/sync.h"

namespace understudy::client {
namespace {

constexpr uint64_t kBegunAgainBytesMax = 16 << 20;
// How often it begins anew before it gives up.
constexpr int kRestartsMax = 5;
constexpr uint64_t kComparedMin = 512;  // Less travels sooner than it is compared.

uint64_t range_size(const ReadAnswer& answer) {
  if (answer.hole > 0) return answer.hole;
  if (answer.keyed) return answer.keyed->size;
  return answer.hashed ? answer.hashed->size : answer.bytes.size();
}

Task<Status> write_range(ReadAnswer* answer, Sink* sink) {
  if (answer->hole > 0) return sink->write_zeros(answer->hole);
  if (answer->keyed) return sink->write_keyed(*answer->keyed);
  return answer->hashed ? sink->write_hashed(*answer->hashed) : sink->write(std::move(answer->bytes));
}

// The ranges of one version, one behind the other, that are under way or wait for those before them.
class Window {
 public:
  // `written`: is told of each range when the sink has it.
  Window(Session* session, LineWindow* line, std::string path, ReadWant next, Sink* sink, Progress written)
      : session_(session),
        line_(line),
        path_(std::move(path)),
        next_(next),
        sink_(sink),
        written_(std::move(written)),
        changed_(session->env().executor),
        tasks_(session->env().executor) {}

  // Where the next range begins.
  uint64_t at() const { return next_.offset; }
  // Nothing: chunks come whole.
  std::optional<PatchedReads>& patches() { return patches_; }
  // The next range, from the server unless its bytes are given. With its `hash` it may come as a patch. It
  // waits for room.
  Task<Status> add(uint32_t size, std::optional<Bytes> bytes = std::nullopt,
                   std::optional<ChunkHash> hash = std::nullopt) {
    CO_RETURN_IF_ERROR(
        co_await write_until((next_.hashed ? kHashedBytesMax : kWindowChunks * kChunkSizeMax) - size));
    Range& range = ranges_.emplace_back(size, at() + size);
    next_.length = size;
    if (bytes) {
      range.answer.emplace(ReadAnswer{.bytes = *std::move(bytes)});
    } else {
      tasks_.spawn(fetch(next_, hash, &range));
    }
    next_.offset += size;
    bytes_ += size;
    co_return Status{};
  }
  // So many bytes from at() on are known to be zeros.
  uint64_t hole() const { return hole_end_ - std::min(hole_end_, at()); }
  // They take no room.
  Task<Status> add_zeros(uint64_t size) {
    next_.offset += size;
    ranges_.emplace_back(0, at(), ReadAnswer{.hole = size});
    return write_until(UINT64_MAX);
  }
  // Of the chunks from at() on; none if the server does not tell.
  Task<Result<std::vector<HashedRange>>> list() {
    CO_ASSIGN_OR_RETURN(ReadAnswer page,
                        co_await session_->read(path_, {at(), 1, next_.version, next_.file, false, true}));
    co_return std::move(page.chunks);
  }
  Task<Status> finish() { return write_until(0); }

 private:
  struct Range {
    uint32_t size = 0;  // In memory, at most.
    uint64_t end = 0;
    std::optional<Result<ReadAnswer>> answer;
  };

  Task<void> fetch(ReadWant want, std::optional<ChunkHash> hash, Range* range) {
    const auto share = co_await line_->take(want.length);
    auto reading = hash && patches_ ? patches_->read(path_, want, *hash) : session_->read(path_, want);
    auto answer = co_await reading;
    if (!answer && answer.error().code == Code::kUnavailable) share->gave_up();
    if (answer && (answer->counted || answer->hole > 0 || copied_bytes(answer->copied) > want.length / 2))
      share->went_unused();
    if (answer && answer->hole > 0) {
      hole_end_ = std::max(hole_end_, want.offset + answer->hole);
      answer->hole = std::min<uint64_t>(answer->hole, want.length);
    }
    range->answer.emplace(std::move(answer));
    changed_.notify_all();
  }
  // And whatever else is ready: it would only take memory.
  Task<Status> write_until(uint64_t bytes_left) {
    while (bytes_ > bytes_left || (!ranges_.empty() && ranges_.front().answer)) {
      while (!ranges_.front().answer) co_await changed_.wait();
      const uint32_t size = ranges_.front().size;
      const uint64_t end = ranges_.front().end;
      CO_ASSIGN_OR_RETURN(ReadAnswer answer, std::move(*ranges_.front().answer));
      ranges_.pop_front();
      bytes_ -= size;
      if (size > 0 && range_size(answer) != size)
        co_return fail(Code::kInternal, "a server answered with a short read");
      CO_RETURN_IF_ERROR(co_await write_range(&answer, sink_));
      written_(end);
    }
    co_return Status{};
  }

  Session* session_;
  LineWindow* line_;
  std::string path_;
  ReadWant next_;
  Sink* sink_;
  Progress written_;
  std::deque<Range> ranges_;
  uint64_t bytes_ = 0;  // Of ranges_.
  uint64_t hole_end_ = 0;
  std::optional<PatchedReads> patches_;
  Notifier changed_;
  TaskGroup tasks_;  // Last: its tasks use the rest.
};

// As far as the server lists chunks; `chunks` are the first of them.
Task<Status> add_changes(Window* window, ReplacedFile* replaced, std::vector<HashedRange> chunks,
                         uint64_t to) {
  while (!chunks.empty()) {
    for (size_t i = 0; i < chunks.size(); ++i) {
      const HashedRange chunk = chunks[i];
      if (chunk.size > to - window->at()) co_return std::unexpected(garbled());
      auto bytes = co_await replaced->next(chunk, std::span(chunks).subspan(i + 1));
      const bool zeros = names_zero_chunk(chunk);
      if (bytes && !zeros && window->patches())
        window->patches()->was_found(window->at() + chunk.size, replaced->expected());
      auto adding =
          zeros ? window->add_zeros(chunk.size) : window->add(chunk.size, std::move(bytes), chunk.hash);
      CO_RETURN_IF_ERROR(co_await adding);
    }
    if (window->at() == to) break;
    CO_ASSIGN_OR_RETURN(chunks, co_await window->list());
  }
  co_return Status{};
}

Task<Status> fetch_rest(Session* session, ChunkHasher* hasher, Window* window,
                        std::vector<HashedRange> chunks, uint64_t to, Sink* sink, bool patches) {
  Source* source = nullptr;
  if (!chunks.empty()) source = co_await sink->replaced();
  if (source != nullptr) {
    if (patches) window->patches().emplace(session, source, sink->replaced_size(), to);
    ReplacedFile replaced(session->env(), hasher, source, sink->replaced_size(), to);
    CO_RETURN_IF_ERROR(co_await add_changes(window, &replaced, std::move(chunks), to));
  }
  while (window->at() < to) {
    const uint64_t left = to - window->at();
    if (window->hole() >= std::min<uint64_t>(kChunkSizeMax, left)) {
      CO_RETURN_IF_ERROR(co_await window->add_zeros(std::min(window->hole(), left)));
    } else {
      CO_RETURN_IF_ERROR(
          co_await window->add(static_cast<uint32_t>(std::min<uint64_t>(kChunkSizeMax, left))));
    }
  }
  co_return co_await window->finish();
}

}  // namespace

// A server keeps a version for two minutes after each piece; the sink may take longer than that.
Task<void> Session::keep_pinned(std::string path, ReadWant want, std::string asked) {
  for (;; asked.clear()) {
    co_await sleep_for(env_, asked.empty() ? kSignOfLifeEvery : std::chrono::milliseconds(200));
    const auto location = co_await locations_.follow(&path, number(want.file), wire::RIGHT_READ);
    if (!location) continue;
    wire::ReadRequest request;
    describe(*location, &request);
    *request.mutable_version() = to_wire(want.version);
    request.set_offset(want.offset);
    request.set_length(1);
    for (const bool acts : {true, false}) {
      const wire::Endpoint half = acts ? location->primary() : location->other();
      if (half.address().empty() || half.server() == asked) continue;
      request.set_epoch(acts ? location->epoch() : 0);
      auto asking = links_.call(half, wire::READ, request.SerializeAsString(), {}, kSignOfLifeEvery / 2);
      (void)co_await asking;
    }
  }
}

// A file of the same size may only have been touched.
Task<Result<ReadAnswer>> Session::read_unless_same(std::string path, ReadWant want, Sink* sink) {
  ReadWant hashed = want;
  hashed.hashed = true;
  CO_ASSIGN_OR_RETURN(ReadAnswer answer, co_await read(path, hashed));
  if (!answer.keyed && !answer.hashed) co_return answer;
  Source* replaced = nullptr;
  if (answer.keyed && answer.keyed->size == want.length) replaced = co_await sink->replaced();
  Result<Bytes> local;
  if (replaced != nullptr) local = co_await replaced->read(0, want.length);
  const bool is_same = local && local->size() == want.length && want.key->hash(*local) == answer.keyed->hash;
  same_luck_.note(is_same);
  if (!is_same) co_return co_await read(std::move(path), std::move(want));
  answer.keyed.reset();
  answer.same_as_replaced = answer.size_bytes == want.length;
  answer.bytes = *std::move(local);
  co_return answer;
}

Task<Result<ReadAnswer>> Session::download(std::string path, DownloadOptions options, Sink* sink) {
  for (int restarts = 0;; ++restarts) {
    uint64_t from = options.first.value_or(0);
    const uint64_t more = options.last && *options.last >= from ? *options.last - from : UINT64_MAX;
    const auto length = static_cast<uint32_t>(std::min<uint64_t>(more, kChunkSizeMax - 1) + 1);
    const bool ranged = options.first || options.last;
    const uint64_t replaced_bytes = ranged ? 0 : sink->replaced_size();
    ReadWant first{from,
                   length,
                   options.version,
                   options.file,
                   sink->takes_hashes() && !options.last,
                   replaced_bytes > kUnchunkedMax,
                   sink->hash_key()};
    first.of_many = restarts == 0 && !ranged && !options.version && !first.listed &&
                    options.listed_bytes.value_or(UINT64_MAX) <= GatheredReads::kLengthMax;
    if (first.of_many) first.length = std::max<uint32_t>(*options.listed_bytes, 1);
    const bool may_be_same = first.of_many && first.key && replaced_bytes == first.length &&
                             replaced_bytes >= kComparedMin && uses_patches() && same_luck_.tries();
    auto starting = may_be_same ? read_unless_same(path, first, sink) : read(path, first);
    auto start = co_await starting;
    if (!start) co_return start;
    uint64_t last = options.last.value_or(start->size_bytes == 0 ? 0 : start->size_bytes - 1);
    if (ranged && (from >= start->size_bytes || last >= start->size_bytes)) {
      co_return fail(Code::kOutOfRange, printable(path) + " has " + std::to_string(start->size_bytes) +
                                            " bytes; the range ends behind them");
    }
    uint64_t to = start->size_bytes == 0 ? 0 : last + 1;
    if (start->bytes.size() > to - from) start->bytes.resize(to - from);
    if (options.size) options.size(to - from);
    uint64_t got = range_size(*start);
    TaskGroup keeping(env_.executor);
    if (got < to - from) {
      // Telling the other half costs it a read. A small local file is rather begun again if that half lacks
      // the version.
      const bool is_cheap = first.listed && !options.version && to <= kBegunAgainBytesMax;
      keeping.spawn(
          keep_pinned(path, {from + got, 1, start->version, start->file}, is_cheap ? "" : start->server));
    }
    Status status;
    if (got > 0) {
      auto writing = write_range(&*start, sink);
      status = co_await writing;
      if (options.progress) options.progress(got);
    }
    if (status && got < to - from) {
      const bool hashed = start->hashed || start->keyed;  // An older server sends the bytes.
      Window window(this, hashed ? links_.hashed_at(start->server) : links_.line_from(start->server), path,
                    {from + got, 0, start->version, start->file, hashed, false, sink->hash_key(), true}, sink,
                    [&](uint64_t written) {
                      if (options.progress) options.progress(written - from);
                    });
      const bool is_small = to < kWindowChunks * kChunkSizeMax;
      const bool patches = !start->chunks.empty() && uses_patches() && (!is_small || fetch_luck_.tries());
      status =
          co_await fetch_rest(this, &hasher_, &window, std::exchange(start->chunks, {}), to, sink, patches);
      if (is_small && window.patches()) fetch_luck_.note(window.patches()->has_found());
    }
    start->bytes.clear();
    if (status) co_return start;
    // The version that it began with may be gone with its server, or deleted with its file.
    const bool gone =
        status.error().code == Code::kNotFound || status.error().message.ends_with(kVersionAway);
    const bool again = gone && !options.version && restarts < kRestartsMax;
    if (!again) co_return std::unexpected(std::move(status).error());
    if (const Status anew = sink->restart(); !anew)
      co_return fail(anew.error().code, status.error().message + "; " + anew.error().message);
  }
}

}  // namespace understudy::client
