#include "client/files/file_sink.h"

#include <deque>
#include <mutex>
#include <utility>

#include "client/files/local_io.h"
#include "common/base/path.h"
#include "common/base/zeros.h"

namespace understudy::client {
namespace {

// What an interruption must not leave behind.
std::deque<FileSink*>& unfinished() {
  static std::deque<FileSink*> sinks;
  return sinks;
}

// Of zeros, this much at a time needs no place on the disk.
constexpr size_t kHoleBlock = 4096;
constexpr uint64_t kWrittenHereMax = 64 << 10;

}  // namespace

// What a worker may have. Only drop() can come while it does.
struct FileSink::Part {
  Status failed(Error error) const { return by_final_name(std::move(error), temporary, name); }

  Status make() {
    const std::lock_guard held(lock);
    if (dropped) return interrupted();
    ASSIGN_OR_RETURN(file, folder->make_file(temporary));
    return {};
  }

  Status finish(std::optional<uint64_t> hole_upto, Attributes attributes, const MayReplace& may_replace) {
    const std::lock_guard held(lock);
    if (dropped) return interrupted();
    if (Status whole = hole_upto ? file->truncate(*hole_upto) : Status{}; !whole)
      return failed(whole.error());
    if (Status written = file->check_written(); !written) return failed(written.error());
    auto before = folder->info(name);
    if (before && before->kind == FileInfo::Kind::kFile) {
      // Else XFS has the new name long before the bytes, and a power cut leaves neither the old file nor the
      // new.
      file->begin_write_back();
      before = folder->info(name);
    }
    const bool replaces = before && before->kind == FileInfo::Kind::kFile;
    if (replaces && may_replace) RETURN_IF_ERROR(may_replace(*before));
    if (attributes.mode) {
      *attributes.mode &= kModeTaken;
    } else {
      attributes.mode = replaces ? before->mode & kModeTaken : usual_mode;
    }
    // A file system that keeps no modes keeps the content all the same.
    const Status set = file->set_attributes(attributes);
    if (before && !replaces) RETURN_IF_ERROR(clear_the_way(*folder, name));
    RETURN_IF_ERROR(folder->rename(temporary, *folder, name));
    file.reset();
    if (set) return {};
    return failed({set.error().code, set.error().message + "; it is there, but without its mode and time"});
  }

  void drop() {
    const std::lock_guard held(lock);
    if (!std::exchange(dropped, true) && file) static_cast<void>(folder->remove(temporary));
  }

  static Status interrupted() { return fail(Code::kUnavailable, "interrupted"); }

  const std::shared_ptr<Folder> folder;
  const std::string name, temporary;
  const uint32_t usual_mode;
  std::unique_ptr<LocalFile> file{};
  bool dropped = false;
  std::mutex lock{};
};

void remove_unfinished_files() {
  for (FileSink* sink : unfinished()) sink->drop();
}

Task<Result<std::unique_ptr<FileSink>>> FileSink::create(Env& env, LocalCalls* calls_outliving,
                                                         std::string path) {
  if (path.empty()) co_return fail(Code::kInvalid, "a local file's name cannot be empty");
  std::string shown = printable(path);
  auto info = behind_links(env, path, Follow::kOwn);
  if (!info && info.error().code != Code::kNotFound) co_return std::unexpected(std::move(info).error());
  if (info && info->kind == FileInfo::Kind::kFolder) {
    co_return fail(Code::kIsFolder, shown + " is a folder here; name a file in it");
  }
  if (info && info->kind != FileInfo::Kind::kFile) {
    co_return fail(Code::kInvalid,
                   shown + " is no plain file here; use GET f - and redirect standard output");
  }
  if (path.ends_with('/')) co_return fail(Code::kNotFound, shown + ": no such local folder; make it first");
  std::string name = last_name(path);
  auto folder = folders_of(env).open_folder(path.substr(0, path.size() - name.size()) + ".");
  if (!folder && folder.error().code == Code::kNotFound) {
    co_return fail(Code::kNotFound, shown + ": no such local folder; make it first");
  }
  if (!folder) co_return std::unexpected(std::move(folder).error());
  co_return co_await create(env, calls_outliving, *std::move(folder), std::move(name));
}

Task<Result<std::unique_ptr<FileSink>>> FileSink::create(Env& env, LocalCalls* calls_outliving,
                                                         std::shared_ptr<Folder> folder, std::string name) {
  auto part = std::make_shared<Part>(std::move(folder), std::move(name), temporary_name(env),
                                     folders_of(env).usual_mode());
  std::unique_ptr<FileSink> sink(new FileSink(calls_outliving, part));
  auto making = calls_outliving->make([part] { return part->make(); });
  CO_RETURN_IF_ERROR(co_await making);
  co_return sink;
}

FileSink::FileSink(LocalCalls* calls, std::shared_ptr<Part> part) : calls_(calls), part_(std::move(part)) {
  unfinished().push_back(this);
}

FileSink::~FileSink() {
  std::erase(unfinished(), this);
  drop();
}

void FileSink::drop() { part_->drop(); }

bool FileSink::is_in_place() const { return !part_->file; }

Task<Status> FileSink::write(Bytes bytes) {
  const uint64_t begin = std::exchange(size_, size_ + bytes.size());
  const bool here = size_ <= kWrittenHereMax && !calls_->are_slow();
  // Runs of blocks that are all zeros, or none of them.
  size_t from = 0;
  bool zeros = false;
  for (size_t at = 0; at <= bytes.size();) {
    const size_t end = std::min(bytes.size(), at + kHoleBlock - (begin + at) % kHoleBlock);
    const bool is_end = at == bytes.size();
    const bool next = !is_end && end - at == kHoleBlock && is_zeros(BytesView(bytes).substr(at, kHoleBlock));
    if ((is_end || next != zeros) && at > from) {
      if (!zeros) {
        std::vector<Bytes> pieces;
        pieces.push_back(from == 0 && is_end ? std::exchange(bytes, {}) : bytes.substr(from, at - from));
        auto writing = here ? part_->file->write_here(begin + from, std::move(pieces))
                            : part_->file->write(begin + from, std::move(pieces), Sync::kNo);
        if (Status written = co_await writing; !written) co_return part_->failed(written.error());
      }
      from = at;
    }
    if (is_end) break;
    zeros = next;
    at = end;
  }
  ends_in_hole_ = zeros;
  co_return Status{};
}

Task<Status> FileSink::write_zeros(uint64_t size) {
  size_ += size;
  ends_in_hole_ = true;
  co_return Status{};
}

Status FileSink::restart() {
  size_ = 0;
  return part_->file->truncate(0);
}

Task<Status> FileSink::finish(Attributes attributes, MayReplace may_replace) {
  const auto hole_upto = ends_in_hole_ ? std::optional(size_) : std::nullopt;
  auto finishing = calls_->make([part = part_, hole_upto, attributes, may_replace = std::move(may_replace)] {
    return part->finish(hole_upto, attributes, may_replace);
  });
  co_return co_await finishing;
}

}  // namespace understudy::client
