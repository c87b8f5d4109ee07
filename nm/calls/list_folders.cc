// What is in many folders, in one call: for clients that compare a tree with one of theirs.
#include <algorithm>

#include "common/base/path.h"
#include "common/wire/trees.pb.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/version_doubts.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/untold_copies.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kEntriesMax = 10'000;
constexpr size_t kReplyBytesMax = 4 << 20;
constexpr size_t kEntryBytes = 100;      // About, beside its texts.
constexpr uint32_t kEntriesATurn = 500;  // Then others have theirs.
constexpr Duration kFlushPatience = std::chrono::seconds(2);

bool has_moved_in(Catalogue* catalogue, const wire::ListFoldersRequest& request) {
  const FileId tree{request.moves_in()};
  const auto counts = [&](const RecentMoves::Move& move) {
    if ((number(move.node) & kObjectCountMask) >= request.objects_made()) return false;
    return move.was_in(tree) || catalogue->is_under(move.to, tree) || catalogue->is_under(tree, move.node);
  };
  const RecentMoves& moves = catalogue->recent_moves();
  return !moves.has_all_behind(request.moves_behind()) ||
         std::ranges::any_of(moves.behind(request.moves_behind()), counts);
}

}  // namespace

Task<void> NamespaceCalls::flush(std::string server, std::string pair, std::vector<std::string>* unsettled) {
  auto flushed = co_await call_server<wire::FlushReply>(links_, server, wire::FLUSH, wire::FlushRequest(),
                                                        kFlushPatience);
  if (!flushed) unsettled->push_back(std::move(pair));
}

Task<void> NamespaceCalls::settle(wire::ListFoldersReply* reply) {
  std::vector<std::string> unsettled;
  const size_t pairs = catalogue_->pairs().size();
  TaskGroup asking(env_.executor);
  for (const auto& [id, pair] : catalogue_->pairs()) {
    if (auto doubt = doubt_about(catalogue_, links_, *failover_, pair))
      *reply->add_doubts() = *std::move(doubt);
    const Server* acting = catalogue_->server(pair.acting);
    if (acting == nullptr || !failover_->monitor().serving(pair.name) ||
        may_have_untold_copies(catalogue_, links_, id)) {
      unsettled.push_back(pair.name);
    } else {
      asking.spawn(flush(acting->name, pair.name, &unsettled));
    }
  }
  co_await asking.join();
  reply->set_unsettled(!unsettled.empty());
  if (unsettled.size() < pairs) reply->mutable_unsettled_pairs()->Assign(unsettled.begin(), unsettled.end());
}

Task<Result<wire::ListFoldersReply>> NamespaceCalls::list_folders(wire::ListFoldersRequest request,
                                                                  std::string user) {
  const uint32_t limit = request.limit() == 0 ? kEntriesMax : std::min(request.limit(), kEntriesMax);
  wire::ListFoldersReply reply;
  if (request.settle()) {
    co_await settle(&reply);
    reply.set_raft_index(catalogue_->applied_index());
    reply.set_objects_made(catalogue_->objects_made());
  }
  if (request.moves_behind() != 0) reply.set_moved(has_moved_in(catalogue_, request));
  uint32_t listed = 0;
  uint32_t turn = 0;
  size_t bytes = 0, named = 0;
  const auto is_full = [&] { return listed >= limit || bytes >= kReplyBytesMax; };
  const auto add = [&](wire::ListFoldersReply::Folder* folder, const Node& child) {
    const auto place = static_cast<uint32_t>(folder->entries_size());
    if (catalogue_->lost().contains(child.id)) folder->add_lost(place);
    if (child.kind == NodeKind::kFile &&
        (child.state == NodeState::kDeleting || child.state == NodeState::kUndeleting ||
         catalogue_->newest_on_other_half(child)))
      folder->add_absent(place);
    *folder->add_entries() = entry(child, child.name, false, user);
    bytes += child.name.size() + child.link_target.size() + kEntryBytes;
    ++listed;
  };
  for (const auto& wanted : request.folders()) {
    if (is_full()) break;
    named += static_cast<size_t>(wanted.names_size());
    if (named > kEntriesMax) co_return fail(Code::kInvalid, "more than 10,000 names are asked for at once");
    auto* folder = reply.add_folders();
    std::optional<Node> node;
    if (wanted.path().empty()) {
      node = catalogue_->node(FileId{wanted.folder_id()});
    } else if (auto found = catalogue_->find(wanted.path(), /*follow_link=*/true)) {
      node = *std::move(found);
    }
    const FileId id = node ? node->id : kNoFile;
    folder->set_gone(!node || node->kind != NodeKind::kFolder || id == kTrashFolder);
    ++turn;
    folder->set_only_named(wanted.only_named());
    for (int i = 0; wanted.only_named() && !folder->gone() && i < wanted.names_size(); ++i) {
      folder->set_more(is_full());
      if (folder->more()) break;
      CO_RETURN_IF_ERROR(check_name(wanted.names(i)));
      if (const auto child = catalogue_->child_named(id, wanted.names(i))) add(folder, *child);
      if (++turn < kEntriesATurn) continue;
      turn = 0;
      co_await yield_now(env_);
    }
    std::string after = wanted.after();
    for (bool more = !wanted.only_named() && !folder->gone(); more;) {
      const uint32_t page = std::min(limit - listed, kEntriesATurn);
      auto nodes = catalogue_->children(id, after, page);
      for (const Node& child : nodes) add(folder, child);
      turn += static_cast<uint32_t>(nodes.size());
      more = nodes.size() == page;
      if (more) after = nodes.back().name;
      if (more && is_full()) {
        folder->set_more(true);
        break;
      }
      if (turn < kEntriesATurn) continue;
      turn = 0;
      co_await yield_now(env_);
    }
  }
  co_return reply;
}

}  // namespace understudy
