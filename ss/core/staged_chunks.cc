#include "ss/core/staged_chunks.h"

#include <utility>

namespace understudy {

std::optional<ChunkRefInfo> StagedChunks::put(uint64_t index, ChunkRefInfo chunk) {
  bytes_ += chunk.size;
  if (has(index)) {
    const ChunkRefInfo before =
        std::exchange(index < first_.size() ? first_[index] : behind_gap_[index], chunk);
    bytes_ -= before.size;
    return before;
  }
  behind_gap_[index] = chunk;
  while (!behind_gap_.empty() && behind_gap_.begin()->first == first_.size())
    first_.push_back(behind_gap_.extract(behind_gap_.begin()).mapped());
  return std::nullopt;
}

uint64_t StagedChunks::bytes_before(uint64_t count) const {
  uint64_t bytes = bytes_;
  for (uint64_t index = count; index < first_.size(); ++index) bytes -= first_[index].size;
  for (const auto& [index, chunk] : behind_gap_) bytes -= chunk.size;
  return bytes;
}

ChunkRefs StagedChunks::cut(uint64_t index) {
  ChunkRefs taken;
  if (index == 0) {
    taken = std::exchange(first_, {});
  } else if (index < first_.size()) {
    taken.assign(first_.begin() + static_cast<ptrdiff_t>(index), first_.end());
    first_.resize(index);
  }
  for (auto at = behind_gap_.lower_bound(index); at != behind_gap_.end(); at = behind_gap_.erase(at))
    taken.push_back(at->second);
  for (const ChunkRefInfo& chunk : taken) bytes_ -= chunk.size;
  return taken;
}

}  // namespace understudy
