#include "common/wire/patches.h"

#include <algorithm>

#include "common/base/chunk_cutter.h"
#include "common/base/coding.h"

namespace understudy {

uint32_t ChunkPatch::chunk_size() const {
  return static_cast<uint32_t>(
      std::min<uint64_t>(copied_bytes(runs_of(patch)) + added.size(), kChunkSizeMax));
}

bool ChunkPatch::is_worth_passing_on() const {
  constexpr uint64_t kBasePerByte = 16;
  uint64_t base = 0;
  for (const wire::ChunkRef& ref : patch.base()) base += ref.size();
  return bytes() <= chunk_size() / 2 && base <= kBasePerByte * chunk_size();
}

wire::ChunkRef to_wire(const ChunkRefInfo& chunk) {
  wire::ChunkRef ref;
  ref.set_hash(Bytes(chunk.hash.view()));
  ref.set_size(chunk.size);
  return ref;
}

uint64_t anchor_of(const ChunkHash& hash) { return load_fixed<uint64_t>(hash.view().data()) >> 8; }

std::optional<ChunkRefs> parse_base(const google::protobuf::RepeatedPtrField<wire::ChunkRef>& base) {
  if (static_cast<size_t>(base.size()) > kBaseChunksMax) return std::nullopt;
  ChunkRefs chunks;
  uint64_t bytes = 0;
  for (const wire::ChunkRef& ref : base) {
    ChunkRefInfo& chunk = chunks.emplace_back(ChunkRefInfo{.size = ref.size()});
    bytes += chunk.size;
    if (chunk.size == 0 || bytes > kBaseBytesMax || !parse_chunk_hash(ref.hash(), chunk.hash))
      return std::nullopt;
  }
  return chunks;
}

CopiedRuns runs_of(const wire::Patch& patch) {
  CopiedRuns runs;
  // More are never found, and without them the chunk has another hash.
  for (int i = 0; i + 2 < patch.copies_size() && runs.size() < kChunkSizeMax / kPatchBlockMin; i += 3)
    runs.push_back({patch.copies(i), patch.copies(i + 1), patch.copies(i + 2)});
  return runs;
}

wire::Patch patch_of(const CopiedRuns& runs, const ChunkRefs& base) {
  wire::Patch patch;
  uint64_t first = UINT64_MAX, end = 0, left_out = 0, at = 0;
  for (const CopiedRun& run : runs) {
    first = std::min<uint64_t>(first, run.from);
    end = std::max(end, uint64_t{run.from} + run.size);
  }
  for (auto ref = base.begin(); ref != base.end() && at < end; ++ref) {
    at += ref->size;
    if (at <= first) {
      left_out = at;
    } else {
      *patch.add_base() = to_wire(*ref);
    }
  }
  for (const CopiedRun& run : runs) {
    for (const uint32_t value : {run.at, static_cast<uint32_t>(run.from - left_out), run.size})
      patch.add_copies(value);
  }
  return patch;
}

}  // namespace understudy
