// Patches (common/base/patch.h) as they travel. Pure.
#pragma once

#include <optional>

#include "common/base/chunk_list.h"
#include "common/base/patch.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

inline constexpr size_t kBaseChunksMax = 512;
inline constexpr size_t kAnchorsMax = 16;  // In a PatchBaseRequest.

struct ChunkPatch {
  wire::Patch patch;
  Bytes added;
  uint64_t bytes() const { return patch.ByteSizeLong() + added.size(); }
  // Of what it makes, if that is a chunk.
  uint32_t chunk_size() const;
  // Whether it saves enough for the other half to read its base too.
  bool is_worth_passing_on() const;
};

// Of a patch that was refused: its base is not there, or it does not make the chunk, or the receiver is an
// older one.
inline bool wants_it_whole(const Error& refusal) {
  return refusal.code == Code::kNotFound || refusal.code == Code::kInvalid || refusal.code == Code::kCorrupt;
}

// Of the file's own chunks.
wire::ChunkRef to_wire(const ChunkRefInfo& chunk);
// What stands for a chunk among the anchors.
uint64_t anchor_of(const ChunkHash& hash);
// Nothing: it is out of bounds, or a chunk has no hash.
std::optional<ChunkRefs> parse_base(const google::protobuf::RepeatedPtrField<wire::ChunkRef>& base);
CopiedRuns runs_of(const wire::Patch& patch);
// It names only that part of `base` which the runs copy from.
wire::Patch patch_of(const CopiedRuns& runs, const ChunkRefs& base = {});

}  // namespace understudy
