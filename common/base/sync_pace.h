// When a long piece of work syncs what it has written so far. One sync at the end of a checkpoint or of a
// copy would hand the disk thousands of requests at once. On a disk that does a hundred a second, the log's
// next sync would stand behind them for so long that the server counts as failed. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "common/base/types.h"

namespace understudy {

class SyncPace {
 public:
  // Before a write, which is counted. True: sync first, and tell synced().
  bool is_due(int64_t offset, int64_t bytes) {
    const int64_t steps = (offset + bytes - 1) / kRequestBytes - offset / kRequestBytes;
    last_ = steps + (offset != end_ || offset % kRequestBytes == 0 ? 1 : 0);
    end_ = offset + bytes;
    const int64_t before = std::exchange(requests_, requests_ + last_);
    return last_ > 0 && before >= requests_max_;
  }

  void synced(Duration took) {
    took = std::max(took, Duration(1));
    quickest_ = std::min(quickest_, took);
    // Where every sync is slow, whatever it writes, many would only add up.
    const Duration allowed = std::max(kSyncTime, 3 * quickest_);
    requests_max_ = std::clamp(requests_max_ * allowed / took, kRequestsMin, 4 * requests_max_);
    requests_ = last_;
  }

 private:
  static constexpr int64_t kRequestBytes = 128 << 10;  // Of pages side by side.
  static constexpr int64_t kRequestsMin = 16;
  static constexpr Duration kSyncTime = std::chrono::milliseconds(200);

  int64_t end_ = -1;
  int64_t last_ = 0;  // Of the write that is to come.
  int64_t requests_ = 0;
  int64_t requests_max_ = kRequestsMin;
  Duration quickest_ = Duration::max();
};

}  // namespace understudy
