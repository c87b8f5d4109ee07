#include "common/segment_log/segment_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/env/direct_io.h"
#include "common/env/direct_read.h"
#include "common/env/env_util.h"
#include "common/env/aside.h"
#include "common/env/pace.h"
#include "common/segment_log/log_opening.h"
#include "common/segment_log/log_reader.h"

namespace understudy {
namespace {

// Of a body that is unpacked by a worker.
constexpr uint32_t kOffloadSize = 64 << 10;
// Looked at by packing before others have their turn: a millisecond, about.
constexpr uint32_t kRecordsInTurn = 64;

std::unexpected<Error> damaged(const std::string& path, uint64_t offset, std::string_view what) {
  return fail(Code::kCorrupt, fmt::format("{}: offset {}: {}", path, offset, what));
}

// Not by the writer's descriptor: Linux tells each of an error once, and the writer must hear of those of its records.
Result<std::shared_ptr<File>> open_for_mending(Env& env, const std::string& path) {
  return env.disk.open(path, OpenMode::kReadWrite);
}

}  // namespace

SegmentLog::SegmentLog(Env& env, SegmentLogOptions options, std::unique_ptr<SegmentFiles> files, Lsn end)
    : env_(env),
      options_(std::move(options)),
      files_(std::move(files)),
      writer_(env, files_.get(),
              {options_.store_id, options_.segment_size, options_.free_bytes_min, options_.write_ahead_min, options_.direct_body_min,
               options_.prepared_bytes}, end),
      packing_(env.executor, 1) {}

Task<Result<std::unique_ptr<SegmentLog>>> SegmentLog::open(Env& env, SegmentLogOptions options, Lsn from,
                                                           Replay replay) {
  auto files = std::make_unique<SegmentFiles>(env, options.folder, options.open);
  if (options.damaged) files->recover_as(options.store_id);
  CO_ASSIGN_OR_RETURN(LogEnd found, co_await replay_log(env, &options, files.get(), std::move(replay), from));
  std::unique_ptr<SegmentLog> log(new SegmentLog(env, std::move(options), std::move(files), found.end));
  if (found.segment_is_closed) {
    log->unreadable_at_start_ = log->files_->last();
    log->writer_.close_segment();
  }
  co_return log;
}

namespace {

// What stands where a record should. Shared with other threads, so that the reader may be cancelled.
struct Checking {
  Lsn lsn;
  std::optional<RecordHeader> header;  // If there is one.
  bool cut_short = false;
  Bytes head;
  std::optional<Bytes> body;  // Of a good one.

  void look(BytesView bytes) {
    if (bytes.size() < kRecordHeaderSize || !decode_record_header(bytes, lsn, header.emplace())) return header.reset();
    const BytesView payload = bytes.substr(kRecordHeaderSize, header->payload_size());
    cut_short = payload.size() < header->payload_size();
    if (cut_short) return;
    head = payload.substr(0, header->head_size);
    if (record_matches(bytes, *header, head, payload.substr(head.size()))) body.emplace(payload.substr(head.size()));
  }
  void unpack() { body = full_body(*header, *std::move(body)); }
};

// Of encode_record(), with its position.
LogRecord decoded(const std::pair<const Lsn, Bytes>& record) {
  const auto& [lsn, bytes] = record;
  RecordHeader header;
  CHECK(decode_record_header(bytes, lsn, header));
  return {lsn, header.durable_lsn, header.type, bytes.substr(kRecordHeaderSize, header.head_size),
          bytes.substr(kRecordHeaderSize + header.head_size, header.body_size)};
}

// A packed segment's table leads near a small record; the headers from there on lead to it. `checking` gets to
// look at it, if it was read on that way.
Task<Result<uint64_t>> offset_in_packed(OpenSegment segment, std::shared_ptr<Checking> checking) {
  const Lsn lsn = checking->lsn;
  auto block = segment.packed->block_of(lsn);
  if (block && block->exact) co_return block->begin;
  if (block) {
    auto read = segment.file->read(block->begin, static_cast<uint32_t>(block->end - block->begin));
    CO_ASSIGN_OR_RETURN(Bytes bytes, co_await read);
    for (uint64_t at = 0; at + kRecordHeaderSize <= bytes.size();) {
      const Lsn found = lsn_in_header(BytesView(bytes).substr(at));
      RecordHeader header;
      if (!decode_record_header(BytesView(bytes).substr(at), found, header)) break;
      if (found == lsn) {
        checking->look(BytesView(bytes).substr(at));
        co_return block->begin + at;
      }
      at += record_size(header.payload_size());
    }
    // Behind something damaged no header leads on; each record says where it stands.
    LogReader reader(segment.file, segment.path, segment.packed, lsn);
    while (reader.offset() < block->end) {
      const uint64_t at = reader.offset();
      CO_ASSIGN_OR_RETURN(auto record, co_await reader.next_whole());
      if (!record) {
        if (reader.at_file_end()) break;
        CO_RETURN_IF_ERROR(co_await reader.skip_damage());
      } else if (record->lsn >= lsn) {
        if (record->lsn == lsn) co_return at;
        break;
      }
    }
  }
  co_return damaged(segment.path, block ? block->begin : 0, fmt::format("no record of position {}", number(lsn)));
}

}  // namespace

Task<Result<LogRecord>> SegmentLog::read(Lsn lsn, uint32_t size_hint, Through through) {
  if (lsn < begin() || number(lsn) + kRecordHeaderSize > number(durable_end())) {
    co_return fail(Code::kInvalid, fmt::format("{}: no record at {}", options_.folder, number(lsn)));
  }
  const Lsn base = files_->containing(lsn);
  uint64_t offset = number(lsn) - number(base);
  std::shared_ptr<File> file;
  std::string packed_path;
  auto damage = [&](const char* what) { return damaged(packed_path.empty() ? files_->path(base) : packed_path, offset, what); };
  auto checking = std::make_shared<Checking>(lsn);
  auto unopened = [&](Error error) {
    const Status opens = options_.damaged ? check_opens(base) : Status{};
    if (error.code == Code::kNotFound) error.code = options_.missing_file;
    return std::unexpected(opens ? error : opens.error());
  };
  if (!files_->is_packed(base)) {
    auto opened = files_->open_to_read(base);
    if (!opened) co_return unopened(opened.error());
    file = *std::move(opened);
  } else {
    auto opened = co_await files_->open_any(base);
    if (!opened) co_return unopened(opened.error());
    OpenSegment& segment = *opened;
    const auto found = co_await offset_in_packed(segment, checking);
    if (!found) files_->doubt_table(base);
    CO_ASSIGN_OR_RETURN(offset, found);
    // The caller knows its full size only.
    size_hint = static_cast<uint32_t>(std::min<uint64_t>(size_hint, segment.packed->block_of(lsn)->end - offset));
    file = std::move(segment.file);
    packed_path = std::move(segment.path);
  }
  const uint32_t first_size = kRecordHeaderSize + size_hint;
  const bool unread = !checking->header;
  if (DirectIo* direct = unread && through != Through::kCache ? way_past_cache(*file, offset, first_size) : nullptr) {
    // Checked by the thread that has read it, while its processor still holds the bytes.
    const ReadFor whom = through == Through::kForCopy ? ReadFor::kCopy : ReadFor::kUser;
    auto first = direct->read_direct(offset, first_size, whom, [checking](BytesView bytes) { checking->look(bytes); });
    CO_RETURN_IF_ERROR(co_await first);
  } else if (unread) {
    auto first = file->read(offset, first_size);
    CO_ASSIGN_OR_RETURN(const Bytes bytes, co_await first);
    checking->look(bytes);
  }
  if (checking->cut_short) {
    auto whole = file->read(offset, static_cast<uint32_t>(kRecordHeaderSize + checking->header->payload_size()));
    CO_ASSIGN_OR_RETURN(const Bytes bytes, co_await whole);
    checking->look(bytes);
  }
  if (!checking->header) co_return damage("no record where one should be");
  const RecordHeader& header = *checking->header;
  if (checking->body && header.full_size >= kOffloadSize) {
    auto unpacked = env_.workers.run([checking] { checking->unpack(); });
    co_await unpacked;
  } else if (checking->body) {
    checking->unpack();
  }
  if (!checking->body) co_return damage("a damaged record");
  co_return LogRecord{lsn, header.durable_lsn, header.type, std::move(checking->head), *std::move(checking->body)};
}

void SegmentLog::will_read(Lsn end, uint64_t bytes) {
  if (end <= begin() || end > durable_end()) return;
  const Lsn base = files_->containing(Lsn{number(end) - 1});
  if (files_->is_packed(base)) return;
  const auto file = files_->open_to_read(base);
  const uint64_t upto = number(end) - number(base), size = std::min(bytes, upto);
  if (auto* direct = file ? dynamic_cast<DirectIo*>(file->get()) : nullptr) direct->will_read(upto - size, size);
}

Task<Result<std::unique_ptr<LogReader>>> SegmentLog::open_segment(Lsn base, Lsn from, Lsn upto) {
  const std::string path = files_->path(base);
  const bool packed = files_->is_packed(base);
  const std::optional<Lsn> end = base == files_->last() ? durable_end() : files_->end_of(base);
  // Its file may still be there for a moment.
  if (!end) co_return fail(Code::kNotFound, path + ": is no part of the log any more");
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, open_for_verifying(env_, path));
  if (packed) {
    auto table = co_await load_packed(file, path);
    if (!table && table.error().code == Code::kCorrupt && files_->containing(base) == base) files_->note_damaged_frame(base);
    if (!table) co_return std::unexpected(std::move(table).error());
    co_return std::make_unique<LogReader>(file, path, *table, std::max(from, base));
  }
  // Not by the size of its file: what that has lost is damage.
  const uint64_t size = number(std::max(base, std::min(upto, *end))) - number(base);
  co_return std::make_unique<LogReader>(file, path, base, std::max(from, Lsn{number(base) + kSegmentHeaderSize}), size);
}

Task<Result<std::unique_ptr<LogReader>>> SegmentLog::open_without_frame(Lsn base) {
  CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files_->open_any(base));
  if (!segment.packed) co_return fail(Code::kInvalid, segment.path + ": is not packed");
  co_return std::make_unique<LogReader>(segment.file, segment.path, segment.packed, base);
}

Task<Result<bool>> SegmentLog::header_is_whole(Lsn base) {
  if (files_->is_packed(base)) co_return true;
  CO_ASSIGN_OR_RETURN(auto file, open_for_verifying(env_, files_->path(base)));
  auto read = file->read(0, kSegmentHeaderSize);
  auto bytes = co_await read;
  if (!bytes && bytes.error().code == Code::kCorrupt) co_return false;  // The disk cannot read it.
  if (!bytes) co_return std::unexpected(bytes.error());
  CO_ASSIGN_OR_RETURN(auto header, decode_segment_header(*bytes));
  co_return header && header->base_lsn == base;
}

Task<Status> SegmentLog::mend_frame(Lsn base, Unreadable unreadable) {
  if (files_->is_packed(base)) co_return co_await mend_elsewhere(base, {}, {}, unreadable);
  CO_ASSIGN_OR_RETURN(auto file, open_for_mending(env_, files_->path(base)));
  CO_ASSIGN_OR_RETURN(const bool readable, co_await is_readable(file, 0, kSegmentHeaderSize));
  if (!readable) co_return co_await mend_elsewhere(base, {}, {}, unreadable);
  const Status written = co_await write_and_sync(file, {{0, encode_segment_header({options_.store_id, base})}});
  if (written) files_->note_mended_frame(base);
  co_return written;
}

Task<Result<bool>> SegmentLog::is_readable(std::shared_ptr<File> file, uint64_t from, uint64_t to) {
  constexpr uint64_t kAtOnce = 1 << 20;
  to = (to + kDiskBlockSize - 1) / kDiskBlockSize * kDiskBlockSize;
  for (uint64_t at = from / kDiskBlockSize * kDiskBlockSize; at < to; at += kAtOnce) {
    auto read = file->read(at, static_cast<uint32_t>(std::min(to - at, kAtOnce)));
    auto bytes = co_await read;
    if (!bytes && bytes.error().code == Code::kCorrupt) co_return false;
    if (!bytes) co_return std::unexpected(bytes.error());
  }
  co_return true;
}

Task<bool> SegmentLog::fails_widely(Lsn lsn) {
  constexpr uint64_t kSamples = 8;
  if (lsn < begin()) co_return false;
  const Lsn base = files_->containing(lsn);
  auto opened = env_.disk.open(files_->path(base), OpenMode::kRead);
  if (!opened) co_return opened.error().code != Code::kNotFound;
  const std::unique_ptr<File> file = *std::move(opened);
  const uint64_t size = std::min(file->size().value_or(0), number(end_of_segment(base)) - number(base));
  uint64_t failed = 0;
  for (uint64_t i = 0; i < kSamples && failed < kSamples / 2; ++i) {
    const uint64_t at = size * i / kSamples / kDiskBlockSize * kDiskBlockSize;
    if (auto* direct = dynamic_cast<DirectIo*>(file.get())) {
      auto read = direct->read_direct(at, kDiskBlockSize, ReadFor::kCopy, [](BytesView) {});
      failed += !co_await read;
    } else {
      auto read = file->read(at, kDiskBlockSize);
      failed += !co_await read;
    }
  }
  co_return failed == kSamples / 2;
}

Task<Status> SegmentLog::write_and_sync(std::shared_ptr<File> file, std::vector<std::pair<uint64_t, Bytes>> writes) {
  for (auto& [offset, bytes] : writes) {
    std::vector<Bytes> pieces;
    pieces.push_back(std::move(bytes));
    auto write = file->write(offset, std::move(pieces), Sync::kNo);
    CO_RETURN_IF_ERROR(co_await write);
  }
  auto sync = file->sync();
  auto synced = co_await sync;
  // It may be the segment that is being appended to.
  if (!synced) writer_.give_up(synced.error());
  co_return synced;
}

Task<Status> SegmentLog::put_back(Lsn in_segment, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable) {
  const Lsn base = files_->containing(in_segment);
  if (files_->is_packed(base)) co_return co_await mend_elsewhere(base, std::move(unneeded), std::move(records), unreadable);
  if (records.empty()) co_return Status{};
  const Lsn first = records.begin()->first, last = records.rbegin()->first;
  if (first < begin() || number(last) + records.rbegin()->second.size() > number(durable_end())) {
    co_return fail(Code::kInvalid, fmt::format("{}: nothing durable at {}", options_.folder, number(first)));
  }
  CO_ASSIGN_OR_RETURN(auto file, open_for_mending(env_, files_->path(base)));
  const uint64_t first_at = number(first) - number(base);
  const uint64_t end_at = number(last) - number(base) + records.rbegin()->second.size();
  CO_ASSIGN_OR_RETURN(const bool readable, co_await is_readable(file, first_at, end_at));
  if (!readable) co_return co_await mend_elsewhere(base, std::move(unneeded), std::move(records), unreadable);
  std::vector<std::pair<uint64_t, Bytes>> writes;
  for (auto& [lsn, bytes] : records) writes.emplace_back(number(lsn) - number(base), std::move(bytes));
  co_return co_await write_and_sync(file, std::move(writes));
}

// A closed segment is written anew, as a packed one, with what came back.
Task<Status> SegmentLog::write_mended(Lsn base, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable) {
  CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files_->open_any(base));
  CO_ASSIGN_OR_RETURN(auto file, files_->create_packing());
  // Of a plain one nothing was ever taken out.
  const Lsn end = *files_->end_of(base);
  PackedWriter writer(env_, file, segment.packed ? segment.packed->header : PackedHeader{options_.store_id, base, end, kNoLsn, 0});
  std::optional<LogReader> whole;
  if (segment.packed) {
    whole.emplace(segment.file, segment.path, segment.packed, base);
  } else {
    whole.emplace(segment.file, segment.path, base, Lsn{number(base) + kSegmentHeaderSize}, number(end) - number(base));
  }
  LogReader& reader = *whole;
  auto is_unneeded = [&unneeded](Lsn from, Lsn to) {
    const auto behind = unneeded.upper_bound(from);
    return behind != unneeded.begin() && std::prev(behind)->second >= to;
  };
  auto back = records.begin();
  while (true) {
    const uint64_t offset = reader.offset();
    const Lsn at = reader.position();
    CO_ASSIGN_OR_RETURN(auto record, co_await reader.next());
    if (!record && !reader.at_file_end()) {
      CO_RETURN_IF_ERROR(co_await reader.skip_damage());
      const Lsn next = reader.position();
      const uint64_t size = reader.offset() - offset;
      auto read = segment.file->read(offset, static_cast<uint32_t>(size));
      auto damaged = co_await read;
      if (!damaged && damaged.error().code != Code::kCorrupt) co_return std::unexpected(damaged.error());
      // What the disk cannot read is no record either. Padded, so that a record behind it is aligned.
      Bytes no_record = std::move(damaged).value_or(Bytes());
      no_record.resize(record_size(size - std::min<uint64_t>(size, kRecordHeaderSize)), '\0');
      // Gaps between records are usual here, so each stretch that stays damaged needs bytes that say so.
      for (Lsn rest = at; rest < next;) {
        const bool comes = back != records.end() && back->first < next;
        const Lsn upto = comes ? back->first : next;
        if (rest < upto && !is_unneeded(rest, upto)) {
          if (unreadable == Unreadable::kSpare && reader.met_unreadable(offset, offset + size)) {
            co_return fail(Code::kConflict, segment.path + ": the disk cannot read a part that has not come back");
          }
          CO_RETURN_IF_ERROR(co_await writer.add_damaged(rest, std::exchange(no_record, Bytes(kRecordHeaderSize, '\0'))));
        }
        if (!comes) break;
        LogRecord one = decoded(*back++);
        rest = one.end();
        CO_RETURN_IF_ERROR(co_await writer.add(std::move(one)));
      }
      continue;
    }
    bool came_back = false;
    for (; back != records.end() && (!record || back->first <= record->lsn); ++back) {
      LogRecord one = decoded(*back);
      came_back = record && one.lsn == record->lsn && one.type == record->type;
      if (!record || one.lsn != record->lsn) {
        CO_RETURN_IF_ERROR(co_await writer.add(std::move(one)));
      } else if (one.head == record->head && one.body.size() == record->body.size()) {
        record->body = std::move(one.body);  // Its bytes may have been wrong before they got their checksum.
      }
    }
    if (!record) break;
    if (!came_back && is_unneeded(record->lsn, record->end())) continue;
    CO_RETURN_IF_ERROR(co_await writer.add(*std::move(record)));
  }
  co_return co_await writer.finish();
}

// What stands in a packed segment has no places of its own; and where the disk could not read, nothing is
// written any more: it may fail at that too, and only when it is synced.
Task<Status> SegmentLog::mend_elsewhere(Lsn base, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable) {
  struct Counted {
    uint32_t& count;
    ~Counted() { --count; }
  } const counted{++mendings_};
  co_await packing_.acquire(1);
  SemaphoreTurn turn(&packing_);
  if (files_->containing(base) != base) {
    co_return fail(Code::kUnavailable, fmt::format("{}: was packed anew meanwhile", files_->path(base)));
  }
  if (base == files_->last()) {
    writer_.close_segment();
    co_return fail(Code::kUnavailable, fmt::format("{}: is written to, and mended behind the next change", files_->path(base)));
  }
  const Lsn end = *files_->end_of(base);
  if (!records.empty() && records.rbegin()->first >= end) {
    co_return fail(Code::kInvalid, fmt::format("{}: does not reach position {}", files_->path(base), number(records.rbegin()->first)));
  }
  // It is tried again and again, and is not to fill the disk each time.
  const auto space = env_.disk.space(options_.folder);
  const auto file = env_.disk.info(files_->path(base));
  const uint64_t reserve = env_.disk.reserve() ? env_.disk.reserve()->held_bytes() : 0;
  if (space && file && space->free_bytes + reserve < file->size_bytes) {
    co_return fail(Code::kNoSpace, fmt::format("{}: is mended by a copy of {} MiB; make room", files_->path(base), (file->size_bytes >> 20) + 1));
  }
  auto written = co_await write_mended(base, std::move(unneeded), std::move(records), unreadable);
  if (!written) {
    (void)files_->drop_packing();
    co_return written;
  }
  co_return co_await files_->put_packed(base, end);
}

Task<Status> SegmentLog::scan(Lsn from, Lsn upto, Replay replay) {
  // Segment by segment as they are then: packing may make one of several meanwhile.
  Lsn at = std::max(from, files_->first());
  while (at < upto) {
    const Lsn base = files_->containing(at);
    const Lsn end = files_->end_of(base).value_or(upto);
    CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files_->open_any(base));
    std::optional<LogReader> reader;
    if (segment.packed) {
      reader.emplace(segment.file, segment.path, segment.packed, at);
    } else {
      CO_ASSIGN_OR_RETURN(uint64_t size, segment.file->size());
      const Lsn start = std::max(at, Lsn{number(base) + kSegmentHeaderSize});
      reader.emplace(segment.file, segment.path, base, start, std::min(size, number(upto) - number(base)));
    }
    while (true) {
      CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
      if (!record || record->lsn >= upto) break;
      CO_RETURN_IF_ERROR(replay(*std::move(record)));
    }
    const bool whole = reader->at_file_end() || (segment.packed && reader->position() > upto);
    if (!whole) co_return damaged(segment.path, reader->offset(), "a damaged record");
    at = end;
  }
  co_return Status{};
}

Result<std::vector<ClosedSegment>> SegmentLog::closed_segments() const {
  std::vector<ClosedSegment> closed;
  for (Lsn base : files_->bases_from(files_->first())) {
    if (base == files_->last()) break;
    ClosedSegment segment{base, *files_->end_of(base), 0, files_->is_packed(base)};
    segment.bytes = number(segment.end) - number(base);
    if (segment.packed) {
      ASSIGN_OR_RETURN(segment.bytes, files_->packed_bytes(base));
    }
    closed.push_back(segment);
  }
  return closed;
}

bool SegmentLog::is_cut_short(Lsn base) const {
  const auto end = files_->end_of(base);
  if (!end || files_->is_packed(base)) return false;
  const auto file = env_.disk.info(files_->path(base));
  return file && file->kind == FileInfo::Kind::kFile && file->size_bytes < number(*end) - number(base);
}

Result<uint64_t> SegmentLog::stored_bytes() const {
  ASSIGN_OR_RETURN(const uint64_t closed, files_->closed_bytes());
  return closed + number(durable_end()) - number(files_->last());
}

Task<Result<PackedHeader>> SegmentLog::packed_header(Lsn lsn) {
  const Lsn base = files_->containing(lsn);
  if (!files_->is_packed(base)) co_return PackedHeader{};
  // Its header alone: of a large log it is asked of thousands, whose tables nobody needs.
  if (auto opened = env_.disk.open(files_->path(base), OpenMode::kRead)) {
    const std::unique_ptr<File> file = *std::move(opened);
    auto read = file->read(0, kPackedHeaderSize);
    auto bytes = co_await read;
    auto header = bytes ? decode_packed_header(*bytes) : std::unexpected(bytes.error());
    // One that was cut short is opened, and thus known as damaged.
    if (header && header->table_at < file->size().value_or(0)) co_return header;
  }
  CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files_->open_any(base));
  co_return segment.packed ? segment.packed->header : PackedHeader{};
}

Task<Result<LogSample>> SegmentLog::sample(Lsn base, uint32_t pieces, uint32_t piece_size) {
  CO_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, env_.disk.open(files_->path(base), OpenMode::kRead));
  CO_ASSIGN_OR_RETURN(const uint64_t size, file->size());
  const Lsn first{number(base) + kSegmentHeaderSize}, end = files_->end_of(base).value_or(durable_end());
  const uint64_t step = std::max<uint64_t>(size / pieces + 1, piece_size);
  LogSample sample;
  for (uint64_t at = 0; at < size; at += step) {
    auto read = file->read(at / 8 * 8, piece_size);
    CO_ASSIGN_OR_RETURN(const Bytes piece, co_await read);
    sample.add(piece, first, end);
  }
  co_return sample;
}

Task<Result<uint64_t>> SegmentLog::write_packed(Lsn base, Lsn end, PackOptions options) {
  CO_ASSIGN_OR_RETURN(auto file, files_->create_packing());
  PackedWriter writer(env_, file, {options_.store_id, base, end, durable_end(), 0, options.compress});
  Turns turns(env_, kRecordsInTurn);
  Pace pace(env_, options.bytes_per_second, /*bytes_in_turn=*/UINT64_MAX);
  for (Lsn at = base; at < end;) {
    CO_ASSIGN_OR_RETURN(OpenSegment segment, co_await files_->open_any(at));
    const Lsn next = *files_->end_of(at);
    std::optional<LogReader> reader;
    if (segment.packed) {
      reader.emplace(segment.file, segment.path, segment.packed, at);
    } else {
      reader.emplace(segment.file, segment.path, at, Lsn{number(at) + kSegmentHeaderSize}, number(next) - number(at));
    }
    while (true) {
      CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
      if (!record) break;
      const uint64_t bytes = record_size(record->head.size() + record->body.size());
      const BytesView was = reader->compressed_body();
      const uint64_t sum = was.empty() ? 0 : checksum(record->body);
      CO_ASSIGN_OR_RETURN(bool stays, options.stays(*record));
      if (stays) {
        Bytes compressed(!was.empty() && checksum(record->body) == sum ? was : BytesView());
        CO_RETURN_IF_ERROR(co_await writer.add(*std::move(record), std::move(compressed)));
      }
      if (turns.is_over()) {
        auto turn = turns.others();
        co_await turn;
      }
      if (mendings_ == 0) co_await pace.used(bytes);
    }
    if (!reader->at_file_end()) co_return damaged(segment.path, reader->offset(), "a damaged record");
    at = next;
  }
  CO_RETURN_IF_ERROR(co_await writer.finish());
  co_return writer.size();
}

Task<Result<uint64_t>> SegmentLog::pack(Lsn base, Lsn end, PackOptions options) {
  co_await packing_.acquire(1);
  SemaphoreTurn turn(&packing_);
  for (Lsn at = base; at < end; at = *files_->end_of(at)) {
    if (!files_->end_of(at) || *files_->end_of(at) > end || files_->last() == at) {
      co_return fail(Code::kInvalid, fmt::format("{}: no closed segments from {} to {}", options_.folder,
                                                 number(base), number(end)));
    }
  }
  auto written = co_await write_packed(base, end, std::move(options));
  if (!written) {
    (void)files_->drop_packing();  // It never counted; the next start takes it away too.
    co_return std::unexpected(std::move(written).error());
  }
  CO_RETURN_IF_ERROR(co_await files_->put_packed(base, end));
  co_return *written;
}

Task<Status> SegmentLog::trim_before(Lsn lsn) {
  co_await packing_.acquire(1);
  const SemaphoreTurn turn(&packing_);
  co_return co_await files_->remove_before(lsn);
}

Task<Status> SegmentLog::truncate_from(Lsn lsn) {
  auto hold = co_await writer_.hold();
  if (writer_.failure()) co_return std::unexpected(*writer_.failure());
  if (lsn < begin() || lsn > writer_.durable_end()) {
    co_return fail(Code::kInvalid, fmt::format("{}: no position {} to cut at", options_.folder, number(lsn)));
  }
  // From the end, each removal durable before the next: a gap must never show.
  while (files_->last() >= lsn || number(lsn) == number(files_->last()) + kSegmentHeaderSize) {
    if (files_->last() == files_->first()) break;
    lsn = std::min(lsn, files_->last());
    CO_RETURN_IF_ERROR(files_->remove(files_->last()));
  }
  CO_ASSIGN_OR_RETURN(auto file, files_->open(files_->last()));
  CO_RETURN_IF_ERROR(file->truncate(number(lsn) - number(files_->last())));
  auto sync = file->sync();
  CO_RETURN_IF_ERROR(co_await sync);
  writer_.set_end(lsn);
  co_return Status{};
}

namespace {

// `reader` outlives the task.
Task<Status> describe_records(LogReader* reader, std::function<std::string(const LogRecord&)> describe,
                              std::function<void(std::string line)> print) {
  while (true) {
    CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
    if (!record) break;
    print(fmt::format("{} durable {} type {} head {} body {}: {}", number(record->lsn),
                      number(record->durable_lsn), record->type, record->head.size(), record->body.size(),
                      describe(*record)));
  }
  if (!reader->at_file_end()) {
    CO_ASSIGN_OR_RETURN(const bool unwritten, co_await reader->is_unwritten());
    CO_ASSIGN_OR_RETURN(const bool damage, co_await reader->proves_damage());
    const char* rest = damage ? "DAMAGED" : unwritten ? "the end; the zeros behind it are for what comes next" : "a torn or unfinished tail";
    print(fmt::format("{} {}", number(reader->position()), rest));
  }
  co_return Status{};
}

}  // namespace

Task<Status> describe_segment(Env& env, std::string path,
                              std::function<std::string(const LogRecord&)> describe,
                              std::function<void(std::string line)> print) {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, env.disk.open(path, OpenMode::kRead));
  CO_ASSIGN_OR_RETURN(uint64_t size, file->size());
  if (path.ends_with(".pack")) {
    CO_ASSIGN_OR_RETURN(auto packed, co_await load_packed(file, path));
    const auto& header = packed->header;
    print(fmt::format("packed segment format {} store {} positions {} to {} packed at {} file size {}", header.format(),
                      header.store_id, number(header.base), number(header.end), number(header.packed_at), size));
    LogReader records(file, path, packed, header.base);
    auto described = describe_records(&records, std::move(describe), std::move(print));
    co_return co_await described;
  }
  auto read = file->read(0, kSegmentHeaderSize);
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await read);
  CO_ASSIGN_OR_RETURN(auto header, decode_segment_header(bytes));
  if (!header) co_return fail(Code::kCorrupt, path + ": no segment header");
  print(fmt::format("segment format {} store {} base {} file size {}", kSegmentFormat, header->store_id,
                    number(header->base_lsn), size));
  LogReader reader(file, path, header->base_lsn, Lsn{number(header->base_lsn) + kSegmentHeaderSize}, size);
  auto described = describe_records(&reader, std::move(describe), std::move(print));
  co_return co_await described;
}

}  // namespace understudy
