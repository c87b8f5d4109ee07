// Finds the chunks of a download in the local file that it replaces. Whatever it hands out has the chunk's
// hash, so the file may be anything, and may be written meanwhile.
//
// A chunk is looked for behind the one before it. If it is not there, the file is cut by its content from
// there on, as the store's was (docs/decisions/0012-content-defined-chunks.md).
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <unordered_map>

#include "client/session/chunked_source.h"
#include "common/env/chunk_hasher.h"

namespace understudy::client {

class ReplacedFile {
 public:
  // `source` has `size_bytes`. It and `hasher` outlive it.
  ReplacedFile(Env& env, ChunkHasher* hasher, Source* source, uint64_t size_bytes, uint64_t new_size_bytes);
  // Asked for each chunk of the new content in turn. Nothing: it has to travel. `behind`: some that follow;
  // it outlives the call. Of a zero chunk no bytes need come, and a hole is not read.
  Task<std::optional<Bytes>> next(HashedRange chunk, std::span<const HashedRange> behind = {});
  // Behind the chunk that was just found.
  uint64_t expected() const { return expected_; }

 private:
  struct Piece {
    uint64_t offset = 0;
    Bytes bytes;
    ChunkHash hash;
  };
  Task<void> look_ahead(HashedRange chunk, std::span<const HashedRange> behind);
  Task<std::optional<Bytes>> take(uint64_t offset, HashedRange chunk);
  Task<std::optional<uint64_t>> search(ChunkHash hash, uint64_t upto);

  Env& env_;
  ChunkHasher* hasher_;
  Source* source_;
  const uint64_t size_bytes_;
  const uint64_t new_size_bytes_;
  const uint64_t shrunk_;  // So much was taken out somewhere, as far as that is worth the search.
  uint64_t expected_ = 0;  // Where the next chunk is if nothing was put in or taken out.
  uint64_t furthest_ = 0;  // The same if what was found further back were only copies.
  uint64_t missed_ = 0;    // Chunks since the last one that was found.
  uint64_t missed_bytes_ = 0;
  uint64_t found_ = 0;  // Chunks since the last one that was missed.
  std::deque<Piece>
      ahead_;  // Where the next chunks are expected. Several are hashed in little more than the time of one.
  std::optional<ChunkedSource> cutting_;
  uint64_t cut_to_ = 0;
  std::unordered_map<uint64_t, uint64_t> places_;  // By the beginning of a hash; 130 bytes for each MiB.
};

}  // namespace understudy::client
