#include "nm/core/broken_line.h"

#include <algorithm>
#include <utility>

namespace understudy {
namespace {

// A lead that has come back was wanted here, by an administrator or by sync writes. So long it stays.
constexpr Duration kStaysAgainstServer = std::chrono::minutes(10);
constexpr Duration kStaysAgainstNameNode = std::chrono::hours(24);

}  // namespace

bool BrokenLine::is_confirmed_by(const Heir& found) {
  const Heir before = std::exchange(before_, found);
  return found.member == before.member &&
         std::ranges::any_of(found.gained, [&](const auto& name) { return before.gained.contains(name); });
}

BrokenLine::Step BrokenLine::step(const Facts& facts) const {
  const Duration stays = facts.gains_server ? kStaysAgainstServer : kStaysAgainstNameNode;
  if (!facts.told_ago || *facts.told_ago >= stays) return Step::kTellAndPass;
  return facts.unserved || passing_failed_ ? Step::kPass : Step::kStay;
}

}  // namespace understudy
