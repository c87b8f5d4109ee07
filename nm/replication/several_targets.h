// Several places that are all to have the same chunks, so that each chunk is fetched once. What one of them
// lacks goes to all; a chunk that is there already is not stored twice.
#pragma once

#include <memory>
#include <vector>

#include "common/wire/chunk_carrier.h"

namespace understudy {

class SeveralTargets final : public ChunkTarget {
 public:
  explicit SeveralTargets(Executor* executor) : executor_(executor) {}
  // Its errors begin with `name`.
  void add(std::string name, std::unique_ptr<ChunkTarget> target);

  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t level) override;
  Task<void> ready_for(uint64_t bytes) override;
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override;

 private:
  struct One {
    std::string name;
    std::unique_ptr<ChunkTarget> target;
    Task<void> add_missing(ChunkRefs list, uint32_t level, std::vector<uint32_t>* all, Status* status) const;
    Task<void> store(ChunkRefInfo ref, uint32_t level, Bytes bytes, Status* status) const;
  };

  Executor* executor_;
  std::vector<One> targets_;
};

}  // namespace understudy
