// What the heartbeat of a storage server says of its disk.
#pragma once

#include "common/base/disk_marks.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

inline bool refuses_content(const wire::HeartbeatRequest& beat) {
  return beat.disk_free_bytes() < kContentLeavesFree;
}

// Deletions and epochs may soon be refused too.
inline bool is_nearly_out_of_space(const wire::HeartbeatRequest& beat) {
  const uint64_t wanted = beat.reserve_wanted_bytes();
  return refuses_content(beat) &&
         beat.disk_free_bytes() + beat.reserve_bytes() < (wanted == 0 ? kContentLeavesFree / 2 : wanted / 2);
}

}  // namespace understudy
