#include "ss/core/pieces.h"

namespace understudy {
namespace {

constexpr uint64_t kPieceMin = 4 << 10;  // Also what the small piece has on either side of the place.
constexpr uint64_t kCutAbove = 3 * kPieceMin;
constexpr uint64_t kLargePiece = 64 << 10;

void add_large(uint64_t size_bytes, std::vector<uint32_t>& sizes) {
  const uint64_t count = (size_bytes + kLargePiece - 1) / kLargePiece;
  for (uint64_t i = 0; i < count; ++i)
    sizes.push_back(static_cast<uint32_t>(size_bytes * (i + 1) / count - size_bytes * i / count));
}

}  // namespace

std::vector<uint32_t> piece_sizes(uint64_t size_bytes, uint64_t written_end) {
  if (size_bytes <= kCutAbove) return {static_cast<uint32_t>(size_bytes)};
  const uint64_t begin = written_end < 2 * kPieceMin ? 0 : written_end - kPieceMin;
  const uint64_t end = written_end + 2 * kPieceMin > size_bytes ? size_bytes : written_end + kPieceMin;
  std::vector<uint32_t> sizes;
  add_large(begin, sizes);
  sizes.push_back(static_cast<uint32_t>(end - begin));
  add_large(size_bytes - end, sizes);
  return sizes;
}

}  // namespace understudy
