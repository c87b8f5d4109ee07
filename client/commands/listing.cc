#include "client/commands/listing.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/env/side_by_side.h"

namespace understudy::client {
namespace {

constexpr Duration kRescuedWithin = std::chrono::seconds(10);
constexpr size_t kLookUpsAtOnce = 128;
constexpr uint32_t kListedAtOnce = 1000;
constexpr size_t kNamedAtOnce = 4000;
constexpr Duration kMovesToldWithin = std::chrono::seconds(3);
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
  stored.pair = std::move(*entry.mutable_pair());
  stored.version = from_wire(entry.announced());
  stored.pending = entry.pending();
  // Announced by an earlier program, or written without a mode: that the name node's time is the content's is
  // not said.
  stored.unsure = entry.kind() == wire::KIND_FILE && !entry.pending() && !entry.has_mode();
  return stored;
}

Task<Result<wire::ListFoldersReply>> list_by_path(Session* session, PageWanted wanted) {
  wire::ListFolderRequest request;
  request.set_path(wanted.path);
  request.set_after(wanted.after);
  request.set_limit(kListedAtOnce);
  auto listed = co_await session->ask<wire::EntriesReply>(wire::LIST_FOLDER, request.SerializeAsString());
  if (!listed && (listed.error().code != Code::kNotFound || !wanted.by_path))
    co_return std::unexpected(std::move(listed).error());
  wire::ListFoldersReply reply;
  FolderPage* page = reply.add_folders();
  page->set_gone(!listed);
  page->set_more(listed && listed->more());
  if (listed) page->mutable_entries()->Swap(listed->mutable_entries());
  // It cannot settle, so a newer version may be there.
  for (wire::Entry& entry : *page->mutable_entries()) {
    if (entry.kind() == wire::KIND_FILE) entry.clear_mode();
  }
  co_return reply;
}

// The pointers outlive the task.
Task<void> list_into(Session* session, wire::ListFoldersRequest request,
                     Result<wire::ListFoldersReply>* reply, Notifier* answered) {
  *reply = co_await session->ask<wire::ListFoldersReply>(kListFolders, request.SerializeAsString());
  answered->notify_all();
}

}  // namespace

Task<Result<std::vector<FolderPage>>> list_pages(Session* session, std::vector<PageWanted> wanted,
                                                 uint32_t entries_max) {
  wire::ListFoldersRequest request;
  request.set_limit(entries_max);
  for (const PageWanted& one : wanted) {
    auto* part = request.add_folders();
    part->set_folder_id(one.id);
    part->set_after(one.after);
    if (one.by_path) part->set_path(one.path);
    part->set_only_named(one.only.has_value());
    if (one.only) part->mutable_names()->Assign(one.only->begin(), one.only->end());
  }
  auto reply = co_await session->ask<wire::ListFoldersReply>(kListFolders, request.SerializeAsString());
  if (!reply && is_unknown(reply.error())) reply = co_await list_by_path(session, wanted[0]);
  if (!reply) co_return std::unexpected(std::move(reply).error());
  std::vector<FolderPage> pages;
  for (FolderPage& page : *reply->mutable_folders()) {
    if (pages.size() == wanted.size() || (page.more() && page.entries().empty())) break;
    if (pages.emplace_back(std::move(page)).more()) break;
  }
  if (pages.empty())
    co_return fail(Code::kInternal, "the name node lists none of the folders it was asked for");
  co_return pages;
}

size_t folders_listed_next(const std::vector<StoredFolder>& last) {
  constexpr size_t kEntriesInAnswer = 8000;
  size_t entries = 1;
  for (const StoredFolder& folder : last) entries += folder.size();
  return std::clamp<size_t>(std::min(2 * last.size(), kEntriesInAnswer * last.size() / entries),
                            kFoldersListedAtOnce, kListedAtOnce);
}

std::vector<std::string_view> names_in(const StoredFolder& folder) {
  std::vector<std::string_view> names;
  for (const StoredEntry& entry : folder) names.emplace_back(entry.name);
  return names;
}

void append_page(FolderPage page, StoredFolder* into) {
  const size_t before = into->size();
  for (wire::Entry& entry : *page.mutable_entries()) into->push_back(stored_entry(entry));
  // With its content gone no file is like it.
  for (uint32_t lost : page.lost()) {
    if (before + lost >= into->size()) continue;
    StoredEntry& entry = (*into)[before + lost];
    entry.lost_bytes = std::exchange(entry.info.size_bytes, UINT64_MAX);
  }
  for (uint32_t absent : page.absent()) {
    if (before + absent < into->size()) (*into)[before + absent].absent = true;
  }
}

Task<std::vector<Result<wire::Location>>> look_up_all(Session* session, Executor* executor,
                                                      std::vector<std::string> paths, bool follow_link) {
  std::vector<Result<wire::Location>> found(paths.size());
  std::vector<Task<void>> tasks;
  for (size_t i = 0; i < paths.size(); ++i)
    tasks.push_back(result_into(session->look_up(std::move(paths[i]), follow_link), &found[i]));
  co_await side_by_side(executor, std::move(tasks), kLookUpsAtOnce);
  co_return found;
}

Task<Status> list_folders(Session* session, std::vector<ListedFolder> folders) {
  std::string after;  // The first folder that is not done has been listed up to this name.
  for (size_t done = 0; done < folders.size();) {
    std::vector<PageWanted> wanted;
    size_t room = kNamedAtOnce;
    std::optional<std::string> cut_behind;  // Set if the last folder has more names than fit.
    for (size_t i = done; i < folders.size() && room > 0; ++i) {
      const ListedFolder& folder = folders[i];
      PageWanted& page =
          wanted.emplace_back(folder.id, folder.path, i == done ? after : "", /*by_path=*/false);
      const std::vector<std::string>* names = folder.only ? folder.only() : nullptr;
      if (names == nullptr) continue;
      page.only.emplace();
      auto next = std::ranges::upper_bound(*names, page.after);
      for (; next != names->end() && page.only->size() < room; ++next) {
        if (check_name(*next)) page.only->push_back(*next);  // A disk may have names that the store cannot.
      }
      if (next != names->end()) cut_behind = page.only->back();
      room -= page.only->size();
    }
    const size_t last = done + wanted.size() - 1;
    CO_ASSIGN_OR_RETURN(auto pages, co_await list_pages(session, std::move(wanted)));
    for (FolderPage& page : pages) {
      StoredFolder* into = folders[done].into;
      if (page.more()) {
        after = page.entries().rbegin()->name();
      } else if (done == last && cut_behind && page.only_named()) {
        after = *cut_behind;
      } else {
        after.clear();
        ++done;
      }
      append_page(std::move(page), into);
    }
  }
  co_return Status{};
}

Task<Result<Settled>> settle(Session* session, bool waits) {
  wire::ListFoldersRequest request;
  request.set_settle(true);
  Env& env = session->env();
  const Instant end = env.clock.now() + std::min(kRescuedWithin, session->options().timeout);
  Result<wire::ListFoldersReply> reply;
  for (Duration pause = std::chrono::milliseconds(20);; pause += pause / 4) {
    reply = co_await session->ask<wire::ListFoldersReply>(kListFolders, request.SerializeAsString());
    if (!reply || !waits || std::ranges::none_of(reply->doubts(), &Doubts::Doubt::ends_soon) ||
        env.clock.now() >= end)
      break;
    co_await sleep_for(env, pause);
  }
  if (!reply && !is_unknown(reply.error())) co_return std::unexpected(std::move(reply).error());
  Settled settled{.of = Settled::kNoneEver};
  if (!reply) co_return settled;
  for (const auto& doubt : reply->doubts()) settled.doubts.add(doubt);
  settled.raft_index = reply->raft_index();
  settled.objects_made = reply->objects_made();
  settled.but.insert(reply->unsettled_pairs().begin(), reply->unsettled_pairs().end());
  settled.of = reply->unsettled() && settled.but.empty() ? Settled::kNoneNow : Settled::kAllBut;
  co_return settled;
}

Task<Result<bool>> was_moved_in(Session* session, uint64_t tree, Settled since) {
  if (since.raft_index == 0) co_return false;
  wire::ListFoldersRequest request;
  request.set_moves_in(tree);
  request.set_moves_behind(since.raft_index);
  request.set_objects_made(since.objects_made);
  Env& env = session->env();
  Result<wire::ListFoldersReply> reply = fail(Code::kUnavailable, "no name node answers");
  Notifier answered(env.executor);
  TaskGroup asking(env.executor);
  asking.spawn(list_into(session, std::move(request), &reply, &answered));
  co_await wait_until(env, &answered, env.clock.now() + kMovesToldWithin);
  CO_RETURN_IF_ERROR(reply);
  co_return reply->moved();
}

}  // namespace understudy::client
