#include "nm/core/move_turns.h"

#include <algorithm>
#include <map>

namespace understudy {

std::vector<uint64_t> moves_to_begin(const std::vector<WantedMove>& moves, const MoveLimits& limits) {
  constexpr size_t kWaysWaiting = 4;  // What has waited goes on all at once.
  size_t going = 0, all_waiting = 0;
  std::map<std::pair<uint64_t, uint64_t>, size_t> waiting;
  std::map<uint64_t, size_t> of_pair;
  auto goes_on = [&](const WantedMove& move) {
    const size_t weight = move.small ? 1 : limits.small_as_one;
    going += weight;
    of_pair[move.from] += weight;
    of_pair[move.to] += weight;
  };
  auto is_full = [&](size_t weight, size_t limit) { return weight >= limit * limits.small_as_one; };
  for (const WantedMove& move : moves) {
    if (!move.under_way) continue;
    if (move.waits) {
      ++waiting[{move.from, move.to}];
      ++all_waiting;
    } else {
      goes_on(move);
    }
  }
  std::vector<uint64_t> begin;
  for (const WantedMove& move : moves) {
    if (is_full(going, limits.at_once) || all_waiting >= kWaysWaiting * limits.waiting) break;
    if (move.under_way || move.in_the_way || waiting[{move.from, move.to}] >= limits.waiting) continue;
    if (is_full(std::max(of_pair[move.from], of_pair[move.to]), limits.of_a_pair)) continue;
    begin.push_back(move.id);
    goes_on(move);
  }
  return begin;
}

}  // namespace understudy
