#include "common/uv/service.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace understudy {

bool is_service() {
  const char* started = std::getenv("SYSTEMD_EXEC_PID");
  return started != nullptr && started == std::to_string(getpid());
}

std::vector<std::string> private_folders() {
  std::vector<std::string> folders;
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    std::string id, parent, device, source, folder;
    std::istringstream(line) >> id >> parent >> device >> source >> folder;
    if (source.contains("/systemd-private-")) folders.push_back(std::move(folder));
  }
  if (!folders.empty()) folders.emplace_back("/dev/shm");  // The unit has RemoveIPC= beside PrivateTmp=.
  return folders;
}

std::string behind_links(const std::string& path) {
  std::error_code error;
  const std::filesystem::path real = std::filesystem::weakly_canonical(path, error);
  return error ? path : real.string();
}

}  // namespace understudy
