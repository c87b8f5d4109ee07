// A chunk told as a difference to other bytes, its base: runs that are copied from there, and the rest, which
// is added (docs/decisions/0039-patches.md). Who makes a patch needs only sums of the base's blocks. Sums can
// agree by chance, so who applies one checks the result by its hash. Pure.
#pragma once

#include <optional>
#include <vector>

#include "common/base/types.h"

namespace understudy {

struct CopiedRun {
  uint32_t at = 0;    // In the chunk.
  uint32_t from = 0;  // In the base.
  uint32_t size = 0;
  bool operator==(const CopiedRun&) const = default;
};
// In the chunk's order, and not overlapping there.
using CopiedRuns = std::vector<CopiedRun>;

inline constexpr uint32_t kPatchBlockMin = 512, kPatchBlockMax = 8192;
inline constexpr uint32_t kBlockSumBytes = 8;
// So far on each side of its expected place a chunk's base is looked for.
inline constexpr uint32_t kBaseMargin = 64 << 10;
inline constexpr uint32_t kBaseBytesMax = 4 << 20;

// Of each whole block.
Bytes block_sums(BytesView base, uint32_t block_size);
// The blocks that stand in `chunk`, at any place. None if the sums or their block size are out of bounds.
CopiedRuns find_blocks(BytesView sums, uint32_t block_size, BytesView chunk);

uint64_t copied_bytes(const CopiedRuns& runs);
// Whether they save enough of a chunk of that size to pay for reading the base.
bool is_worth_a_patch(const CopiedRuns& runs, size_t chunk_size);
// What they leave of the chunk that they were found in. Of another one, bytes that make no sense.
Bytes added_bytes(const CopiedRuns& runs, BytesView chunk);
// Nothing if the runs are out of order or out of the base, or would make more than the largest chunk.
std::optional<Bytes> apply_patch(BytesView base, const CopiedRuns& runs, BytesView added);

}  // namespace understudy
