// How far back a reader sees: nothing that was over before the file was shared. Owners and writers see all.
#pragma once

#include <map>
#include <utility>

#include "common/env/env.h"
#include "common/env/task.h"
#include "ss/store/file_store.h"

namespace understudy {

class PastWindow {
 public:
  PastWindow(Env& env, FileStore* store) : env_(env), store_(store) {}

  class Seen {
   public:
    Seen(FileStore* store, FileId file, int64_t since_us, Version first)
        : store_(store), file_(file), since_us_(since_us), first_(first) {}
    // Of the line of the newest version.
    bool in_line(Version version) const { return version >= first_; }
    // Also of those that were set aside or came back, whose numbers say nothing of their time.
    Task<bool> has(Version version) const {
      if (since_us_ == 0 || version == first_) co_return true;
      if (version < first_) co_return false;
      const auto made_us = co_await store_->made_us(file_, version);
      // That there is no such version is for the caller to say.
      co_return made_us ? *made_us >= since_us_ : made_us.error().code == Code::kNotFound;
    }

   private:
    FileStore* store_;
    FileId file_;
    int64_t since_us_;
    Version first_;
  };

  // The version that was the newest then, and later ones. Time 0: all.
  Task<Result<Seen>> since(FileId file, int64_t since_us) {
    if (since_us == 0) co_return Seen(store_, file, 0, {});
    const std::pair key(file, since_us);
    if (auto known = known_.find(key); known != known_.end())
      co_return Seen(store_, file, since_us, known->second);
    CO_RETURN_IF_ERROR(store_->info(file, {}));
    // What a clock has stamped that was far ahead may be of any age.
    const int64_t latest_us = (env_.clock.wall() + std::chrono::hours(24)).time_since_epoch().count();
    CO_ASSIGN_OR_RETURN(const LineSince line, co_await store_->line_since(file, since_us, latest_us));
    if (known_.size() >= kKnownMax) known_.clear();
    // Until it has a newer one, a half may be behind. So may its clock.
    if (line.any && !line.met_future) known_[key] = line.first;
    co_return Seen(store_, file, since_us, line.first);
  }

 private:
  static constexpr size_t kKnownMax = 10'000;
  Env& env_;
  FileStore* store_;
  std::map<std::pair<FileId, int64_t>, Version> known_;
};

}  // namespace understudy
