#include "nm/calls/delete_files.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

Task<void> delete_one_at(ServerLinks* links, std::string server, wire::DeleteFileRequest request,
                         wire::DeletedOutcome* outcome) {
  auto done = co_await call_server<wire::VersionReply>(links, server, wire::DELETE_FILE, request);
  if (done) {
    *outcome->mutable_version() = *std::move(done);
  } else {
    outcome->set_code(static_cast<uint32_t>(done.error().code));
  }
}

}  // namespace

void put_tombstone(wire::RemovedFile& file, const wire::VersionReply& tombstone, const Proposer& proposer) {
  *file.mutable_version() = tombstone.version();
  file.set_lsn(tombstone.lsn());
  file.set_has_parent(from_wire(tombstone.parent()) && proposer.all_know(kLevelOfWholeRemovals));
  file.set_from_own_line(proposer.all_know(kLevelOfOwnLines));
  if (proposer.all_know(kLevelOfMissedVersions)) *file.mutable_stands_on() = tombstone.parent();
}

Task<std::vector<wire::RemovedFile>> delete_files_at(Env& env, Catalogue* catalogue, const Proposer* proposer,
                                                     ServerLinks* links, std::string server,
                                                     std::vector<Node> files, Deletion how) {
  std::vector<wire::RemovedFile> removed;
  // These are only forgotten. A tombstone would stand above the versions that a late pair brings, and take
  // them.
  std::erase_if(files, [&](const Node& node) {
    if (!how.purged || node.announced_by != kUnknownServer) return false;
    auto& file = removed.emplace_back();
    file.set_object_id(number(node.id));
    file.set_purged(true);
    return true;
  });
  wire::DeleteFilesRequest request;
  for (const Node& node : files) {
    auto* file = request.add_files();
    file->set_file_id(number(node.id));
    file->set_epoch(number(how.epoch));
    file->set_access_generation(node.access_generation);
    file->set_user(how.user.empty() ? node.owner : how.user);
    *file->mutable_request() = how.request;
    file->set_purge(how.purged);
    file->set_deleted_at_index(how.deleted_at_index);
    if (!how.purged) *file->mutable_name() = short_name_record(*catalogue, node);
  }
  auto deleted = co_await call_server<wire::DeleteFilesReply>(links, server, wire::DELETE_FILES, request);
  if (!deleted && deleted.error().code != Code::kInvalid) co_return removed;
  if (!deleted) {
    // An older server takes them one by one.
    deleted = wire::DeleteFilesReply();
    for (size_t i = 0; i < files.size(); ++i) deleted->add_files();
    TaskGroup one_by_one(env.executor);
    for (int i = 0; i < request.files_size(); ++i)
      one_by_one.spawn(delete_one_at(links, server, request.files(i), deleted->mutable_files(i)));
    co_await one_by_one.join();
  }
  for (int i = 0; i < std::min(deleted->files_size(), request.files_size()); ++i) {
    const auto& outcome = deleted->files(i);
    const Code code = code_from_number(outcome.code());
    if (outcome.code() != 0 && code != Code::kNotFound) continue;  // A sentence is being written in it, say.
    const Node& before = files[static_cast<size_t>(i)];
    const Version newest = from_wire(outcome.version().version());
    const auto now = catalogue->node(before.id);
    // The deletion was announced before this answer came, and somebody may have undone it since.
    const bool undone = now && now->access_generation > before.access_generation && now->announced >= newest;
    if (undone || (!now && !how.purged)) continue;
    auto& file = removed.emplace_back();
    file.set_object_id(number(before.id));
    file.set_epoch(number(how.epoch));
    file.set_purged(how.purged);
    if (outcome.code() == 0) put_tombstone(file, outcome.version(), *proposer);
  }
  co_return removed;
}

}  // namespace understudy
