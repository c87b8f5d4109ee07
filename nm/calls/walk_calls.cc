// VIEW and SEARCH: pages of a walk through all names, or through those below one folder.
#include <algorithm>
#include <functional>
#include <map>

#include "common/base/path.h"
#include "nm/calls/answers.h"
#include "nm/calls/namespace_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr auto kStatPatience = std::chrono::seconds(3);
constexpr int kPiecesInAPage = 10;

struct WalkStart {
  std::string after;
  std::string within;  // Without links; empty if no folder was asked for.
  size_t depth = 0;    // Its names.
};

Result<WalkStart> start_of_walk(Catalogue* catalogue, const std::string& within, const std::string& after) {
  if (within.empty()) return WalkStart{after, "", 0};
  ASSIGN_OR_RETURN(const Node folder, catalogue->find(within, /*follow_link=*/true));
  if (folder.kind != NodeKind::kFolder) return fail(Code::kNotFolder, printable(within) + ": is no folder");
  ASSIGN_OR_RETURN(const std::string path, catalogue->path_of(folder.id));
  if (folder.id == kRootFolder) return WalkStart{after, path, 0};
  if (!after.empty() && !after.starts_with(path + "/"))
    return fail(Code::kConflict, printable(within) + ": leads to another folder by now; try again");
  return WalkStart{after.empty() ? path : after, path, static_cast<size_t>(std::ranges::count(path, '/'))};
}

// One answer from several pieces of a walk. Others have their turn between two.
Task<Catalogue::Page> walk_in_turns(
    Env& env, std::string after, uint32_t limit,
    std::function<Catalogue::Page(std::string_view after, uint32_t limit)> walk) {
  Catalogue::Page page = walk(after, limit);
  for (int pieces = 1; pieces < kPiecesInAPage && page.more && page.found.size() < limit; ++pieces) {
    co_await yield_now(env);
    Catalogue::Page piece = walk(page.next_after, limit - static_cast<uint32_t>(page.found.size()));
    std::ranges::move(piece.found, std::back_inserter(page.found));
    page.more = piece.more;
    page.next_after = std::move(piece.next_after);
  }
  co_return page;
}

wire::EntriesReply reply_for(const WalkStart& start, const Catalogue::Page& page) {
  wire::EntriesReply reply;
  reply.set_more(page.more);
  reply.set_next_after(page.next_after);
  reply.set_within(start.within);
  return reply;
}

}  // namespace

Task<Result<wire::EntriesReply>> NamespaceCalls::view(wire::ViewRequest request, std::string user) {
  CO_ASSIGN_OR_RETURN(const WalkStart start, start_of_walk(catalogue_, request.within(), request.after()));
  const std::string owner = request.all() ? "" : user;
  auto walking = walk_in_turns(env_, start.after, page_size(request.limit()),
                               [&](std::string_view after, uint32_t limit) {
                                 return catalogue_->view(after, limit, owner, start.depth);
                               });
  auto page = co_await walking;
  wire::EntriesReply reply = reply_for(start, page);
  std::map<PairId, std::vector<int>> files;  // That may be read: their places in the reply.
  for (auto& found : page.found) {
    wire::Entry* added = reply.add_entries();
    *added = listed(found.node, std::move(found.path), request.with_location(), user);
    if (!request.with_stat() || found.node.kind != NodeKind::kFile) continue;
    added->set_unreadable(catalogue_->right_of(found.node, user) < Right::kRead);
    if (!added->unreadable() && !added->pair_is_down())
      files[found.node.pair].push_back(reply.entries_size() - 1);
  }
  for (const auto& [pair, places] : files) {
    const Server* acting = catalogue_->halves(pair).acting;
    if (acting == nullptr) continue;
    wire::StatFilesRequest ask;
    for (const int place : places) ask.add_file_ids(reply.entries(place).object_id());
    auto stats = co_await side_call_server<wire::StatFilesReply>(links_, acting->name, wire::STAT_FILES, ask,
                                                                 kStatPatience);
    // Without an answer the client asks for each by itself.
    for (int i = 0; stats && i < std::min(stats->files_size(), ask.file_ids_size()); ++i) {
      if (stats->files(i).has_version())
        *reply.mutable_entries(places[static_cast<size_t>(i)])->mutable_stat() =
            std::move(*stats->mutable_files(i));
    }
  }
  co_return reply;
}

Task<Result<wire::EntriesReply>> NamespaceCalls::search(wire::SearchRequest request) {
  if (request.text().empty()) co_return fail(Code::kInvalid, "nothing to search for");
  CO_ASSIGN_OR_RETURN(const WalkStart start, start_of_walk(catalogue_, request.within(), request.after()));
  auto walking = walk_in_turns(env_, start.after, page_size(request.limit()),
                               [&](std::string_view after, uint32_t limit) {
                                 return catalogue_->search(request.text(), after, limit, start.depth);
                               });
  auto page = co_await walking;
  wire::EntriesReply reply = reply_for(start, page);
  for (auto& found : page.found) *reply.add_entries() = listed(found.node, std::move(found.path), false, "");
  co_return reply;
}

}  // namespace understudy
