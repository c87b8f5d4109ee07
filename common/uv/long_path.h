// Paths that are longer than the system takes at once, as a deep tree has them.
#pragma once

#include <fcntl.h>

#include <climits>
#include <memory>
#include <string>

#include "common/uv/file_bytes.h"

namespace understudy {

// What `call(folder, rest)` returns, a system call of the *at() kind. -1 with errno also if the way there
// fails.
template <class Call>
auto at_path(const std::string& path, Call call) -> decltype(call(AT_FDCWD, "")) {
  std::unique_ptr<Descriptor> folder;
  const auto at = [&folder] { return folder ? folder->number : AT_FDCWD; };
  size_t begin = 0;
  while (path.size() - begin >= PATH_MAX) {
    const size_t end = path.rfind('/', begin + PATH_MAX - 1), next = path.find_first_not_of('/', end);
    if (next == std::string::npos || end <= begin) break;  // The call refuses it.
    const int inner = openat(at(), path.substr(begin, end - begin).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (inner < 0) return -1;
    folder = std::make_unique<Descriptor>(inner, "");
    begin = next;
  }
  return call(at(), path.c_str() + begin);
}

}  // namespace understudy
