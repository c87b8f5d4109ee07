// What a measurement cost besides processor time, counted by the kernel for the whole machine: right only
// where nothing else runs.
#pragma once

#include <string>

#include "bench/measurement.h"

namespace understudy::bench {

struct KernelCounts {
  // Since the machine started; of the disk that `folder` is on, and 0 where that is not known.
  static KernelCounts now(const std::string& folder);
  // What came since `before`, for each operation.
  void tell(const KernelCounts& before, uint64_t operations, JsonLine& line) const;

  uint64_t packets = 0;  // Over loopback.
  uint64_t context_switches = 0;
  uint64_t flushes = 0;
  uint64_t written_bytes = 0;
};

}  // namespace understudy::bench
