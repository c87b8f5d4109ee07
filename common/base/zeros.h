// Zeros, of which disk images and sparse files have gigabytes. Long runs of them are cut into *zero chunks*,
// of a few sizes only. An upload sends each size once, and no read takes one from the disk.
#pragma once

#include <cstring>

#include "common/base/chunk_hash.h"

namespace understudy {

// The sizes of zero chunks are the multiples of this, up to kChunkSizeMax.
inline constexpr uint32_t kZerosStep = 32 << 10;
// So many zeros end a chunk of data.
inline constexpr uint32_t kZerosRunMin = 128 << 10;
// One call stages so many of the largest at most.
inline constexpr uint32_t kZeroChunksInRun = 1024;

// False if `bytes` is empty.
inline bool is_zeros(BytesView bytes) {
  return !bytes.empty() && bytes[0] == '\0' &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

inline bool is_size_of_zero_chunk(uint64_t size) {
  return size > 0 && size <= kChunkSizeMax && size % kZerosStep == 0;
}
inline bool is_zero_chunk(BytesView bytes) { return is_size_of_zero_chunk(bytes.size()) && is_zeros(bytes); }
// `size` is that of a zero chunk.
const ChunkHash& zero_chunk_hash(uint32_t size);
// Of a ChunkRefInfo, or the like.
template <class Ref>
bool names_zero_chunk(const Ref& ref) {
  return is_size_of_zero_chunk(ref.size) && ref.hash == zero_chunk_hash(ref.size);
}

size_t leading_zeros(BytesView bytes);
// Where the first run of kZerosRunMin zeros begins; bytes.size() if there is none.
size_t find_zeros_run(BytesView bytes);

}  // namespace understudy
