// Small files of this machine, read whole. One that cannot be read is empty.
#pragma once

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

namespace understudy::client {

inline std::string text_of(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return text.str();
}

inline std::string first_line_of(const std::filesystem::path& path) {
  const std::string text = text_of(path);
  return text.substr(0, text.find('\n'));
}

}  // namespace understudy::client
