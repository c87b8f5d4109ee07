// What was deleted since a copy was made stays deleted, also where every trace of it is gone by now.
#include <algorithm>

#include "nm/catalogue/catalogue.h"
#include "nm/rebuild/seen_object.h"

namespace understudy {
namespace {

constexpr int kNodesAtOnce = 1000;
constexpr int64_t kUploadMayTakeUs = int64_t{24} * 3600 * 1'000'000;

}  // namespace

// A server that had it, by the copy, lists it no more.
bool CatalogueRebuild::forgotten(const Node& node, const std::vector<Seen>& all) {
  // Or it moved to another pair since.
  const bool moved = std::ranges::any_of(all, [&](const Seen& seen) {
    return members_[seen.server].pair != node.pair && from_wire(seen.object.head());
  });
  if (node.kind == NodeKind::kFile && moved) return false;
  // Or no version is left of it, and its name is to say so.
  if (store_->lost.contains(node.id)) return false;
  // Or it is still to be rescued from the half that had it alone.
  if (node.kind == NodeKind::kFile && uncompared_.contains(node.announced_by)) return false;
  const bool unlisted = std::ranges::any_of(whole_, [&](const std::string& name) {
    const Member& member = members_[name];
    const bool keeps_it = node.kind != NodeKind::kFile || (node.pair == member.pair && node.announced);
    return keeps_it && std::ranges::find(all, name, &Seen::server) == all.end() &&
           !store_->job(member.id, node.id);
  });
  // Or it moved to a pair whose folders are from before that.
  return unlisted && !(node.kind == NodeKind::kFile && is_another_pair_older(node.pair));
}

void CatalogueRebuild::take_deletion(const std::vector<Seen>& all) {
  auto node = store_->node(FileId{all.front().object.name().object_id()});
  if (!node || node->kind != NodeKind::kFile) return;
  const Choice choice = choose(all);
  const Version newest = from_wire(choice.newest->object.head());
  const bool deleted = choice.newest->object.deleted() && newest >= node->announced;
  if (deleted) return bury(*node, newest);
  if (newest <= node->announced && forgotten(*node, all) && !wait_for_unheard(*node)) bury(*node, {});
}

void CatalogueRebuild::bury(const Node& node, Version tombstone) {
  ++summary_.gone;
  summary_.untraced += node.announced && !tombstone;
  // A name that was given up has a tombstone too: as its first version, and in the epoch of its making.
  const bool had_versions =
      node.announced || tombstone.counter > 1 || number(tombstone.epoch) > node.meta_version;
  const std::string path = had_versions ? path_when_deleted(*store_, node) : "";
  if (path.empty()) return store_->erase_node(node);
  Node buried = node;
  buried.announced = std::max(node.announced, tombstone);
  if (!tombstone) buried.announced_by = kUnknownServer;
  store_->update_node(node, buried);
  keep_deleted(buried, path, std::nullopt);
}

void CatalogueRebuild::keep_deleted(const Node& node, std::string path,
                                    const std::optional<DeletedFile>& before) {
  // What had the name last comes back first.
  const auto earlier = store_->deleted_at(path);
  DeletedFile deleted{.id = node.id,
                      .path = std::move(path),
                      .deleted_us = earlier ? std::max(now_us_, earlier->deleted_us + 1) : now_us_,
                      .deleted_by = "",
                      .owner = node.owner,
                      .size_bytes = node.size_bytes};
  if (before) {
    deleted.missed = before->missed;
    deleted.apart_since = before->apart_since;
  }
  store_->bury_node(node, deleted);
}

void CatalogueRebuild::note_tombstones(FileId id, const std::vector<Seen>& all) {
  std::map<ServerId, Version> tombstones;
  for (const Seen& seen : all) {
    if (seen.object.deleted()) tombstones[members_[seen.server].id] = from_wire(seen.object.head());
  }
  const auto differs = [&](const auto& one) { return one.second != tombstones.begin()->second; };
  if (std::ranges::any_of(tombstones, differs)) unequal_tombstones_[id] = std::move(tombstones);
}

// No comparison of halves tells tombstones apart. A job that does not fit notes what both halves have: a hint
// of an UNDELETE has to go onto that. Until then hints begin where the job does, at the file's first version.
void CatalogueRebuild::queue_unequal_tombstones() {
  for (const auto& [id, tombstones] : unequal_tombstones_) {
    const auto node = store_->deleted_node(id);
    if (!node || !store_->pairs.contains(node->pair)) continue;
    const Pair& pair = store_->pairs[node->pair];
    const auto acting = tombstones.find(pair.acting), other = tombstones.find(pair.other_half(pair.acting));
    if (acting == tombstones.end() || other == tombstones.end() || acting->second == other->second) continue;
    store_->put_job(store_->job(other->first, id), {.target = other->first,
                                                    .object = id,
                                                    .sequence = store_->cluster.next_job++,
                                                    .kind = JobKind::kDelete,
                                                    .from = {},
                                                    .to = acting->second,
                                                    .created_us = now_us_});
  }
}

// A rebuilt catalogue has no row of a deleted file, and nor has any after a PURGE. Then only the job tells
// what became of the copy that a late half brings, if its partner is away by that time.
void CatalogueRebuild::tell_absent_of_deletion(const Seen& tombstone) {
  const Member& member = members_[tombstone.server];
  const ServerId other = store_->pairs[member.pair].other_half(member.id);
  const auto listed = store_->listed.find(other);
  if (listed == store_->listed.end() || !listed->second.absent) return;
  store_->put_job(std::nullopt, {.target = other,
                                 .object = FileId{tombstone.object.name().object_id()},
                                 .sequence = store_->cluster.next_job++,
                                 .kind = JobKind::kDelete,
                                 .from = {},
                                 .to = from_wire(tombstone.object.head()),
                                 .created_us = now_us_});
}

// Of a name that the catalogue has no row of.
bool CatalogueRebuild::is_yet_to_be_deleted(const std::vector<Seen>& all, const Choice& choice) {
  const Version newest = from_wire(choice.newest->object.head());
  return std::ranges::any_of(all, [&](const Seen& seen) {
    const auto job = store_->job(members_[seen.server].id, FileId{seen.object.name().object_id()});
    if (!job || job->kind != JobKind::kDelete) return false;
    return newest ? job->to > newest : job->meta_version > choice.named->object.name().meta_version();
  });
}

// An upload may be under way, or a half that is away may have its first version.
bool CatalogueRebuild::may_yet_be_born(const Node& file) {
  if (file.state != NodeState::kPending) return false;
  return now_us_ - file.created_us < kUploadMayTakeUs || std::ranges::any_of(
                                                             store_->servers,
                                                             [&](const auto& one) {
                                                               return one.second.pair == file.pair &&
                                                                      !one.second.store_id.empty() &&
                                                                      !members_.contains(one.second.name);
                                                             });
}

Status CatalogueRebuild::drop_unlisted(std::vector<Node>* pending) {
  std::vector<Node> names;             // Folders last: they are in the paths of files.
  uint64_t after = uint64_t{1} << 63;  // Ids above 2^63 sort below zero.
  for (bool more = true; more;) {
    std::vector<FileId> ids;
    {
      auto rows =
          store_->db().statement("SELECT id FROM nodes WHERE id > ?1 AND state != 3 ORDER BY id LIMIT ?2");
      rows.bind(after).bind(uint64_t{kNodesAtOnce});
      while (true) {
        ASSIGN_OR_RETURN(bool found, rows.step());
        if (!found) break;
        ids.push_back(FileId{rows.column_uint64(0)});
      }
    }
    more = ids.size() == kNodesAtOnce;
    for (FileId id : ids) {
      after = number(id);
      if (id == kRootFolder || id == kTrashFolder) continue;
      auto seen = scratch_->statement("SELECT 1 FROM seen WHERE id = ?1 LIMIT 1");
      seen.bind(number(id));
      ASSIGN_OR_RETURN(bool listed, seen.step());
      auto node = listed ? std::nullopt : store_->node(id);
      if (!node) continue;
      const bool unborn = node->kind == NodeKind::kFile && !node->announced;
      const bool pair_is_here =
          std::ranges::any_of(members_, [&](const auto& one) { return one.second.pair == node->pair; });
      if (unborn ? !pair_is_here : !forgotten(*node, {})) {
        if (node->kind == NodeKind::kFile && pair_is_here) note_if_lost(*node, node->pair);
        continue;
      }
      if (node->kind != NodeKind::kFile) {
        names.push_back(*std::move(node));
      } else if (unborn && may_yet_be_born(*node)) {
        pending->push_back(*std::move(node));
      } else if (unborn || !wait_for_unheard(*node)) {
        bury(*node, {});
      }
    }
  }
  for (const Node& node : names) {
    ++summary_.gone;
    store_->set_durability(node.id, 0);
    store_->erase_node(node);
  }
  return {};
}

// A deleted file comes back with its last content, so also with its last place, owner and access list.
// No folders may be in a circle any more.
Status CatalogueRebuild::rename_deleted() {
  auto rows = scratch_->statement("SELECT name FROM renamed_deleted ORDER BY meta_version, id");
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return {};
    wire::NameRecord name;
    const BytesView record = rows.column_bytes(0);
    if (!name.ParseFromArray(record.data(), static_cast<int>(record.size())))
      return fail(Code::kCorrupt, "the scratch database of the rebuilding cannot be read");
    const FileId id{name.object_id()};
    std::string path = store_->deleted_path(id);
    const auto before = store_->deletion(id);
    const auto buried = store_->dig_up_node(id);
    if (!buried) continue;
    if (std::string last = path_when_deleted(*store_, node_of(name)); !last.empty()) path = std::move(last);
    Node node = *buried;
    node.owner = name.owner();
    store_->people().give_requests(id, buried->owner, node.owner);
    node.meta_version = name.meta_version();
    node.placed_us = name.placed_us();
    node.access_generation = std::max(node.access_generation, name.access_generation());
    store_->update_node(*buried, node);
    replace_access_list(id, name);
    keep_deleted(node, std::move(path), before);
  }
}

}  // namespace understudy
