#include "nm/replication/unfit_files.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"
#include "nm/core/told_space.h"
#include "nm/replication/replication_worker.h"
#include "nm/replication/version_pages.h"

namespace understudy {

Task<std::set<FileId>> UnfitFiles::look(std::string source) {
  std::set<FileId> files;
  const Server* server = catalogue_->server(target_);
  const ServerLink* link = links_->find(target_);
  if (server == nullptr || link == nullptr) co_return files;
  if (!catalogue_->contents_known(server->id) || refuses_content(link->last_heartbeat)) co_return files;
  for (const Job& job : worker_->waiting_for_room()) {
    if (job.kind == JobKind::kDelete || !ReplicationWorker::is_big_job(job)) continue;
    const auto has_sync = co_await has_sync_version(source, job);
    if (has_sync && !*has_sync) files.insert(job.object);
  }
  co_return files;
}

Task<Result<bool>> UnfitFiles::has_sync_version(std::string source, Job job) {
  Seen& seen = seen_[job.object];
  if (!seen.upto || seen.from != job.from || seen.upto > job.to) seen = {.from = job.from, .upto = job.from};
  for (HeaderPages line(links_, std::move(source), job.object, seen.upto, job.to); !seen.has_sync;) {
    CO_ASSIGN_OR_RETURN(const VersionRecords page, co_await line.next());
    if (page.empty()) break;
    seen.has_sync =
        std::ranges::any_of(page, [](const auto& one) { return one.durability() == wire::DURABILITY_SYNC; });
    seen.upto = from_wire(page.back().version());
  }
  co_return seen.has_sync;
}

}  // namespace understudy
