// Files whose copy filled this disk without coming to its end. That shows only while they are stored, and
// they are offered again and again: without this each attempt would fill the disk anew. Pure.
#pragma once

#include <map>

#include "common/base/types.h"

namespace understudy {

class UnfitCopies {
 public:
  // Then it is tried all the same: compressed, it may need less.
  static constexpr Duration kKnownFor = std::chrono::hours(1);

  // So much of it was here when the disk was full.
  void note(FileId file, uint64_t bytes, Instant now) {
    if (bytes <= needs_more_than(file, now)) return;
    if (now >= sweep_at_) {
      std::erase_if(files_, [now](const auto& one) { return one.second.until <= now; });
      sweep_at_ = now + kKnownFor;
    }
    files_[file] = {bytes, now + kKnownFor};
  }
  void forget(FileId file) { files_.erase(file); }
  // 0: nothing is known.
  uint64_t needs_more_than(FileId file, Instant now) const {
    const auto found = files_.find(file);
    return found != files_.end() && now < found->second.until ? found->second.bytes : 0;
  }

 private:
  struct Known {
    uint64_t bytes = 0;
    Instant until{};
  };
  std::map<FileId, Known> files_;
  Instant sweep_at_{};
};

}  // namespace understudy
