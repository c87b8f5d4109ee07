// SHA-256 (FIPS 180-4) of several messages side by side, one in each lane of the processor's vectors. For
// processors without instructions for SHA-256 (docs/decisions/0004-hash-and-checksum.md). Pure.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <vector>

#include "common/base/chunk_hash.h"

namespace understudy {

inline constexpr size_t kHashLanes = 8;

enum class LaneCode : uint8_t { kPlain, kAvx2, kAvx512 };
// Those that this processor can run, the fastest last.
std::vector<LaneCode> lane_codes_here();
// `code` is one of those.
std::vector<ChunkHash> hash_in_lanes(LaneCode code, std::span<const BytesView> messages);

// How far a message has come through the lanes.
struct LaneProgress {
  uint64_t taken_bytes = 0;  // Its padding counts too.
  std::array<uint32_t, 8> state{};
  std::optional<ChunkHash> hash;  // At the end.
};
struct InLanes {
  BytesView message;
  LaneProgress* progress;
};
// Goes on with the messages while at least `busy_min` lanes have one. None of them has its hash yet.
void go_on_in_lanes(LaneCode code, std::vector<InLanes> messages, size_t busy_min);

// kHashLanes where lanes are faster than one chunk after the other, else 1.
size_t hash_lanes_here();
// The chunk_hash() of each, in whichever way is fastest here.
std::vector<ChunkHash> chunk_hashes(std::span<const BytesView> chunks);

}  // namespace understudy
