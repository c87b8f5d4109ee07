// For open_rotated_file().
#pragma once

#include <fstream>
#include <string>

namespace understudy {

inline bool ends_within_line(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  char last = 0;
  return file.seekg(-1, std::ios::end).get(last) && last != '\n';
}

}  // namespace understudy
