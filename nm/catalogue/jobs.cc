// What each server still lacks: one job an object and target, the newest wanted.
#include <fmt/format.h>

#include "nm/catalogue/change.h"

namespace understudy {
namespace {

JobKind kind_of_version(Version from) { return from ? JobKind::kWrite : JobKind::kCreate; }

}  // namespace

void Catalogue::queue(Job wanted) {
  auto waiting = store_->job(wanted.target, wanted.object);
  if (!waiting) {
    if (wanted.sequence == 0) wanted.sequence = next_job();
    store_->put_job(std::nullopt, wanted);
    return;
  }
  Job job = *waiting;
  bool only_names = !wanted.to;
  if (job.kind == JobKind::kDelete && wanted.kind != JobKind::kDelete) {
    // A DELETE absorbs all else, but not what came back behind it: that travels with the tombstone.
    if (!wanted.to || wanted.to <= job.to) return;
    job.kind = wanted.kind;
  }
  if (!only_names) {
    if (!job.to) {
      job.from = wanted.from;
      job.oldest_lsn = wanted.oldest_lsn;
      if (wanted.kind != JobKind::kDelete) job.kind = wanted.kind;
    }
    job.to = std::max(job.to, wanted.to);
    job.newest_lsn = std::max(job.newest_lsn, wanted.newest_lsn);
    job.bytes += wanted.bytes;
  }
  job.meta_version = std::max(job.meta_version, wanted.meta_version);
  if (wanted.kind == JobKind::kDelete) {
    end_hints(job.target, job.object, job.to, /*but_promised=*/true);
    job.kind = JobKind::kDelete;
    job.bytes = 0;
  }
  if (wanted.kind == JobKind::kSync) {
    // What the target lacks was looked up just now.
    job.kind = JobKind::kSync;
    job.from = wanted.from;
  }
  store_->put_job(waiting, job);
}

uint64_t Catalogue::jobs_of_those_in_sync() const {
  uint64_t jobs = 0;
  for (const auto& [id, lag] : store_->lags) {
    const auto target = store_->servers.find(id);
    if (target != store_->servers.end() && target->second.in_sync) jobs += lag.jobs;
  }
  return jobs;
}

uint64_t Catalogue::names_settled() {
  constexpr uint64_t kLookedAtMax = 20'000;
  const uint64_t jobs = jobs_queued();
  if (jobs == 0) return applied_index();
  if (jobs > kLookedAtMax || !store_->owed_names.empty()) return 0;
  const uint64_t oldest = answered(store_->oldest_meta_version());
  return oldest == 0 ? applied_index() : oldest - 1;
}

void Catalogue::queue_name(const Node& node, const Change& change) {
  for (const auto& [id, server] : store_->servers) {
    if (node.kind == NodeKind::kFile && !keeps_name(server, node)) continue;
    queue({.target = id,
           .object = node.id,
           .kind = JobKind::kMetadata,
           .meta_version = change.index,
           .created_us = change.now_us});
  }
}

void Catalogue::drop_jobs(FileId object, bool but_promised) {
  constexpr Version kAll{Epoch{UINT64_MAX}, UINT64_MAX};
  for (const auto& job : store_->jobs_of(object)) {
    end_hints(job.target, object, kAll, but_promised);
    store_->erase_job(job);
  }
}

void Catalogue::announced(const wire::Announced& command, Change& change) {
  Server* server = store_->server_named(command.server());
  if (!server) return change.refuse(Code::kNotFound, command.server() + ": no such server");
  change.outcome.set_announced_lsn(number(server->announced_lsn));
  const Pair& pair = store_->pairs[server->pair];
  if (server->store_id != command.store_id() || pair.acting != server->id || number(pair.epoch) != command.epoch()) {
    return change.refuse(Code::kStaleEpoch, fmt::format("{} does not act in epoch {}", server->name, command.epoch()));
  }
  if (command.from_lsn() != number(server->announced_lsn) || command.to_lsn() < command.from_lsn()) {
    return change.refuse(Code::kConflict, fmt::format("{} announced up to {} so far", server->name,
                                                      number(server->announced_lsn)));
  }
  const ServerId other = pair.other_half(server->id);
  for (const auto& item : command.items()) {
    if (command.spares_returns() && item.kind() == wire::CHANGE_DELETE) {
      const auto node = store_->node(FileId{item.file_id()});
      if (node && node->state == NodeState::kUndeleting) continue;
    }
    announce_item(*server, pair, item, change, command);
    // Before other_lsn was told, tombstones were never held.
    if (item.held() && item.kind() == wire::CHANGE_DELETE && command.other_lsn() != 0) has_tombstone(other, item);
  }
  server->announced_lsn = Lsn{command.to_lsn()};
  if (auto half = store_->servers.find(other); half != store_->servers.end()) {
    half->second.confirmed_lsn = std::max(half->second.confirmed_lsn, Lsn{command.other_lsn()});
  }
  change.outcome.set_announced_lsn(command.to_lsn());
  change.outcome.set_count(static_cast<uint64_t>(command.items_size()));
}

Version Catalogue::lacked_by_acting(const Node& file) {
  const Pair* pair = this->pair(file.pair);
  const auto queued = pair == nullptr ? store_->lags.end() : store_->lags.find(pair->acting);
  if (queued == store_->lags.end() || queued->second.jobs == 0) return {};
  const auto lacking = job(pair->acting, file.id);
  return lacking && lacking->kind != JobKind::kDelete ? lacking->to : Version{};
}

Version Catalogue::newest_on_other_half(const Node& file) {
  const Version lacked = lacked_by_acting(file);
  // Checkpoints since then have left `announced_by` as it was.
  const bool is_newest = lacked && (lacked >= file.announced || file.announced_by != pair(file.pair)->acting);
  return is_newest ? lacked : Version{};
}

// A checkpoint leaves the size and time of a missing version in the file's row: by them SYNC --back knows a local copy of it.
bool Catalogue::keeps_row(const Node& file, bool by_checkpoint) {
  return by_checkpoint && (lost().contains(file.id) || lacked_by_acting(file));
}

void Catalogue::announce_item(const Server& server, const Pair& pair, const wire::AnnounceItem& item,
                              const Change& change, const wire::Announced& command) {
  FileId id{item.file_id()};
  Version version = from_wire(item.version());
  auto old = store_->node(id);
  if (!old || old->kind != NodeKind::kFile) return;  // Removed by now: its DELETE job is there.
  if (old->pair != pair.id) return;  // It moved away, with all that counts.
  if (version <= old->announced) return;  // Of a file that has come back: its tombstone, told late.
  if (item.kind() == wire::CHANGE_DELETE) {
    Erasing how{.has_parent = false, .from_own_line = command.from_own_line(), .parent = {}};
    if (command.tells_parents()) how.parent = from_wire(item.parent());
    return erase_file(*old, version, Lsn{item.lsn()}, change, how);
  }
  const Version parent = apart_since(*old).value_or(from_wire(item.parent()));
  Node node = *old;
  if (!keeps_row(node, command.keeps_missing() && item.kind() == wire::CHANGE_CHECKPOINT)) {
    store_->erase_lost(id);
    node.size_bytes = item.size_bytes();
    node.announced_by = server.id;
    node.announced_lsn = Lsn{item.lsn()};
    note_attributes(node, item);
  }
  if (node.state == NodeState::kPending || node.state == NodeState::kUndeleting) node.state = NodeState::kLive;
  node.announced = version;
  store_->update_node(*old, node);

  ServerId target = pair.other_half(server.id);
  if (target == kNoServer) return;
  if (item.held()) {
    // It has this one and all before.
    auto job = store_->job(target, id);
    if (job && job->to && job->kind != JobKind::kDelete) {
      wire::JobDone done;
      done.set_object_id(item.file_id());
      *done.mutable_to() = item.version();
      done.set_newest_lsn(number(job->newest_lsn));
      done.set_bytes(job->bytes);
      job_done(target, done);
      end_hints(target, id, version);
    }
    return;
  }
  queue({.target = target,
         .object = id,
         .kind = kind_of_version(parent),
         .from = parent,
         .to = version,
         .bytes = item.bytes(),
         .oldest_lsn = Lsn{item.lsn()},
         .newest_lsn = Lsn{item.lsn()},
         .created_us = change.now_us});
}

// It was brought there before the log had it: there is nothing left to do.
void Catalogue::has_tombstone(ServerId target, const wire::AnnounceItem& item) {
  const auto job = store_->job(target, FileId{item.file_id()});
  if (!job || job->kind != JobKind::kDelete || !job->to || job->to > from_wire(item.version())) return;
  wire::JobDone done;
  done.set_object_id(item.file_id());
  *done.mutable_to() = item.version();
  done.set_newest_lsn(number(job->newest_lsn));
  job_done(target, done);
  end_hints(target, job->object, job->to);
}

// No announcement does that for a content whose number is lower than an announced one.
void Catalogue::renew_row(FileId file, const Server& acting, const wire::AnnounceItem& newest) {
  const auto old = store_->node(file);
  if (!old || old->pair != acting.pair || pair(old->pair)->acting != acting.id || lost().contains(file)) return;
  if (newest.has_version() ? from_wire(newest.version()) != old->announced : !newest_on_other_half(*old)) return;
  Node node = *old;
  node.size_bytes = newest.size_bytes();
  node.announced_by = acting.id;
  node.announced_lsn = acting.announced_lsn;
  note_attributes(node, newest);
  store_->update_node(*old, node);
}

void Catalogue::jobs_done(const wire::JobsDone& command, Change& change) {
  Server* target = store_->server_named(command.target());
  if (!target) return change.refuse(Code::kNotFound, command.target() + ": no such server");
  target->confirmed_lsn = std::max(target->confirmed_lsn, Lsn{command.confirmed_lsn()});
  uint64_t gone = 0;
  for (const auto& item : command.items()) {
    const FileId file{item.object_id()};
    auto node = item.lost() ? store_->node(file) : std::nullopt;
    if (node && (node->announced <= from_wire(item.to()) || item.only_checkpoints_since())) {
      store_->put_lost(file, {node->pair, from_wire(item.to()), command.lost_disk(), change.now_us});
    }
    if (item.has_newest()) renew_row(file, *target, item.newest());
    if (item.has_apart_since()) store_->note_apart(file, from_wire(item.apart_since()));
    gone += job_done(target->id, item);
    end_hints(target->id, FileId{item.object_id()}, from_wire(item.to()));
  }
  change.outcome.set_count(gone);
}

// Whether nothing of it is left.
bool Catalogue::job_done(ServerId target, const wire::JobDone& item) {
  auto old = store_->job(target, FileId{item.object_id()});
  if (!old) return false;
  Version to = from_wire(item.to());
  bool versions_done = !old->to || to >= old->to;
  bool name_done = item.meta_version() >= old->meta_version;
  if (versions_done && name_done) {
    store_->erase_job(*old);
    return true;
  }
  Job job = *old;
  if (!item.partial()) job.sequence = next_job();  // What came since queues up behind the others.
  if (name_done && job.kind != JobKind::kDelete) job.meta_version = 0;
  if (versions_done) {
    if (job.kind != JobKind::kDelete) job.kind = JobKind::kMetadata;
    job.from = job.to = {};
    job.bytes = 0;
    job.oldest_lsn = job.newest_lsn = kNoLsn;
  } else if (to > job.from) {
    job.from = to;
    if (job.kind == JobKind::kCreate) job.kind = JobKind::kWrite;
    job.bytes -= std::min(job.bytes, item.bytes());
    // What is left was announced behind all that the job held when it was taken.
    if (item.newest_lsn() >= number(job.oldest_lsn)) job.oldest_lsn = Lsn{item.newest_lsn() + 1};
  }
  store_->put_job(old, job);
  return false;
}

// The row comes to be as if the other half had announced that version before it failed. False: something else came first.
bool Catalogue::announce_late(const Server& acting, const wire::NewJob& job) {
  const auto old = store_->node(FileId{job.object_id()});
  if (!old || old->pair != acting.pair || pair(old->pair)->acting != acting.id) return false;
  if (old->announced != from_wire(job.unannounced().version())) return false;
  Node node = *old;
  if (node.state == NodeState::kPending) node.state = NodeState::kLive;
  node.announced = std::max(node.announced, from_wire(job.to()));
  node.announced_by = pair(old->pair)->other_half(acting.id);
  node.announced_lsn = kNoLsn;
  node.size_bytes = job.unannounced().size_bytes();
  note_attributes(node, job.unannounced());
  store_->update_node(*old, node);
  return true;
}

void Catalogue::add_jobs(const wire::AddJobs& command, Change& change) {
  Server* target = store_->server_named(command.target());
  if (!target) return change.refuse(Code::kNotFound, command.target() + ": no such server");
  for (const auto& item : command.items()) {
    auto kind = static_cast<JobKind>(item.kind());
    if (kind < JobKind::kCreate || kind > JobKind::kSync) {
      return change.refuse(Code::kInvalid, fmt::format("{}: no kind of job", static_cast<int>(item.kind())));
    }
  }
  // What takes a job's place stands in its place: whoever waits for all that was queued by now waits for it.
  std::map<uint64_t, uint64_t> places;
  for (const auto& item : command.done()) {
    auto job = store_->job(target->id, FileId{item.object_id()});
    if (job) places[item.object_id()] = job->sequence;
    job_done(target->id, item);
  }
  for (const auto& item : command.items()) {
    auto kind = static_cast<JobKind>(item.kind());
    FileId object{item.object_id()};
    if (kind != JobKind::kDelete && !store_->node(object)) continue;  // Removed meanwhile, with a job of its own.
    if (!store_->places().empty() && item.has_to() && is_elsewhere(object, target->pair)) continue;  // It moved away meanwhile.
    if (item.has_unannounced() && !announce_late(*target, item)) continue;
    queue({.target = target->id,
           .object = object,
           .sequence = places[item.object_id()],
           .kind = kind,
           .from = from_wire(item.from()),
           .to = from_wire(item.to()),
           .meta_version = item.meta_version(),
           .bytes = item.bytes(),
           .oldest_lsn = Lsn{item.lsn()},
           .newest_lsn = Lsn{item.lsn()},
           .created_us = change.now_us});
  }
  for (const auto& item : command.done()) {
    // What has no version job any more needs no hints. (What was queued anew does.)
    auto job = store_->job(target->id, FileId{item.object_id()});
    if (!job || !job->to) end_hints(target->id, FileId{item.object_id()}, from_wire(item.to()));
  }
  change.outcome.set_count(static_cast<uint64_t>(command.items_size()));
}

}  // namespace understudy
