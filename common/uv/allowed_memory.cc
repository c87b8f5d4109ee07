#include "common/uv/allowed_memory.h"

#include <uv.h>

#include <algorithm>
#include <fstream>

namespace understudy {
namespace {

// A container may see its own group as the topmost, and the way there not at all.
uint64_t lowest_limit(const std::string& mounted, std::string group, const char* file) {
  uint64_t lowest = UINT64_MAX;
  for (;; group.resize(group.rfind('/'))) {
    if (uint64_t limit = 0; std::ifstream(mounted + group + file) >> limit) lowest = std::min(lowest, limit);
    if (!group.contains('/')) return lowest;
  }
}

}  // namespace

uint64_t allowed_memory_bytes(const std::string& root) {
  uint64_t allowed = uv_get_total_memory();
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const std::string group = line.substr(std::min(line.find('/'), line.size()));
    if (line.starts_with("0::")) {
      allowed = std::min(allowed, lowest_limit(root + "/sys/fs/cgroup", group, "/memory.max"));
    } else if (line.contains(":memory:")) {
      allowed =
          std::min(allowed, lowest_limit(root + "/sys/fs/cgroup/memory", group, "/memory.limit_in_bytes"));
    }
  }
  return allowed;
}

}  // namespace understudy
