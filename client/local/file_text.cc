#include "client/local/file_text.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace understudy::client {
namespace {

// Some file systems cannot sync.
bool synced(int file) { return fsync(file) == 0 || errno == EINVAL || errno == ENOSYS || errno == ENOTSUP; }

bool fill(int file, std::string_view text, mode_t mode) {
  if (mode != 0 && fchmod(file, mode) != 0) return false;
  while (!text.empty()) {
    const ssize_t written = write(file, text.data(), text.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) text.remove_prefix(static_cast<size_t>(written));
  }
  return synced(file);
}

void sync_folder(const std::filesystem::path& path) {
  const int folder = open(path.empty() ? "." : path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return;
  (void)synced(folder);
  close(folder);
}

}  // namespace

Status replace_text(const std::filesystem::path& path, std::string_view text, mode_t mode) {
  const std::string written = path.string() + ".new" + std::to_string(getpid());
  unlink(written.c_str());
  const int file = open(written.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode == 0 ? 0666 : mode);
  const bool done = file >= 0 && fill(file, text, mode) && rename(written.c_str(), path.c_str()) == 0;
  const int cause = errno;
  if (file >= 0) close(file);
  if (!done) {
    unlink(written.c_str());
    return fail(Code::kInvalid, path.string() + " cannot be written: " + std::strerror(cause));
  }
  sync_folder(path.parent_path());
  sync_folder(path.parent_path().parent_path());  // The folder may be new too.
  return {};
}

}  // namespace understudy::client
