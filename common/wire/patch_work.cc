#include "common/wire/patch_work.h"

#include <algorithm>

#include "common/env/aside.h"

namespace understudy {

Task<wire::BlockSums> sums_aside(Env& env, Bytes base, uint32_t block_size, uint32_t offset, uint32_t size) {
  return aside(env, [=, base = std::move(base)] {
    wire::BlockSums sums;
    sums.set_block_size(block_size);
    sums.set_offset(offset);
    sums.set_sums(block_sums(BytesView(base).substr(offset, size), block_size));
    return sums;
  });
}

Task<CopiedRuns> find_blocks_aside(Env& env, wire::BlockSums sums, Bytes chunk) {
  return aside(env, [sums = std::move(sums), chunk = std::move(chunk)] {
    CopiedRuns runs = find_blocks(sums.sums(), sums.block_size(), chunk);
    if (!is_worth_a_patch(runs, chunk.size())) runs.clear();
    for (CopiedRun& run : runs) run.from += sums.offset();
    return runs;
  });
}

ChunksUnderWay::Turn::~Turn() {
  all_->turns_.erase(at_);
  all_->ended_.notify_all();
}

bool ChunksUnderWay::Turn::is_behind_base(const wire::Patch& patch) const {
  return std::ranges::any_of(
      parse_base(patch.base()).value_or(ChunkRefs()), [this](const ChunkRefInfo& base) {
        const std::pair key(at_->first.first, base.hash);
        const auto first = all_->turns_.lower_bound(key);  // The earliest of its kind.
        return first != all_->turns_.end() && first->first == key && first->second < at_->second;
      });
}

Task<void> ChunksUnderWay::Turn::wait_for_base(const wire::Patch* patch) const {
  while (is_behind_base(*patch)) co_await all_->ended_.wait();
}

}  // namespace understudy
