// Open folders of the machine's file system: every call is one of the *at() family, which start from a
// descriptor.
#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <climits>

#include "common/env/file_system_types.h"
#include "common/uv/disk_parts.h"

namespace understudy {
namespace {

int open_at(int folder, const char* name, int flags, mode_t mode = 0) {
  auto open = [&] {
    return retried([&] { return openat(folder, name, flags | O_NOFOLLOW | O_CLOEXEC, mode); });
  };
  int number = open();
  if (number < 0 && errno == EMFILE && allow_more_files()) number = open();
  return number;
}

class UvFolder final : public Folder {
 public:
  UvFolder(UvLoop& loop, Disk& disk, int number, std::string path)
      : loop_(loop), disk_(disk), folder_(number, std::move(path)) {}

  Result<std::vector<std::string>> list() override {
    // For reading, which opening it by its path was not.
    return names_in(open_at(folder_.number, ".", O_RDONLY | O_DIRECTORY), folder_.path);
  }

  Result<FileInfo> info(const std::string& name) override {
    struct stat about;
    // Itself also where it may not be searched.
    const bool itself = name == ".";
    if (fstatat(folder_.number, itself ? "" : name.c_str(), &about,
                itself ? AT_EMPTY_PATH : AT_SYMLINK_NOFOLLOW) != 0)
      return error(name);
    FileInfo info = file_info(about);
    if (info.kind == FileInfo::Kind::kLink) {
      char target[PATH_MAX];
      const ssize_t size = readlinkat(folder_.number, name.c_str(), target, sizeof target);
      if (size < 0) return error(name);
      info.link_target.assign(target, static_cast<size_t>(size));
    }
    return info;
  }

  Result<std::unique_ptr<Folder>> open_folder(const std::string& name) override {
    const int number = open_at(folder_.number, name.c_str(), O_PATH | O_DIRECTORY);
    if (number < 0) return error(name);
    return std::make_unique<UvFolder>(loop_, disk_, number, path_of(name));
  }

  std::unique_ptr<Folder> open_way(const std::string& names) override {
    open_how how{.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
                 .mode = 0,
                 .resolve = RESOLVE_NO_SYMLINKS | RESOLVE_BENEATH};
    const long number = syscall(SYS_openat2, folder_.number, names.c_str(), &how, sizeof how);
    if (number < 0) return nullptr;
    return std::make_unique<UvFolder>(loop_, disk_, static_cast<int>(number), path_of(names));
  }

  Status make_folder(const std::string& name) override {
    return done(mkdirat(folder_.number, name.c_str(), 0755), name);
  }

  Result<std::unique_ptr<LocalFile>> make_file(const std::string& name) override {
    const int number = open_at(folder_.number, name.c_str(), O_RDWR | O_CREAT | O_EXCL, 0600);
    if (number < 0) return error(".");  // The name is nobody's concern.
    return make_uv_file(loop_, disk_, std::make_shared<Descriptor>(number, path_of(name)));
  }

  Result<std::unique_ptr<LocalFile>> open_file(const std::string& name) override {
    // A pipe would wait for a writer.
    const int number = open_at(folder_.number, name.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (number < 0 && errno != ELOOP) return error(name);
    auto file = number < 0 ? nullptr : std::make_shared<Descriptor>(number, path_of(name));
    struct stat about;
    if (!file || fstat(number, &about) != 0 || !S_ISREG(about.st_mode))
      return fail(Code::kInvalid, path_of(name) + " is no plain file");
    return make_uv_file(loop_, disk_, std::move(file));
  }

  Status make_link(const std::string& target, const std::string& name) override {
    if (symlinkat(target.c_str(), folder_.number, name.c_str()) == 0) return {};
    if (errno != EPERM && errno != ENOSYS && errno != EOPNOTSUPP) return error(name);
    return fail(Code::kInvalid, path_of(name) + ": this file system takes no links");
  }

  Status set_link_time(const std::string& name, const FileTime& time) override {
    const auto times = times_to_set(time);
    return done(utimensat(folder_.number, name.c_str(), times.data(), AT_SYMLINK_NOFOLLOW), name);
  }

  Status rename(const std::string& from, Folder& into, const std::string& to) override {
    const auto& other = static_cast<const UvFolder&>(into);
    return other.done(renameat(folder_.number, from.c_str(), other.folder_.number, to.c_str()), to);
  }

  Status remove(const std::string& name) override {
    int result = unlinkat(folder_.number, name.c_str(), 0);
    if (result != 0 && errno == EISDIR) result = unlinkat(folder_.number, name.c_str(), AT_REMOVEDIR);
    return done(result, name);
  }

  Status may_write(const std::string& name, bool once_opened) override {
    if (faccessat(folder_.number, ".", W_OK | X_OK, AT_EACCESS) == 0) return {};
    struct stat about;
    const bool own =
        once_opened && errno == EACCES && fstat(folder_.number, &about) == 0 && about.st_uid == geteuid();
    return own ? Status() : error(name);
  }

  // By its number: no name is found in a folder that may not be searched, not even ".". The mode last, which
  // may be what forbids it. Without a /proc, "." has to do.
  Status set_attributes(const Attributes& attributes) override {
    const std::string itself = "/proc/self/fd/" + std::to_string(folder_.number);
    auto set = [&](auto call) {
      int result = call(AT_FDCWD, itself.c_str());
      if (result != 0 && errno == ENOENT) result = call(folder_.number, ".");
      return done(result, ".");
    };
    if (attributes.modified) {
      const auto times = times_to_set(*attributes.modified);
      RETURN_IF_ERROR(set([&](int at, const char* name) { return utimensat(at, name, times.data(), 0); }));
    }
    if (!attributes.mode) return {};
    return set([&](int at, const char* name) { return fchmodat(at, name, *attributes.mode & kModeBits, 0); });
  }

  uint64_t device() override {
    struct stat about;
    return fstat(folder_.number, &about) == 0 ? about.st_dev : 0;
  }

  FileSystem file_system() override {
    struct statfs about;
    if (fstatfs(folder_.number, &about) != 0) return FileSystem::kUnix;
    switch (static_cast<uint32_t>(about.f_type)) {
      case MSDOS_SUPER_MAGIC: return FileSystem::kFat;
      case EXFAT_SUPER_MAGIC: return FileSystem::kExFat;
      case kNtfs3Type:
      case CIFS_SUPER_MAGIC:
      case SMB2_SUPER_MAGIC: return FileSystem::kForeign;
      case FUSE_SUPER_MAGIC: return major(device()) != 0 ? FileSystem::kForeign : FileSystem::kUnix;
      default: return FileSystem::kUnix;
    }
  }

  bool is_in_memory() override {
    struct statfs about;
    if (fstatfs(folder_.number, &about) != 0) return false;
    const auto type = static_cast<uint32_t>(about.f_type);
    return type == TMPFS_MAGIC || type == RAMFS_MAGIC;
  }

 private:
  std::string path_of(const std::string& name) const {
    if (name == ".") return folder_.path;
    return folder_.path.ends_with('/') ? folder_.path + name : folder_.path + "/" + name;
  }
  std::unexpected<Error> error(const std::string& name) const {
    if (errno == EINVAL) return fail(Code::kInvalid, path_of(name) + ": this file system takes no such name");
    return name_error(path_of(name), errno);
  }
  Status done(int result, const std::string& name) const { return result == 0 ? Status() : error(name); }

  UvLoop& loop_;
  Disk& disk_;
  Descriptor folder_;
};

}  // namespace

Result<std::vector<std::string>> names_in(int number, const std::string& path) {
  if (number < 0) return name_error(path, errno);
  std::unique_ptr<DIR, int (*)(DIR*)> stream(fdopendir(number), closedir);
  if (!stream) {
    const int error_number = errno;
    ::close(number);
    return name_error(path, error_number);
  }
  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = readdir(stream.get());
    if (entry == nullptr) {
      if (errno != 0) return name_error(path, errno);
      break;
    }
    std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(std::move(name));
  }
  std::ranges::sort(names);
  return names;
}

bool allow_more_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= limit.rlim_max) return false;
  limit.rlim_cur = limit.rlim_max;
  return setrlimit(RLIMIT_NOFILE, &limit) == 0;
}

Result<std::unique_ptr<Folder>> open_uv_folder(UvLoop& loop, Disk& disk, const std::string& path) {
  const int number = open_at(AT_FDCWD, path.c_str(), O_PATH | O_DIRECTORY);
  if (number < 0) return name_error(path, errno);
  return std::make_unique<UvFolder>(loop, disk, number, path);
}

}  // namespace understudy
