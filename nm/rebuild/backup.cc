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

constexpr char kMadeFor[] = "made-for";
constexpr uint32_t kMadeForMax = 256;
constexpr uint64_t kLeavesFree = 16 << 20;  // The name node itself needs some.
constexpr uint32_t kSmallFileMax = 1 << 20;
constexpr uint32_t kFolderMode = 0700, kFileMode = 0600;
// Whichever there are. The join token is made anew.
constexpr std::pair<const char*, uint32_t> kSmallFiles[] = {
    {"ca.pem", 0644}, {"admin-credentials", kFileMode}, {"clocks", kFileMode}};
// What this program or an older one leaves in a copy that was cut short.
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

// ---- On a worker

void remove_part(Disk* disk, const std::string& part) {
  const auto info = disk->info(part);
  if (!info || info->kind != FileInfo::Kind::kFolder) return;
  for (const char* name : kAllFiles) (void)disk->remove(part + "/" + name);
  (void)disk->remove(part);
}

uint64_t size_of(Disk* disk, const std::string& path) {
  auto info = disk->info(path);
  return info ? info->size_bytes : 0;
}

Status check_lasting(const BackupOrder& order) {
  const std::string plain = order.behind_links ? order.behind_links(order.to) : order.to;
  for (const std::string& folder : order.private_folders) {
    if (!plain.starts_with(folder + "/")) continue;
    return fail(Code::kInvalid,
                printable(order.to) + ": the name node's service has a " + folder +
                    " of its own, which is emptied when it stops; leave the path out, and copy the result");
  }
  return {};
}

Result<std::string> place_for(Disk* disk, const BackupOrder& order, WallTime now) {
  RETURN_IF_ERROR(check_lasting(order));
  std::string to = order.to;
  if (to.empty()) {
    const std::string by_time = fmt::format(
        "{}/backups/{:%Y-%m-%dT%H-%M-%SZ}", order.data_folder,
        fmt::gmtime(std::chrono::system_clock::to_time_t(std::chrono::floor<std::chrono::seconds>(now))));
    to = by_time;
    for (int n = 2; disk->info(to); ++n) to = fmt::format("{}-{}", by_time, n);
    return to;
  }
  while (to.size() > 1 && to.ends_with('/')) to.pop_back();
  const std::string shown = printable(to);
  if (!to.starts_with('/') || to == "/") {
    return fail(Code::kInvalid,
                shown + ": give a whole path, from / on: the copy is written on the name node's machine");
  }
  auto parent = disk->info(folder_of(to));
  if (!parent)
    return fail(Code::kNotFound,
                printable(folder_of(to)) + ": no such folder on the name node's machine; make it first");
  return to;
}

Status check_room(Disk* disk, const std::string& data_folder, const std::string& to) {
  const uint64_t needs = size_of(disk, data_folder + "/catalogue.db") +
                         size_of(disk, data_folder + "/catalogue.db-wal") + kLeavesFree;
  const auto space = disk->space(folder_of(to));
  if (!space || space->free_bytes >= needs) return {};
  return fail(
      Code::kNoSpace,
      fmt::format(
          "{}: a copy needs up to {} MiB, and {} MiB are free there; make room, or give another place",
          printable(to), needs >> 20, space->free_bytes >> 20));
}

Status make_part(Disk* disk, const std::string& part, WallTime now) {
  // Where that cannot be done, a whole copy would stand behind an error.
  RETURN_IF_ERROR(disk->sync_folder(folder_of(part)));
  if (const auto info = disk->info(part); info && info->kind != FileInfo::Kind::kFolder)
    return fail(Code::kExists, printable(part) + " is in the way");
  RETURN_IF_ERROR(disk->make_folder(part));
  return disk->set_attributes(part, kFolderMode, now);
}

// ---- On the loop

// What stands in made-for before the index.
std::string words_for(RequestId request) {
  return fmt::format("request {} {}, index ", request.client, request.sequence);
}

class BackupWriter {
 public:
  BackupWriter(Env& env, Catalogue* catalogue, BackupOrder order)
      : env_(env), catalogue_(catalogue), order_(std::move(order)) {}

  Task<Result<Backup>> write() {
    if (order_.to.empty())
      CO_RETURN_IF_ERROR(co_await make_folder_durably_aside(env_, order_.data_folder + "/backups"));
    CO_ASSIGN_OR_RETURN(to_, co_await there([order = order_, now = env_.clock.wall()](Disk* disk) {
                          return place_for(disk, order, now);
                        }));
    if (co_await there([to = to_](Disk* disk) { return disk->info(to); })) co_return co_await made_before();
    part_ = fmt::format("{}.{}.part", to_, order_.name_node);
    co_await clear_part();
    CO_RETURN_IF_ERROR(co_await there(
        [from = order_.data_folder, to = to_](Disk* disk) { return check_room(disk, from, to); }));
    const uint64_t index = catalogue_->applied_index();
    const Status filled = co_await fill(index);
    if (filled) co_return co_await made(index);
    co_await clear_part();
    // The name node that led before may have finished meanwhile.
    if (auto before = co_await made_before()) co_return before;
    const bool confined =
        !order_.private_folders.empty() && filled.error().message.contains(std::strerror(EROFS));
    co_return fail(filled.error().code,
                   printable(to_) + ": no copy was made: " + filled.error().message +
                       (confined ? "; a service writes only where its unit's ReadWritePaths= allows" : ""));
  }

 private:
  using OpenFile = std::unique_ptr<File>;

  template <class Call>
  Task<std::invoke_result_t<Call, Disk*>> there(Call call) {
    return aside(env_,
                 [disk = &env_.disk, held = order_.held, call = std::move(call)] { return call(disk); });
  }
  Task<Result<OpenFile>> open(std::string path, OpenMode mode) {
    return there([path = std::move(path), mode](Disk* disk) { return disk->open(path, mode); });
  }
  // A network's file system waits for its server then too.
  Task<Unit> close(OpenFile file) {
    return there([last = std::make_shared<OpenFile>(std::move(file))](Disk*) {
      last->reset();
      return Unit{};
    });
  }
  Task<Unit> clear_part() {
    return there([part = part_](Disk* disk) {
      remove_part(disk, part);
      return Unit{};
    });
  }

  Task<Status> put_file(std::string name, Bytes content, uint32_t mode = kFileMode) {
    const std::string path = part_ + "/" + name;
    CO_ASSIGN_OR_RETURN(OpenFile file, co_await open(path, OpenMode::kCreateExclusive));
    Status status = co_await there(
        [path, mode, now = env_.clock.wall()](Disk* disk) { return disk->set_attributes(path, mode, now); });
    std::vector<Bytes> pieces;
    pieces.push_back(std::move(content));
    if (status) status = co_await file->write(0, std::move(pieces), Sync::kYes);
    co_await close(std::move(file));
    co_return status;
  }

  Task<Status> put_catalogue() {
    const std::string path = part_ + "/catalogue.db";
    CO_RETURN_IF_ERROR(co_await catalogue_->copy_to(path, order_.held));
    CO_ASSIGN_OR_RETURN(OpenFile file, co_await open(path, OpenMode::kReadWrite));
    const Status synced = co_await file->sync();
    co_await close(std::move(file));
    co_return synced;
  }

  Task<Status> fill(uint64_t index) {
    CO_RETURN_IF_ERROR(co_await there(
        [part = part_, now = env_.clock.wall()](Disk* disk) { return make_part(disk, part, now); }));
    CO_RETURN_IF_ERROR(co_await put_catalogue());
    if (!order_.authority.empty()) CO_RETURN_IF_ERROR(co_await put_file("authority.pem", order_.authority));
    for (const auto& [name, mode] : kSmallFiles) {
      auto content = co_await read_small_file(env_, order_.data_folder + "/" + name, kSmallFileMax);
      if (!content && content.error().code == Code::kNotFound) continue;
      CO_RETURN_IF_ERROR(content);
      CO_RETURN_IF_ERROR(co_await put_file(name, *std::move(content), mode));
    }
    CO_RETURN_IF_ERROR(co_await put_file(kMadeFor, fmt::format("{}{}\n", words_for(order_.request), index)));
    co_return co_await there([part = part_, to = to_](Disk* disk) {
      const Status synced = disk->sync_folder(part);
      return synced ? disk->rename(part, to) : synced;
    });
  }

  Task<Result<Backup>> made(uint64_t index) {
    return there([to = to_, index](Disk* disk) -> Result<Backup> {
      RETURN_IF_ERROR(disk->sync_folder(folder_of(to)));
      return Backup{to, size_of(disk, to + "/catalogue.db"), index};
    });
  }

  // What is there under that name.
  Task<Result<Backup>> made_before() {
    Result<Bytes> text = Bytes();
    if (auto file = co_await open(to_ + "/" + kMadeFor, OpenMode::kRead)) {
      text = co_await (*file)->read(0, kMadeForMax);
      co_await close(*std::move(file));
    }
    const std::string words = words_for(order_.request);
    if (!order_.request || !text || !text->starts_with(words))
      co_return fail(Code::kExists,
                     printable(to_) + ": is there already on the name node's machine; give a new name");
    uint64_t index = 0;
    std::from_chars(text->data() + words.size(), text->data() + text->size(), index);
    co_return co_await made(index);
  }

  Env& env_;
  Catalogue* catalogue_;
  const BackupOrder order_;
  std::string to_;
  std::string part_;
};

}  // namespace

Task<Result<Backup>> write_backup(Env& env, Catalogue* catalogue, BackupOrder order) {
  BackupWriter writer(env, catalogue, std::move(order));
  co_return co_await writer.write();
}

}  // namespace understudy
