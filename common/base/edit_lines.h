// How many lines of a WRITE travel in one request. A server puts them in without letting others in between.
#pragma once

#include <cstddef>

namespace understudy {

inline constexpr size_t kEditLinesMax = 256;
inline constexpr size_t kMoreEditLinesBytesMax = 64 << 10;  // Of those behind the first, as a message.

}  // namespace understudy
