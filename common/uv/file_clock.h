// Private to common/uv: the clock by which the kernel gives files their times. It goes in steps of 1 to 10
// ms.
#pragma once

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <optional>
#include <tuple>

#include "common/env/file_system_types.h"

namespace understudy {

// Whether it is past the time of that open file. Nothing: its file system may go by another clock, or keep
// less of it.
inline std::optional<bool> has_clock_passed(int descriptor) {
  constexpr uint32_t kLocal[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC,       BTRFS_SUPER_MAGIC, F2FS_SUPER_MAGIC,
                                 TMPFS_MAGIC,      OVERLAYFS_SUPER_MAGIC, kBcachefsType,     kZfsType};
  struct statfs system{};
  struct stat file{};
  timespec now{};
  if (fstatfs(descriptor, &system) != 0 || fstat(descriptor, &file) != 0) return std::nullopt;
  if (std::ranges::count(kLocal, static_cast<uint32_t>(system.f_type)) == 0) return std::nullopt;
  // ext4 with small inodes keeps whole seconds.
  if (file.st_mtim.tv_nsec == 0 || clock_gettime(CLOCK_REALTIME_COARSE, &now) != 0) return std::nullopt;
  return std::tie(now.tv_sec, now.tv_nsec) > std::tie(file.st_mtim.tv_sec, file.st_mtim.tv_nsec);
}

}  // namespace understudy
