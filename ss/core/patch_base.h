// Which chunks of the newest version a changed chunk has probably taken the place of. Pure.
#pragma once

#include "common/base/chunk_list.h"
#include "common/wire/trees.pb.h"

namespace understudy {

// So far from its expected place the chunks in front of it are looked for.
inline constexpr uint64_t kAnchorReach = 64 << 20;
// Small blocks cost the line to the client, which is as a rule the wider one.
inline constexpr uint32_t kBaseBlockSize = 1024;

struct PatchBase {
  ChunkRefs chunks;     // None: the version ends before.
  uint64_t offset = 0;  // Of the first, in the version.
  // The part of them that is worth its sums.
  uint32_t from = 0;
  uint32_t size = 0;
};

// `around`: the version's chunks within reach; the first begins at `begin`.
PatchBase choose_base(const ChunkRefs& around, uint64_t begin, const wire::PatchBaseRequest& asked);

}  // namespace understudy
