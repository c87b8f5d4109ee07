// The storage server as those see it who watch it.
#include "common/env/disk_metrics.h"
#include "ss/links/name_node_link.h"
#include "ss/storage_server.h"

namespace understudy {

Status StorageServer::ready() const {
  if (stopping_) return fail(Code::kUnavailable, "it is stopping");
  if (!link_) return fail(Code::kUnavailable, "it is still starting");
  if (link_->disk_hangs()) return fail(Code::kUnavailable, "its disk hangs");
  if (!store_->files_there()) return fail(Code::kUnavailable, "it has lost its disk, or a file of its log");
  if (!link_->registered()) return fail(Code::kUnavailable, "no name node knows of it yet");
  return {};
}

void StorageServer::write_metrics(MetricsPage* page) {
  write_disk_metrics(env_, options_.folder, page);
  page->gauge("clients", "Connections of clients.", crowd_.size());
  if (!link_ || !store_) return;
  page->gauge("registered", "1: a name node knows of this server.", link_->registered());
  page->gauge("acting", "1: it acts as primary of its pair.", state_->fence.serving() != kNoEpoch);
  page->gauge("epoch", "The last epoch that it knows of.", number(store_->greatest_epoch()));
  page->gauge("changes", "Changes that are under way.", state_->changes.size());
  page->gauge("store_files", "Files that it holds.", store_->file_count());
  page->gauge("store_bytes", "Bytes of their newest versions.", store_->byte_count());
  page->gauge("set_aside_versions", "Versions that are here alone, beside the newest ones.",
              store_->divergent_count());
  const wire::SpaceReport space = store_->space();
  page->gauge("log_bytes", "What its log takes on the disk.", space.stored());
  page->gauge("log_reclaimable_bytes", "Of it, what is no longer needed, and compaction can give back.",
              space.reclaimable());
  page->counter("log_compacted_bytes_total", "What compaction has given back since this process began.",
                space.compacted());
  const wire::ScrubStatus scrub = store_->scrub_status();
  page->gauge("scrub_damaged_records", "Records found damaged and not repaired yet.", scrub.damaged());
  page->counter("scrub_repaired_records_total", "Records repaired since the folder was made.",
                scrub.repaired());
  page->gauge("scrub_last_end_timestamp_seconds",
              "When a pass over everything ended last, in seconds since 1970; 0: never.");
  page->seconds({}, std::chrono::microseconds(scrub.last_end_us()));
  page->gauge("scrub_pass_bytes", "Verified by the pass that is under way.", scrub.pass_bytes());
  const FileStore::Caches caches = store_->caches();
  page->caches({{"index_pages", caches.pages}, {"chunks_ahead", caches.chunks}});
}

}  // namespace understudy
