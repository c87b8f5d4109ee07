#include "common/base/zeros.h"

#include <array>
#include <mutex>

namespace understudy {

const ChunkHash& zero_chunk_hash(uint32_t size) {
  struct Known {
    std::once_flag once;
    ChunkHash hash;
  };
  static std::array<Known, kChunkSizeMax / kZerosStep> all;
  Known& known = all.at(size / kZerosStep - 1);
  std::call_once(known.once, [&] { known.hash = chunk_hash(Bytes(size, '\0')); });
  return known.hash;
}

size_t leading_zeros(BytesView bytes) {
  constexpr size_t kBlock = 1 << 10;
  size_t at = 0;
  while (bytes.size() - at >= kBlock && is_zeros(bytes.substr(at, kBlock))) at += kBlock;
  while (at < bytes.size() && bytes[at] == '\0') ++at;
  return at;
}

size_t find_zeros_run(BytesView bytes) {
  // Such a run has a whole one of these blocks in it, and most blocks of data show in their first byte that
  // they are none.
  constexpr size_t kBlock = kZerosRunMin / 2;
  for (size_t at = 0; at + kBlock <= bytes.size(); at += kBlock) {
    if (!is_zeros(bytes.substr(at, kBlock))) continue;
    const size_t begin = bytes.find_last_not_of('\0', at) + 1;
    if (bytes.size() - begin >= kZerosRunMin && is_zeros(bytes.substr(begin, kZerosRunMin))) return begin;
  }
  return bytes.size();
}

}  // namespace understudy
