#include "client/files/source_tree.h"

#include <algorithm>

#include "client/files/quick_check.h"
#include "common/base/path.h"

namespace understudy::client {
namespace {

std::unexpected<Error> became_a_link(std::string_view local) {
  return fail(Code::kConflict, printable_whole(local) + ": became a link meanwhile; run the command again");
}

std::string folder_of(const std::string& local) { return local.substr(0, local.rfind('/') + 1); }

Result<std::unique_ptr<FileSource>> file_in(Env& env, Folder& folder, const std::string& local) {
  ASSIGN_OR_RETURN(FileInfo info, folder.info(last_name(local)));
  if (info.kind == FileInfo::Kind::kLink) return became_a_link(local);
  ASSIGN_OR_RETURN(auto file, folder.open_file(last_name(local)));
  return std::make_unique<FileSource>(env, local, std::move(file), std::move(info));
}

}  // namespace

bool is_nobodys_data(Folder& folder, const std::vector<std::string>& names) {
  return std::ranges::all_of(names, [&](const std::string& name) {
    // A restore that was killed may have left nothing else.
    if (name == kLostAndFound || is_temporary_name(name)) return true;
    const auto info = folder.info(name);
    return info && info->kind == FileInfo::Kind::kOther;
  });
}

bool SourceTree::looks_empty() const {
  const auto top = open_folder(top_);
  if (!top) return false;
  const auto names = (*top)->list();
  return names && is_nobodys_data(**top, *names);
}

Result<std::unique_ptr<Folder>> SourceTree::open_folder(const std::string& local) const {
  auto top = folders_of(env_).open_folder(top_);
  // The user may have named a link.
  if (!top) top = folders_of(env_).open_folder(join_local(top_, "."));
  ASSIGN_OR_RETURN(std::unique_ptr<Folder> folder, std::move(top));
  const size_t first = local.find_first_not_of('/', top_.size());
  if (first == std::string::npos) return folder;
  if (auto inner = folder->open_way(local.substr(first))) return inner;
  for (size_t begin = first, end = 0; begin < local.size(); begin = end + 1) {
    end = std::min(local.find('/', begin), local.size());
    if (end == begin) continue;
    const std::string name = local.substr(begin, end - begin);
    auto inner = folder->open_folder(name);
    if (!inner) {
      const auto info = folder->info(name);
      if (info && info->kind == FileInfo::Kind::kLink) return became_a_link(local.substr(0, end));
    }
    ASSIGN_OR_RETURN(folder, std::move(inner));
  }
  return folder;
}

Result<std::unique_ptr<FileSource>> SourceTree::open_file(const std::string& local) const {
  ASSIGN_OR_RETURN(const auto folder, open_folder(folder_of(local)));
  return file_in(env_, *folder, local);
}

Task<Result<std::shared_ptr<FileSource>>> SourceTree::open_next_file(std::string local,
                                                                     LocalCalls* calls_outliving) {
  std::string path = folder_of(local);
  const bool was_open = last_ && path == last_path_;
  if (!was_open) {
    CO_ASSIGN_OR_RETURN(last_, open_folder(path));
    last_path_ = std::move(path);
  }
  auto opening =
      calls_outliving->make([env = &env_, folder = last_, local] { return file_in(*env, *folder, local); });
  auto file = co_await opening;
  if (file || !was_open) co_return file;
  last_.reset();
  co_return open_file(local);
}

}  // namespace understudy::client
