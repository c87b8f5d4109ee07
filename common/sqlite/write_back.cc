#include "common/sqlite/write_back.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace understudy {

Status write_back_in_steps(const std::string& path) {
  constexpr off_t kStepBytes = 2 << 20;
  constexpr unsigned kAndWait =
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  const off_t size = lseek(file, 0, SEEK_END);
  int error = 0;
  for (off_t at = 0; at + kStepBytes < size && error == 0; at += kStepBytes) {
    if (sync_file_range(file, at, kStepBytes, kAndWait) != 0) error = errno;
  }
  close(file);
  // Where the call is not to be had, the sync does it all.
  if (error == 0 || error == ENOSYS || error == EPERM || error == EINVAL || error == EOPNOTSUPP ||
      error == EINTR)
    return {};
  return fail(Code::kInternal, path + ": writing: " + std::generic_category().message(error));
}

}  // namespace understudy
