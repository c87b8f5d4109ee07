// A local path as people type it where no shell reads it: in a file of settings, behind `=`, in a script.
#pragma once

#include <sys/stat.h>

#include <cstdlib>
#include <string>

namespace understudy {

// `~` at its beginning is the home folder. But where the working folder has something of that name, it is
// that: older programs made such folders, and what is in them stays in use.
inline std::string typed_path(std::string path) {
  if (path != "~" && !path.starts_with("~/")) return path;
  const char* home = std::getenv("HOME");
  struct stat found{};
  if (home == nullptr || *home == '\0' || lstat("~", &found) == 0) return path;
  return path.replace(0, 1, home);
}

}  // namespace understudy
