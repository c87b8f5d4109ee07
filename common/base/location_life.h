// For how long a client goes by what a name node said of a path (docs/decisions/0005-location-cache.md).
// Servers rely on it.
#pragma once

#include "common/base/types.h"

namespace understudy {

inline constexpr Duration kLocationLife = std::chrono::seconds(1);

}  // namespace understudy
