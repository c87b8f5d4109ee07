// Commands about durability: what is set for folders, and hints.
//
// A hint is the content of one version for a target that lacks it. The hints of an
// object at a target stand behind what the target has confirmed without a gap, so with
// that they make the whole of the last one; the promised ones do so without the others,
// which have a time limit. As long as there is one, there is a job.
#include <fmt/format.h>

#include "nm/catalogue/change.h"

namespace understudy {

void Catalogue::set_durability(const wire::SetDurability& command, Change& change) {
  auto node = find(command.path(), /*follow_link=*/true);
  if (!node) return change.refuse(node.error());
  if (node->kind != NodeKind::kFolder) {
    return change.refuse(Code::kNotFolder, command.path() + ": is no folder; durability is set for folders, or for one write");
  }
  if (auto may = check_right(*node, command.path(), change.user, Right::kOwn); !may) return change.refuse(may.error());
  if (command.durability() != wire::DURABILITY_ASYNC && command.durability() != wire::DURABILITY_SYNC) {
    return change.refuse(Code::kInvalid, "durability is async or sync");
  }
  store_->set_durability(node->id, static_cast<uint8_t>(command.durability()));
  Node changed = *node;
  changed.meta_version = change.index;
  store_->update_node(*node, changed);
  queue_name(changed, change);
  change.outcome.set_object_id(number(node->id));
  change.outcome.set_path(command.path());
}

Catalogue::FolderDurability Catalogue::durability_of(const Node& node) {
  if (store_->durabilities.empty()) return {};
  FileId folder = node.kind == NodeKind::kFolder ? node.id : node.parent;
  while (true) {
    if (auto set = store_->durabilities.find(folder); set != store_->durabilities.end()) return {set->second, folder};
    if (folder == kRootFolder || folder == kTrashFolder) return {};
    folder = folder_above(folder);
    if (folder == kNoFile) return {};
  }
}

uint8_t Catalogue::durability_set_for(FileId folder) const {
  auto set = store_->durabilities.find(folder);
  return set == store_->durabilities.end() ? 0 : set->second;
}

bool Catalogue::contents_known(ServerId server) const { return !store_->unfilled.contains(server); }

HintTotals Catalogue::hint_totals(ServerId target) const {
  auto totals = store_->hint_totals.find(target);
  return totals == store_->hint_totals.end() ? HintTotals{} : totals->second;
}

HintTotals Catalogue::all_hints() const {
  HintTotals all;
  for (const auto& [target, totals] : store_->hint_totals) {
    all.hints += totals.hints;
    all.bytes += totals.bytes;
    all.sync_hints += totals.sync_hints;
    all.sync_bytes += totals.sync_bytes;
  }
  return all;
}

Version Catalogue::last_promised(ServerId target, FileId object) {
  const auto last = answered(store_->last_hint(target, object, /*promised=*/true));
  return last ? last->version : Version{};
}

Version Catalogue::held_with_hints(ServerId target, FileId object, bool promised, bool compared) {
  if (const auto last = store_->last_hint(target, object, promised)) return last->version;
  if (!contents_known(target) && !compared) return {};
  auto job = store_->job(target, object);
  if (job && job->to) return job->from;
  auto node = store_->node(object);
  return node ? apart_since(*node).value_or(node->announced) : Version{};
}

void Catalogue::add_hints(const wire::AddHints& command, Change& change) {
  Server* target = store_->server_named(command.target());
  Server* source = store_->server_named(command.server());
  if (!target || !source) return change.refuse(Code::kNotFound, command.target() + ": no such server");
  const Pair& pair = store_->pairs[source->pair];
  if (pair.acting != source->id || number(pair.epoch) != command.epoch() || pair.other_half(source->id) != target->id) {
    return change.refuse(Code::kStaleEpoch, fmt::format("{} does not act in epoch {}", source->name, command.epoch()));
  }
  if (command.sync() && target->in_sync) {
    return change.refuse(Code::kConflict, target->name + ": is in sync, and takes the versions itself");
  }
  uint64_t added = 0;
  std::map<FileId, Version> last;
  for (const auto& item : command.items()) added += add_hint(*source, *target, command, item, change, &last);
  change.outcome.set_count(added);
}

// Whether it stands there now. One that does not stand behind what there is helps nobody.
// `last`: what this command has added. To find the last promised hint anew would lead past all that are not promised.
bool Catalogue::add_hint(const Server& source, const Server& target, const wire::AddHints& command,
                         const wire::NewHint& item, const Change& change, std::map<FileId, Version>* last) {
  FileId object{item.object_id()};
  Version version = from_wire(item.version());
  const auto added = last->find(object);
  const bool compared = command.compared() != 0 && command.compared() == target.incarnation;
  const Version behind = added != last->end() ? added->second : held_with_hints(target.id, object, command.sync(), compared);
  auto old = store_->node(object);
  if (!old || old->kind != NodeKind::kFile || old->pair != source.pair) return true;  // Removed by now, or moved away.
  if (version <= behind) return true;
  if (from_wire(item.parent()) != behind) return false;
  if (!command.sync()) {
    auto job = store_->job(target.id, object);
    if (!job || !job->to || job->kind == JobKind::kDelete || version > job->to) return false;
  } else {
    if (version > old->announced) {
      Node node = *old;
      if (!keeps_row(node, command.keeps_missing() && item.kind() == wire::CHANGE_CHECKPOINT)) {
        store_->erase_lost(object);
        node.size_bytes = item.size_bytes();
        node.announced_by = source.id;
        node.announced_lsn = Lsn{item.lsn()};
      }
      const bool returns = node.state == NodeState::kUndeleting && item.kind() != wire::CHANGE_DELETE;
      if (node.state == NodeState::kPending || returns) node.state = NodeState::kLive;
      node.announced = version;
      if (item.kind() != wire::CHANGE_CHECKPOINT) note_attributes(node, item);
      store_->update_node(*old, node);
    }
    queue({.target = target.id,
           .object = object,
           .kind = behind ? JobKind::kWrite : JobKind::kCreate,
           .from = behind,
           .to = version,
           .bytes = version > old->announced ? item.bytes() : 0,  // Else its announcement has counted them.
           .oldest_lsn = Lsn{item.lsn()},
           .newest_lsn = Lsn{item.lsn()},
           .created_us = change.now_us});
  }
  // It may have been there without a promise.
  for (const Hint& hint : store_->hints(target.id, object, version, version)) store_->erase_hint(hint);
  (*last)[object] = version;
  store_->put_hint({.target = target.id,
                    .object = object,
                    .version = version,
                    .parent = behind,
                    .name_node = command.name_node(),
                    .lsn = Lsn{item.hint_lsn()},
                    .first_lsn = Lsn{item.first_lsn()},
                    .bytes = item.bytes(),
                    .time_us = item.time_us(),
                    .created_us = change.now_us,
                    .sync = command.sync()});
  return true;
}

// Those behind a dropped one would stand behind a gap.
uint64_t Catalogue::drop_hints_from(const std::vector<Hint>& first, bool promised_too) {
  uint64_t dropped = 0;
  for (const Hint& old : first) {
    if (store_->hints(old.target, old.object, old.version, old.version).empty()) continue;  // It went behind an earlier one.
    for (const Hint& hint : store_->hints(old.target, old.object, old.version)) {
      if (hint.sync && !promised_too) continue;
      store_->erase_hint(hint);
      ++dropped;
    }
    if (const auto job = store_->job(old.target, old.object)) store_->forget_hinted(*job);
  }
  return dropped;
}

void Catalogue::drop_hints(const wire::DropHints& command, Change& change) {
  constexpr uint32_t kDroppedAtOnce = 1000;
  if (command.name_node() != 0) {
    return change.outcome.set_count(drop_hints_from(store_->hints_kept_by(command.name_node(), kDroppedAtOnce), true));
  }
  Server* target = store_->server_named(command.target());
  if (!target) return change.refuse(Code::kNotFound, command.target() + ": no such server");
  change.outcome.set_count(drop_hints_from(store_->old_hints(target->id, command.created_before_us(), kDroppedAtOnce), false));
}

Status Catalogue::keep_hints_of(uint64_t name_node) {
  RETURN_IF_ERROR(begin_if_needed());
  for (uint64_t keeper : store_->hint_keepers()) {
    while (keeper != name_node && drop_hints_from(store_->hints_kept_by(keeper, 1000), true) > 0) {}
  }
  return {};
}

void Catalogue::end_hints(ServerId target, FileId object, Version upto, bool but_promised) {
  auto totals = store_->hint_totals.find(target);
  if (totals == store_->hint_totals.end() || totals->second.hints == 0) return;
  for (const Hint& hint : store_->hints(target, object, {}, upto)) {
    if (!(but_promised && hint.sync)) store_->erase_hint(hint);
  }
}

}  // namespace understudy
