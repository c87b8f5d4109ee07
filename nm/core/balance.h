// Which partitions are to go from which pair to which, so that each pair has its share of what is stored, in
// proportion to its disk, and one that retires has nothing. Pure. As few bytes move as can be: only what is
// too much somewhere goes, at once to where it stays, and small differences move nothing.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/types.h"

namespace understudy {

// Files that somebody wants to be at a pair (SETPLACE) are of its last partitions. These stay while a folder
// names the pair. Otherwise they are the last to go, and one is left until the pair has retired.
constexpr bool stays_in_place(uint32_t partition) { return partition >= kPartitions - 16; }

// What one pair has of one partition. It moves as a whole (docs/decisions/0024-moving-partitions.md).
struct BalanceUnit {
  uint64_t pair = 0;  // That has it, or is to have it by a move that is wanted already.
  uint32_t partition = 0;
  uint64_t bytes = 0;
};

struct BalancePair {
  uint64_t pair = 0;
  uint64_t size_bytes = 0;  // Of the smaller disk: what is free, and what the store takes. 0: not known.
  bool retiring = false;
  bool away = false;   // Nothing goes there, or comes from there.
  bool named = false;  // By a SETPLACE, as far as is known.
  // What its files take on a disk. Sparse and compressed ones need less room than their sizes say. 0: not
  // known.
  uint64_t stored_bytes = 0;
  uint64_t room_bytes = UINT64_MAX;  // It gets no more than that for the sake of its share.
};

struct BalanceMove {
  uint32_t partition = 0;
  uint64_t from = 0;
  uint64_t to = 0;
  uint64_t bytes = 0;
};

// A pair may have so much more or less than its share.
struct BalanceOptions {
  double tolerance = 0.1;          // As a part of that;
  uint64_t least_bytes = 1 << 20;  // and so much in any case.
};

struct BalancePlan {
  std::vector<BalanceMove> moves;  // In the order in which they help most.
  uint64_t bytes = 0;              // Of all of them.
  uint64_t no_room_bytes = 0;      // Of pairs that retire, and fit nowhere.
  bool uneven = false;             // Behind the moves a pair still has more or less than is tolerated.
  bool lacks_room = false;         // Something stays because it does not fit where it is missing.
};

BalancePlan plan_balance(const std::vector<BalancePair>& pairs, const std::vector<BalanceUnit>& units,
                         const BalanceOptions& options = {});

}  // namespace understudy
