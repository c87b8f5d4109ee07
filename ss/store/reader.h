// Reads see durable versions only, each as a whole: a version and its chunks never
// change, so whatever is written meanwhile does not matter to a reader.
#pragma once

#include "ss/store/read_ahead.h"
#include "ss/store/read_pins.h"
#include "ss/store/versions.h"

namespace understudy {

class Reader {
 public:
  Reader(StoreCore& core, Contents& contents, Versions& versions, ReadPins& pins);
  Task<Result<Bytes>> read(FileId file, Version version, uint64_t offset, uint32_t size);
  Task<Result<ChunkRefs>> chunks_from(FileId file, Version version, uint64_t offset);
  Task<Result<uint64_t>> hole_at(FileId file, Version version, uint64_t offset);
  Task<Result<TopList>> top_list(FileId file, Version version);
  Task<Result<Bytes>> read_chunk(FileId file, Version version, ChunkRefInfo chunk);
  const CacheCounts& cache_counts() const { return read_ahead_.counts(); }

 private:
  // For a reader of `size` bytes from `offset` on: unless that is all of it, it is pinned.
  Task<Result<StoredVersionRef>> open(FileId file, Version version, uint64_t offset, uint64_t size,
                                      bool for_bytes = false);

  Contents& contents_;
  Versions& versions_;
  ReadPins& pins_;
  ReadAhead read_ahead_;
};

}  // namespace understudy
