// The chunks of one upload by their places in the file. They come in any order, but nearly in theirs, and may
// be millions: so no step goes through all of them. Pure.
#pragma once

#include <map>
#include <optional>

#include "common/base/chunk_list.h"

namespace understudy {

class StagedChunks {
 public:
  // The one that had this place.
  std::optional<ChunkRefInfo> put(uint64_t index, ChunkRefInfo chunk);
  bool has(uint64_t index) const { return index < first_.size() || behind_gap_.contains(index); }
  uint64_t count() const { return first_.size() + behind_gap_.size(); }
  uint64_t bytes() const { return bytes_; }
  // From the beginning, up to the first that is missing.
  const ChunkRefs& first() const { return first_; }
  // Of the first `count`, which are there.
  uint64_t bytes_before(uint64_t count) const;
  // Takes out those from that place on.
  ChunkRefs cut(uint64_t index);

 private:
  ChunkRefs first_;
  std::map<uint64_t, ChunkRefInfo> behind_gap_;
  uint64_t bytes_ = 0;
};

}  // namespace understudy
