// The machine's file system. Reads that the page cache answers are done on the
// loop; other reads, writes and syncs on the thread pool, with buffers of their own.
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <random>

#include "common/env/direct_io.h"
#include "common/env/direct_read.h"
#include "common/env/env_util.h"
#include "common/env/file_system_types.h"
#include "common/uv/direct_run.h"
#include "common/uv/disk_parts.h"
#include "common/uv/file_clock.h"
#include "common/uv/long_path.h"

namespace understudy {
namespace {

// A file system that makes them as it goes counts none.
bool is_out_of_inodes(const struct statfs& about) { return about.f_files > 0 && about.f_ffree == 0; }

bool copies_on_write(const struct statfs& about) {
  const auto type = static_cast<uint32_t>(about.f_type);
  return type == BTRFS_SUPER_MAGIC || type == kZfsType || type == kBcachefsType;
}

uint64_t bytes_of(uint64_t blocks, const struct statfs& about) { return blocks * static_cast<uint64_t>(about.f_frsize); }

// The code of a failed call on bytes of an open file.
Code bytes_code(int error_number) {
  switch (error_number) {
    case ENOSPC: case EDQUOT: return Code::kNoSpace;
    case EIO: return Code::kCorrupt;
    default: return Code::kInternal;
  }
}

// The code of a failed call on a name.
Code name_code(int error_number) {
  switch (error_number) {
    case ENOENT: return Code::kNotFound;
    case EEXIST: return Code::kExists;
    case EISDIR: return Code::kIsFolder;
    case ENOTDIR: return Code::kNotFolder;
    case ENOTEMPTY: return Code::kNotEmpty;
    case EACCES: case EPERM: case EROFS: return Code::kDenied;
    case ENAMETOOLONG: case EINVAL: case EILSEQ: return Code::kInvalid;
    default: return bytes_code(error_number);
  }
}

std::unexpected<Error> bytes_error(const std::string& what, int error_number) {
  return std::unexpected(system_error(bytes_code(error_number), what, error_number));
}
// Of a failed sync nobody knows what became of the bytes, whatever the number says; a full disk that a
// write meets is another matter. (A file system may find no room, or quota, only then.)
std::unexpected<Error> sync_error(const std::string& path, int error_number) {
  return std::unexpected(system_error(Code::kInternal, path + ": syncing", error_number));
}

// Of a file that was opened with O_DIRECT.
class DirectReadItem final : public PoolItem {
 public:
  DirectReadItem(std::shared_ptr<Descriptor> file, uint64_t offset, uint32_t size, Promise<Result<Bytes>> promise)
      : file_(std::move(file)), offset_(offset), size_(size), promise_(std::move(promise)) {}

  std::optional<ReadFor> read_for() const override { return ReadFor::kUser; }
  void work() override { error_ = read_bytes_direct(*file_, offset_, size_, bytes_); }

  void done() override {
    if (error_ == 0) {
      promise_.try_set(std::move(bytes_));
    } else {
      promise_.try_set(read_error(*file_, offset_, error_));
    }
  }

 private:
  std::shared_ptr<Descriptor> file_;
  uint64_t offset_;
  uint64_t size_;
  Promise<Result<Bytes>> promise_;
  Bytes bytes_;
  int error_ = 0;
};

class WriteItem final : public PoolItem {
 public:
  WriteItem(UvLoop& loop, Disk& disk, std::shared_ptr<Descriptor> file, uint64_t offset, std::vector<Bytes> pieces,
            Sync sync, bool direct, Promise<Status> promise)
      : loop_(loop), disk_(disk), file_(std::move(file)), number_(file_->number), offset_(offset), pieces_(std::move(pieces)),
        sync_(sync), direct_(direct), promise_(std::move(promise)) {}

  void work() override {
    error_ = direct_ ? write_bytes_direct(*file_, offset_, pieces_) : write_bytes(number_, offset_, pieces_);
    if (error_ != 0) return;
    if (sync_ == Sync::kYes && retried([&] { return fdatasync(number_); }) != 0) {
      error_ = errno;
      syncing_ = true;
    }
  }

  void done() override {
    if (error_ != 0 && !syncing_ && bytes_code(error_) == Code::kNoSpace && draw()) {
      loop_.submit(std::make_unique<WriteItem>(loop_, disk_, std::move(file_), offset_, std::move(pieces_), sync_, direct_,
                                               std::move(promise_)));
    } else if (error_ == 0) {
      promise_.try_set({});
    } else if (syncing_) {
      promise_.try_set(sync_error(file_->path, error_));
    } else {
      promise_.try_set(bytes_error(file_->path + ": writing at " + std::to_string(offset_), error_));
    }
  }

 private:
  bool draw() {
    if (disk_.reserve() == nullptr || loop_.shutting_down()) return false;
    uint64_t bytes = 0;
    for (const Bytes& piece : pieces_) bytes += piece.size();
    return disk_.reserve()->draw(bytes);
  }

  UvLoop& loop_;
  Disk& disk_;
  std::shared_ptr<Descriptor> file_;
  int number_;
  uint64_t offset_;
  std::vector<Bytes> pieces_;
  Sync sync_;
  bool direct_;
  Promise<Status> promise_;
  int error_ = 0;
  bool syncing_ = false;
};

class UvFile final : public LocalFile, public DirectIo {
 public:
  UvFile(UvLoop& loop, Disk& disk, std::shared_ptr<Descriptor> file) : loop_(loop), disk_(disk), file_(std::move(file)) {}

  Future<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
    if (!file_->direct) return read_through_cache(loop_, file_, offset, size);
    Promise<Result<Bytes>> promise(loop_);
    loop_.submit(std::make_unique<DirectReadItem>(file_, offset, size, promise));
    return promise.future();
  }

  bool is_cached(uint64_t offset, uint32_t size) const override { return file_->is_cached(offset, size); }

  void will_read(uint64_t offset, uint64_t size) override { ask_ahead(*file_, offset, size); }

  Future<Status> read_direct(uint64_t offset, uint32_t size, ReadFor whom, Look look) override {
    return DirectRun::read(loop_, &last_run_, file_, offset, size, whom, std::move(look));
  }

  Future<Status> write(uint64_t offset, std::vector<Bytes> pieces, Sync sync) override {
    return submit_write(offset, std::move(pieces), sync, /*direct=*/false);
  }

  Future<Status> write_direct(uint64_t offset, std::vector<Bytes> pieces, Sync sync) override {
    return submit_write(offset, std::move(pieces), sync, /*direct=*/true);
  }

  Future<Status> write_here(uint64_t offset, std::vector<Bytes> pieces) override {
    Promise<Status> promise(loop_);
    WriteItem item(loop_, disk_, file_, offset, std::move(pieces), Sync::kNo, /*direct=*/false, promise);
    item.work();
    item.done();
    return promise.future();
  }

  Future<Status> sync() override { return write(0, {}, Sync::kYes); }

  Result<uint64_t> size() const override {
    struct stat about;
    if (fstat(file_->number, &about) != 0) return bytes_error(file_->path, errno);
    return static_cast<uint64_t>(about.st_size);
  }

  Status truncate(uint64_t size) override {
    if (retried([&] { return ftruncate(file_->number, static_cast<off_t>(size)); }) != 0) {
      return bytes_error(file_->path + ": truncating", errno);
    }
    return {};
  }

  bool is_not_at(const std::string& path) const override {
    struct stat named, own;
    if (stat(path.c_str(), &named) != 0) return errno == ENOENT || errno == ENOTDIR;
    return fstat(file_->number, &own) == 0 && (own.st_dev != named.st_dev || own.st_ino != named.st_ino);
  }

  bool has_lost_its_disk() override {
    // The program behind a FUSE mount has ended, an NFS server knows the file no more, or XFS has shut down.
    struct stat about;
    if (fstat(file_->number, &about) != 0) return errno == ENOTCONN || errno == ESTALE || errno == EIO;
    const int again = retried([&] { return ::open(file_->path.c_str(), O_RDWR | O_CLOEXEC); });
    if (again < 0) return errno == EIO || errno == EROFS || errno == ENOTCONN;
    ::close(again);
    // Before Linux 6.5 a file system does not hear that its device has gone.
    const std::string device = "/sys/dev/block/" + std::to_string(major(about.st_dev)) + ":" + std::to_string(minor(about.st_dev));
    if (access(device.c_str(), F_OK) != 0) return errno == ENOENT && had_device_;
    had_device_ = true;
    return false;
  }

  Status set_attributes(const Attributes& attributes) override {
    if (attributes.modified) {
      const auto times = times_to_set(*attributes.modified);
      if (futimens(file_->number, times.data()) != 0) return name_error(file_->path, errno);
    }
    if (attributes.mode && fchmod(file_->number, *attributes.mode & kModeBits) != 0) return name_error(file_->path, errno);
    return {};
  }

  // The close of any descriptor flushes.
  Status check_written() override {
    const int second = fcntl(file_->number, F_DUPFD_CLOEXEC, 0);
    const int failed = second < 0 ? fdatasync(file_->number) : close(second);
    if (failed != 0) return bytes_error(file_->path + ": writing", errno);
    return {};
  }

  void begin_write_back() override { (void)sync_file_range(file_->number, 0, 0, SYNC_FILE_RANGE_WRITE); }

  bool has_other_names() const override {
    struct stat about;
    return fstat(file_->number, &about) != 0 || about.st_nlink != 1;
  }

  std::optional<FileTime> changed_at() const override {
    struct stat about;
    if (fstat(file_->number, &about) != 0) return std::nullopt;
    const timespec& time = about.st_ctim;
    return FileTime{int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000, static_cast<uint32_t>(time.tv_nsec % 1000)};
  }

  std::optional<bool> shows_next_write() const override { return has_clock_passed(file_->number); }

  uint64_t hole_at(uint64_t offset) const override {
    // First: what is written behind the end after the question is no part of the hole.
    const uint64_t end = size().value_or(0);
    const off_t data = lseek(file_->number, static_cast<off_t>(offset), SEEK_DATA);
    const uint64_t upto = data >= 0 ? static_cast<uint64_t>(data) : errno == ENXIO ? end : offset;
    return upto - std::min(upto, offset);
  }

 private:
  Future<Status> submit_write(uint64_t offset, std::vector<Bytes> pieces, Sync sync, bool direct) {
    Promise<Status> promise(loop_);
    loop_.submit(std::make_unique<WriteItem>(loop_, disk_, file_, offset, std::move(pieces), sync, direct, promise));
    return promise.future();
  }

  UvLoop& loop_;
  Disk& disk_;
  std::shared_ptr<Descriptor> file_;
  std::weak_ptr<DirectRun> last_run_;
  bool had_device_ = false;
};

// flock belongs to the open file description, so that two locks of one process conflict too.
class UvFileLock final : public FileLock {
 public:
  explicit UvFileLock(std::unique_ptr<Descriptor> file) : file_(std::move(file)) {}

 private:
  std::unique_ptr<Descriptor> file_;
};

// There is no asking without setting, so it is done while no other thread makes files.
mode_t file_mask() {
  const mode_t mask = umask(077);
  umask(mask);
  return mask;
}

class UvDisk final : public Disk, public DirectReads, public Folders, public FileWarmers {
 public:
  explicit UvDisk(UvLoop& loop) : loop_(loop) {}

  Result<std::unique_ptr<Folder>> open_folder(const std::string& path) override { return open_uv_folder(loop_, *this, path); }
  std::unique_ptr<FileWarmer> warmer_of(const std::string& path) override { return make_warmer(path); }
  bool is_of_others(const std::string& path) override {
    struct stat about;
    return lstat(path.c_str(), &about) == 0 && about.st_uid != 0 && about.st_uid != geteuid();
  }
  uint32_t usual_mode() override { return 0666 & ~file_mask_; }
  uint64_t open_max() override {
    allow_more_files();
    rlimit limit{};
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
  }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    int flags = mode == OpenMode::kRead ? O_RDONLY : O_RDWR;
    if (mode == OpenMode::kCreate) flags |= O_CREAT;
    if (mode == OpenMode::kCreateExclusive) flags |= O_CREAT | O_EXCL;
    return open_with(path, flags);
  }

  // Not all file systems can.
  Result<std::unique_ptr<File>> open_direct(const std::string& path) override {
    auto file = open_with(path, O_RDONLY | O_DIRECT);
    return file || file.error().code != Code::kInvalid ? std::move(file) : open_with(path, O_RDONLY);
  }

  Result<std::unique_ptr<File>> open_with(const std::string& path, int flags) {
    const auto open = [flags](int folder, const char* rest) { return openat(folder, rest, flags | O_CLOEXEC, 0644); };
    int number = with_room(path, [&] { return retried([&] { return at_path(path, open); }); });
    if (number < 0) return name_error(path, errno);
    auto file = std::make_shared<Descriptor>(number, path);
    file->direct = (flags & O_DIRECT) != 0;
    struct stat about;
    if (fstat(number, &about) != 0) return name_error(path, errno);
    if (S_ISDIR(about.st_mode)) return name_error(path, EISDIR);
    return std::make_unique<UvFile>(loop_, *this, std::move(file));
  }

  Result<std::vector<std::string>> list(const std::string& folder) override {
    const auto open = [](int above, const char* rest) { return openat(above, rest, O_RDONLY | O_DIRECTORY | O_CLOEXEC); };
    return names_in(retried([&] { return at_path(folder, open); }), folder);
  }

  Result<FileInfo> info(const std::string& path) override {
    struct stat about;
    const auto look = [&](int folder, const char* rest) { return fstatat(folder, rest, &about, AT_SYMLINK_NOFOLLOW); };
    if (at_path(path, look) != 0) return name_error(path, errno);
    FileInfo info = file_info(about);
    if (info.kind == FileInfo::Kind::kLink) {
      char target[PATH_MAX];
      ssize_t size = at_path(path, [&](int folder, const char* rest) { return readlinkat(folder, rest, target, sizeof target); });
      if (size < 0) return name_error(path, errno);
      info.link_target.assign(target, static_cast<size_t>(size));
    }
    return info;
  }

  Status make_folder(const std::string& path) override {
    for (size_t end = 0; end != std::string::npos;) {
      end = path.find('/', end + 1);
      std::string part = path.substr(0, end);
      if (with_room(path, [&] { return mkdir(part.c_str(), 0755); }) == 0) continue;
      int error_number = errno;
      struct stat about;
      bool is_folder = stat(part.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
      if (!is_folder) return name_error(part, error_number == EEXIST ? ENOTDIR : error_number);
    }
    return {};
  }

  Status rename(const std::string& from, const std::string& to) override {
    if (with_room(to, [&] { return ::rename(from.c_str(), to.c_str()); }) != 0) return name_error(from + " to " + to, errno);
    return {};
  }

  Status remove(const std::string& path) override {
    if (::remove(path.c_str()) != 0) return name_error(path, errno);
    return {};
  }

  Status sync_folder(const std::string& folder) override {
    int number = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (number < 0) return name_error(folder, errno);
    Descriptor file(number, folder);
    if (retried([&] { return fsync(number); }) != 0) return sync_error(folder, errno);
    return {};
  }

  Status make_link(const std::string& target, const std::string& path) override {
    if (symlink(target.c_str(), path.c_str()) != 0) return name_error(path, errno);
    return {};
  }

  Status set_attributes(const std::string& path, uint32_t mode, WallTime modified) override {
    if (mode != 0 && chmod(path.c_str(), mode & kModeBits) != 0) return name_error(path, errno);
    const auto times = times_to_set({modified.time_since_epoch().count()});
    if (utimensat(AT_FDCWD, path.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) != 0) return name_error(path, errno);
    return {};
  }

  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    int number = retried([&] { return ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600); });
    if (number < 0) return name_error(path, errno);
    auto file = std::make_unique<Descriptor>(number, path);
    // Whoever can open it can hold it. One of somebody else's stays as it is.
    (void)fchmod(number, 0600);
    if (retried([&] { return flock(number, LOCK_EX | LOCK_NB); }) != 0) {
      if (errno == EWOULDBLOCK) return fail(Code::kLocked, path + ": locked by another process");
      return name_error(path, errno);
    }
    return std::make_unique<UvFileLock>(std::move(file));
  }

  // On a worker too.
  Status allocate(const std::string& path, uint64_t size) override {
    int number = retried([&] { return ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644); });
    if (number < 0) return name_error(path, errno);
    Descriptor file(number, path);
    // XFS wants the whole range free, also what it has allocated already.
    struct stat about;
    if (fstat(number, &about) != 0) return bytes_error(path, errno);
    const off_t from = about.st_blocks * 512 >= about.st_size ? about.st_size : 0;
    const off_t first_hole = about.st_size == 0 ? 0 : std::max<off_t>(lseek(number, 0, SEEK_HOLE), 0);
    const off_t more = static_cast<off_t>(size) - from;
    const bool allocated = more <= 0 || retried([&] { return fallocate(number, 0, from, more); }) == 0;
    if (!allocated && errno != EOPNOTSUPP && errno != ENOSYS) return bytes_error(path + ": allocating", errno);
    // ZFS says yes, and makes a hole.
    if (fstat(number, &about) != 0) return bytes_error(path, errno);
    if (!allocated || static_cast<uint64_t>(about.st_blocks) * 512 < size) RETURN_IF_ERROR(fill_up(file, static_cast<uint64_t>(first_hole), size));
    if (retried([&] { return fsync(number); }) != 0) return sync_error(path, errno);
    return {};
  }

  Result<DiskSpace> space(const std::string& folder) override {
    struct statfs about;
    if (statfs(folder.c_str(), &about) != 0) return name_error(folder, errno);
    return DiskSpace{bytes_of(about.f_bavail, about), bytes_of(about.f_blocks, about), is_out_of_inodes(about), copies_on_write(about)};
  }

 private:
  // Not with zeros: a file system that compresses would keep none.
  static Status fill_up(const Descriptor& file, uint64_t from, uint64_t size) {
    std::vector<uint64_t> noise(128 << 10);
    std::mt19937_64 random(std::random_device{}());
    for (uint64_t at = from; at < size;) {
      std::ranges::generate(noise, std::ref(random));
      const uint64_t piece = std::min<uint64_t>(noise.size() * sizeof(uint64_t), size - at);
      ssize_t taken = retried([&] { return pwrite(file.number, noise.data(), piece, static_cast<off_t>(at)); });
      if (taken <= 0) return bytes_error(file.path + ": filling", taken == 0 ? ENOSPC : errno);
      at += static_cast<uint64_t>(taken);
    }
    return {};
  }

  // A new name may need a block where none is free. (There is no space for it either where the file system is out
  // of inodes, and no reserve helps.)
  template <class Call>
  int with_room(const std::string& path, Call call) {
    constexpr uint64_t kNameNeeds = 2 << 20;  // XFS refuses one while some hundred KiB are free.
    while (true) {
      int result = call();
      if (result >= 0 || bytes_code(errno) != Code::kNoSpace) return result;
      if (std::this_thread::get_id() != loop_thread_ || reserve() == nullptr) return result;
      const int error_number = errno;
      struct statfs about;
      const bool full = statfs(folder_of(path).c_str(), &about) == 0 && bytes_of(about.f_bavail, about) < kNameNeeds;
      if (!full || !reserve()->draw(1)) {
        errno = error_number;
        return result;
      }
    }
  }

  UvLoop& loop_;
  const mode_t file_mask_ = file_mask();
  const std::thread::id loop_thread_ = std::this_thread::get_id();  // The reserve is not for workers.
};

}  // namespace

std::unexpected<Error> name_error(const std::string& path, int error_number) {
  Error error = system_error(name_code(error_number), path, error_number);
  struct statfs about;
  if (error_number == ENOSPC && statfs(folder_of(path).c_str(), &about) == 0 && is_out_of_inodes(about)) {
    error.message += ": the file system has no inode left (df -i)";
  }
  return std::unexpected(std::move(error));
}

std::unexpected<Error> read_error(const Descriptor& file, uint64_t offset, int error_number) {
  return bytes_error(file.path + ": reading at " + std::to_string(offset), error_number);
}

FileInfo file_info(const struct stat& about) {
  FileInfo info;
  info.kind = S_ISREG(about.st_mode)   ? FileInfo::Kind::kFile
              : S_ISDIR(about.st_mode) ? FileInfo::Kind::kFolder
              : S_ISLNK(about.st_mode) ? FileInfo::Kind::kLink
                                       : FileInfo::Kind::kOther;
  info.size_bytes = static_cast<uint64_t>(about.st_size);
  const timespec& time = about.st_mtim;
  info.mode = about.st_mode & kModeBits;
  info.modified = WallTime(std::chrono::microseconds(int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000));
  info.modified_ns = static_cast<uint32_t>(time.tv_nsec % 1000);
  return info;
}

// The time of access too: exfat-fuse ignores a call that leaves it out.
std::array<timespec, 2> times_to_set(const FileTime& time) {
  const auto since = std::chrono::microseconds(time.us);
  const auto seconds = std::chrono::floor<std::chrono::seconds>(since);
  return {{{0, UTIME_NOW}, {seconds.count(), std::chrono::nanoseconds(since - seconds).count() + time.ns}}};
}

std::unique_ptr<LocalFile> make_uv_file(UvLoop& loop, Disk& disk, std::shared_ptr<Descriptor> file) {
  return std::make_unique<UvFile>(loop, disk, std::move(file));
}

std::unique_ptr<Disk> make_disk(UvLoop& loop) { return std::make_unique<UvDisk>(loop); }

}  // namespace understudy
