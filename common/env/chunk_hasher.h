// Cuts and hashes contents away from the ready loop. Where several chunks are hashed in the time of one
// (common/base/sha256_lanes.h), those that come while a worker is busy go to the next one together. Nothing
// waits for chunks that may come.
#pragma once

#include <memory>
#include <vector>

#include "common/base/chunk_hash.h"
#include "common/base/chunk_list.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

// A chunk that was hashed away from the ready loop.
struct HashedChunk {
  Bytes bytes;
  ChunkHash hash;
  uint64_t checksum = 0;

  ChunkRefInfo ref() const { return {hash, static_cast<uint32_t>(bytes.size())}; }
};

class ChunkHasher {
 public:
  // `lanes`: so many chunks are worth a worker of their own.
  ChunkHasher(Env& env, size_t lanes) : env_(env), lanes_(lanes), workers_(env.executor) {}
  // Cut into chunks by content, unless it is to be one chunk whole.
  Future<std::vector<HashedChunk>> hash(Bytes content, bool whole);
  // Each whole, and together. None is empty.
  Task<std::vector<HashedChunk>> hash_each(std::vector<Bytes> chunks);

 private:
  Future<std::vector<HashedChunk>> add(Bytes content, bool whole);
  struct Batch;
  using Answers = std::vector<Promise<std::vector<HashedChunk>>>;
  void hand_over();
  Task<void> work_on(std::shared_ptr<Batch> batch, Answers answers);

  Env& env_;
  size_t lanes_;
  std::shared_ptr<Batch> waiting_;  // Null: nothing waits.
  Answers answers_;                 // One for each content that waits.
  size_t at_work_ = 0;
  TaskGroup workers_;  // Last: its tasks use the rest.
};

}  // namespace understudy
