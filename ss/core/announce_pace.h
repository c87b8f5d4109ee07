// When the next announcement may leave. Each costs a sync at the other half and one at the name node, whether
// it tells of one version or of fifty. So under a steady stream of small writes they gather for a moment; a
// write now and then, and a backlog, go at once. Pure.
#pragma once

#include <algorithm>

#include "common/base/types.h"

namespace understudy {

class AnnouncePace {
 public:
  static constexpr Duration kGather = std::chrono::milliseconds(8);

  // Behind one that left at `left` with so many versions and bytes of contents; kGather later at the most.
  Instant next(Instant left, size_t versions, size_t bytes) {
    used_until_ = std::clamp<Instant>(used_until_ + kGather, left + kGather, left + kAtOnce * kGather);
    const bool worth_its_syncs = versions >= 100 || bytes >= (512 << 10);
    return worth_its_syncs ? left : used_until_ - (kAtOnce - 1) * kGather;
  }

  // Of contents in one announcement. A backlog goes in several at once, so that both lines and the other
  // half's disk are busy together. They grow while they are answered quickly: heartbeats stand behind them.
  static constexpr size_t kContentsMin = 256 << 10, kContentsMax = 1 << 20;
  size_t contents_max() const { return several_ ? contents_max_ : kContentsMax; }
  size_t under_way_max() const { return several_ ? 4 : 1; }
  // Whether the name node is known to take several.
  void set_several(bool several) { several_ = several; }
  void answered(size_t bytes, Duration took) {
    if (took > 2 * kQuickly) contents_max_ = std::max(contents_max_ / 2, kContentsMin);
    if (took < kQuickly && bytes > contents_max_ / 2)
      contents_max_ = std::min(contents_max_ + kContentsMin / 2, kContentsMax);
  }

 private:
  static constexpr Duration kQuickly = std::chrono::milliseconds(100);
  static constexpr int kAtOnce = 16;  // So many in a row make no stream yet.

  bool several_ = false;
  size_t contents_max_ = kContentsMin;
  Instant used_until_{};  // Each takes kGather of the time ahead.
};

}  // namespace understudy
