// How a storage server and a client with an open sentence notice that the other one has fallen silent.
#pragma once

#include <chrono>

#include "common/base/types.h"

namespace understudy {

inline constexpr Duration kAskWritersEvery = std::chrono::seconds(10);
inline constexpr Duration kWriterAnswersWithin = std::chrono::seconds(10);

}  // namespace understudy
