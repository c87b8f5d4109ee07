#include "common/sqlite/system_vfs.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <cstdint>

#include "common/env/env_util.h"
#include "common/env/file_system_types.h"

namespace understudy {

std::string system_vfs_for(const std::string& path) {
  struct statfs about;
  if (statfs(path.c_str(), &about) != 0 && statfs(folder_of(path).c_str(), &about) != 0) return "";
  const auto type = static_cast<uint32_t>(about.f_type);
  return type == BTRFS_SUPER_MAGIC || type == kBcachefsType || type == FUSE_SUPER_MAGIC ? "unix-excl" : "";
}

}  // namespace understudy
