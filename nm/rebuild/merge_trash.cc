// Nothing goes with a removed folder that its remover could not see. This log has leapt, and gone on without
// what a late server knows: each side may have removed a folder into which the other has written. That goes
// to /lost+found.
#include <algorithm>

#include "nm/rebuild/seen_object.h"

namespace understudy {
namespace {

constexpr uint32_t kChildrenAtOnce = 1000;

}  // namespace

// While the tree is still that of the copy.
Status CatalogueRebuild::note_removed_folders() {
  auto rows = store_->db().statement(
      "WITH RECURSIVE below(id, at) AS (SELECT id, meta_version FROM nodes WHERE parent = ?1 AND kind = 2 "
      "UNION ALL SELECT n.id, b.at FROM below b CROSS JOIN nodes n ON n.parent = b.id WHERE n.kind = 2) "
      "SELECT id, at FROM below");
  rows.bind(number(kTrashFolder));
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return {};
    removed_at_[FileId{rows.column_uint64(0)}] = rows.column_uint64(1);
  }
}

void CatalogueRebuild::note_came(const Node& node, FileId from) {
  const auto removed = removed_at_.find(from);
  auto came = scratch_->statement("INSERT OR REPLACE INTO came VALUES(?1, ?2, ?3)");
  came.bind(number(node.id))
      .bind(number(node.parent))
      .bind(removed == removed_at_.end() ? 0 : removed->second);
  (void)came.run();  // Damage shows when they are read.
}

// No folders may be in a circle any more.
Status CatalogueRebuild::keep_unseen_from_trash() {
  uint64_t known_there = 0;
  for (const auto& [name, member] : members_) {
    // Its mark may be a second older than its names.
    if (member.late)
      known_there = std::max({known_there, member.mark.index(), member.request.newest_name().meta_version()});
  }
  if (known_there == 0) return {};
  // Whoever changed the log that was lost saw what a server has that was away then.
  const auto lost = store_->listed.find(kNoServer);
  const auto since =
      start_behind(std::max(known_there, lost == store_->listed.end() ? 0 : lost->second.index));
  if (!since) return {};
  RETURN_IF_ERROR(keep_what_came(*since));
  return keep_what_was_written(*since);
}

// For folders that were removed here, from that index on.
Status CatalogueRebuild::keep_what_came(uint64_t since) {
  const auto was_removed_since = [&](FileId folder) {
    auto top = store_->node(folder);
    while (top && top->parent != kTrashFolder && top->parent != kNoFile) top = store_->node(top->parent);
    return top && top->parent == kTrashFolder && top->meta_version >= since;
  };
  // What is in a folder that came goes with that. What only moved between folders that were removed here
  // was seen by their remover.
  auto rows = scratch_->statement(
      "WITH unseen AS (SELECT id, folder FROM came WHERE removed_at < ?1) "
      "SELECT id, folder FROM unseen WHERE folder NOT IN (SELECT id FROM unseen) ORDER BY folder, id");
  rows.bind(since);
  std::pair<FileId, bool> last{kNoFile, false};
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return {};
    const FileId folder{rows.column_uint64(1)};
    if (folder != last.first) last = {folder, was_removed_since(folder)};
    if (last.second) bring_back(FileId{rows.column_uint64(0)}, /*for_good=*/true);
  }
}

// Here, from that index on, into folders whose removal has come now.
Status CatalogueRebuild::keep_what_was_written(uint64_t since) {
  std::vector<std::pair<FileId, int64_t>> folders;  // With the time of the removal.
  auto rows =
      scratch_->statement("SELECT id FROM placed WHERE folder = ?1 AND meta_version < ?2 ORDER BY id");
  rows.bind(number(kTrashFolder)).bind(since);
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) break;
    if (const auto removed = store_->removed_folder(FileId{rows.column_uint64(0)}))
      folders.emplace_back(removed->id, removed->removed_us);
  }
  while (!folders.empty()) {
    const auto [folder, removed_us] = folders.back();
    folders.pop_back();
    for (auto page = store_->children(folder, "", kChildrenAtOnce); !page.empty();
         page = store_->children(folder, page.back().name, kChildrenAtOnce)) {
      for (const Node& node : page) {
        const bool is_new = node.meta_version >= since && node.meta_version != summary_.index &&
                            std::max(node.created_us, node.placed_us) > removed_us;
        if (is_new || number(node.announced.epoch) >= since) {
          bring_back(node.id, /*for_good=*/true);
        } else if (node.kind == NodeKind::kFolder) {
          folders.emplace_back(node.id, removed_us);
        }
      }
    }
  }
  return {};
}

}  // namespace understudy
