#include "client/commands/listing.h"

#include "common/wire/trees.pb.h"

namespace understudy::client {
namespace {

constexpr uint32_t kListedAtOnce = 1000;
constexpr auto kListFolders = static_cast<wire::MessageType>(wire::LIST_FOLDERS);

// How a name node of before LIST_FOLDERS refuses it.
bool is_unknown(const Error& error) { return error.code == Code::kInvalid || error.code == Code::kDenied; }

StoredEntry stored_entry(wire::Entry& entry) {
  StoredEntry stored{.name = std::move(*entry.mutable_name()), .kind = entry.kind(), .id = entry.object_id()};
  stored.info.kind = entry.kind() == wire::KIND_FOLDER ? FileInfo::Kind::kFolder
                     : entry.kind() == wire::KIND_LINK ? FileInfo::Kind::kLink
                                                       : FileInfo::Kind::kFile;
  stored.info.size_bytes = entry.size_bytes();
  stored.info.attributes = attributes_of(entry);
  stored.info.link_target = std::move(*entry.mutable_link_target());
  stored.version = from_wire(entry.announced());
  stored.pending = entry.pending();
  // Announced by an earlier program, or written without a mode: that the name node's time is the content's is
  // not said.
  stored.unsure = entry.kind() == wire::KIND_FILE && !entry.pending() && !entry.has_mode();
  return stored;
}

Task<Status> list_one(Session* session, ListedFolder folder) {
  wire::ListFolderRequest request;
  request.set_path(folder.path);
  request.set_limit(kListedAtOnce);
  for (bool more = true; more;) {
    auto asking = session->ask<wire::EntriesReply>(wire::LIST_FOLDER, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(wire::EntriesReply page, co_await asking);
    for (wire::Entry& entry : *page.mutable_entries()) folder.into->push_back(stored_entry(entry));
    more = page.more();
    request.set_after(page.next_after());
  }
  co_return Status{};
}

}  // namespace

Task<Status> list_folders(Session* session, std::vector<ListedFolder> folders) {
  for (size_t done = 0; done < folders.size();) {
    wire::ListFoldersRequest request;
    for (size_t i = done; i < folders.size(); ++i) {
      auto* part = request.add_folders();
      part->set_folder_id(folders[i].id);
      if (i == done && !folders[i].into->empty()) part->set_after(folders[i].into->back().name);
    }
    auto asking = session->ask<wire::ListFoldersReply>(kListFolders, request.SerializeAsString());
    auto reply = co_await asking;
    if (!reply && is_unknown(reply.error())) {
      for (; done < folders.size(); ++done) {
        folders[done].into->clear();
        auto listing = list_one(session, folders[done]);
        CO_RETURN_IF_ERROR(co_await listing);
      }
      break;
    }
    if (!reply) co_return std::unexpected(std::move(reply).error());
    if (reply->folders_size() == 0)
      co_return fail(Code::kInternal, "the name node lists none of the folders it was asked for");
    for (auto& folder : *reply->mutable_folders()) {
      if (done == folders.size()) break;
      StoredFolder* into = folders[done].into;
      const size_t before = into->size();
      for (wire::Entry& entry : *folder.mutable_entries()) into->push_back(stored_entry(entry));
      // With its content gone no file is like it.
      for (uint32_t lost : folder.lost()) {
        if (before + lost < into->size()) (*into)[before + lost].info.size_bytes = UINT64_MAX;
      }
      if (!folder.more()) ++done;
    }
  }
  co_return Status{};
}

Task<Result<bool>> settle(Session* session) {
  wire::ListFoldersRequest request;
  request.set_settle(true);
  auto asking = session->ask<wire::ListFoldersReply>(kListFolders, request.SerializeAsString());
  auto reply = co_await asking;
  if (!reply && !is_unknown(reply.error())) co_return std::unexpected(std::move(reply).error());
  co_return reply && !reply->unsettled();
}

}  // namespace understudy::client
