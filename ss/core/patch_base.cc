#include "ss/core/patch_base.h"

#include <algorithm>

#include "common/wire/patches.h"

namespace understudy {
namespace {

uint64_t distance(uint64_t a, uint64_t b) { return std::max(a, b) - std::min(a, b); }

uint64_t expected_place(const ChunkRefs& around, uint64_t begin, const wire::PatchBaseRequest& asked) {
  const int anchors = std::min({asked.anchors_size(), asked.distances_size(), int{kAnchorsMax}});
  std::optional<uint64_t> nearest;  // A chunk may stand in several places.
  for (int i = 0; i < anchors && !nearest; ++i) {
    uint64_t place = begin + asked.distances(i);
    for (const ChunkRefInfo& chunk : around) {
      place += chunk.size;
      if (anchor_of(chunk.hash) != asked.anchors(i)) continue;
      if (!nearest || distance(place, asked.offset()) < distance(*nearest, asked.offset())) nearest = place;
    }
  }
  return nearest.value_or(asked.offset());
}

}  // namespace

PatchBase choose_base(const ChunkRefs& around, uint64_t begin, const wire::PatchBaseRequest& asked) {
  const uint64_t place = expected_place(around, begin, asked);
  const uint64_t from = place - std::min<uint64_t>(place, kBaseMargin),
                 to = place + asked.size() + kBaseMargin;
  PatchBase base;
  uint64_t end = begin;
  for (const ChunkRefInfo& chunk : around) {
    if (end >= to || base.chunks.size() == kBaseChunksMax) break;
    // Overwritten in place, as in a database or a disk image.
    if (end == place && chunk.size == asked.size()) return {{chunk}, place, 0, chunk.size};
    if (base.chunks.empty()) base.offset = end;
    end += chunk.size;
    if (end > from) base.chunks.push_back(chunk);
  }
  if (base.chunks.empty()) return {};
  base.from = static_cast<uint32_t>(std::max(from, base.offset) - base.offset);
  base.size = static_cast<uint32_t>(std::min(to, end) - base.offset - base.from);
  return base;
}

}  // namespace understudy
