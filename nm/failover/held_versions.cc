#include "nm/failover/held_versions.h"

#include <map>
#include <vector>

#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/proposer.h"
#include "nm/failover/announcements.h"

namespace understudy {
namespace {

wire::AnnounceItem as_held(const wire::VersionRecord& version) {
  wire::AnnounceItem item;
  item.set_file_id(version.file_id());
  *item.mutable_version() = version.version();
  *item.mutable_parent() = version.parent();
  item.set_size_bytes(version.size_bytes());
  item.set_kind(version.kind());
  item.set_more_follow(is_before_missing(version));
  item.set_held(true);
  if (version.kind() == wire::CHANGE_CHECKPOINT) return item;
  item.set_time_us(version.time_us());
  put_attributes(item, attributes_of(version));
  return item;
}

}  // namespace

Task<Status> note_held(Catalogue* catalogue, Proposer* proposer, Announcements* announcements,
                       HeldVersions held) {
  std::vector<wire::AnnounceItem> unannounced;
  std::map<FileId, Version> newest;
  for (int i = 0; i < std::min(held.asked->items_size(), held.answer->outcomes_size()); ++i) {
    const wire::VersionRecord& version = held.asked->items(i).version();
    if (!is_taken(held.answer->outcomes(i))) continue;
    const FileId file{version.file_id()};
    newest[file] = from_wire(version.version());
    const auto node = catalogue->node(file);
    if (node && node->announced < newest[file] && version.kind() != wire::CHANGE_DELETE)
      unannounced.push_back(as_held(version));
  }
  if (newest.empty()) co_return Status{};
  // First, so that no announcement queues a job behind the one that is ended here.
  if (!unannounced.empty())
    CO_RETURN_IF_ERROR(
        co_await announcements->take_copies(held.source, Epoch{held.asked->epoch()}, std::move(unannounced)));
  const Server* target = catalogue->server(held.target);
  if (target == nullptr || target->incarnation != held.incarnation)
    co_return fail(Code::kUnavailable, held.target + " was started anew");
  wire::Command command;
  wire::JobsDone* done = command.mutable_jobs_done();
  done->set_target(held.target);
  done->set_confirmed_lsn(held.answer->holder_lsn());
  for (const auto& [file, version] : newest) {
    const auto job = catalogue->job(target->id, file);
    if (!job || !job->to || job->kind == JobKind::kDelete) continue;
    wire::JobDone* item = done->add_items();
    item->set_object_id(number(file));
    *item->mutable_to() = to_wire(version);
    item->set_partial(true);
  }
  CO_RETURN_IF_ERROR(co_await proposer->propose(std::move(command)));
  co_return Status{};
}

}  // namespace understudy
