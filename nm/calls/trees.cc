#include "nm/calls/trees.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr uint32_t kLookedAtInTurn = 1000;

}  // namespace

std::vector<TreePieces::Found> TreePieces::next(uint32_t limit) {
  std::vector<Found> found;
  for (uint32_t folders = 0; more() && folders < limit && found.size() < limit; ++folders) {
    const Open at = std::move(open_.back());
    open_.pop_back();
    const auto room = static_cast<uint32_t>(limit - found.size());
    auto page = catalogue_->children(at.folder, at.after, room);
    if (page.size() == room) open_.push_back({at.folder, at.path_size, page.back().name});
    for (Node& node : page) {
      const size_t path_size = at.path_size + 1 + node.name.size();
      if (node.kind == NodeKind::kFolder) open_.push_back({node.id, path_size, ""});
      found.push_back({std::move(node), path_size});
    }
  }
  return found;
}

PairsOfTree::PairsOfTree(Catalogue* catalogue, FileId folder)
    : catalogue_(catalogue), folder_(folder), seen_(catalogue->applied_index()), pieces_(catalogue, folder) {}

// Files that were moved into the tree, or in it, are noted on the way.
bool PairsOfTree::has_missed_a_folder() {
  const RecentMoves& moves = catalogue_->recent_moves();
  const uint64_t seen = std::exchange(seen_, catalogue_->applied_index());
  if (!moves.has_all_behind(seen)) return true;
  for (const RecentMoves::Move& move : moves.behind(seen)) {
    const auto node = catalogue_->is_under(move.node, folder_) ? catalogue_->node(move.node) : std::nullopt;
    if (node && node->kind == NodeKind::kFolder) return true;
    if (node && node->kind == NodeKind::kFile) found_.insert(node->pair);
  }
  return false;
}

void PairsOfTree::look() {
  if (has_missed_a_folder()) pieces_ = TreePieces(catalogue_, folder_);
  for (const auto& [node, path_size] : pieces_.next(kLookedAtInTurn)) {
    if (node.kind == NodeKind::kFile) found_.insert(node.pair);
  }
}

Task<Result<Weighed>> weigh(Env& env, Catalogue* catalogue, FileId folder, std::string owner,
                            Progress progress) {
  Weighed all;
  for (TreePieces tree(catalogue, folder);;) {
    for (const auto& [node, path_size] : tree.next(kLookedAtInTurn)) {
      // Whoever owns a folder owns what is in it, but for what an earlier program left there.
      if (!owner.empty() && node.owner != owner && catalogue->right_of(node, owner) < Right::kOwn) {
        auto path = catalogue->path_of(node.id);
        co_return fail(Code::kDenied, (path ? printable(*path) : node.name) + ": belongs to " + node.owner +
                                          ", who has to delete or move it first; nothing was deleted");
      }
      all.longest = std::max(all.longest, path_size);
      if (node.kind == NodeKind::kFolder) {
        ++all.size.folders;
      } else if (node.kind == NodeKind::kFile) {
        ++all.size.files;
        all.size.bytes += node.size_bytes;
      }
    }
    if (!tree.more()) co_return all;
    progress.made(env);
    auto others = yield_now(env);
    co_await others;
  }
}

Task<Status> check_paths_fit(Env& env, Catalogue* catalogue, std::string from, std::string to,
                             Progress progress) {
  const auto journey = catalogue->journey(from, to);
  if (!journey || journey->to_size <= journey->from_size) co_return Status{};
  size_t longest = journey->to_size;
  if (journey->node.kind == NodeKind::kFolder && journey->longest > kPathSizeMax) {
    CO_ASSIGN_OR_RETURN(const Weighed tree, co_await weigh(env, catalogue, journey->node.id, "", progress));
    longest += tree.longest;
  }
  if (longest <= kPathSizeMax) co_return Status{};
  co_return fail(Code::kInvalid,
                 fmt::format("{}: a path would have {} bytes there, and {} are the most; nothing was moved",
                             printable(to), longest, kPathSizeMax));
}

}  // namespace understudy
