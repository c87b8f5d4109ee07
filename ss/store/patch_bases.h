// The stored chunks that patches are made against (docs/decisions/0039-patches.md). What cannot be read is no
// base, and the chunk travels whole.
#pragma once

#include "common/wire/patches.h"
#include "common/wire/trees.pb.h"
#include "ss/store/versions.h"

namespace understudy {

class PatchBases {
 public:
  PatchBases(StoreCore& core, Contents& contents, Versions& versions)
      : env_(core.env()), contents_(contents), versions_(versions) {}

  // As FileStore::patch_base().
  Task<Result<wire::PatchBaseReply>> offer(wire::PatchBaseRequest request);
  // Not checked by its hash yet. `patch` outlives the call. NOT_FOUND: its base cannot be read.
  Task<Result<Bytes>> patched(FileId file, const ChunkPatch* patch, Through through);

 private:
  Task<Result<Bytes>> read(FileId file, ChunkRefs base, Through through);

  static constexpr uint64_t kBytesAtOnce = 32 << 20;  // Of all bases that are in memory.

  Env& env_;
  Semaphore room_{env_.executor, kBytesAtOnce};
  Contents& contents_;
  Versions& versions_;
};

}  // namespace understudy
