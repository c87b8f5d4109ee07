// Changes that have come, and wait for a better time before they begin. Another change of such a file begins
// the waiting one first: its sender may have broken it off long ago, and it must not undo what came later.
#pragma once

#include <functional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/types.h"

namespace understudy {

class PutOffChanges {
 public:
  // Those of one request. What has not begun when it is destroyed never does.
  class Batch {
   public:
    // `begin` gets the place of a change, in the order of add().
    Batch(PutOffChanges* all, std::function<void(size_t)> begin) : all_(all), begin_(std::move(begin)) {}
    Batch(const Batch&) = delete;
    ~Batch() {
      for (const FileId file : files_) {
        if (has_waiting(file)) all_->waiting_.erase(file);
      }
    }
    void add(FileId file) {
      all_->begin(file);
      all_->waiting_[file] = {this, files_.size()};
      files_.push_back(file);
    }
    void begin_rest() {
      for (const FileId file : files_) {
        if (has_waiting(file)) all_->begin(file);
      }
      files_.clear();
    }

   private:
    friend class PutOffChanges;
    bool has_waiting(FileId file) const {
      const auto at = all_->waiting_.find(file);
      return at != all_->waiting_.end() && at->second.batch == this;
    }

    PutOffChanges* all_;
    std::function<void(size_t)> begin_;
    std::vector<FileId> files_;
  };

  // The one that waits for that file, if there is one.
  void begin(FileId file) {
    if (const auto one = waiting_.extract(file)) one.mapped().batch->begin_(one.mapped().place);
  }

 private:
  struct Waiting {
    Batch* batch = nullptr;
    size_t place = 0;
  };
  std::unordered_map<FileId, Waiting> waiting_;  // Never iterated.
};

}  // namespace understudy
