#include "client/files/data_folder.h"

#include "client/files/local_io.h"
#include "client/files/quick_check.h"
#include "common/env/folder.h"

namespace understudy::client {

bool is_data_folder(Disk& disk, const std::string& folder) {
  // A link counts as either: parts of it may be on other disks.
  auto has_other_than = [&](FileInfo::Kind kind, const std::string& name) {
    const auto info = disk.info(folder + "/" + name);
    return info && info->kind != kind;
  };
  auto has_folder = [&](const std::string& name) { return has_other_than(FileInfo::Kind::kFile, name); };
  auto has_file = [&](const std::string& name) { return has_other_than(FileInfo::Kind::kFolder, name); };
  // By many names at once, since each alone is common: somebody's own folder must never be taken for one.
  auto name_node = [&](const std::string& in) {
    return has_file(in + "catalogue.db") && (has_folder(in + "raft/log") || has_file(in + "authority.pem"));
  };
  if (name_node("") || (has_file("cluster.json") && name_node("nm1/"))) return true;
  return has_file("store") && has_file("lock") && has_folder("segments");
}

bool is_disks_own(Env& env, const std::string& folder) {
  if (last_name(folder) != kLostAndFound) return false;
  const auto open = folders_of(env).open_folder(folder);
  if (!open) return false;
  const auto names = (*open)->list();
  return !names && names.error().code == Code::kDenied && !(*open)->may_write(".", /*once_opened=*/true);
}

}  // namespace understudy::client
