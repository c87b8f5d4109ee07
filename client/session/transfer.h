// Big contents on their way: what an upload reads from and a download writes to.
// Both hold a window of a few chunks in memory whatever the size.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

#include "common/base/chunk_cutter.h"
#include "common/base/chunk_hash.h"
#include "common/base/attributes.h"
#include "common/base/result.h"
#include "common/base/types.h"
#include "common/crypto/keyed_hash.h"
#include "common/env/task.h"

namespace understudy::client {

inline constexpr uint32_t kWindowChunks = 8;    // Of a download, of kChunkSizeMax each.
inline constexpr uint32_t kStagedAtOnce = 24;  // Of an upload, of any size up to that.
inline constexpr uint64_t kHashedBytesMax = 32 << 20;  // In place of both, while only hashes travel.
inline constexpr uint32_t kUnchunkedMax = 64 << 10;  // A smaller file is stored, and travels, in one piece.
// A transfer asks for its file so often, also while it pauses: well before a capability or a log-in expires.
inline constexpr std::chrono::seconds kSignOfLifeEvery{20};

// What of a mode comes to a local file: nobody's upload is run with whoever fetched it as its user.
inline constexpr uint32_t kModeTaken = 0777;
inline constexpr uint32_t kFolderModeTaken = 03777;  // Its setgid and sticky bits run nothing.

class Source {
 public:
  virtual ~Source() = default;
  // Exactly `size` bytes, fewer only at the end. UNAVAILABLE if it cannot go back
  // that far. One read at a time.
  virtual Task<Result<Bytes>> read(uint64_t offset, uint32_t size) = 0;
  // As far as is known beforehand; else 0.
  virtual uint64_t size_bytes() const { return 0; }
  // So many bytes from there on are known to be zeros, without reading them.
  virtual uint64_t hole_at(uint64_t /*offset*/) const { return 0; }
};

struct HashedRange {
  uint32_t size = 0;
  ChunkHash hash;
};

struct KeyedRange {
  uint32_t size = 0;
  Bytes hash;
};

class Sink {
 public:
  virtual ~Sink() = default;
  // In order, without gaps.
  virtual Task<Status> write(Bytes bytes) = 0;
  // The same of so many zeros, which may be terabytes.
  virtual Task<Status> write_zeros(uint64_t size) {
    for (uint64_t piece = 0; size > 0; size -= piece) {
      piece = std::min<uint64_t>(size, kChunkSizeMax);
      CO_RETURN_IF_ERROR(co_await write(Bytes(piece, '\0')));
    }
    co_return Status{};
  }
  // All from the start again; UNAVAILABLE if what was written cannot be taken back.
  virtual Status restart() = 0;
  // One that only compares needs no bytes. It gets them all the same from an older server.
  virtual bool takes_hashes() const { return false; }
  virtual Task<Status> write_hashed(HashedRange) { co_return fail(Code::kInternal, "a hash in place of bytes"); }
  // One that takes hashes and has a key gets keyed hashes instead, from a server that knows them. For another one
  // the key serves to compare a small file with what it replaces.
  virtual std::optional<HashKey> hash_key() const { return std::nullopt; }
  virtual Task<Status> write_keyed(KeyedRange) { co_return fail(Code::kInternal, "a keyed hash in place of bytes"); }
  // Of the content that it replaces. What that has of the new one does not travel.
  virtual uint64_t replaced_size() { return 0; }
  // Null if it cannot be read. It lives as long as the sink, and takes several reads at once.
  virtual Task<Source*> replaced() { co_return nullptr; }
};

using Progress = std::function<void(uint64_t done_bytes)>;

struct UploadOptions {
  Attributes attributes;
  bool append = false;
  Progress progress;
  bool likely_same = false;  // As what the store has, or much of it: it is worth asking before a small file is sent.
  bool looks_first = false;  // Nobody has seen whether the store has the file. If it has, it is likely the same.
};

struct DownloadOptions {
  Version version{};              // {0,0}: the newest.
  std::optional<uint64_t> first;  // Bytes first to last, both inclusive.
  std::optional<uint64_t> last;
  std::function<void(uint64_t size_bytes)> size;  // Told before the first byte.
  Progress progress;
  FileId file = kNoFile;  // That one, wherever it is by now: each file numbers its versions by itself.
  std::optional<uint64_t> listed_bytes{};  // Of one of many files that are fetched at once. A wrong size costs time only.
};

}  // namespace understudy::client
