#include "common/base/zeros.h"

#include <array>
#include <utility>

namespace understudy {
namespace {

// Each is worked out at its first use: all together would delay a command.
template <size_t kSteps>
const ChunkHash& hash_of_zeros() {
  static const ChunkHash kHash = chunk_hash(Bytes(kSteps * kZerosStep, '\0'));
  return kHash;
}

template <size_t... kIndexes>
constexpr auto hashes_of_zeros(std::index_sequence<kIndexes...>) {
  return std::array{&hash_of_zeros<kIndexes + 1>...};
}

}  // namespace

const ChunkHash& zero_chunk_hash(uint32_t size) {
  constexpr auto kAll = hashes_of_zeros(std::make_index_sequence<kChunkSizeMax / kZerosStep>());
  return kAll.at(size / kZerosStep - 1)();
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
