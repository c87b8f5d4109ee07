// What a storage server's free bytes mean, for itself and for those who hear of them.
#pragma once

#include <cstdint>

namespace understudy {

// Below this it refuses content; the rest is for deletions and epochs.
inline constexpr uint64_t kContentLeavesFree = 16 << 20;

}  // namespace understudy
