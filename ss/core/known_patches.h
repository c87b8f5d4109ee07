// How the chunks that lately came as patches were made, so that the other half can get them as patches too.
// The added bytes are not kept: they stand in the chunk. Nothing depends on it; the oldest are forgotten
// first. Pure.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "common/wire/patches.h"

namespace understudy {

class KnownPatches {
 public:
  explicit KnownPatches(size_t bytes_max = 16 << 20) : bytes_max_(bytes_max) {}
  // It has made the chunk of that hash.
  void note(FileId file, const ChunkHash& hash, const wire::Patch& patch);
  std::optional<wire::Patch> find(FileId file, const ChunkHash& hash) const;

 private:
  using Patches = std::map<std::pair<FileId, ChunkHash>, Bytes>;

  size_t bytes_max_;
  size_t bytes_ = 0;
  Patches patches_;
  std::deque<Patches::iterator> by_age_;
};

}  // namespace understudy
