// Versions whose hints were found not to fit. That shows only while they are stored, and a sync write is
// offered again and again: without this each try would leave its chunks on the name node's disk. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>

#include "common/base/types.h"

namespace understudy {

class UnfitHints {
 public:
  // To store some versions in `room` bytes. Those of one file come oldest first.
  class Attempt {
   public:
    // `known` outlives it.
    Attempt(UnfitHints* known, uint64_t room) : known_(known), room_(room) {}

    // For each version, before any is stored: whether it and those before it took more than this before.
    bool is_hopeless(FileId file, Version version) {
      const Version first = files_.try_emplace(file, OfFile{version}).first->second.first;
      const auto found = known_->more_than_.find({file, first, version});
      return found != known_->more_than_.end() && found->second >= room_;
    }
    // False: there is no room for it.
    bool take(FileId file, Version version, uint64_t bytes) {
      OfFile& own = files_.try_emplace(file, OfFile{version}).first->second;
      if (bytes <= room_ - taken_) {
        taken_ += bytes;
        own.taken += bytes;
        return true;
      }
      if (known_->more_than_.size() >= kKnownMax) known_->more_than_.clear();
      known_->more_than_[{file, own.first, version}] = own.taken + room_ - taken_;
      return false;
    }
    uint64_t taken() const { return taken_; }

   private:
    struct OfFile {
      Version first;
      uint64_t taken = 0;
    };
    UnfitHints* known_;
    const uint64_t room_;
    uint64_t taken_ = 0;
    std::map<FileId, OfFile> files_;
  };

 private:
  static constexpr size_t kKnownMax = 4096;  // A bound on memory.
  // Bytes, by a file and the first and the last of some of its versions in a row.
  std::map<std::tuple<FileId, Version, Version>, uint64_t> more_than_;
};

}  // namespace understudy
