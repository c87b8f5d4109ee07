#include "common/base/chunk_cutter.h"

#include <algorithm>
#include <array>
#include <bit>

#include "common/base/zeros.h"

namespace understudy {
namespace {

// 256 numbers without a pattern (splitmix64).
constexpr std::array<uint64_t, 256> kGear = [] {
  std::array<uint64_t, 256> gear{};
  uint64_t state = 0;
  for (uint64_t& entry : gear) {
    uint64_t mixed = state += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
    entry = mixed ^ (mixed >> 31);
  }
  return gear;
}();

// The highest bits depend on the most bytes.
constexpr uint64_t mask_of(int bits) { return ~uint64_t{0} << (64 - bits); }

// A hash knows the last 64 bytes only, so several places can be looked at side by side: one alone waits for its
// own last sum at each byte.
constexpr size_t kLanes = 2;
constexpr size_t kLaneBytes = 1 << 10;
constexpr size_t kHashedBytes = 64;

constexpr uint64_t roll(uint64_t hash, unsigned char byte) { return (hash << 1) + kGear[byte]; }

// Goes over the kLanes * kLaneBytes bytes at `bytes`, unless there is a cut in them; `hash` is that of what stands before.
bool passes_in_lanes(const unsigned char* bytes, uint64_t mask, uint64_t& hash) {
  std::array<uint64_t, kLanes> hashes{hash};
  for (size_t lane = 1; lane < kLanes; ++lane) {
    for (size_t at = lane * kLaneBytes - kHashedBytes; at < lane * kLaneBytes; ++at) hashes[lane] = roll(hashes[lane], bytes[at]);
  }
#pragma unroll 8
  for (size_t at = 0; at < kLaneBytes; ++at) {
    for (size_t lane = 0; lane < kLanes; ++lane) {
      hashes[lane] = roll(hashes[lane], bytes[lane * kLaneBytes + at]);
      if ((hashes[lane] & mask) == 0) [[unlikely]] return false;
    }
  }
  hash = hashes[kLanes - 1];
  return true;
}

// The first cut in [from, to), else `to` + 1.
size_t find_cut(const unsigned char* bytes, size_t from, size_t to, uint64_t mask, uint64_t& hash) {
  size_t at = from;
  while (to - at >= kLanes * kLaneBytes && passes_in_lanes(bytes + at, mask, hash)) at += kLanes * kLaneBytes;
  for (; at < to; ++at) {
    hash = roll(hash, bytes[at]);
    if ((hash & mask) == 0) return at + 1;
  }
  return to + 1;
}

}  // namespace

size_t cut_chunk(BytesView bytes, const ChunkSizes& sizes) {
  if (bytes.size() <= sizes.min) return bytes.size();
  bytes = bytes.substr(0, sizes.max);
  const size_t zeros = leading_zeros(bytes);
  if (zeros == bytes.size()) return zeros;
  if (zeros >= kZerosStep) return zeros / kZerosStep * kZerosStep;
  const size_t run = find_zeros_run(bytes);
  // Among zeros only the first ones can have a cut. It stays there if the rest of the run is yet to come.
  const size_t end = std::min(bytes.size(), run + kHashedBytes);
  if (end <= sizes.min) return run;
  const size_t wanted = std::min<size_t>(end, sizes.wanted);
  const int bits = std::bit_width(sizes.wanted) - 1;
  const auto* data = reinterpret_cast<const unsigned char*>(bytes.data());
  uint64_t hash = 0;
  // Two bits more and two fewer: the paper's normalisation, level 2.
  size_t cut = find_cut(data, sizes.min, wanted, mask_of(bits + 2), hash);
  if (cut > wanted) cut = find_cut(data, wanted, end, mask_of(bits - 2), hash);
  return cut <= end ? cut : run;
}

}  // namespace understudy
