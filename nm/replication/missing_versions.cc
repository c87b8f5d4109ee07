#include "nm/replication/missing_versions.h"

#include <algorithm>
#include <numeric>

#include "nm/catalogue/catalogue.h"
#include "nm/replication/queue_jobs.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kNodesLookedAt = 1000;

bool has(const wire::FileDigest& there, Version version) {
  const Version head = from_wire(there.head());
  return head >= version ||
         std::ranges::any_of(there.recent(), [&](const auto& one) { return from_wire(one) == version; });
}

// Nothing: it has all that the log says of the node.
std::optional<wire::NewJob> job_for(const Node& node, const wire::FileDigest* there) {
  wire::NewJob job;
  job.set_object_id(number(node.id));
  if (node.meta_version > (there == nullptr ? 0 : there->meta_version())) {
    job.set_kind(wire::JOB_METADATA);
    job.set_meta_version(node.meta_version);
  }
  if (node.announced && (there == nullptr || !has(*there, node.announced))) {
    job.set_kind(wire::JOB_SYNC);
    if (there != nullptr) *job.mutable_from() = there->head();
    *job.mutable_to() = to_wire(node.announced);
    job.set_bytes(node.size_bytes);
  }
  return job.kind() == wire::JOB_NONE ? std::nullopt : std::optional(std::move(job));
}

// What the log says of one partition and the half does not have.
NewJobs missing_of(Catalogue* catalogue, PairId pair, uint32_t partition,
                   const std::map<uint64_t, wire::FileDigest>& there) {
  NewJobs jobs;
  FileId after = kNoFile;
  for (bool more = true; more;) {
    const std::vector<Node> nodes = catalogue->nodes_of_partition(partition, after, kNodesLookedAt);
    more = nodes.size() == kNodesLookedAt;
    for (const Node& node : nodes) {
      after = node.id;
      if (node.kind == NodeKind::kFile && node.pair != pair) continue;
      auto at = there.find(number(node.id));
      if (auto job = job_for(node, at == there.end() ? nullptr : &at->second)) *jobs.Add() = *std::move(job);
    }
  }
  return jobs;
}

// What was deleted since its copy was made. A file that the log does not know at all is left alone.
NewJobs deleted_since(Catalogue* catalogue, const std::map<uint64_t, wire::FileDigest>& there) {
  NewJobs jobs;
  for (const auto& [id, file] : there) {
    const auto gone = file.has_head() && !file.deleted() ? catalogue->deleted_node(FileId{id}) : std::nullopt;
    if (!gone) continue;
    auto* job = jobs.Add();
    job->set_object_id(id);
    job->set_kind(wire::JOB_DELETE);
    *job->mutable_to() = to_wire(std::max(gone->announced, from_wire(file.head())));
  }
  return jobs;
}

// Folders that were removed for good since: a path must not lead through them any more.
NewJobs folders_gone_since(Catalogue* catalogue, const std::map<uint64_t, wire::FileDigest>& there) {
  NewJobs jobs;
  for (const auto& [id, name] : there) {
    if (!name.folder() || catalogue->node(FileId{id})) continue;
    auto* job = jobs.Add();
    job->set_object_id(id);
    job->set_kind(wire::JOB_DELETE);
    job->set_meta_version(catalogue->applied_index());
  }
  return jobs;
}

// Which of a half's missing versions are counted.
using Counts = bool (*)(Catalogue* catalogue, const std::string& server, const wire::NewJob& missing);

bool any_version(Catalogue*, const std::string&, const wire::NewJob&) { return true; }

bool has_no_version(Catalogue*, const std::string&, const wire::NewJob& missing) {
  return !from_wire(missing.from());
}

bool is_only_on_partner(Catalogue* catalogue, const std::string& name, const wire::NewJob& missing) {
  const auto [server, pair, partner, acting] = catalogue->half(name);
  if (partner == nullptr) return false;
  const FileId file{missing.object_id()};
  const auto known = catalogue->job(server->id, file);
  if (known && known->to >= from_wire(missing.to())) return false;
  return catalogue->held_with_hints(partner->id, file, /*promised=*/false) > from_wire(missing.from());
}

bool partner_has_hints(Catalogue* catalogue, const std::string& name, const wire::NewJob& missing) {
  const Server* partner = catalogue->half(name).partner;
  return partner != nullptr && catalogue->has_hints(partner->id, FileId{missing.object_id()});
}

// Without a proposer they are only counted. `counted` outlives it, and gets those that count.
Task<Result<uint64_t>> look_through(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                                    std::string server, Counts counts = any_version,
                                    std::vector<Job>* counted = nullptr) {
  const Server* half = catalogue->server(server);
  if (half == nullptr) co_return fail(Code::kInternal, server + " is unknown");
  const PairId pair = half->pair;
  std::vector<std::string> halves{server};
  if (const Server* partner = catalogue->half(server).partner) halves.push_back(partner->name);
  uint64_t missing = 0;
  const auto at_once =
      static_cast<uint32_t>(partitions_listed_at_once(catalogue->files() + catalogue->folders()));
  for (uint32_t first = 0; first < kPartitions; first += at_once) {
    std::vector<uint32_t> partitions(std::min(at_once, kPartitions - first));
    std::iota(partitions.begin(), partitions.end(), first);
    CO_ASSIGN_OR_RETURN(auto there, co_await list_partitions(links, server, partitions));
    for (uint32_t partition : partitions) {
      NewJobs jobs = missing_of(catalogue, pair, partition, there);
      for (const auto& job : jobs) {
        if (!job.has_to() || !counts(catalogue, server, job)) continue;
        ++missing;
        if (counted == nullptr) continue;
        counted->push_back(
            {.object = FileId{job.object_id()}, .from = from_wire(job.from()), .to = from_wire(job.to())});
      }
      if (proposer != nullptr) CO_RETURN_IF_ERROR(co_await queue_jobs(proposer, server, std::move(jobs)));
      auto others = yield_now(env);
      co_await others;
    }
    if (proposer == nullptr) continue;
    CO_RETURN_IF_ERROR(co_await queue_jobs(proposer, server, deleted_since(catalogue, there)));
    // No comparison tells the other half of them.
    for (const std::string& each : halves)
      CO_RETURN_IF_ERROR(co_await queue_jobs(proposer, each, folders_gone_since(catalogue, there)));
  }
  co_return missing;
}

}  // namespace

Task<Result<uint64_t>> count_missing(Env& env, Catalogue* catalogue, ServerLinks* links, std::string server) {
  return look_through(env, catalogue, nullptr, links, std::move(server));
}

Task<Result<uint64_t>> count_unknown(Env& env, Catalogue* catalogue, ServerLinks* links, std::string server) {
  return look_through(env, catalogue, nullptr, links, std::move(server), has_no_version);
}

Task<Result<uint64_t>> count_only_on_partner(Env& env, Catalogue* catalogue, ServerLinks* links,
                                             std::string server) {
  return look_through(env, catalogue, nullptr, links, std::move(server), is_only_on_partner);
}

Task<Result<std::vector<Job>>> missing_with_hints(Env& env, Catalogue* catalogue, ServerLinks* links,
                                                  std::string server) {
  std::vector<Job> jobs;
  CO_RETURN_IF_ERROR(
      co_await look_through(env, catalogue, nullptr, links, std::move(server), partner_has_hints, &jobs));
  co_return jobs;
}

Task<Result<uint64_t>> queue_missing(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                                     std::string server) {
  return look_through(env, catalogue, proposer, links, std::move(server));
}

}  // namespace understudy
