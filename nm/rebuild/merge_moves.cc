// What a merge makes of files that were moving, or have moved, between pairs of which one is away.
#include <algorithm>

#include "nm/rebuild/seen_object.h"

namespace understudy {

// At a switch the target's acting primary has the newest version of everything. If it lacks one that the copy
// knows of, what came with that move stands for nothing, even if the source is away.
Status CatalogueRebuild::find_unswitched_moves() {
  if (!saw_arriving_) return {};
  std::set<uint64_t> moves;
  RETURN_IF_ERROR(for_each_object(false, [&](const std::vector<Seen>& all) {
    for (const Seen& seen : all) {
      if (seen.object.arriving() == 0) continue;
      const Member& member = members_[seen.server];
      const auto node = store_->node(FileId{seen.object.name().object_id()});
      const bool behind =
          node && node->pair != member.pair && from_wire(seen.object.head()) < node->announced;
      if (behind && store_->pairs[member.pair].acting == member.id) moves.insert(seen.object.arriving());
    }
  }));
  unswitched_ = std::move(moves);
  return {};
}

bool CatalogueRebuild::is_heard(PairId pair) const {
  return std::ranges::any_of(
      members_, [pair](const auto& one) { return one.second.pair == pair && !one.second.request.empty(); });
}

// A half of a pair that has a disk, and of which nobody has told what is on it; the acting one if there is
// one.
const Server* CatalogueRebuild::unheard_half() const {
  auto has_disk = [this](ServerId id) {
    const auto server = store_->servers.find(id);
    return server != store_->servers.end() && !server->second.store_id.empty() &&
           !members_.contains(server->second.name);
  };
  for (const auto& [id, pair] : store_->pairs) {
    if (is_heard(id)) continue;
    for (const ServerId half : {pair.acting, pair.home, pair.backup}) {
      if (has_disk(half)) return &store_->servers.at(half);
    }
  }
  return nullptr;
}

// That pair knows of a later time than the copy, and another one does not, though it ran when the copy was
// made. A pair that is away is asked first.
bool CatalogueRebuild::is_another_pair_older(PairId pair) const {
  if (!summary_.was_older || unheard_ != nullptr) return false;
  std::set<PairId> late, ran;
  for (const auto& [name, member] : members_) {
    if (member.late) late.insert(member.pair);
    if (!member.had_failed && !member.request.empty()) ran.insert(member.pair);
  }
  return late.contains(pair) && !std::ranges::includes(late, ran);
}

// A deletion would have left a tombstone (decision 0017), so a file that its pair has forgotten has moved. It
// is taken to be at a pair that is away, until that one comes: there nobody can delete it unseen, or write it
// anew.
bool CatalogueRebuild::wait_for_unheard(const Node& file) {
  if (unheard_ == nullptr) return false;
  Node node = file;
  node.pair = unheard_->pair;
  node.announced_by = unheard_->id;
  node.announced_lsn = unheard_->announced_lsn;
  store_->update_node(file, node);
  return true;
}

// Its pair is away. Only one half of another pair has the file, nothing newer, and its partner is here
// without it: not as an older copy of its folder, which has heard less of the name node.
bool CatalogueRebuild::is_yet_to_let_go(const Node& known, const Node& found, const std::vector<Seen>& all) {
  if (found.kind != NodeKind::kFile || is_heard(known.pair) || found.announced > known.announced)
    return false;
  uint64_t heard = 0;
  for (const Seen& seen : all) heard = std::max(heard, members_[seen.server].mark.index());
  return std::ranges::any_of(whole_, [&](const std::string& name) {
    const Member& member = members_[name];
    return member.pair == found.pair && member.mark.index() >= heard &&
           std::ranges::find(all, name, &Seen::server) == all.end();
  });
}

}  // namespace understudy
