// Which of the partitions that are to move to other pairs begin now: some at once, and few of any one pair,
// so that many pairs give and take together. Whatever waits for a server or for room holds up few others.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace understudy {

struct WantedMove {
  uint64_t id = 0;
  uint64_t from = 0;  // Pairs.
  uint64_t to = 0;
  bool under_way = false;   // Somebody sees to it,
  bool waits = false;       // and it does not go on.
  bool in_the_way = false;  // Another one of the same partition has to end first.
  bool small = false;       // It is known to take round trips more than bytes.
};

struct MoveLimits {
  size_t at_once = 4;       // That go on; those that wait do not count.
  size_t of_a_pair = 4;     // Of those.
  size_t waiting = 12;      // From one pair to another; in all four times as many.
  size_t small_as_one = 8;  // So many small ones count as one that goes on.
};

// Of those that nobody sees to, in their order.
std::vector<uint64_t> moves_to_begin(const std::vector<WantedMove>& moves, const MoveLimits& limits);

}  // namespace understudy
