// Small files of this machine, read and written whole. One that cannot be read is empty.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "common/base/result.h"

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

// As replace_small_file(), without a loop: after a power cut it has the old text or the new one. Mode 0: the
// system's.
Status replace_text(const std::filesystem::path& path, std::string_view text, mode_t mode = 0);

}  // namespace understudy::client
