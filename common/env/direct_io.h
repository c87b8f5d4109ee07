// Writing and reading long runs of bytes past the page cache: it costs a tenth of the processor time, and what
// others read stays in memory (docs/decisions/0018-direct-io.md). A File that can do so is a DirectIo too; on
// any other, and where the file system cannot, the bytes go the usual way.
#pragma once

#include <functional>
#include <vector>

#include "common/env/env.h"

namespace understudy {

// On a busy disk neither waits for all reads of the other.
enum class ReadFor : bool { kUser, kCopy };

class DirectIo {
 public:
  virtual ~DirectIo() = default;
  // As File::write in all that it promises. Who reads it back soon waits for the disk.
  virtual Future<Status> write_direct(uint64_t offset, std::vector<Bytes> pieces, Sync sync) = 0;
  // Then File::read is the better way to them.
  virtual bool is_cached(uint64_t offset, uint32_t size) const = 0;
  // They set out for the page cache now, by one request of the disk if it can be.
  virtual void will_read(uint64_t /*offset*/, uint64_t /*size*/) {}
  // `look` gets what File::read would give, unless that fails. It may run on another thread, as a worker's job does,
  // and copies what it wants to keep.
  using Look = std::function<void(BytesView)>;
  virtual Future<Status> read_direct(uint64_t offset, uint32_t size, ReadFor whom, Look look) = 0;
};

inline Future<Status> write_past_cache(File& file, uint64_t offset, std::vector<Bytes> pieces, Sync sync) {
  auto* direct = dynamic_cast<DirectIo*>(&file);
  return direct ? direct->write_direct(offset, std::move(pieces), sync) : file.write(offset, std::move(pieces), sync);
}

// nullptr: those bytes are to be read the usual way.
inline DirectIo* way_past_cache(File& file, uint64_t offset, uint32_t size) {
  auto* direct = dynamic_cast<DirectIo*>(&file);
  return direct && !direct->is_cached(offset, size) ? direct : nullptr;
}

}  // namespace understudy
