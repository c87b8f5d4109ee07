#include "common/segment_log/log_opening.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/segment_log/log_reader.h"

namespace understudy {
namespace {

std::unexpected<Error> damaged(const std::string& path, uint64_t offset, std::string_view what) {
  return fail(Code::kCorrupt, fmt::format("{}: offset {}: {}", path, offset, what));
}

// What stands at the end of an opened log.
struct Tail {
  Lsn end = kNoLsn;
  Lsn rewrite_from = kNoLsn;  // From here on nothing is known to have reached the disk.
  bool unreadable = false;    // The disk could not read something of this segment.
  std::optional<Lsn> first_in_doubt{};  // Of the records from there on, and behind all damage.
};

// Opening, one segment after the other.
struct Opening {
  Env& env;
  const SegmentLogOptions* options;
  SegmentFiles* files;
  SegmentLog::Replay replay;
  Duration waited{};  // For blocks that the disk could not read.
  Instant failed_at{};
  Lsn packed_at = kNoLsn;  // The latest of the packs that were replayed: so far the log has reached.

  // False: no longer.
  Task<bool> wait_for_disk(bool first);
  // False: it cannot be read.
  Task<Result<bool>> check_header(Lsn base, std::shared_ptr<File> file);
  void lose(Lsn from, Lsn to);
  Task<Status> step_over(LogReader* reader);
  Task<Result<bool>> last_is_torn(Lsn base, std::shared_ptr<File> file, uint64_t size);
  Task<Status> drop_torn_last(Lsn from);
  Task<Status> create_segment(Lsn base);
  Task<Result<Lsn>> end_of_rest(Lsn base, std::shared_ptr<File> file, uint64_t size);
  Task<Result<Tail>> replay_packed(Lsn base, Lsn from);
  Task<Result<Tail>> replay_segment(Lsn base, Lsn from, std::optional<Lsn> next_base);
  Task<Result<bool>> rewrite(Lsn base, Tail tail);
  Task<Status> check_rewritten(Lsn base, Tail tail);
  Task<Result<LogEnd>> run(Lsn from);
};

Task<Result<bool>> Opening::check_header(Lsn base, std::shared_ptr<File> file) {
  auto read = file->read(0, kSegmentHeaderSize);
  auto bytes = co_await read;
  if (!bytes && bytes.error().code == Code::kCorrupt && options->damaged) {
    // Nor would it take another: the segment is written anew elsewhere (SegmentLog::mend_frame).
    log_error(files->path(base) + ": the disk cannot read its header");
    files->note_damaged_frame(base);
    co_return false;
  }
  if (!bytes) co_return std::unexpected(bytes.error());
  auto header = decode_segment_header(*bytes);
  if (!header) co_return fail(Code::kCorrupt, files->path(base) + ": " + header.error().message);
  if (!*header || (*header)->base_lsn != base) {
    if (!options->damaged) co_return damaged(files->path(base), 0, "no segment header");
    // Its name says where it stands, and each record says so too: nothing is lost.
    log_warning(files->path(base) + ": a damaged header, written anew");
    std::vector<Bytes> pieces;
    pieces.push_back(encode_segment_header({options->store_id, base}));
    auto write = file->write(0, std::move(pieces), Sync::kYes);
    CO_RETURN_IF_ERROR(co_await write);
    co_return true;
  }
  if ((*header)->store_id != options->store_id) {
    co_return fail(Code::kCorrupt, fmt::format("{}: belongs to store {}, not {}; if it came from another folder, move it away", files->path(base),
                                               (*header)->store_id, options->store_id));
  }
  co_return true;
}

// A segment's header goes out in one write with its first batch: if that was cut
// short, the file never counted.
Task<Result<bool>> Opening::last_is_torn(Lsn base, std::shared_ptr<File> file, uint64_t size) {
  auto read = file->read(0, kSegmentHeaderSize);
  auto bytes = co_await read;
  if (!bytes && bytes.error().code == Code::kCorrupt) co_return false;  // It may have counted.
  if (!bytes) co_return std::unexpected(bytes.error());
  auto header = decode_segment_header(*bytes);
  if (!header || *header) co_return false;
  // What stands right behind the header shares its sector with it, and was written with it.
  LogReader behind(file, files->path(base), base, Lsn{number(base) + kSegmentHeaderSize}, size);
  CO_ASSIGN_OR_RETURN(auto record, co_await behind.next());
  if (record) co_return false;
  LogReader reader(file, files->path(base), base, base, size);
  CO_ASSIGN_OR_RETURN(bool damage, co_await reader.proves_damage());
  co_return !damage;
}

// What was durable up to `from` counted.
Task<Status> Opening::drop_torn_last(Lsn from) {
  if (files->empty() || files->is_packed(files->last()) || from > files->last()) co_return Status{};
  Lsn base = files->last();
  CO_ASSIGN_OR_RETURN(auto file, files->open(base));
  CO_ASSIGN_OR_RETURN(uint64_t size, file->size());
  CO_ASSIGN_OR_RETURN(bool torn, co_await last_is_torn(base, file, size));
  if (torn) {
    log_info(fmt::format("{}: was just being made: dropped", files->path(base)));
    CO_RETURN_IF_ERROR(files->remove(base));
  }
  co_return Status{};
}

Task<Status> Opening::create_segment(Lsn base) {
  CO_ASSIGN_OR_RETURN(auto file, files->create(base));
  std::vector<Bytes> pieces;
  pieces.push_back(encode_segment_header({options->store_id, base}));
  auto write = file->write(0, std::move(pieces), Sync::kYes);
  CO_RETURN_IF_ERROR(co_await write);
  co_return co_await files->keep(base, file);
}

// Behind the last whole record of a segment that was longer once.
Task<Result<Lsn>> Opening::end_of_rest(Lsn base, std::shared_ptr<File> file, uint64_t size) {
  LogReader reader(file, files->path(base), base, Lsn{number(base) + kSegmentHeaderSize}, size);
  Lsn end = reader.position();
  while (true) {
    CO_ASSIGN_OR_RETURN(auto record, co_await reader.next());
    if (record) {
      end = reader.position();
    } else if (reader.at_file_end()) {
      co_return end;
    } else {
      CO_RETURN_IF_ERROR(co_await reader.skip_damage());
    }
  }
}

void Opening::lose(Lsn from, Lsn to) {
  options->damaged(from, to);
  log_error(fmt::format("{}: damaged from position {} to {}", files->folder(), number(from), number(to)));
}

// What is stepped over is given up, and a disk may be slow to come back after its machine.
Task<bool> Opening::wait_for_disk(bool first) {
  if (options->patience == Duration::zero()) co_return false;
  const Instant before = std::exchange(failed_at, env.clock.now());
  if (!first) waited += failed_at - before;
  if (waited >= options->patience) co_return false;
  if (waited == Duration::zero()) {
    log_warning(options->folder + ": the disk cannot read a part; it is tried again for " +
                format_age(options->patience / std::chrono::milliseconds(1)));
  }
  auto pause = sleep_for(env, std::chrono::milliseconds(100));
  co_await pause;
  co_return true;
}

Task<Status> Opening::step_over(LogReader* reader) {
  const Lsn from = reader->position();
  CO_RETURN_IF_ERROR(co_await reader->skip_damage());
  lose(from, reader->position());
  co_return Status{};
}

Task<Result<Tail>> Opening::replay_packed(Lsn base, Lsn from) {
  CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files->open_any(base));
  const PackedHeader& header = segment.packed->header;
  if (header.store_id != options->store_id) {
    co_return fail(Code::kCorrupt, fmt::format("{}: belongs to store {}, not {}", segment.path, header.store_id,
                                               options->store_id));
  }
  packed_at = std::max(packed_at, header.packed_at);
  LogReader reader(segment.file, segment.path, segment.packed, std::max(from, base));
  reader.try_again_after([this](bool first) { return wait_for_disk(first); });
  while (true) {
    CO_ASSIGN_OR_RETURN(auto record, co_await reader.next());
    if (record) {
      CO_RETURN_IF_ERROR(replay(*std::move(record)));
      continue;
    }
    if (reader.at_file_end()) break;
    if (!options->damaged) co_return damaged(segment.path, reader.offset(), "a damaged record");
    CO_RETURN_IF_ERROR(co_await step_over(&reader));
  }
  co_return Tail{header.end, header.end};
}

Task<Result<Tail>> Opening::replay_segment(Lsn base, Lsn from, std::optional<Lsn> next_base) {
  if (files->is_packed(base)) {
    auto packed = replay_packed(base, from);
    co_return co_await packed;
  }
  std::string path = files->path(base);
  CO_ASSIGN_OR_RETURN(auto file, files->open(base));
  CO_ASSIGN_OR_RETURN(const bool header_read, co_await check_header(base, file));
  CO_ASSIGN_OR_RETURN(uint64_t size, file->size());
  if (next_base && size > number(*next_base) - number(base)) {
    LogReader behind(file, path, base, *next_base, size);
    CO_ASSIGN_OR_RETURN(const bool zeros, co_await behind.is_unwritten());
    // The copy of a folder that was written to meanwhile.
    if (zeros) size = number(*next_base) - number(base);
    if (zeros) CO_RETURN_IF_ERROR(file->truncate(size));
  }
  Lsn start = std::max(from, Lsn{number(base) + kSegmentHeaderSize});
  if (number(start) > number(base) + size) {
    if (!options->may_lose_end)
      co_return damaged(path, size, fmt::format("the log ends here, but position {} was durable", number(start)));
    // A disk that says too early that it has synced, and lost power; or a file system that was mended.
    CO_ASSIGN_OR_RETURN(const Lsn rest, co_await end_of_rest(base, file, size));
    lose(rest, next_base.value_or(start));
    co_return Tail{next_base.value_or(start), start, /*unreadable=*/true};
  }
  LogReader reader(file, path, base, start, size);
  reader.try_again_after([this](bool first) { return wait_for_disk(first); });
  Lsn durable = from > base ? from : base;
  std::deque<Lsn> in_doubt;  // `durable` itself may lie inside damage, or in what has taken its place.
  while (true) {
    CO_ASSIGN_OR_RETURN(auto record, co_await reader.next());
    if (record) {
      durable = std::max(durable, record->durable_lsn);
      in_doubt.push_back(record->lsn);
      while (in_doubt.front() < durable) in_doubt.pop_front();
      CO_RETURN_IF_ERROR(replay(*std::move(record)));
      continue;
    }
    if (!options->damaged || reader.at_file_end()) break;
    // In the last segment it may be a torn tail, unless something behind it says that it had been durable.
    bool damage = next_base.has_value();
    if (!damage) {
      CO_ASSIGN_OR_RETURN(damage, co_await reader.proves_damage());
    }
    if (!damage) break;
    const uint64_t at = reader.offset();
    in_doubt.clear();
    CO_RETURN_IF_ERROR(co_await step_over(&reader));
    // Only what the disk cannot read is damage without anything behind it.
    if (!next_base && reader.at_file_end() && !options->may_lose_end) {
      co_return damaged(path, at, "the disk cannot read the end of the log, which may have been durable");
    }
  }
  const Lsn end = reader.position();
  const uint64_t end_offset = number(end) - number(base);
  if (next_base) {
    // The next segment was begun only when all of this one was durable.
    if (end != *next_base) {
      if (!options->damaged || end > *next_base) co_return damaged(path, end_offset, "a damaged record");
      log_error(fmt::format("{}: ends at {}, and the next segment begins at {}", path, number(end), number(*next_base)));
      options->damaged(end, *next_base);
    }
  } else if (!reader.at_file_end()) {
    CO_ASSIGN_OR_RETURN(bool damage, co_await reader.proves_damage());
    if (damage)
      co_return damaged(path, end_offset, "a damaged record, and later ones that say it was durable");
    CO_ASSIGN_OR_RETURN(const bool zeros, co_await reader.is_unwritten());
    if (!zeros) log_info(fmt::format("{}: cutting off a torn tail of {} bytes", path, size - end_offset));
    CO_RETURN_IF_ERROR(file->truncate(end_offset));
  }
  co_return Tail{end, durable, !header_read || reader.met_unreadable(),
                 in_doubt.empty() ? std::nullopt : std::optional(in_doubt.front())};
}

// True: the disk can read all of it, and of the block that the next append would go to.
Task<Result<bool>> Opening::rewrite(Lsn base, Tail tail) {
  CO_ASSIGN_OR_RETURN(auto file, files->open(base));
  // A batch is bounded, and only the last one can be in doubt.
  const uint64_t from = number(tail.rewrite_from) - number(base), end = number(tail.end) - number(base);
  bool readable = true;
  for (uint64_t at = std::min(from, end / kDiskBlockSize * kDiskBlockSize); at < end;) {
    // All at once; where that fails, block by block, and what cannot be read is left as it is.
    const uint64_t size = readable ? end - at : std::min(end - at, kDiskBlockSize - at % kDiskBlockSize);
    auto read = file->read(at, static_cast<uint32_t>(size));
    auto bytes = co_await read;
    if (!bytes && (bytes.error().code != Code::kCorrupt || !options->damaged)) co_return std::unexpected(bytes.error());
    if (!bytes && std::exchange(readable, false)) continue;
    if (bytes && at + bytes->size() > from) {
      const uint64_t before = from - std::min(from, at);
      std::vector<Bytes> pieces;
      pieces.push_back(bytes->substr(before));
      auto write = file->write(at + before, std::move(pieces), Sync::kNo);
      CO_RETURN_IF_ERROR(co_await write);
    }
    at += size;
  }
  auto sync = file->sync();
  CO_RETURN_IF_ERROR(co_await sync);
  CO_RETURN_IF_ERROR(co_await sync_folder_aside(env, files->folder()));
  co_return readable;
}

// What a failed sync has left in the page cache may have gone from there since it was replayed.
Task<Status> Opening::check_rewritten(Lsn base, Tail tail) {
  CO_ASSIGN_OR_RETURN(auto file, files->open(base));
  LogReader reader(file, files->path(base), base, *tail.first_in_doubt, number(tail.end) - number(base));
  while (!reader.at_file_end()) {
    CO_ASSIGN_OR_RETURN(const auto record, co_await reader.next());
    if (!record) co_return fail(Code::kUnavailable, files->path(base) + ": its end changed while it was read; start again");
  }
  co_return Status{};
}

Task<Result<LogEnd>> Opening::run(Lsn from) {
  CO_RETURN_IF_ERROR(co_await files->scan());
  CO_RETURN_IF_ERROR(co_await drop_torn_last(from));
  if (files->empty()) {
    if (from != kNoLsn)
      co_return fail(Code::kCorrupt,
                     fmt::format("{}: no log, but position {} was durable; put its files back, or treat the disk as lost (docs/operations.md)", files->folder(), number(from)));
    CO_RETURN_IF_ERROR(co_await create_segment(kNoLsn));
  }
  if (from != kNoLsn && from < files->first()) {
    co_return fail(Code::kCorrupt, fmt::format("{}: the log begins at {}, behind position {}",
                                               files->folder(), number(files->first()), number(from)));
  }
  auto bases = files->bases_from(files->containing(from));
  Tail tail;
  for (size_t i = 0; i < bases.size(); ++i) {
    std::optional<Lsn> next;
    if (i + 1 < bases.size()) next = bases[i + 1];
    CO_ASSIGN_OR_RETURN(tail, co_await replay_segment(bases[i], from, next));
  }
  if (files->is_packed(bases.back())) {
    // Something always followed it. An empty one stands for that.
    if (!options->may_lose_end) co_return fail(Code::kCorrupt, files->path(bases.back()) + ": the segment behind it is missing");
    bases.push_back(tail.end);
    CO_RETURN_IF_ERROR(co_await create_segment(bases.back()));
    CO_ASSIGN_OR_RETURN(tail, co_await replay_segment(bases.back(), from, std::nullopt));
  }
  if (options->may_lose_end && packed_at > tail.end) {
    lose(tail.end, packed_at);
    tail = {packed_at, packed_at, /*unreadable=*/true};
  }
  CO_ASSIGN_OR_RETURN(const bool readable, co_await rewrite(bases.back(), tail));
  LogEnd found{tail.end, tail.unreadable || !readable};
  if (!found.segment_is_closed && tail.first_in_doubt) CO_RETURN_IF_ERROR(co_await check_rewritten(bases.back(), tail));
  // Records begin at multiples of eight; a file whose end was lost may end anywhere.
  if (found.segment_is_closed) found.end = Lsn{number(bases.back()) + (number(tail.end) - number(bases.back()) + 7) / 8 * 8};
  co_return found;
}

}  // namespace

Task<Result<LogEnd>> replay_log(Env& env, const SegmentLogOptions* options, SegmentFiles* files, SegmentLog::Replay replay,
                                Lsn from) {
  Opening opening{env, options, files, std::move(replay)};
  co_return co_await opening.run(from);
}

}  // namespace understudy
