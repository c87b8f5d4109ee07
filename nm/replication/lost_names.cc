#include "nm/replication/lost_names.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"
#include "nm/replication/queue_jobs.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

wire::NewJob job_of(uint64_t id, wire::JobKind kind) {
  wire::NewJob job;
  job.set_object_id(id);
  job.set_kind(kind);
  return job;
}

// The other half may be yet to let go of a partition that has moved away.
bool is_at_home(const Catalogue& catalogue, ServerId half, FileId file) {
  const Server* server = catalogue.server(half);
  return server != nullptr && catalogue.places().holds(server->pair, partition_of(file));
}

// Names and deletions that the other half has, and the acting primary has not.
Task<Status> add_lost_by_primary(Catalogue* catalogue, ServerLinks* links, ServerId primary, ListedHalf half,
                                 ListedHalf other, NewJobs* jobs) {
  for (const auto& [id, there] : *other.listed) {
    const auto found = half.listed->find(id);
    const HalfView here = found == half.listed->end() ? HalfView{} : half_view(found->second);
    // A file's first version brings its name along.
    const bool name = there.meta_version() > here.meta_version && (here.present || !there.has_head());
    if (here.deleted || (!there.deleted() && !name) || catalogue->job(primary, FileId{id})) continue;
    if (const auto node = catalogue->node(FileId{id})) {
      if (there.deleted()) continue;
      jobs->Add(job_of(id, wire::JOB_METADATA));
      jobs->rbegin()->set_meta_version(node->meta_version);
    } else if (there.deleted() && is_at_home(*catalogue, primary, FileId{id})) {
      // Its job may have ended since it was listed.
      wire::MemberStatRequest ask;
      ask.set_file_id(id);
      auto asking = call_server<wire::MemberStatReply>(links, half.server, wire::MEMBER_STAT, ask);
      CO_ASSIGN_OR_RETURN(const auto now, co_await asking);
      if (now.deleted() || from_wire(now.head()) >= from_wire(there.head())) continue;
      jobs->Add(job_of(id, wire::JOB_DELETE));
      *jobs->rbegin()->mutable_to() = there.head();
    }
  }
  co_return Status{};
}

// Folders and links that only this half has, and the log has not.
void add_lost_removals(Catalogue* catalogue, ServerId server, const ListedHalf& half, const ListedHalf& other,
                       NewJobs* jobs) {
  for (const auto& [id, here] : *half.listed) {
    if (here.has_head() || other.listed->contains(id)) continue;
    if (catalogue->node(FileId{id}) || catalogue->job(server, FileId{id})) continue;
    jobs->Add(job_of(id, wire::JOB_DELETE));
    jobs->rbegin()->set_meta_version(catalogue->applied_index());
  }
}

}  // namespace

Task<Status> queue_lost_names(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, ListedHalf half,
                              ListedHalf other) {
  const auto [server, pair, partner, acting] = catalogue->half(half.server);
  if (server == nullptr) co_return fail(Code::kInternal, half.server + " is unknown");
  const ServerId id = server->id;
  NewJobs jobs;
  if (acting == server)
    CO_RETURN_IF_ERROR(co_await add_lost_by_primary(catalogue, links, id, half, other, &jobs));
  add_lost_removals(catalogue, id, half, other, &jobs);
  const auto undeleted = std::ranges::remove_if(jobs, [catalogue](const wire::NewJob& job) {
    return job.kind() == wire::JOB_DELETE && catalogue->node(FileId{job.object_id()});
  });
  jobs.erase(undeleted.begin(), undeleted.end());
  co_return co_await queue_jobs(proposer, half.server, std::move(jobs));
}

}  // namespace understudy
