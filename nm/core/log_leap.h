// Where a name node's log goes on if it may have gone on before, in a folder that is lost or was set back.
// Epochs and changes of names are numbered by the log, and the greater number counts. So the numbers must be
// new, and above those that a server which is away may know. Nobody here has seen these: the time stands in.
#pragma once

#include <algorithm>
#include <cstdint>

namespace understudy {

// Above everything that was seen: a server that was away may have seen later epochs, and files may have been
// begun that nobody has. Neither number is ever given again.
inline constexpr uint64_t kRebuildMargin = 1'000'000;

// A thousand indices belong to each second since 2026: more than a log grows in the long run.
inline constexpr int64_t kIndicesBeganMs = 1'767'225'600'000;

inline uint64_t index_of_time(int64_t now_us) {
  return static_cast<uint64_t>(std::max<int64_t>(now_us / 1000 - kIndicesBeganMs, 0));
}

inline int64_t time_of_index_us(uint64_t index) {
  return (static_cast<int64_t>(index) + kIndicesBeganMs) * 1000;
}

// Another time gives another index, also where the clock is behind the log. A log that has leapt before gets
// no margin: ahead of the clock, it would count for more than a later one.
inline uint64_t first_index_after(uint64_t greatest, int64_t now_us) {
  const uint64_t of_time = index_of_time(now_us);
  if (greatest >= kRebuildMargin && of_time > greatest) return of_time;
  const auto now_ms = static_cast<uint64_t>(std::max<int64_t>(now_us / 1000, 0));
  return std::max(greatest + kRebuildMargin + now_ms % kRebuildMargin, of_time);
}

}  // namespace understudy
