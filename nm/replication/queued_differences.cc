#include "nm/replication/queued_differences.h"

#include <set>

#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

// A half looks those of one partition up without a pause.
constexpr size_t kQueuedInPartitionMax = 2000;
constexpr size_t kQueuedInCall = 2000;

std::set<uint64_t> queued_in(Catalogue* catalogue, const Catalogue::Half& half, uint32_t partition) {
  std::set<uint64_t> objects;
  for (const Server* server : {half.server, half.partner}) {
    for (const Job& job : catalogue->jobs_of_partition(server->id, partition))
      objects.insert(number(job.object));
  }
  return objects;
}

void take_listed(wire::ListPartitionReply* reply, const std::set<uint32_t>& partitions,
                 std::map<uint64_t, wire::FileDigest>* into) {
  for (auto& file : *reply->mutable_files()) {
    const uint64_t id = file.file_id();
    if (partitions.contains(partition_of(FileId{id}))) (*into)[id] = std::move(file);
  }
}

}  // namespace

Task<Result<QueuedDifferences>> list_queued(Catalogue* catalogue, ServerLinks* links, std::string source,
                                            std::string target, std::span<const uint32_t> partitions) {
  const Catalogue::Half half = catalogue->half(target);
  if (half.partner == nullptr) co_return fail(Code::kInternal, target + " has no partner");
  QueuedDifferences found;
  wire::ListPartitionRequest request;
  for (size_t queued = 0; found.looked_at < partitions.size() && queued < kQueuedInCall; ++found.looked_at) {
    const uint32_t partition = partitions[found.looked_at];
    const std::set<uint64_t> objects = queued_in(catalogue, half, partition);
    queued += objects.size();
    if (objects.empty() || objects.size() > kQueuedInPartitionMax) {
      found.unexplained.push_back(partition);
      continue;
    }
    request.add_partitions(partition);
    request.mutable_only()->Add(objects.begin(), objects.end());
  }
  if (request.only().empty()) co_return found;
  // The target first, as when all is listed.
  auto asking_target = call_server<wire::ListPartitionReply>(links, target, wire::LIST_PARTITION, request);
  CO_ASSIGN_OR_RETURN(auto there, co_await asking_target);
  auto asking_source = call_server<wire::ListPartitionReply>(links, source, wire::LIST_PARTITION, request);
  CO_ASSIGN_OR_RETURN(auto here, co_await asking_source);
  std::set<uint32_t> explained;
  for (int i = 0; i < request.partitions_size(); ++i) {
    // An older program says nothing of the rest.
    if (i < here.rest_size() && i < there.rest_size() && here.rest(i) == there.rest(i)) {
      explained.insert(request.partitions(i));
    } else {
      found.unexplained.push_back(request.partitions(i));
    }
  }
  take_listed(&here, explained, &found.at_source);
  take_listed(&there, explained, &found.at_target);
  co_return found;
}

}  // namespace understudy
