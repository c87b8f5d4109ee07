// Chunks that came enclosed in the answer to a FETCH, and need not be asked for.
#pragma once

#include <map>

#include "common/base/types.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class ChunksAtHand {
 public:
  // Out of the answer.
  explicit ChunksAtHand(wire::FetchReply* fetched) {
    for (wire::FetchedFile& file : *fetched->mutable_files()) {
      for (wire::EnclosedChunk& chunk : *file.mutable_enclosed()->mutable_chunks())
        files_[file.file_id()][chunk.hash()] = std::move(*chunk.mutable_content());
      file.clear_enclosed();
    }
  }
  // By their hashes; null if the file has none.
  using OfFile = std::map<Bytes, Bytes, std::less<>>;
  const OfFile* of(uint64_t file) const {
    const auto found = files_.find(file);
    return found == files_.end() ? nullptr : &found->second;
  }

 private:
  std::map<uint64_t, OfFile> files_;
};

}  // namespace understudy
