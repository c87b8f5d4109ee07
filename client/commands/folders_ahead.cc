#include "client/commands/folders_ahead.h"

#include <set>

#include "client/commands/tree.h"

namespace understudy::client {
namespace {

constexpr size_t kReachMin = 1000, kReachMax = 20'000;
constexpr Duration kPageLife = std::chrono::seconds(5);
constexpr size_t kPathBytesInCall = 128 << 10;
constexpr size_t kFoldersInCall = 1000;

}  // namespace

FoldersAhead::FoldersAhead(Session* session, std::string path, uint64_t id)
    : session_(session),
      reach_(kReachMax),
      listed_(session->env().executor),
      tasks_(session->env().executor) {
  parts_.push_back({.wanted = {.id = id, .path = std::move(path)}, .number = ++numbers_});
}

Task<Result<FolderPage>> FoldersAhead::next_page(std::string path) {
  while (!parts_.empty()) {
    const bool found = parts_.front().wanted.path == path;
    if (found && parts_.front().page && session_->env().clock.now() > parts_.front().listed_at + kPageLife)
      forget_pages();
    if (found && !parts_.front().page) {
      auto listed = listed_.wait();
      look_ahead();
      co_await listed;
      continue;
    }
    Part part = std::move(parts_.front());
    parts_.pop_front();
    walked_ += part.weight();
    due_is_gone_ |= !part.page;
    if (!found) continue;
    reach_ = std::min(reach_ + part.weight() / 2, kReachMax);
    if (walked_ >= reach_ / 4) look_ahead();
    co_return *std::move(part.page);
  }
  co_return fail(Code::kInternal, "the name node's listings contradict each other");
}

// And the parts that only they told of.
void FoldersAhead::forget_pages() {
  std::set<uint64_t> forgotten;
  for (auto at = parts_.begin(); at != parts_.end();) {
    if (at->page) forgotten.insert(at->number);
    at->page.reset();
    at = forgotten.contains(at->named_by) ? parts_.erase(at) : std::next(at);
  }
  due_is_gone_ = true;
  reach_ = std::max(reach_ / 4, kReachMin);
}

void FoldersAhead::look_ahead() {
  if (!std::exchange(listing_, true)) tasks_.spawn(list());
}

std::vector<FoldersAhead::At> FoldersAhead::due() {
  std::vector<At> parts;
  size_t ahead = walked_ = 0, path_bytes = 0;
  due_is_gone_ = false;
  for (auto at = parts_.begin(); at != parts_.end() && ahead < reach_ && parts.size() < kFoldersInCall;
       ++at) {
    ahead += at->weight();
    if (at->page) continue;
    parts.push_back(at);
    path_bytes += at->wanted.path.size();
    if (path_bytes > kPathBytesInCall) break;
  }
  return parts;
}

Task<void> FoldersAhead::list() {
  for (auto parts = due(); !parts.empty(); parts = due()) {
    std::vector<PageWanted> wanted;
    wanted.reserve(parts.size());
    for (const At part : parts) wanted.push_back(part->wanted);
    auto pages = co_await list_pages(session_, std::move(wanted), static_cast<uint32_t>(reach_));
    if (due_is_gone_) continue;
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
    auto add = [&](PageWanted wanted) {
      parts_.insert(std::next(part),
                    {.wanted = std::move(wanted), .number = ++numbers_, .named_by = part->number});
    };
    for (const wire::Entry& entry : page->entries()) {
      if (entry.kind() == wire::KIND_FOLDER)
        add({.id = entry.object_id(), .path = join_remote(folder.path, entry.name())});
    }
    if (page->more()) add({folder.id, folder.path, page->entries().rbegin()->name()});
  }
  part->listed_at = session_->env().clock.now();
  part->page = std::move(page);
}

}  // namespace understudy::client
