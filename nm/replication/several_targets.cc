#include "nm/replication/several_targets.h"

#include <algorithm>
#include <utility>

namespace understudy {

void SeveralTargets::add(std::string name, std::unique_ptr<ChunkTarget> target) {
  targets_.push_back({std::move(name), std::move(target)});
}

Task<void> SeveralTargets::One::add_missing(ChunkRefs list, uint32_t level, std::vector<uint32_t>* all,
                                            Status* status) const {
  const auto lacks = co_await target->missing(std::move(list), level);
  if (lacks) all->insert(all->end(), lacks->begin(), lacks->end());
  if (!lacks && *status) *status = fail(lacks.error().code, name + ": " + lacks.error().message);
}

Task<void> SeveralTargets::One::store(ChunkRefInfo ref, uint32_t level, Bytes bytes, Status* status) const {
  const Status stored = co_await target->store(ref, level, std::move(bytes));
  if (!stored && *status) *status = fail(stored.error().code, name + ": " + stored.error().message);
}

Task<Result<std::vector<uint32_t>>> SeveralTargets::missing(ChunkRefs list, uint32_t level) {
  std::vector<uint32_t> all;
  Status status;
  TaskGroup asking(*executor_);
  for (const One& one : targets_) asking.spawn(one.add_missing(list, level, &all, &status));
  co_await asking.join();
  CO_RETURN_IF_ERROR(status);
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  co_return all;
}

Task<void> SeveralTargets::ready_for(uint64_t bytes) {
  for (const One& one : targets_) co_await one.target->ready_for(bytes);
}

Task<Status> SeveralTargets::store(ChunkRefInfo ref, uint32_t level, Bytes bytes) {
  Status status;
  TaskGroup storing(*executor_);
  for (const One& one : targets_)
    storing.spawn(
        one.store(ref, level, &one == &targets_.back() ? std::exchange(bytes, {}) : bytes, &status));
  co_await storing.join();
  co_return status;
}

}  // namespace understudy
