#include "common/segment_log/log_reader.h"

#include <algorithm>

#include "common/base/coding.h"

namespace understudy {
namespace {

constexpr uint64_t kWindowSize = 1 << 20;

}  // namespace

LogReader::LogReader(std::shared_ptr<File> file, std::string path, Lsn base, Lsn from, uint64_t file_size)
    : file_(std::move(file)),
      path_(std::move(path)),
      base_(number(base)),
      offset_(number(from) - number(base)),
      file_size_(std::max(file_size, offset_)) {}

LogReader::LogReader(std::shared_ptr<File> file, std::string path, std::shared_ptr<const PackedTable> packed,
                     Lsn from)
    : file_(std::move(file)),
      path_(std::move(path)),
      base_(number(packed->header.base)),
      offset_(packed->offset_before(from)),
      file_size_(packed->header.table_at),
      packed_(std::move(packed)),
      position_(packed_->header.base),
      from_(from) {}

Task<Status> LogReader::fill(uint64_t offset, uint64_t size) {
  // The beginning of a record that the window ends in is not read twice.
  const uint64_t kept = unreadable_.empty() && holds(offset, 1) ? window_at_ + window_.size() - offset : 0;
  const uint64_t wanted = std::min(std::max(size, kept + kWindowSize), file_size_ - offset);
  auto read = file_->read(offset + kept, static_cast<uint32_t>(wanted - kept));
  auto bytes = co_await read;
  if (bytes && kept > 0) bytes->insert(0, view(offset, kept));
  if (!bytes && bytes.error().code == Code::kCorrupt) bytes = co_await read_around(offset, wanted);
  if (!bytes) co_return fail(bytes.error().code, path_ + ": " + bytes.error().message);
  compressed_ = {};
  window_ = *std::move(bytes);
  window_.resize(wanted, '\0');  // What the file lacks is no record.
  window_at_ = offset;
  co_return Status{};
}

// Block by block, with zeros, which are no record, for those that cannot be read.
Task<Result<Bytes>> LogReader::read_around(uint64_t offset, uint64_t size) {
  Bytes all;
  uint64_t failed_at = UINT64_MAX;
  for (uint64_t at = offset; at < offset + size;) {
    const uint64_t next = std::min(offset + size, (at / kDiskBlockSize + 1) * kDiskBlockSize);
    auto read = file_->read(at, static_cast<uint32_t>(next - at));
    auto bytes = co_await read;
    if (!bytes && bytes.error().code != Code::kCorrupt) co_return bytes;
    if (!bytes && wait_ && co_await wait_(std::exchange(failed_at, at) != at)) continue;
    if (!bytes) unreadable_.insert((at / kDiskBlockSize + 1) * kDiskBlockSize);
    all += bytes ? *bytes : Bytes(next - at, '\0');
    if (all.size() < next - offset) break;  // The file ends there.
    at = next;
  }
  co_return all;
}

Task<Result<std::optional<LogRecord>>> LogReader::record_at(uint64_t offset) {
  if (offset + kRecordHeaderSize > file_size_) co_return std::nullopt;
  if (!holds(offset, kRecordHeaderSize)) CO_RETURN_IF_ERROR(co_await fill(offset, kRecordHeaderSize));
  if (!holds(offset, kRecordHeaderSize)) co_return std::nullopt;
  RecordHeader header;
  Lsn lsn{base_ + offset};
  if (packed_) {
    // The table holds which one; whatever else stands here does not match its checksum.
    lsn = lsn_in_header(view(offset, kRecordHeaderSize));
    if (lsn < position_ || lsn >= packed_->header.end) co_return std::nullopt;
  }
  if (!decode_record_header(view(offset, kRecordHeaderSize), lsn, header)) co_return std::nullopt;
  uint64_t size = record_size(header.payload_size());
  if (offset + size > file_size_) co_return std::nullopt;
  if (!holds(offset, size)) CO_RETURN_IF_ERROR(co_await fill(offset, size));
  if (!holds(offset, size)) co_return std::nullopt;
  BytesView head = view(offset + kRecordHeaderSize, header.head_size);
  BytesView body = view(offset + kRecordHeaderSize + header.head_size, header.body_size);
  if (!record_matches(view(offset, kRecordHeaderSize), header, head, body)) co_return std::nullopt;
  auto full = header.full_size == 0 || packed_ ? full_body(header, Bytes(body)) : std::nullopt;
  if (!full) co_return std::nullopt;
  found_end_ = offset + size;
  compressed_ = header.full_size == 0 ? BytesView() : body;
  LogRecord record;
  record.lsn = header.lsn;
  record.durable_lsn = header.durable_lsn;
  record.type = header.type;
  record.head = head;
  record.body = *std::move(full);
  co_return record;
}

Task<Result<std::optional<LogRecord>>> LogReader::next_whole() {
  auto record = co_await record_at(offset_);
  if (!record || !*record) co_return record;
  offset_ = found_end_;
  if (packed_) position_ = (*record)->end();
  co_return record;
}

Task<Result<std::optional<LogRecord>>> LogReader::next() {
  while (true) {
    auto record = co_await next_whole();
    if (!record || !*record || !packed_ || (*record)->lsn >= from_) co_return record;
  }
}

// A file's content may be a piece of another log. In a pack its records would have valid checksums.
Task<Status> LogReader::skip_damage() {
  const bool is_large = packed_ && packed_->has_large_record_at(offset_);
  for (uint64_t offset = is_large ? packed_->mark_behind(offset_).offset : offset_ + 8; offset + kRecordHeaderSize <= file_size_; offset += 8) {
    // Nearly every place fails here, without a coroutine.
    if (holds(offset, kRecordHeaderSize)) {
      const Lsn lsn = lsn_in_header(view(offset, kRecordHeaderSize));
      if (packed_ ? lsn < position_ || lsn >= packed_->header.end : lsn != Lsn{base_ + offset}) continue;
    }
    CO_ASSIGN_OR_RETURN(auto record, co_await record_at(offset));
    if (!record || (packed_ && record->lsn >= packed_->mark_behind(offset).lsn)) continue;
    offset_ = offset;
    position_ = record->lsn;
    co_return Status{};
  }
  offset_ = file_size_;
  if (packed_) position_ = packed_->header.end;
  co_return Status{};
}

Task<Result<bool>> LogReader::is_begun() {
  auto read = file_->read(offset_, kRecordHeaderSize);
  auto bytes = co_await read;
  if (!bytes && bytes.error().code == Code::kCorrupt) co_return true;
  if (!bytes) co_return fail(bytes.error().code, path_ + ": " + bytes.error().message);
  co_return bytes->size() < kRecordHeaderSize || bytes->find_first_not_of('\0') != Bytes::npos;
}

Task<Result<bool>> LogReader::proves_damage() {
  if (packed_) co_return true;  // It was synced as a whole.
  CO_ASSIGN_OR_RETURN(const bool begun, co_await is_begun());
  for (uint64_t offset = offset_ + 8; offset + kRecordHeaderSize <= file_size_; offset += 8) {
    // Nearly every place fails here, without a coroutine.
    if (holds(offset, kRecordHeaderSize) && lsn_in_header(view(offset, kRecordHeaderSize)) != Lsn{base_ + offset}) continue;
    CO_ASSIGN_OR_RETURN(auto record, co_await record_at(offset));
    if (record && record->durable_lsn > position()) co_return true;
    if (begun && met_unreadable(offset_)) co_return true;
  }
  co_return begun && met_unreadable(offset_);
}

Task<Result<bool>> LogReader::is_unwritten() {
  for (uint64_t offset = offset_; offset < file_size_;) {
    if (!holds(offset, 1)) CO_RETURN_IF_ERROR(co_await fill(offset, 1));
    const BytesView rest = BytesView(window_).substr(offset - window_at_);
    if (rest.empty() || rest.find_first_not_of('\0') != BytesView::npos) co_return false;
    offset += rest.size();
  }
  co_return !met_unreadable(offset_);
}

}  // namespace understudy
