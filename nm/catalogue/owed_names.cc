// A server with an empty folder is to get every folder and link. Of many, a part is queued at a time, so that
// no command takes long.
//
// Their places in the queue are set apart when it registers. While any is owed, a job waits at one of these
// places or before them. So whoever waits for all that was queued by some time waits for the owed names too.
#include "nm/catalogue/change.h"

namespace understudy {
namespace {

// More than a catalogue can have names. Part of what a command means: it never changes.
constexpr uint64_t kPlacesSetApart = uint64_t{1} << 36;

}  // namespace

void Catalogue::queue_all_names(ServerId target, uint32_t at_once, const Change& change) {
  store_->erase_owed_names(target);
  const auto& cluster = store_->cluster;
  if (at_once != 0 && store_->names({}, cluster.next_object, at_once).size() == at_once) {
    const OwedNames owed{.objects_before = cluster.next_object,
                         .sequence = cluster.next_job,
                         .at_once = at_once,
                         .about = cluster.folders,
                         .since_us = change.now_us};
    store_->cluster.next_job += kPlacesSetApart;
    return queue_part_of_names(target, owed);
  }
  for (const auto& [id, meta_version] : store_->names()) {
    queue({.target = target,
           .object = id,
           .kind = JobKind::kMetadata,
           .meta_version = meta_version,
           .created_us = change.now_us});
  }
}

void Catalogue::queue_part_of_names(ServerId target, OwedNames owed) {
  const auto names = store_->names(owed.after, owed.objects_before, owed.at_once);
  for (const auto& [id, meta_version] : names) {
    const auto waiting = store_->job(target, id);
    Job job = waiting.value_or(Job{.target = target,
                                   .object = id,
                                   .sequence = owed.sequence,
                                   .kind = JobKind::kMetadata,
                                   .created_us = owed.since_us});
    job.sequence = std::min(job.sequence, owed.sequence++);
    job.meta_version = std::max(job.meta_version, meta_version);
    store_->put_job(waiting, job);
  }
  if (names.size() < owed.at_once) return store_->erase_owed_names(target);
  owed.after = names.back().first;
  owed.about -= std::min<uint64_t>(owed.about, names.size());
  store_->put_owed_names(target, owed);
}

std::vector<std::string> Catalogue::yet_to_get_name(FileId object) {
  std::vector<std::string> names;
  for (const auto& [id, server] : store_->servers) {
    if (job(id, object) || store_->owed_names.contains(id)) names.push_back(server.name);
  }
  return names;
}

// Behind each command. The next part comes when the first half of the last one is done, so that the queue
// never runs dry.
void Catalogue::queue_owed_names() {
  for (const auto& [target, owed] : std::map(store_->owed_names)) {
    const auto oldest = store_->jobs(target, owed.sequence - owed.at_once - 1, 1);
    if (oldest.empty() || oldest.front().sequence >= owed.sequence - owed.at_once / 2)
      queue_part_of_names(target, owed);
  }
}

}  // namespace understudy
