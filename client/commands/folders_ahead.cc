#include "client/commands/folders_ahead.h"

#include "client/commands/tree.h"

namespace understudy::client {
namespace {

constexpr size_t kEntriesAhead = 20'000;
constexpr size_t kFoldersInCall = 1000;

}  // namespace

FoldersAhead::FoldersAhead(Session* session, std::string path, uint64_t id)
    : session_(session), listed_(session->env().executor), tasks_(session->env().executor) {
  parts_.push_back({.wanted = {.id = id, .path = std::move(path)}});
}

Task<Result<FolderPage>> FoldersAhead::next_page(std::string path) {
  while (!parts_.empty()) {
    const bool found = parts_.front().wanted.path == path;
    if (!parts_.front().page && (found || listing_)) {
      auto listed = listed_.wait();
      look_ahead();
      co_await listed;
      continue;
    }
    Part part = std::move(parts_.front());
    parts_.pop_front();
    walked_ += part.weight();
    if (!found) continue;
    if (walked_ >= kEntriesAhead / 4) look_ahead();
    co_return *std::move(part.page);
  }
  co_return fail(Code::kInternal, "the name node's listings contradict each other");
}

void FoldersAhead::look_ahead() {
  if (!std::exchange(listing_, true)) tasks_.spawn(list());
}

std::vector<FoldersAhead::At> FoldersAhead::due() {
  std::vector<At> parts;
  size_t ahead = walked_ = 0;
  for (auto at = parts_.begin(); at != parts_.end() && ahead < kEntriesAhead && parts.size() < kFoldersInCall;
       ++at) {
    if (!at->page) parts.push_back(at);
    ahead += at->weight();
  }
  return parts;
}

Task<void> FoldersAhead::list() {
  for (auto parts = due(); !parts.empty(); parts = due()) {
    std::vector<PageWanted> wanted;
    wanted.reserve(parts.size());
    for (const At part : parts) wanted.push_back(part->wanted);
    auto pages = co_await list_pages(session_, std::move(wanted));
    if (!pages) {
      // By the time of a later one's turn the name node may be back.
      if (parts[0] == parts_.begin()) take(parts[0], std::unexpected(std::move(pages).error()));
      break;
    }
    for (size_t i = 0; i < pages->size(); ++i) take(parts[i], std::move((*pages)[i]));
    listed_.notify_all();
  }
  listing_ = false;
  listed_.notify_all();
}

void FoldersAhead::take(At part, Result<FolderPage> page) {
  if (page) {
    const PageWanted& folder = part->wanted;
    for (const wire::Entry& entry : page->entries()) {
      if (entry.kind() != wire::KIND_FOLDER) continue;
      parts_.insert(std::next(part),
                    {.wanted = {.id = entry.object_id(), .path = join_remote(folder.path, entry.name())}});
    }
    if (page->more())
      parts_.insert(std::next(part), {.wanted = {folder.id, folder.path, page->entries().rbegin()->name()}});
  }
  part->page = std::move(page);
}

}  // namespace understudy::client
