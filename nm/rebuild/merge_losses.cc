// Versions, names and deletions that a copy knows of and no server lists: the servers' folders may be older
// copies still.
#include <algorithm>

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/rebuild/seen_object.h"

namespace understudy {

bool CatalogueRebuild::is_all_here(PairId pair) const {
  return std::ranges::all_of(store_->servers, [&](const auto& one) {
    const Server& server = one.second;
    return server.pair != pair || server.store_id.empty() || members_.contains(server.name);
  });
}

// Before the pair's row is changed. After a later epoch than the copy's somebody has decided already.
bool CatalogueRebuild::may_be_set_back(const Pair& pair) const {
  bool in_doubt = pair.acting == kNoServer;
  for (const auto& [name, member] : members_) {
    if (member.pair != pair.id) continue;
    if (Epoch{member.request.epoch()} > pair.epoch) return false;
    if (whole_.contains(name) && store_->servers.at(member.id).in_sync) return false;
    in_doubt |= member.set_back;
  }
  return in_doubt && is_all_here(pair.id);
}

// No server has listed its newest version.
void CatalogueRebuild::note_if_lost(const Node& file, PairId pair) {
  if (file.state != NodeState::kLive || store_->lost.contains(file.id)) return;
  bool hinted = false;
  for (const auto& [id, server] : store_->servers) {
    if (server.pair != pair || store_->hints(id, file.id, file.announced, {}, 1).empty()) continue;
    // Without a promise the acting primary does not wait for them: it gets them only by a later comparison.
    const bool come_first = !is_filled_by_acting(server) || store_->hint_totals[id].sync_hints > 0;
    if (come_first && keeps_hints(server)) return;
    hinted |= keeps_hints(server);
  }
  const auto writer = store_->servers.find(file.announced_by);
  const std::string& disk = writer != store_->servers.end() ? writer->second.name : store_->pairs[pair].name;
  missing_[pair].push_back({file.id, {pair, file.announced, disk, now_us_}, hinted});
}

// Old copies do not act by themselves: the true folder may yet be found. PROMOTE --force names what they
// lack.
void CatalogueRebuild::settle_losses() {
  for (const auto& [id, files] : missing_) {
    if (set_back_.contains(id) && !std::ranges::all_of(files, &Missing::hinted)) {
      wait_for_force(store_->pairs[id]);
    } else if (is_all_here(id) && unheard_ == nullptr) {  // Else who is away may have them.
      for (const Missing& missing : files) {
        if (!leave_to_comparison(missing)) mark_lost(missing);
      }
    }
  }
}

// The acting primary stands at a tombstone, and would refuse every write of the file. Once the halves are
// compared, such a job brings back what is left, and tells of the loss (nm/replication/lost_versions.h).
bool CatalogueRebuild::leave_to_comparison(const Missing& missing) {
  const Pair& pair = store_->pairs[missing.lost.pair];
  const auto acting = store_->servers.find(pair.acting),
             other = store_->servers.find(pair.other_half(pair.acting));
  if (missing.hinted || acting == store_->servers.end() || other == store_->servers.end() ||
      other->second.in_sync || !members_.contains(other->second.name))
    return false;
  const wire::ListedObject there = listed_object(acting->second.name, missing.file);
  if (!there.deleted()) return false;
  lost_returns_.push_back({.target = pair.acting,
                           .object = missing.file,
                           .sequence = store_->cluster.next_job++,
                           .kind = JobKind::kWrite,
                           .from = from_wire(there.head()),
                           .to = missing.lost.version,
                           .created_us = now_us_});
  return true;
}

void CatalogueRebuild::wait_for_force(Pair& pair) {
  pair.acting = kNoServer;
  for (auto& [id, server] : store_->servers) {
    if (server.pair != pair.id) continue;
    server.in_sync = false;
    store_->set_unfilled(id, true);
  }
}

void CatalogueRebuild::mark_lost(const Missing& missing) {
  const auto& [file, lost, hinted] = missing;
  const auto node = store_->node(file);
  if (!node) return;
  store_->put_lost(file, lost);
  wire::Event event;
  event.set_kind("lost");
  event.set_server(lost.server);
  event.set_file_id(number(file));
  event.set_path(path_when_deleted(*store_, *node));
  *event.mutable_version() = to_wire(lost.version);
  event.set_text(printable(event.path()) + ": version " + lost.version.to_string() +
                 " is in the name node's copy, but on no server that has come: it counts as lost" +
                 (hinted ? ", unless a hint brings it back" : ""));
  tell_event(std::move(event));
}

// Or they would still serve them under their old names. No comparison tells what both halves lack.
void CatalogueRebuild::queue_missed_changes() {
  for (const Job& job : lost_returns_) store_->put_job(store_->job(job.target, job.object), job);
  for (const FileId id : missed_changes_) {
    const auto live = store_->node(id), node = live ? live : store_->deleted_node(id);
    if (!node || !store_->pairs.contains(node->pair)) continue;
    const ServerId acting = store_->pairs[node->pair].acting;
    if (acting == kNoServer || !is_all_here(node->pair)) continue;
    const auto waiting = store_->job(acting, id);
    Job job = waiting.value_or(Job{.target = acting,
                                   .object = id,
                                   .sequence = store_->cluster.next_job++,
                                   .kind = JobKind::kMetadata,
                                   .created_us = now_us_});
    if (live) {
      job.meta_version = std::max(job.meta_version, node->meta_version);
    } else if (!waiting) {
      job.kind = JobKind::kDelete;
      job.to = node->announced;
    }
    store_->put_job(waiting, job);
  }
}

}  // namespace understudy
