// An open folder of the local disk. Everything in it goes by a single name and happens in this very folder,
// wherever its path leads by now; no link is followed. For folders that others may write to. A Disk that
// users' files are on is a Folders too.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"

namespace understudy {

// A file that can be given its attributes whatever its name leads to by now.
class LocalFile : public File {
 public:
  virtual Status set_attributes(const Attributes& attributes) = 0;
  // For a few bytes, which cost less than the way to another thread. It may hold the process up, as opening
  // does.
  virtual Future<Status> write_here(uint64_t offset, std::vector<Bytes> pieces) {
    return write(offset, std::move(pieces), Sync::kNo);
  }
  // What closing it would tell: a network file system says only then that the writes failed. It is no sync.
  virtual Status check_written() = 0;
  // Its bytes set out for the disk now, not in half a minute. It is no sync, but may take as long.
  virtual void begin_write_back() {}
  // Hard links; true if that cannot be told.
  virtual bool has_other_names() const { return false; }
  // When anything of it changed last, which no program can set back. Not every disk knows.
  virtual std::optional<FileTime> changed_at() const { return std::nullopt; }
  // Whether a write from now on would give it another time than it has. Nothing: the disk's clock is not
  // known.
  virtual std::optional<bool> shows_next_write() const { return std::nullopt; }
  // So many bytes from there on lie in a hole, as far as its file system tells.
  virtual uint64_t hole_at(uint64_t /*offset*/) const { return 0; }
};

// kForeign: NTFS, a share of Windows, or a disk behind FUSE. What it keeps depends on how it is mounted.
enum class FileSystem : uint8_t { kUnix, kFat, kExFat, kForeign };

class Folder {
 public:
  virtual ~Folder() = default;
  virtual Result<std::vector<std::string>> list() = 0;  // Sorted.
  virtual Result<FileInfo> info(
      const std::string& name) = 0;  // NOT_FOUND if there is nothing; "." is the folder itself.
  // NOT_FOLDER if it is anything else, a link too.
  virtual Result<std::unique_ptr<Folder>> open_folder(const std::string& name) = 0;
  // The same for several names with slashes between, in one step. Null if that fails for whatever reason, or
  // the system cannot do it: then go name by name.
  virtual std::unique_ptr<Folder> open_way(const std::string& /*names*/) { return nullptr; }
  virtual Status make_folder(const std::string& name) = 0;  // EXISTS.
  // A new one, which nobody else can open before it gets another mode. EXISTS.
  virtual Result<std::unique_ptr<LocalFile>> make_file(const std::string& name) = 0;
  // For reading. INVALID if it is anything else than a plain file.
  virtual Result<std::unique_ptr<LocalFile>> open_file(const std::string& name) = 0;
  virtual Status make_link(const std::string& target, const std::string& name) = 0;  // EXISTS.
  virtual Status set_link_time(const std::string& name, const FileTime& time) = 0;
  // Replaces what is no folder. `into` is of the same Folders, and may be this one.
  virtual Status rename(const std::string& from, Folder& into, const std::string& to) = 0;
  virtual Status remove(const std::string& name) = 0;  // A file, a link or an empty folder.
  // Whether that name may be made or removed. `once_opened`: also if the user has to change the folder's mode
  // first.
  virtual Status may_write(const std::string& name, bool once_opened) = 0;
  virtual Status set_attributes(const Attributes& attributes) = 0;  // Of the folder itself.
  virtual uint64_t device() = 0;                                    // Tells file systems apart.
  virtual FileSystem file_system() = 0;
  virtual bool is_in_memory() { return false; }
};

class Folders {
 public:
  virtual ~Folders() = default;
  // The path may lead through links, but its last name is none: NOT_FOLDER.
  virtual Result<std::unique_ptr<Folder>> open_folder(const std::string& path) = 0;
  // Whether it belongs neither to root nor to the user who runs this.
  virtual bool is_of_others(const std::string& path) = 0;
  // What a new file gets that nobody says a mode for.
  virtual uint32_t usual_mode() = 0;
  // How many files, folders and connections the process can have open.
  virtual uint64_t open_max() { return UINT64_MAX; }
};

inline Folders& folders_of(Env& env) {
  auto* folders = dynamic_cast<Folders*>(&env.disk);
  CHECK(folders != nullptr);
  return *folders;
}

}  // namespace understudy
