#include "nm/rebuild/backup.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cerrno>
#include <charconv>
#include <cstring>

#include "common/base/path.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr char kMadeFor[] = "/made-for";
constexpr uint64_t kLeavesFree = 16 << 20;  // The name node itself needs some.
constexpr uint32_t kSmallFileMax = 1 << 20;
constexpr uint32_t kFolderMode = 0700, kFileMode = 0600;
// Whichever there are. The join token is made anew.
constexpr const char* kSmallFiles[] = {"authority.pem", "ca.pem", "admin-credentials", "clocks"};
constexpr const char* kAllFiles[] = {"catalogue.db",
                                     "catalogue.db-wal",
                                     "catalogue.db-shm",
                                     "catalogue.db-journal",
                                     "authority.pem",
                                     "authority.pem.new",
                                     "ca.pem",
                                     "ca.pem.new",
                                     "admin-credentials",
                                     "admin-credentials.new",
                                     "made-for",
                                     "made-for.new",
                                     "clocks",
                                     "clocks.new"};

void remove_part(Env& env, const std::string& part) {
  for (const char* name : kAllFiles) (void)env.disk.remove(part + "/" + name);
  (void)env.disk.remove(part);
}

uint64_t size_of(Env& env, const std::string& path) {
  auto info = env.disk.info(path);
  return info ? info->size_bytes : 0;
}

Result<std::string> place_for(Env& env, const std::string& data_folder, std::string to) {
  if (to.empty()) {
    const auto now = std::chrono::floor<std::chrono::seconds>(env.clock.wall());
    const std::string by_time = fmt::format("{}/backups/{:%Y-%m-%dT%H-%M-%SZ}", data_folder,
                                            fmt::gmtime(std::chrono::system_clock::to_time_t(now)));
    to = by_time;
    for (int n = 2; env.disk.info(to); ++n) to = fmt::format("{}-{}", by_time, n);
    return to;
  }
  while (to.size() > 1 && to.ends_with('/')) to.pop_back();
  const std::string shown = printable(to);
  if (!to.starts_with('/') || to == "/") {
    return fail(Code::kInvalid,
                shown + ": give a whole path, from / on: the copy is written on the name node's machine");
  }
  auto parent = env.disk.info(folder_of(to));
  if (!parent)
    return fail(Code::kNotFound,
                printable(folder_of(to)) + ": no such folder on the name node's machine; make it first");
  return to;
}

// What stands in made-for before the index.
std::string words_for(RequestId request) {
  return fmt::format("request {} {}, index ", request.client, request.sequence);
}

// What is there under that name.
Task<Result<Backup>> made_before(Env& env, std::string to, RequestId request) {
  const auto text = co_await read_small_file(env, to + kMadeFor, kSmallFileMax);
  const std::string words = words_for(request);
  if (!request || !text || !text->starts_with(words))
    co_return fail(Code::kExists,
                   printable(to) + ": is there already on the name node's machine; give a new name");
  Backup backup{to, size_of(env, to + "/catalogue.db")};
  std::from_chars(text->data() + words.size(), text->data() + text->size(), backup.index);
  CO_RETURN_IF_ERROR(co_await sync_folder_aside(env, folder_of(to)));
  co_return backup;
}

Task<Status> copy_file(Env& env, std::string from, std::string to) {
  auto info = env.disk.info(from);
  if (!info) co_return Status{};
  CO_ASSIGN_OR_RETURN(Bytes content, co_await read_small_file(env, from, kSmallFileMax));
  co_return co_await replace_small_file(env, to, std::move(content), info->mode);
}

Task<Status> fill(Env& env, Catalogue* catalogue, std::string data_folder, std::string part,
                  std::string made_for) {
  CO_RETURN_IF_ERROR(env.disk.make_folder(part));
  CO_RETURN_IF_ERROR(env.disk.set_attributes(part, kFolderMode, env.clock.wall()));
  const std::string database = part + "/catalogue.db";
  CO_RETURN_IF_ERROR(co_await catalogue->copy_to(database));
  CO_ASSIGN_OR_RETURN(auto file, env.disk.open(database, OpenMode::kReadWrite));
  auto syncing = file->sync();
  CO_RETURN_IF_ERROR(co_await syncing);
  for (const char* name : kSmallFiles)
    CO_RETURN_IF_ERROR(co_await copy_file(env, data_folder + "/" + name, part + "/" + name));
  CO_RETURN_IF_ERROR(co_await replace_small_file(env, part + kMadeFor, std::move(made_for), kFileMode));
  co_return co_await sync_folder_aside(env, part);
}

}  // namespace

Task<Result<Backup>> write_backup(Env& env, Catalogue* catalogue, BackupOrder order) {
  const std::string& data_folder = order.data_folder;
  const std::string plain = order.behind_links ? order.behind_links(order.to) : order.to;
  for (const std::string& folder : order.private_folders) {
    if (!plain.starts_with(folder + "/")) continue;
    co_return fail(
        Code::kInvalid,
        printable(order.to) + ": the name node's service has a " + folder +
            " of its own, which is emptied when it stops; leave the path out, and copy the result");
  }
  if (order.to.empty()) CO_RETURN_IF_ERROR(co_await make_folder_durably_aside(env, data_folder + "/backups"));
  CO_ASSIGN_OR_RETURN(const std::string to, place_for(env, data_folder, order.to));
  if (env.disk.info(to)) co_return co_await made_before(env, to, order.request);
  const std::string part = fmt::format("{}.{}.part", to, order.name_node);
  remove_part(env, part);
  const uint64_t needs =
      size_of(env, data_folder + "/catalogue.db") + size_of(env, data_folder + "/catalogue.db-wal");
  if (auto space = env.disk.space(folder_of(to)); space && space->free_bytes < needs + kLeavesFree) {
    co_return fail(
        Code::kNoSpace,
        fmt::format(
            "{}: a copy needs up to {} MiB, and {} MiB are free there; make room, or give another place",
            printable(to), (needs + kLeavesFree) >> 20, space->free_bytes >> 20));
  }
  const uint64_t index = catalogue->applied_index();
  auto filled = co_await fill(env, catalogue, data_folder, part,
                              fmt::format("{}{}\n", words_for(order.request), index));
  if (filled) filled = env.disk.rename(part, to);
  if (!filled) {
    remove_part(env, part);
    // The name node that led before may have finished meanwhile.
    if (auto made = co_await made_before(env, to, order.request)) co_return made;
    const bool confined =
        !order.private_folders.empty() && filled.error().message.contains(std::strerror(EROFS));
    co_return fail(filled.error().code,
                   printable(to) + ": no copy was made: " + filled.error().message +
                       (confined ? "; a service writes only where its unit's ReadWritePaths= allows" : ""));
  }
  CO_RETURN_IF_ERROR(co_await sync_folder_aside(env, folder_of(to)));
  co_return Backup{to, size_of(env, to + "/catalogue.db"), index};
}

}  // namespace understudy
