// Zeros, of which disk images and sparse files have gigabytes. A long run of them is cut into the same chunk
// again and again, the *zero chunk*, which an upload sends once, and no read takes from the disk.
#pragma once

#include <cstring>

#include "common/base/chunk_hash.h"

namespace understudy {

// False if `bytes` is empty.
inline bool is_zeros(BytesView bytes) {
  return !bytes.empty() && bytes[0] == '\0' &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

inline bool is_zero_chunk(BytesView bytes) { return bytes.size() == kChunkSizeMax && is_zeros(bytes); }

// One call stages so many of them at most.
inline constexpr uint32_t kZeroChunksInRun = 1024;

// SHA-256 of kChunkSizeMax zeros.
inline constexpr ChunkHash kZeroChunkHash{{0x30, 0xe1, 0x49, 0x55, 0xeb, 0xf1, 0x35, 0x22, 0x66, 0xdc, 0x2f,
                                           0xf8, 0x06, 0x7e, 0x68, 0x10, 0x46, 0x07, 0xe7, 0x50, 0xab, 0xb9,
                                           0xd3, 0xb3, 0x65, 0x82, 0xb8, 0xaf, 0x90, 0x9f, 0xcb, 0x58}};

}  // namespace understudy
