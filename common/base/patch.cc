#include "common/base/patch.h"

#include <algorithm>
#include <bitset>

#include "common/base/checksum.h"
#include "common/base/chunk_cutter.h"
#include "common/base/coding.h"

namespace understudy {
namespace {

// A polynomial over a block's bytes, modulo 2^32: moving on by a byte takes two multiplications. Its high
// bits depend on all bytes.
class RollingSum {
 public:
  explicit RollingSum(uint32_t block_size) : powers_(block_size) {
    uint32_t power = 1;
    for (size_t i = block_size; i-- > 0;) powers_[i] = power *= kFactor;
  }
  uint32_t of(BytesView block) const {
    uint32_t sum = 0;
    for (size_t i = 0; i < block.size(); ++i) sum += powers_[i] * static_cast<uint8_t>(block[i]);
    return sum;
  }
  uint32_t moved(uint32_t sum, char out, char in) const {
    return (sum - powers_[0] * static_cast<uint8_t>(out) + static_cast<uint8_t>(in)) * kFactor;
  }

 private:
  static constexpr uint32_t kFactor = 0x9e3779b5;
  std::vector<uint32_t> powers_;
};

uint64_t block_sum(uint32_t rolling, BytesView block) {
  return uint64_t{rolling} << 32 | static_cast<uint32_t>(checksum(block));
}

class Blocks {
 public:
  explicit Blocks(BytesView sums) {
    for (uint32_t i = 0; i < sums.size() / kBlockSumBytes; ++i) {
      const uint64_t sum =
          in_order_.emplace_back(load_fixed<uint64_t>(sums.data() + size_t{i} * kBlockSumBytes));
      sorted_.emplace_back(sum, i);
      seen_.set(sum >> 48);
    }
    std::ranges::sort(sorted_);
  }
  bool may_have(uint32_t rolling) const {
    if (!seen_[rolling >> 16]) return false;
    const auto first = std::ranges::lower_bound(sorted_, std::pair(uint64_t{rolling} << 32, 0u));
    return first != sorted_.end() && first->first >> 32 == rolling;
  }
  // Of equal blocks the `likely` one, so that runs stay long.
  std::optional<uint32_t> find(uint64_t sum, uint32_t likely) const {
    if (likely < in_order_.size() && in_order_[likely] == sum) return likely;
    const auto first = std::ranges::lower_bound(sorted_, std::pair(sum, 0u));
    if (first == sorted_.end() || first->first != sum) return std::nullopt;
    return first->second;
  }

 private:
  std::vector<uint64_t> in_order_;
  std::vector<std::pair<uint64_t, uint32_t>> sorted_;
  std::bitset<1 << 16> seen_;
};

void add_run(CopiedRuns& runs, CopiedRun run) {
  CopiedRun* last = runs.empty() ? nullptr : &runs.back();
  if (last != nullptr && last->at + last->size == run.at && last->from + last->size == run.from) {
    last->size += run.size;
  } else {
    runs.push_back(run);
  }
}

}  // namespace

Bytes block_sums(BytesView base, uint32_t block_size) {
  const RollingSum rolling(block_size);
  Bytes sums;
  for (; base.size() >= block_size; base.remove_prefix(block_size)) {
    const BytesView block = base.substr(0, block_size);
    put_fixed(sums, block_sum(rolling.of(block), block));
  }
  return sums;
}

CopiedRuns find_blocks(BytesView sums, uint32_t block_size, BytesView chunk) {
  CopiedRuns runs;
  if (block_size < kPatchBlockMin || block_size > kPatchBlockMax || chunk.size() > kChunkSizeMax ||
      sums.size() / kBlockSumBytes > kBaseBytesMax / block_size)
    return runs;
  const Blocks blocks(sums);
  const RollingSum rolling(block_size);
  // Bytes that repeat may agree with a block's rolling sum at every place. That is not to cost a checksum
  // each time.
  size_t vain_left = 32 * chunk.size() / block_size;
  uint32_t likely = 0;
  for (uint32_t at = 0; at + block_size <= chunk.size(); at += block_size) {
    uint32_t sum = rolling.of(chunk.substr(at, block_size));
    std::optional<uint32_t> found;
    for (;; ++at) {
      if (blocks.may_have(sum)) {
        found = blocks.find(block_sum(sum, chunk.substr(at, block_size)), likely);
        if (found) break;
        if (vain_left-- == 0) return runs;
      }
      if (at + block_size == chunk.size()) return runs;
      sum = rolling.moved(sum, chunk[at], chunk[at + block_size]);
    }
    add_run(runs, {at, *found * block_size, block_size});
    likely = *found + 1;
  }
  return runs;
}

uint64_t copied_bytes(const CopiedRuns& runs) {
  uint64_t bytes = 0;
  for (const CopiedRun& run : runs) bytes += run.size;
  return bytes;
}

bool is_worth_a_patch(const CopiedRuns& runs, size_t chunk_size) {
  return copied_bytes(runs) > chunk_size / 8;
}

Bytes added_bytes(const CopiedRuns& runs, BytesView chunk) {
  Bytes added;
  size_t at = 0;
  for (const CopiedRun& run : runs) {
    added.append(chunk.substr(at, run.at - at));
    at = std::min(size_t{run.at} + run.size, chunk.size());
  }
  return added.append(chunk.substr(at));
}

std::optional<Bytes> apply_patch(BytesView base, const CopiedRuns& runs, BytesView added) {
  const uint64_t size = copied_bytes(runs) + added.size();
  if (size > kChunkSizeMax) return std::nullopt;
  Bytes chunk;
  chunk.reserve(size);
  for (const CopiedRun& run : runs) {
    if (run.at < chunk.size() || run.at - chunk.size() > added.size() ||
        uint64_t{run.from} + run.size > base.size())
      return std::nullopt;
    const size_t gap = run.at - chunk.size();
    chunk.append(added.substr(0, gap)).append(base.substr(run.from, run.size));
    added.remove_prefix(gap);
  }
  chunk.append(added);
  return chunk;
}

}  // namespace understudy
