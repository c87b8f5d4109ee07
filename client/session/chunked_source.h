// A source in chunks, cut where the content says (common/base/chunk_cutter.h): a worker cuts
// what was read while the next part is being read, and the caller has those before. Two parts are in memory.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "client/session/transfer.h"
#include "common/env/env.h"

namespace understudy::client {

class ChunkedSource {
 public:
  // `source` outlives it.
  ChunkedSource(Env& env, Source* source, uint64_t from = 0, uint32_t part_size = 4 << 20) : env_(env), source_(source), part_size_(part_size), read_to_(from), given_to_(from) {}
  // The next chunks in order, about a part of them; none at the end. After an error, nothing more.
  Task<Result<std::vector<Bytes>>> next();
  // If a long hole comes next, it is passed over unread: so many of the largest zero chunk (common/base/zeros.h). All other cuts stay the same.
  uint64_t pass_hole();

 private:
  struct Cutting;
  Task<Status> read_part();
  void begin_cut(Bytes rest);

  Env& env_;
  Source* source_;
  const uint32_t part_size_;
  uint64_t read_to_;
  uint64_t given_to_;
  bool began_ = false;
  bool at_end_ = false;
  Bytes part_;  // Read, and not cut yet.
  std::shared_ptr<Cutting> cutting_;
  std::optional<Future<Unit>> cut_;
};

}  // namespace understudy::client
