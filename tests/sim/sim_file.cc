#include "tests/sim/sim_file.h"

#include "common/env/direct_io.h"
#include "common/env/env_util.h"
#include "tests/sim/sim_vfs.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kBlock = 4096;  // Of direct writes.

std::unexpected<Error> dead() { return fail(Code::kUnavailable, "the process is dead"); }

void set(SimInode& inode, const Attributes& attributes) {
  if (attributes.mode) inode.mode = *attributes.mode;
  if (attributes.modified) inode.modified = WallTime(std::chrono::microseconds(attributes.modified->us));
}

class SimFile final : public LocalFile, public DirectIo {
 public:
  SimFile(SimWorld& world, SimProcess& process, InodeRef inode, std::string path, bool writable)
      : world_(world),
        process_(process),
        disk_(process.host().disk),
        inode_(std::move(inode)),
        path_(std::move(path)),
        writable_(writable) {}

  Future<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
    Promise<Result<Bytes>> promise(process_.env().executor);
    read_then(offset, size, [promise](Result<Bytes> bytes) { promise.set(std::move(bytes)); });
    return promise.future();
  }

  bool is_not_at(const std::string& path) const override { return disk_.find(path) != inode_; }

  Future<Status> write(uint64_t offset, std::vector<Bytes> pieces, Sync sync) override {
    Promise<Status> promise(process_.env().executor);
    if (!process_.alive()) return promise.future();
    if (!writable_) {
      promise.set(fail(Code::kInternal, path_ + ": not open for writing"));
      return promise.future();
    }
    start(Writing{offset, joined(std::move(pieces)), sync, false, promise});
    return promise.future();
  }

  // As the system does it: what stands before and behind the whole blocks is written on its own.
  Future<Status> write_direct(uint64_t offset, std::vector<Bytes> pieces, Sync sync) override {
    Promise<Status> promise(process_.env().executor);
    if (!process_.alive()) return promise.future();
    start(Writing{offset, joined(std::move(pieces)), sync, true, promise});
    return promise.future();
  }

  bool is_cached(uint64_t, uint32_t) const override { return false; }

  void will_read(uint64_t offset, uint64_t size) override { disk_.asked_ahead = {{offset, size}}; }

  Future<Status> read_direct(uint64_t offset, uint32_t size, ReadFor, Look look) override {
    Promise<Status> promise(process_.env().executor);
    read_then(offset, size, [promise, look = std::move(look)](Result<Bytes> bytes) {
      if (bytes) look(*bytes);
      promise.set(bytes ? Status() : std::unexpected(bytes.error()));
    });
    return promise.future();
  }

  Future<Status> sync() override {
    Promise<Status> promise(process_.env().executor);
    if (process_.alive()) begin_sync(process_, inode_, path_, promise);
    return promise.future();
  }

  Result<uint64_t> size() const override { return inode_->content.size(); }

  Status set_attributes(const Attributes& attributes) override {
    if (!process_.alive()) return dead();
    set(*inode_, attributes);
    return {};
  }

  Status check_written() override {
    if (!process_.alive()) return dead();
    return disk_.called(DiskCall::kSync);
  }

  Status truncate(uint64_t size) override {
    if (!process_.alive()) return dead();
    if (!writable_) return fail(Code::kInternal, path_ + ": not open for writing");
    RETURN_IF_ERROR(disk_.called(DiskCall::kWrite));
    if (disk_.crash_point()) return dead();
    RETURN_IF_ERROR(disk_.truncate(*inode_, size));
    if (disk_.crash_point()) return dead();
    return {};
  }

 private:
  void read_then(uint64_t offset, uint32_t size, std::function<void(Result<Bytes>)> then) {
    if (!process_.alive()) return;
    world_.events().add(world_.now() + disk_.read_latency(), EventKind::kDisk, process_.pid(),
                        [then = std::move(then), offset, size, path = path_, inode = inode_, &process = process_, &disk = disk_] {
      if (!process.alive()) return;
      if (disk.is_bad(*inode, offset, std::min<uint64_t>(size, inode->content.size() - std::min<uint64_t>(offset, inode->content.size())))) {
        then(fail(disk.bad_block_code, path + ": a block that cannot be read"));
      } else if (Status status = disk.called(DiskCall::kRead); !status) {
        then(fail(status.error().code, path + ": " + status.error().message));
      } else if (offset >= inode->content.size()) {
        then(Bytes());
      } else {
        then(inode->content.substr(offset, size));
      }
    });
  }

  struct Writing {
    uint64_t offset;
    Bytes bytes;
    Sync sync;
    bool in_parts;
    Promise<Status> promise;
  };

  static Bytes joined(std::vector<Bytes> pieces) {
    Bytes bytes;
    for (Bytes& piece : pieces) {
      if (bytes.empty()) {
        bytes = std::move(piece);
      } else {
        bytes += piece;
      }
    }
    return bytes;
  }

  void start(Writing writing) { write_part(process_, inode_, path_, std::move(writing)); }

  static uint64_t part_size(const Writing& writing) {
    const uint64_t to_block = (kBlock - writing.offset % kBlock) % kBlock, size = writing.bytes.size();
    if (!writing.in_parts || size < kBlock) return size;
    return to_block > 0 ? to_block : size / kBlock * kBlock;
  }

  static void write_part(SimProcess& process, InodeRef inode, std::string path, Writing writing) {
    SimDisk& disk = process.host().disk;
    SimWorld& world = disk.world();
    const Duration latency = disk.write_latency() + disk.take_turn(part_size(writing));
    world.events().add(world.now() + latency, EventKind::kDisk, process.pid(),
                       [writing = std::move(writing), path = std::move(path), inode = std::move(inode), &process, &disk] {
      if (!process.alive() || disk.crash_point()) return;
      const uint64_t size = part_size(writing);
      BytesView written = BytesView(writing.bytes).substr(0, size);
      Status status = disk.called(DiskCall::kWrite);
      // After an error, nothing is known of the bytes: here, half of them are there.
      if (!status) written = written.substr(0, written.size() / 2);
      if (Status done = disk.write(*inode, writing.offset, written); !done) status = done;
      // What the reserve gives back is written to at once: nobody else takes it meanwhile.
      while (!status && status.error().code == Code::kNoSpace && draw(process, size)) {
        if (!process.alive()) return;
        written = BytesView(writing.bytes).substr(0, size);
        status = disk.write(*inode, writing.offset, written);
      }
      disk.world().trace(EventKind::kDisk, inode->id, checksum(written, writing.offset));
      if (disk.crash_point()) return;
      if (!status) {
        writing.promise.set(fail(status.error().code, path + ": " + status.error().message));
      } else if (size < writing.bytes.size()) {
        write_part(process, inode, path, {writing.offset + size, writing.bytes.substr(size), writing.sync, true, writing.promise});
      } else if (writing.sync == Sync::kYes) {
        begin_sync(process, inode, path, writing.promise);
      } else {
        writing.promise.set({});
      }
    });
  }

  static bool draw(SimProcess& process, uint64_t bytes) {
    DiskReserve* reserve = process.env().disk.reserve();
    return reserve != nullptr && reserve->draw(bytes);
  }

  static void begin_sync(SimProcess& process, InodeRef inode, std::string path, Promise<Status> promise) {
    SimDisk& disk = process.host().disk;
    SimWorld& world = disk.world();
    world.events().add(world.now() + disk.sync_latency(), EventKind::kDisk, process.pid(),
                       [promise, mark = disk.sync_mark(), path = std::move(path), inode = std::move(inode), &process,
                        &disk] {
      if (!process.alive() || disk.crash_point()) return;
      Status status = disk.called(DiskCall::kSync);
      if (status) {
        disk.finish_sync(*inode, mark);
      } else {
        disk.fail_sync(*inode, mark);
        status = fail(status.error().code, path + ": " + status.error().message);
      }
      if (disk.crash_point()) return;
      promise.set(status);
    });
  }

  SimWorld& world_;
  SimProcess& process_;
  SimDisk& disk_;
  InodeRef inode_;
  std::string path_;
  bool writable_;
};

class SimFileLock final : public FileLock {
 public:
  SimFileLock(SimProcess& process, std::string path) : process_(process), path_(std::move(path)) {}
  ~SimFileLock() override {
    // Its process's death has freed it, and another may hold it since.
    if (process_.alive()) process_.host().disk.unlock(path_);
  }

 private:
  SimProcess& process_;
  std::string path_;
};

// By paths: nobody else changes names on a simulated disk.
class SimFolder final : public Folder {
 public:
  SimFolder(SimWorld& world, SimProcess& process, std::string path) : world_(world), process_(process), path_(std::move(path)) {}

  Result<std::vector<std::string>> list() override { return view().list(path_); }
  Result<FileInfo> info(const std::string& name) override { return view().info(in(name)); }
  Result<std::unique_ptr<Folder>> open_folder(const std::string& name) override { return view().open_folder(in(name)); }
  Status make_folder(const std::string& name) override {
    if (view().info(in(name))) return fail(Code::kExists, in(name) + ": it is there already");
    return view().make_folder(in(name));
  }
  Result<std::unique_ptr<LocalFile>> make_file(const std::string& name) override {
    ASSIGN_OR_RETURN(InodeRef inode, process_.host().disk.open(in(name), OpenMode::kCreateExclusive));
    inode->mode = 0600;
    return std::make_unique<SimFile>(world_, process_, std::move(inode), in(name), true);
  }
  Result<std::unique_ptr<LocalFile>> open_file(const std::string& name) override {
    ASSIGN_OR_RETURN(const FileInfo about, info(name));
    if (about.kind != FileInfo::Kind::kFile) return fail(Code::kInvalid, in(name) + " is no plain file");
    ASSIGN_OR_RETURN(InodeRef inode, process_.host().disk.open(in(name), OpenMode::kRead));
    return std::make_unique<SimFile>(world_, process_, std::move(inode), in(name), false);
  }
  Status make_link(const std::string& target, const std::string& name) override { return view().make_link(target, in(name)); }
  Status set_link_time(const std::string& name, const FileTime& time) override {
    return set_known(in(name), {{}, time});
  }
  Status rename(const std::string& from, Folder& into, const std::string& to) override {
    return view().rename(in(from), static_cast<const SimFolder&>(into).in(to));
  }
  Status remove(const std::string& name) override { return view().remove(in(name)); }
  Status may_write(const std::string&, bool) override { return {}; }
  Status set_attributes(const Attributes& attributes) override { return set_known(path_, attributes); }
  uint64_t device() override { return 1; }
  FileSystem file_system() override { return process_.host().disk.file_system(); }

 private:
  Status set_known(const std::string& path, const Attributes& attributes) {
    InodeRef inode = process_.host().disk.find(path);
    if (!inode) return fail(Code::kNotFound, path + ": no such file");
    set(*inode, attributes);
    return {};
  }
  SimDiskView view() { return {world_, process_}; }
  std::string in(const std::string& name) const { return path_ + "/" + name; }

  SimWorld& world_;
  SimProcess& process_;
  std::string path_;
};

}  // namespace

Result<std::unique_ptr<Folder>> SimDiskView::open_folder(const std::string& path) {
  ASSIGN_OR_RETURN(FileInfo info, this->info(path));
  if (info.kind != FileInfo::Kind::kFolder) return fail(Code::kNotFolder, path + ": not a folder");
  return std::make_unique<SimFolder>(world_, process_, path);
}

SimDisk& SimDiskView::disk() const { return process_.host().disk; }

Status SimDiskView::called(DiskCall call) {
  if (!process_.alive()) return dead();
  return disk().called(call);
}

Result<std::unique_ptr<File>> SimDiskView::open(const std::string& path, OpenMode mode) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  ASSIGN_OR_RETURN(InodeRef inode, disk().open(path, mode));
  return std::make_unique<SimFile>(world_, process_, std::move(inode), path, mode != OpenMode::kRead);
}

Result<std::vector<std::string>> SimDiskView::list(const std::string& folder) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  InodeRef inode = disk().find(folder);
  if (!inode) return fail(Code::kNotFound, folder + ": no such folder");
  if (inode->kind != FileInfo::Kind::kFolder) return fail(Code::kNotFolder, folder + ": not a folder");
  std::vector<std::string> names;
  for (auto& [name, child] : inode->entries) names.push_back(name);
  return names;
}

Result<FileInfo> SimDiskView::info(const std::string& path) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  InodeRef inode = disk().find(path);
  if (!inode) return fail(Code::kNotFound, path + ": no such file");
  FileInfo info{inode->kind, inode->content.size(), inode->mode, inode->modified, inode->link_target};
  if (disk().is_stick()) info.mode = 0777;
  if (disk().file_system() == FileSystem::kFat) info.modified -= info.modified.time_since_epoch() % std::chrono::seconds(2);
  return info;
}

Status SimDiskView::make_folder(const std::string& path) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  return disk().make_folder(path);
}

Status SimDiskView::rename(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  return disk().rename(from, to);
}

Status SimDiskView::remove(const std::string& path) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  return disk().remove(path);
}

Status SimDiskView::sync_folder(const std::string& folder) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  if (disk().crash_point()) return dead();
  RETURN_IF_ERROR(disk().sync_folder(folder));
  if (disk().crash_point()) return dead();
  return {};
}

Status SimDiskView::make_link(const std::string& target, const std::string& path) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  return disk().make_link(target, path);
}

Status SimDiskView::set_attributes(const std::string& path, uint32_t mode, WallTime modified) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  InodeRef inode = disk().find(path);
  if (!inode) return fail(Code::kNotFound, path + ": no such file");
  if (mode != 0) inode->mode = mode;
  inode->modified = modified;
  return {};
}

Result<std::unique_ptr<FileLock>> SimDiskView::lock(const std::string& path) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  RETURN_IF_ERROR(disk().open(path, OpenMode::kCreate));
  if (!disk().lock(path, &process_)) return fail(Code::kLocked, path + ": another process holds it");
  return std::make_unique<SimFileLock>(process_, path);
}

Result<DiskSpace> SimDiskView::space(const std::string& folder) {
  RETURN_IF_ERROR(called(DiskCall::kName));
  if (!disk().find(folder)) return fail(Code::kNotFound, folder + ": no such folder");
  return disk().space();
}

Status SimDiskView::allocate(const std::string& path, uint64_t size) {
  RETURN_IF_ERROR(called(DiskCall::kWrite));
  if (disk().crash_point()) return dead();
  ASSIGN_OR_RETURN(InodeRef inode, disk().open(path, OpenMode::kCreate));
  const uint64_t from = inode->content.size();
  Status filled;
  if (from < size) filled = disk().write(*inode, from, Bytes(size - from, '\0'));
  if (disk().crash_point()) return dead();
  RETURN_IF_ERROR(filled);
  RETURN_IF_ERROR(called(DiskCall::kSync));
  disk().finish_sync(*inode, disk().sync_mark());
  if (disk().crash_point()) return dead();
  return disk().sync_folder(folder_of(path));
}

std::string SimDiskView::sqlite_vfs() const { return disk().vfs().name(); }

}  // namespace understudy::sim
