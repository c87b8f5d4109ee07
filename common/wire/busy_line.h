// What the contents that have gone over a connection lately say of its line: whether more of them are likely
// to stand on it, and how much side calls may add without becoming slow themselves. Pure.
#pragma once

#include <algorithm>
#include <cmath>

#include "common/base/types.h"

namespace understudy {

class BusyLine {
 public:
  static constexpr uint64_t kContentsBytes = 64 << 10;            // A frame of this size counts.
  static constexpr Duration kBusyFor = std::chrono::seconds(10);  // On a narrow line they come seconds apart.

  // In either direction.
  void contents_went(Instant now, uint64_t bytes) {
    lately_bytes_ = lately_bytes(now) + static_cast<double>(bytes);
    last_ = now;
  }
  bool is_busy(Instant now) const { return lately_bytes_ > 0 && now < last_ + kBusyFor; }
  // For one more side call beside those under way. Calls with contents leave room for short ones.
  bool has_side_room(Instant now, uint64_t bytes, uint64_t bytes_under_way) const {
    const auto carried = static_cast<uint64_t>(lately_bytes(now) * (kSideTime / kLately));
    const uint64_t room = std::clamp(carried, kSideBytesMin, kSideBytesMax);
    return bytes + bytes_under_way <= (bytes < kSideBytesMin ? room + room / 4 : room);
  }

 private:
  static constexpr std::chrono::duration<double> kLately{4};
  // The whole line takes about so long for all side calls. Beside the first connection TCP may give them a
  // tenth of it.
  static constexpr std::chrono::duration<double> kSideTime{1.0 / 16};
  static constexpr uint64_t kSideBytesMin = 16 << 10;
  static constexpr uint64_t kSideBytesMax = 640 << 10;  // A push with all the chunks that it may enclose.

  double lately_bytes(Instant now) const {
    return lately_bytes_ == 0 ? 0 : lately_bytes_ * std::exp(-((now - last_) / kLately));
  }

  double lately_bytes_ = 0;  // At last_; older ones count less.
  Instant last_{};
};

}  // namespace understudy
