// Which chunks a log has, and which its versions name: for --check, which tells of those that are missing.
// Pure.
//
// A chunk is known by its file and the first eight bytes of its hash, so that a store of 10 TB takes less
// than 1 GB here. Nobody chooses contents to hide the loss of a chunk.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "common/base/chunk_hash.h"
#include "common/base/types.h"

namespace understudy {

class ChunkCensus {
 public:
  using ShortHash = uint64_t;
  static ShortHash shortened(const ChunkHash& hash);

  // One that is whole.
  void add_chunk(FileId file, const ChunkHash& hash, BytesView bytes);
  struct Naming {
    FileId file = kNoFile;
    Version version;
    Lsn lsn{};
    uint32_t level = 0;  // Not 0: they are list chunks, and this is one more than their own.
    std::vector<ShortHash> chunks;
  };
  void add_version(Naming naming);
  // Its chunks may have gone, unless it came again behind `lsn`.
  void add_trimmed(FileId file, Version version, Lsn lsn);

  // In the end: a chunk that was damaged may stand once more behind the versions that name it.
  void tell_missing(const std::function<void(const Naming& by, ShortHash chunk)>& tell);

 private:
  using Key = std::pair<FileId, ShortHash>;
  struct List {
    std::vector<ShortHash> chunks;
    bool followed = false;
  };

  std::deque<Key> chunks_;
  std::map<Key, List> lists_;
  std::deque<Naming> versions_;
  std::map<std::pair<FileId, Version>, Lsn> trimmed_;
};

}  // namespace understudy
