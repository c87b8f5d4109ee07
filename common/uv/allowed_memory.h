// How much memory this process may have. libuv 1.44 tells only of the topmost control group of version 1, so
// not of the limit of a service or of today's containers.
#pragma once

#include <cstdint>
#include <string>

namespace understudy {

// The machine's, or the lowest limit of its control group and those above. `root`: where /proc and /sys are.
uint64_t allowed_memory_bytes(const std::string& root = "");

}  // namespace understudy
