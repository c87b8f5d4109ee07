// When new files go into runs, which share a partition and so the pages of every table. Pure.
#pragma once

#include "common/base/types.h"

namespace understudy {

// The first files of a store are spread over all partitions, so that a small one can be divided evenly too.
inline constexpr uint64_t kFilesBeforeRuns = 4 * kPartitions;

// A run of big files would make a partition that takes long to move. Nobody says how big a single file will
// be, but of hundreds in a second only a few can be big.
class FileRush {
 public:
  // One more is made now. Whether it is part of a rush.
  bool made(Instant now) {
    if (now >= until_) {
      count_before_ = now < until_ + kSpan ? count_ : 0;
      count_ = 0;
      until_ = now + kSpan;
    }
    return ++count_ > kFiles || count_before_ > kFiles;
  }

 private:
  static constexpr Duration kSpan = std::chrono::seconds(1);
  static constexpr uint64_t kFiles = 200;

  Instant until_{};
  uint64_t count_ = 0, count_before_ = 0;
};

}  // namespace understudy
