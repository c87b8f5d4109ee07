#include "client/commands/local_tree.h"

#include "client/commands/last_copies.h"
#include "client/files/data_folder.h"

namespace understudy::client {
namespace {

// While it lives the folder's owner may delete in it, whatever its mode says. Then the folder has its mode
// and time again. Another user's folder is left as it is.
class Unlocked {
 public:
  Unlocked(Folder* folder, bool dry_run) : folder_(folder) {
    auto info = folder->info(".");
    if (dry_run || !info) return;
    before_.modified = info->attributes().modified;
    if ((info->mode & 0700) != 0700 && folder->set_attributes({info->mode | 0700, {}}))
      before_.mode = info->mode;
  }
  Unlocked(const Unlocked&) = delete;
  ~Unlocked() {
    if (before_.modified) static_cast<void>(folder_->set_attributes(before_));
  }

 private:
  Folder* folder_;
  Attributes before_;
};

// False: something in it stays, and so does it. `gone`: the topmost of what goes.
bool remove_all(Tree* tree, Folder& folder, const std::string& name, const std::string& local, bool dry_run,
                std::vector<std::string>* gone) {
  auto failed = [&](const Error& error) {
    if (error.code == Code::kNotFound) return true;  // Somebody else was faster.
    tree->check(local, std::unexpected(error));
    return false;
  };
  const auto info = folder.info(name);
  if (!info) return failed(info.error());
  const bool is_folder = info->kind == FileInfo::Kind::kFolder;
  Env& env = tree->shell->env;
  // What no store can have was never compared with one.
  if (!check_name(name) || info->kind == FileInfo::Kind::kOther ||
      (is_folder && (is_data_folder(env.disk, local) || is_disks_own(env, local)))) {
    tree->shell->out.note("note: " + printable_whole(local) +
                          " is nothing that the store could have; it stays");
    return false;
  }
  if (info->kind == FileInfo::Kind::kFile) {
    if (const auto file = folder.open_file(name); !file && file.error().code == Code::kDenied) {
      tree->shell->out.note("note: " + printable_whole(local) +
                            " cannot be read, so it may never have been stored; it stays");
      return false;
    }
  }
  if (is_like_a_lost_version(*tree, *info)) {
    tree->shell->out.urgent_note("note: " + printable_whole(local) +
                                 " has the size and time of a version that was lost with a disk; it stays");
    tree->deletions_wait = true;
    return false;
  }
  const size_t before = gone->size();
  if (is_folder) {
    const auto inner = folder.open_folder(name);
    if (!inner) return failed(inner.error());
    // First: what cannot be read was never stored either.
    const auto names = (*inner)->list();
    if (!names) return failed(names.error());
    const Unlocked unlocked(inner->get(), dry_run);
    bool all = true;
    for (const std::string& one : *names)
      all = remove_all(tree, **inner, one, join_local(local, one), dry_run, gone) && all;
    if (!all) return false;
  }
  const Status removed = dry_run ? folder.may_write(name, /*once_opened=*/true) : folder.remove(name);
  if (!removed) return failed(removed.error());
  gone->resize(before);
  gone->push_back(local);
  return true;
}

}  // namespace

Result<std::shared_ptr<Folder>> open_above(std::shared_ptr<Folder> folder, const std::string& path,
                                           const std::map<std::string, Attributes>& new_folders) {
  for (size_t begin = 0, end = 0; (end = path.find('/', begin)) != path.npos; begin = end + 1) {
    const std::string name = path.substr(begin, end - begin);
    auto inner = folder->open_folder(name);
    const auto wanted = inner ? new_folders.end() : new_folders.find(path.substr(0, end));
    if (wanted != new_folders.end()) {
      const Unlocked unlocked(folder.get(), /*dry_run=*/false);
      RETURN_IF_ERROR(folder->make_folder(name));
      inner = folder->open_folder(name);
      // It gets its own mode later; nobody who will be kept out looks in meanwhile.
      if (inner && wanted->second.mode) static_cast<void>((*inner)->set_attributes({0700, {}}));
    }
    ASSIGN_OR_RETURN(folder, std::move(inner));
  }
  return folder;
}

Result<std::shared_ptr<Folder>> open_target(Env& env, std::string local, bool make) {
  if (local == "-") return fail(Code::kInvalid, "a tree does not go to standard output; name a folder");
  if (local.empty()) return fail(Code::kInvalid, "a local folder's name cannot be empty");
  const std::string shown = printable(local);
  while (local.size() > 1 && local.ends_with('/')) local.pop_back();
  auto info = behind_links(env, local, Follow::kOwn);
  if (!info && info.error().code != Code::kNotFound) return std::unexpected(std::move(info).error());
  if (info && info->kind != FileInfo::Kind::kFolder)
    return fail(Code::kNotFolder, shown + " is no folder here");
  if (!info && !make) return nullptr;
  if (!info) RETURN_IF_ERROR(env.disk.make_folder(local));
  return folders_of(env).open_folder(local);
}

void remove_local(Tree* tree, Folder& folder, const std::string& local,
                  const std::vector<std::string>& names) {
  if (names.empty()) return;
  const Unlocked unlocked(&folder, tree->dry_run);
  for (const std::string& name : names) {
    std::vector<std::string> gone;
    remove_all(tree, folder, name, join_local(local, name), tree->dry_run, &gone);
    for (const std::string& path : gone) {
      if (tree->dry_run) tree->would("delete", path);
    }
    tree->would_delete |= tree->dry_run && !gone.empty();
    if (!tree->dry_run) tree->removed += gone.size();
  }
}

Status can_make_way(Tree* tree, Folder& folder, const std::string& name, const std::string& local) {
  std::vector<std::string> gone;
  if (remove_all(tree, folder, name, local, /*dry_run=*/true, &gone)) return {};
  return fail(Code::kNotEmpty,
              "is not fetched, because something in the folder of that name has to stay; move it away");
}

Status may_make_target(Env& env, std::string local) {
  while (local.size() > 1 && local.ends_with('/')) local.pop_back();
  const size_t slash = local.rfind('/');
  const auto above = folders_of(env).open_folder(local.substr(0, slash + 1) + ".");
  if (!above && above.error().code == Code::kNotFound && slash != std::string::npos && slash > 0)
    return may_make_target(env, local.substr(0, slash));
  if (!above) return std::unexpected(above.error());
  if ((*above)->may_write(last_name(local), /*once_opened=*/false)) return {};
  return fail(Code::kDenied, printable(local) + ": cannot be made in that folder");
}

Status rename_local(const std::shared_ptr<Folder>& top, const std::string& from, const std::string& to,
                    const std::map<std::string, Attributes>& new_folders) {
  ASSIGN_OR_RETURN(const auto out_of, open_above(top, from, {}));
  ASSIGN_OR_RETURN(const auto into, open_above(top, to, new_folders));
  const Unlocked one(out_of.get(), /*dry_run=*/false), other(into.get(), /*dry_run=*/false);
  return out_of->rename(last_name(from), *into, last_name(to));
}

FolderPair top_to_fetch(Tree* tree, const wire::Location& stored, std::string path, std::string local,
                        Folder* target) {
  constexpr uint32_t kForAll = 01777, kOfOthers = 0077;
  FolderPair top{std::move(local), std::move(path), attributes_of(stored.name()), stored.file_id()};
  if (target == nullptr || top.remote == "/" || !top.attributes.mode) return top;
  const auto here = target->info(".");
  if (!here || !tree->disks.traits_of(*target).modes) return top;
  const uint32_t has = here->mode & kFolderModeTaken, wanted = *top.attributes.mode & kFolderModeTaken;
  if ((has & kForAll) == kForAll && has != wanted) {
    top.attributes.mode.reset();
    tree->shell->out.note(fmt::format("note: {} is a folder for all users, and keeps its mode {:o}",
                                      printable_whole(top.local), has));
  } else if ((has & kOfOthers) == 0 && (wanted & kOfOthers) != 0 &&
             !target->list().value_or(std::vector<std::string>()).empty()) {
    const std::string here_shown = printable_whole(top.local), there_shown = printable_whole(top.remote);
    tree->shell->out.urgent_note(
        tree->dry_run
            ? fmt::format("note: {} would get the mode {:o} of {}, and be private no more", here_shown,
                          wanted, there_shown)
            : fmt::format(
                  "note: {} gets the mode {:o} of {}, and is private no more; chmod {:o} takes that back",
                  here_shown, wanted, there_shown, has));
  }
  return top;
}

}  // namespace understudy::client
