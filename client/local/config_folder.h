// Where a user's client keeps what it remembers of clusters.
#pragma once

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

namespace understudy::client {

// Empty: the user has no home. A service is often started without HOME.
inline std::string config_path(const std::string& name) {
  if (const char* config = std::getenv("XDG_CONFIG_HOME"); config != nullptr && *config != '\0')
    return config + ("/understudy/" + name);
  const char* home = std::getenv("HOME");
  if (home == nullptr) {
    const passwd* account = getpwuid(geteuid());
    home = account == nullptr ? nullptr : account->pw_dir;
  }
  return home == nullptr ? std::string() : home + ("/.config/understudy/" + name);
}

// The folders above such a file that are missing, for the user alone, whatever the umask says.
inline void make_folders_above(const std::string& file) {
  for (size_t end = file.find('/', 1); end != std::string::npos; end = file.find('/', end + 1)) {
    const std::string folder = file.substr(0, end);
    if (mkdir(folder.c_str(), 0700) == 0) chmod(folder.c_str(), 0700);
  }
}

}  // namespace understudy::client
