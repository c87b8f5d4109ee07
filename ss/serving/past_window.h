// How far back a reader sees: nothing that was over before the file was shared. Owners and writers see all.
#pragma once

#include <map>
#include <utility>

#include "common/env/task.h"
#include "ss/store/file_store.h"

namespace understudy {

class PastWindow {
 public:
  explicit PastWindow(FileStore* store) : store_(store) {}

  // The version that was the newest then; none: there was none. Older ones are not seen. Time 0: all are.
  Task<Result<Version>> first_seen(FileId file, int64_t since_us) {
    if (since_us == 0) co_return Version{};
    const std::pair key(file, since_us);
    if (auto known = known_.find(key); known != known_.end()) co_return known->second;
    CO_RETURN_IF_ERROR(store_->info(file, {}));
    CO_ASSIGN_OR_RETURN(const LineSince line, co_await store_->line_since(file, since_us));
    const Version first = line.first;
    if (known_.size() >= kKnownMax) known_.clear();
    known_[key] = first;  // What comes from now on is newer.
    co_return first;
  }

 private:
  static constexpr size_t kKnownMax = 10'000;
  FileStore* store_;
  std::map<std::pair<FileId, int64_t>, Version> known_;
};

}  // namespace understudy
