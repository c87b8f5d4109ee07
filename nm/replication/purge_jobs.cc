#include "nm/replication/purge_jobs.h"

#include <vector>

#include "nm/catalogue/catalogue.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/old_copies.h"

namespace understudy {

// A job without a position comes from a comparison. After a rebuild or a restore its file may only be
// unknown.
bool is_purge(Catalogue& catalogue, const Job& job) {
  return job.kind == JobKind::kDelete && job.to && job.newest_lsn != kNoLsn && !catalogue.node(job.object) &&
         !catalogue.deleted_node(job.object);
}

Task<Status> drop_purged(Env& env, Catalogue* catalogue, ServerLinks* links, std::string half) {
  const Server* server = catalogue->server(half);
  if (server == nullptr) co_return fail(Code::kUnavailable, half + " is unknown");
  for (JobPages pages(env, catalogue, server->id);;) {
    const std::vector<Job> page = co_await pages.next();
    if (page.empty()) co_return Status{};
    std::vector<FileId> files;
    for (const Job& job : page) {
      if (is_purge(*catalogue, job)) files.push_back(job.object);
    }
    if (!files.empty())
      CO_RETURN_IF_ERROR(co_await drop_old_copies(catalogue, links, half, std::move(files)));
  }
}

}  // namespace understudy
