// Writes to a long file that is synced at its end, with syncs in between (common/base/sync_pace.h).
#pragma once

#include "common/base/sync_pace.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class PacedWrites {
 public:
  explicit PacedWrites(Env& env) : env_(env) {}

  Task<Status> write(File* outliving, uint64_t offset, Bytes bytes) {
    if (pace_.is_due(static_cast<int64_t>(offset), static_cast<int64_t>(bytes.size()))) {
      const Instant began = env_.clock.now();
      auto syncing = outliving->sync();
      CO_RETURN_IF_ERROR(co_await syncing);
      pace_.synced(env_.clock.now() - began);
    }
    std::vector<Bytes> pieces;
    pieces.push_back(std::move(bytes));
    auto writing = outliving->write(offset, std::move(pieces), Sync::kNo);
    co_return co_await writing;
  }

 private:
  Env& env_;
  SyncPace pace_;
};

}  // namespace understudy
