// Chunks that an attempt to keep a big hint has stored before its line broke. The next attempt goes on with
// them, so the hint store keeps them for a while. They are in no hint, and a restart forgets them. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/chunk_hash.h"
#include "common/base/types.h"

namespace understudy {

// Of content, not lists: what a list says depends on the version before.
using StoredChunks = std::map<ChunkHash, Lsn>;

class LeftChunks {
 public:
  using Key = std::pair<FileId, Version>;
  static constexpr Duration kKeptFor = std::chrono::minutes(5);

  // `refusals`: of the log, before the first of them was appended. A refusal takes positions back.
  void leave(Key key, StoredChunks chunks, uint64_t refusals, Instant now) {
    Lsn first{UINT64_MAX};
    for (const auto& [hash, lsn] : chunks) first = std::min(first, lsn);
    if (!chunks.empty()) left_[key] = {std::move(chunks), first, refusals, now + kKeptFor};
  }
  StoredChunks take(Key key, uint64_t refusals) {
    auto one = left_.extract(key);
    return one && one.mapped().refusals == refusals ? std::move(one.mapped().chunks) : StoredChunks();
  }
  // The greatest number if none is needed.
  Lsn first_needed(Instant now) {
    std::erase_if(left_, [now](const auto& one) { return now >= one.second.until; });
    Lsn first{UINT64_MAX};
    for (const auto& [key, one] : left_) first = std::min(first, one.first);
    return first;
  }
  void forget_all() { left_.clear(); }

 private:
  struct Left {
    StoredChunks chunks;
    Lsn first = kNoLsn;
    uint64_t refusals = 0;
    Instant until{};
  };
  std::map<Key, Left> left_;
};

}  // namespace understudy
