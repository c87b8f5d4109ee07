// Where a user's client keeps what it remembers of clusters.
#pragma once

#include <pwd.h>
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

}  // namespace understudy::client
