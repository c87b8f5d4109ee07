#include "common/uv/copied_folder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>

namespace understudy {
namespace {

// Linux takes half a minute, and ten minutes where it is set to let disks sleep. To sync every segment of a
// large store would delay each start, and syncfs() waits for what others write too.
constexpr time_t kWrittenBackWithinSeconds = 900;
constexpr int kFoldersDeepMax = 2;  // Links may lead in a circle.

Status sync_if_young(const std::filesystem::path& path) {
  struct stat info{};
  if (stat(path.c_str(), &info) != 0 || !(S_ISREG(info.st_mode) || S_ISDIR(info.st_mode))) return {};
  if (info.st_ctime < time(nullptr) - kWrittenBackWithinSeconds) return {};
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  const bool failed = fsync(file) != 0 && errno == EIO;
  close(file);
  if (!failed) return {};
  return fail(Code::kInternal, path.string() + ": cannot be synced: " + std::strerror(EIO) +
                                   "; if the folder was just copied, copy it again");
}

Status sync_young_below(const std::filesystem::path& folder, int depth) {
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const bool enters = depth < kFoldersDeepMax && at->is_directory(ignored);
    RETURN_IF_ERROR(enters ? sync_young_below(at->path(), depth + 1) : sync_if_young(at->path()));
  }
  return sync_if_young(folder);
}

}  // namespace

Status sync_copied_folder(const std::string& folder, std::string_view mark) {
  const std::filesystem::path path(folder);
  if (std::error_code error; folder.empty() || !std::filesystem::exists(path / mark, error)) return {};
  RETURN_IF_ERROR(sync_young_below(path, 0));
  return sync_if_young(path / "..");
}

}  // namespace understudy
