#include "common/sqlite/gathered_log.h"

#include <sqlite3.h>

#include <utility>

namespace understudy {
namespace {

// https://www.sqlite.org/fileformat.html#wal_file_format: bytes 4 to 7 of a frame's header are 0 unless it
// commits.
constexpr size_t kLogFrameHeaderSize = 24;
// SQLite's own files take less than twice as much in one call.
constexpr int64_t kPiece = 64 << 10;

bool commits(BytesView header) { return header.substr(4, 4) != BytesView("\0\0\0\0", 4); }

}  // namespace

int GatheredLog::write(sqlite3_file* file, BytesView bytes, int64_t offset) {
  if (offset != offset_ + std::ssize(kept_)) {
    if (const int code = flush(file); code != SQLITE_OK) return code;
    offset_ = offset;
  }
  const bool is_page = std::exchange(page_is_next_, false) && bytes.size() > kLogFrameHeaderSize;
  const bool page_follows = bytes.size() == kLogFrameHeaderSize && !commits(bytes);
  kept_ += bytes;
  while (offset_ % kPiece + std::ssize(kept_) >= kPiece) {
    if (const int code = write_out(file, kPiece - offset_ % kPiece); code != SQLITE_OK) return code;
  }
  page_is_next_ = page_follows;
  return is_page || page_follows ? SQLITE_OK : flush(file);
}

int GatheredLog::write_out(sqlite3_file* file, size_t size) {
  page_is_next_ = false;
  if (size == 0) return SQLITE_OK;
  const int code = file->pMethods->xWrite(file, kept_.data(), static_cast<int>(size), offset_);
  kept_.erase(0, code == SQLITE_OK ? size : Bytes::npos);
  offset_ += static_cast<int64_t>(size);
  return code;
}

}  // namespace understudy
