// A disk that cannot read at all may do so again, unlike one with bad blocks or wrong bytes: a cable or a
// controller may come back. Tells for how long that is waited for. Pure.
#pragma once

#include <optional>

#include "common/base/disk_cannot_read.h"
#include "common/base/result.h"
#include "common/base/types.h"

namespace understudy {

// So long the only copy of something is left where the disk cannot read it.
inline constexpr Duration kSpareUnreadable = std::chrono::hours(1);

class ReadFault {
 public:
  // Of a read here or at the partner, which has failed. All that fail together share their hour.
  bool may_pass(const Error& error, Instant now) { return disk_cannot_read(error) && is_waited_for(now); }
  bool is_waited_for(Instant now) {
    if (!last_ || now > *last_ + kOverAfter) first_ = now;
    last_ = now;
    return now < first_ + kSpareUnreadable;
  }

 private:
  static constexpr Duration kOverAfter = std::chrono::minutes(15);

  Instant first_{};
  std::optional<Instant> last_;
};

}  // namespace understudy
