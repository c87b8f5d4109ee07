#include "nm/replication/deleted_apart.h"

#include "common/base/disk_cannot_read.h"
#include "common/base/log.h"
#include "common/base/recovered.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {

Task<Result<VersionRecords>> deleted_apart(Catalogue* catalogue, ServerLinks* links,
                                           const ListedFiles* at_acting, std::string other,
                                           const ListedFiles* at_other) {
  VersionRecords apart;
  for (const auto& [id, file] : *at_other) {
    const auto there = at_acting->find(id);
    if (!file.deleted() || there == at_acting->end()) continue;
    HalfView acting = half_view(there->second), own = half_view(file);
    acting.deleted = own.deleted = false;
    const HalvesPlan plan = compare_halves(acting, own);
    if (!plan.set_aside || !(catalogue->deleted_node(FileId{id}) || catalogue->node(FileId{id}))) continue;
    HeaderPages line(links, other, FileId{id}, plan.keep, own.head), with_damaged = line;
    with_damaged.list_damaged();
    auto headers = co_await line.all();
    if (!headers && headers.error().code == Code::kCorrupt && !disk_cannot_read(headers.error()))
      headers = co_await with_damaged.all();
    if (!headers && (headers.error().code == Code::kUnavailable || disk_cannot_read(headers.error())))
      co_return std::unexpected(headers.error());
    if (!headers) {
      log_warning("what only " + other +
                  " has of a deleted file cannot be read: " + headers.error().to_string());
      continue;
    }
    for (wire::VersionRecord& header : *headers) {
      if (header.kind() != wire::CHANGE_DELETE && !header.trimmed()) apart.push_back(std::move(header));
    }
  }
  co_return apart;
}

wire::Command tell_deleted_apart(Catalogue& catalogue, const std::string& other,
                                 const VersionRecords& versions) {
  wire::Command told;
  told.mutable_add_events();
  for (const wire::VersionRecord& header : versions) {
    const Version version = from_wire(header.version());
    wire::SetAsideDone file;
    file.set_file_id(header.file_id());
    *file.add_versions() = header.version();
    Fate fate{.kept_as = recovered_tag(header.time_us(), version)};
    if (header.kind() == wire::CHANGE_CHECKPOINT) fate.tag = header.tag();
    add_set_aside_events(catalogue, other, file, {{{FileId{header.file_id()}, version}, fate}}, &told);
  }
  return told;
}

}  // namespace understudy
