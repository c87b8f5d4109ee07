// What takes time about patches: their sums and searches, away from the ready loop, and the wait for a base.
#pragma once

#include <map>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/patches.h"

namespace understudy {

// Of `size` bytes at most, from `offset` on.
Task<wire::BlockSums> sums_aside(Env& env, Bytes base, uint32_t block_size, uint32_t offset = 0,
                                 uint32_t size = UINT32_MAX);
// None unless they are worth a patch.
Task<CopiedRuns> find_blocks_aside(Env& env, wire::BlockSums sums, Bytes chunk);

// Versions in a row travel together, and a patch of one may build on a chunk of the one before.
class ChunksUnderWay {
  using Turns = std::multimap<std::pair<FileId, ChunkHash>, uint64_t>;

 public:
  // Of one chunk, until it is destroyed. `all` outlives it.
  class Turn {
   public:
    Turn(ChunksUnderWay* all, FileId file, const ChunkHash& hash)
        : all_(all), at_(all->turns_.emplace(std::pair(file, hash), ++all->last_)) {}
    Turn(const Turn&) = delete;
    ~Turn();
    // Whether a chunk of that patch's base has an earlier turn.
    bool is_behind_base(const wire::Patch& patch) const;
    // `patch` outlives the call.
    Task<void> wait_for_base(const wire::Patch* patch) const;

   private:
    ChunksUnderWay* all_;
    Turns::iterator at_;
  };

  explicit ChunksUnderWay(Executor& executor) : ended_(executor) {}

 private:
  Turns turns_;
  uint64_t last_ = 0;
  Notifier ended_;
};

}  // namespace understudy
