#include "client/files/local_io.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/path.h"

namespace understudy::client {
namespace {

constexpr size_t kLineSizeMax = 16 << 20;
constexpr int kLinksMax = 40;

// DENIED if the way leads through another user's link. What else is wrong with it shows when it is taken.
Status check_own_links(Env& env, std::string path) {
  int followed = 0;
  for (size_t end = 0; end != path.npos && followed <= kLinksMax;) {
    end = path.find('/', end + 1);
    const std::string part = path.substr(0, end);
    const auto info = env.disk.info(part);
    if (!info || info->kind != FileInfo::Kind::kLink) continue;
    const std::string& target = info->link_target;
    if (folders_of(env).is_of_others(part)) {
      return fail(Code::kDenied, printable(part) + " is another user's link, to " + printable(target) + "; name what it leads to, or remove it");
    }
    end = target.starts_with('/') ? 0 : part.rfind('/') + 1;
    path.replace(end, part.size() - end, target);
    ++followed;
  }
  return {};
}

}  // namespace

Task<Result<Bytes>> StandardInput::read() {
  if (at_ < buffer_.size()) {
    Bytes rest = buffer_.substr(std::exchange(at_, 0));
    buffer_.clear();
    co_return rest;
  }
  if (ended_) co_return Bytes{};
  auto reading = console_.read(env_);
  auto piece = co_await reading;
  if (piece) ended_ = piece->empty();
  co_return piece;
}

Task<Result<std::optional<std::string>>> StandardInput::next_line() {
  size_t searched = at_;
  for (;;) {
    size_t end = buffer_.find('\n', searched);
    bool last = end == buffer_.npos && ended_;
    if (last) end = buffer_.size();
    if (end != buffer_.npos) {
      if (last && at_ == end) co_return std::optional<std::string>();
      std::string line = buffer_.substr(at_, end - at_);
      at_ = last ? end : end + 1;
      ++lines_taken_;
      co_return std::optional<std::string>(std::move(line));
    }
    buffer_.erase(0, std::exchange(at_, 0));
    searched = buffer_.size();
    if (searched > kLineSizeMax) co_return fail(Code::kInvalid, "a line of more than 16 MiB; use PUT");
    auto reading = console_.read(env_);
    auto piece = co_await reading;
    if (!piece) co_return std::unexpected(std::move(piece).error());
    ended_ = piece->empty();
    buffer_ += *piece;
  }
}

Task<Status> OutputSink::write(Bytes bytes) {
  written_ = true;
  if (!bytes.empty()) at_line_start_ = bytes.back() == '\n';
  auto writing = console_.write_result(env_, std::move(bytes));
  co_return co_await writing;
}

Status OutputSink::restart() {
  if (!written_) return {};
  return fail(Code::kUnavailable, "what was printed is only a part; read it again");
}

Result<FileInfo> behind_links(Env& env, std::string& path, Follow follow) {
  if (follow == Follow::kOwn) RETURN_IF_ERROR(check_own_links(env, path));
  for (int followed = 0; followed < kLinksMax; ++followed) {
    auto info = env.disk.info(path);
    if (!info || info->kind != FileInfo::Kind::kLink) return info;
    const std::string& target = info->link_target;
    // Of /dev/fd/63, say.
    if (target.starts_with("pipe:[")) return FileInfo{.kind = FileInfo::Kind::kOther};
    path = target.starts_with('/') ? target : path.substr(0, path.size() - last_name(path).size()) + target;
  }
  return fail(Code::kInvalid, printable(path) + ": too many links");
}

Result<std::unique_ptr<FileSource>> FileSource::open(Env& env, std::string path) {
  std::string shown = printable(path);
  auto info = behind_links(env, path, Follow::kAll);
  if (!info && info.error().code == Code::kNotFound) return fail(Code::kNotFound, shown + ": no such local file");
  if (!info) return std::unexpected(std::move(info).error());
  if (info->kind == FileInfo::Kind::kFolder) {
    return fail(Code::kIsFolder, shown + " is a folder here; use PUT -r");
  }
  if (info->kind != FileInfo::Kind::kFile) {
    return fail(Code::kInvalid, shown + " is no plain file here; use PUT - and redirect standard input");
  }
  auto file = env.disk.open(path, OpenMode::kRead);
  if (!file) return std::unexpected(std::move(file).error());
  return std::make_unique<FileSource>(env, std::move(path), *std::move(file), *std::move(info));
}

Future<Result<Bytes>> FileSource::read_listed(uint64_t offset, uint32_t size) {
  // One that grows as fast as it is read has an end all the same. (/proc's files have 0 bytes, and a content.)
  const uint64_t end = info_.size_bytes == 0 ? UINT64_MAX : info_.size_bytes;
  return file_->read(offset, static_cast<uint32_t>(std::min<uint64_t>(size, end - std::min(offset, end))));
}

Status FileSource::note_end(bool as_before) {
  changed_ = !as_before;
  if (changed_ && !as_it_is_) return fail(Code::kConflict, printable(path_) + ": changed while it was read");
  return {};
}

Task<Result<Bytes>> FileSource::read(uint64_t offset, uint32_t size) {
  auto reading = read_listed(offset, size);
  auto bytes = co_await reading;
  if (bytes && bytes->size() < size) CO_RETURN_IF_ERROR(note_end(is_as_before()));
  co_return bytes;
}

Task<Result<Bytes>> FileSource::read_once(std::shared_ptr<FileSource> source, uint32_t size, LocalCalls* calls_outliving) {
  auto reading = source->read_listed(0, size);
  auto bytes = co_await reading;
  if (!bytes || bytes->size() == size) co_return bytes;
  auto closing = calls_outliving->make([source] {
    const bool as_before = source->is_as_before();
    source->file_.reset();
    return as_before;
  });
  const bool as_before = co_await closing;
  CO_RETURN_IF_ERROR(source->note_end(as_before));
  co_return bytes;
}

uint64_t FileSource::hole_at(uint64_t offset) const {
  const auto* local = dynamic_cast<const LocalFile*>(file_.get());
  return local == nullptr || offset >= info_.size_bytes ? 0 : std::min(local->hole_at(offset), info_.size_bytes - offset);
}

std::optional<FileTime> FileSource::changed_at() const {
  const auto* local = dynamic_cast<const LocalFile*>(file_.get());
  return local != nullptr ? local->changed_at() : std::nullopt;
}

Task<bool> FileSource::until_writes_show(Duration longest) const {
  const auto* local = dynamic_cast<const LocalFile*>(file_.get());
  for (const Instant end = env_.clock.now() + longest; local != nullptr && env_.clock.now() < end;) {
    const std::optional<bool> shows = local->shows_next_write();
    if (!shows || !is_as_before()) break;
    if (*shows) co_return true;
    co_await sleep_for(env_, std::chrono::milliseconds(1));
  }
  co_return false;
}

bool FileSource::is_as_before() const {
  if (changed_at() != changed_at_) return false;  // Some programs put the time back behind their writes.
  auto now = env_.disk.info(path_);
  if (!now || now->kind != info_.kind || now->size_bytes != info_.size_bytes) return false;
  return now->modified == info_.modified && now->modified_ns == info_.modified_ns;
}

// A long name leaves no room for an ending, so a temporary name is its own.
std::string temporary_name(Env& env) { return fmt::format(".understudy-{:016x}.part", env.random.next()); }

bool is_temporary_name(std::string_view name) {
  constexpr std::string_view kBefore = ".understudy-", kBehind = ".part";
  return name.size() == kBefore.size() + 16 + kBehind.size() && name.starts_with(kBefore) && name.ends_with(kBehind);
}

Status by_final_name(Error error, const std::string& temporary, const std::string& name) {
  if (const size_t at = error.message.find(temporary); at != std::string::npos)
    error.message.replace(at, temporary.size(), printable(name));
  return std::unexpected(std::move(error));
}

Status clear_the_way(Folder& folder, const std::string& name, bool dry_run) {
  auto info = folder.info(name);
  if (!info || info->kind != FileInfo::Kind::kFolder) return {};
  Status removed;
  if (dry_run) {
    ASSIGN_OR_RETURN(auto inner, folder.open_folder(name));
    ASSIGN_OR_RETURN(const auto names, inner->list());
    removed = names.empty() ? folder.may_write(name, /*once_opened=*/true) : fail(Code::kNotEmpty, "");
  } else {
    removed = folder.remove(name);
  }
  if (removed || removed.error().code != Code::kNotEmpty) return removed;
  return fail(Code::kNotEmpty, "a folder of that name is in the way, with something in it; move it away");
}

std::string join_local(const std::string& folder, const std::string& name) {
  return folder.ends_with('/') ? folder + name : folder + "/" + name;
}

std::string last_name(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return std::string(path.substr(path.rfind('/') + 1));
}

}  // namespace understudy::client
