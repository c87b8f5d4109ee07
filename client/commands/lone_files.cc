#include "client/commands/lone_files.h"

#include <deque>

#include "client/commands/listing.h"
#include "client/files/data_folder.h"

namespace understudy::client {
namespace {

class LoneFinder {
 public:
  LoneFinder(Shell* shell, FolderPair top, bool back)
      : shell_(shell), disk_(shell->env.disk), top_(std::move(top)), back_(back) {}
  Task<Result<LoneFiles>> run();

 private:
  struct Visit {
    std::string path;  // Empty for the top.
    bool here = false;
    uint64_t id = 0;  // 0: not in the store.
  };
  static std::string below(const Visit& folder, const std::string& name) {
    return folder.path.empty() ? name : folder.path + "/" + name;
  }
  Task<Status> walk();
  void compare(const Visit& folder, const StoredFolder& there);
  void only_here(std::string path);
  void only_stored(std::string path, const StoredEntry& entry);
  void lone_folder(Visit folder, const Attributes& attributes);

  Shell* shell_;
  Disk& disk_;
  const FolderPair top_;
  const bool back_;
  std::deque<Visit> waiting_;
  std::deque<Visit> of_source_;  // Looked into only if something can have been renamed.
  LoneFiles found_;
};

void LoneFinder::lone_folder(Visit folder, const Attributes& attributes) {
  const bool of_source = folder.here != back_;
  if (of_source) found_.new_folders[folder.path] = attributes;
  (of_source ? of_source_ : waiting_).push_back(std::move(folder));
}

void LoneFinder::only_here(std::string path) {
  const std::string local = join_local(top_.local, path);
  const auto info = disk_.info(local);
  if (!info) return;
  const Attributes attributes = info->attributes();
  if (info->kind == FileInfo::Kind::kFolder && !is_data_folder(disk_, local)) {
    lone_folder({.path = std::move(path), .here = true}, attributes);
  } else if (info->kind == FileInfo::Kind::kFile && info->size_bytes > 0 && attributes.modified) {
    found_.here.push_back({std::move(path), info->size_bytes, *attributes.modified, attributes.mode});
  }
}

void LoneFinder::only_stored(std::string path, const StoredEntry& entry) {
  const Attributes& attributes = entry.info.attributes;
  if (entry.kind == wire::KIND_FOLDER) {
    lone_folder({.path = std::move(path), .id = entry.id}, attributes);
  } else if (entry.kind == wire::KIND_FILE && entry.info.size_bytes > 0 && attributes.modified) {
    found_.stored.push_back({std::move(path), entry.info.size_bytes, *attributes.modified, attributes.mode});
    found_.listed.push_back({entry.version, entry.pair, FileId{entry.id}, entry.info.size_bytes});
  }
}

void LoneFinder::compare(const Visit& folder, const StoredFolder& there) {
  const std::string local = join_local(top_.local, folder.path);
  std::vector<std::string> names;
  if (folder.here) {
    auto listed = disk_.list(local);
    if (!listed) return;
    names = *std::move(listed);
  }
  for (const std::string& name : names) {
    if (check_name(name) && !std::ranges::binary_search(there, name, {}, &StoredEntry::name))
      only_here(below(folder, name));
  }
  for (const StoredEntry& entry : there) {
    if (!check_name(entry.name)) continue;
    const std::string entry_here = join_local(local, entry.name);
    if (!std::ranges::binary_search(names, entry.name)) {
      // A disk that ignores letter case may have it in another spelling.
      if (!back_ || !folder.here || !disk_.info(entry_here)) only_stored(below(folder, entry.name), entry);
    } else if (entry.kind == wire::KIND_FOLDER) {
      const auto info = disk_.info(entry_here);
      if (info && info->kind == FileInfo::Kind::kFolder && !is_data_folder(disk_, entry_here))
        waiting_.push_back({below(folder, entry.name), true, entry.id});
    }
  }
}

Task<Status> LoneFinder::walk() {
  for (std::vector<StoredFolder> there; !waiting_.empty();) {
    const size_t count = std::min(waiting_.size(), folders_listed_next(there));
    there = std::vector<StoredFolder>(count);
    std::vector<ListedFolder> wanted;
    for (size_t i = 0; i < count; ++i) {
      const Visit& folder = waiting_[i];
      if (folder.id == 0) continue;
      wanted.push_back(
          {folder.id, folder.path.empty() ? top_.remote : join_remote(top_.remote, folder.path), &there[i]});
    }
    CO_RETURN_IF_ERROR(co_await list_folders(&shell_->session, std::move(wanted)));
    for (size_t i = 0; i < count; ++i) {
      const Visit folder = std::move(waiting_.front());
      waiting_.pop_front();
      compare(folder, there[i]);
      co_await yield_now(shell_->env);
    }
  }
  co_return Status{};
}

Task<Result<LoneFiles>> LoneFinder::run() {
  if (back_ && is_data_folder(disk_, top_.local)) co_return LoneFiles{};
  waiting_.push_back({.here = true, .id = top_.id});
  while (!waiting_.empty()) {
    CO_RETURN_IF_ERROR(co_await walk());
    if (!(back_ ? found_.here : found_.stored).empty()) waiting_.swap(of_source_);
  }
  co_return std::move(found_);
}

}  // namespace

Task<Result<LoneFiles>> find_lone_files(Shell* shell, FolderPair top, bool back) {
  LoneFinder finder(shell, std::move(top), back);
  co_return co_await finder.run();
}

}  // namespace understudy::client
