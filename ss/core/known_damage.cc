#include "ss/core/known_damage.h"

#include <iterator>
#include <utility>

namespace understudy {

// The first stretch that ends behind `lsn`.
std::map<Lsn, KnownDamage::Stretch>::const_iterator KnownDamage::first_behind(Lsn lsn) const {
  const auto above = stretches_.upper_bound(lsn);
  return above != stretches_.begin() && std::prev(above)->second.to > lsn ? std::prev(above) : above;
}

void KnownDamage::note(Lsn from, Lsn to, std::string why) {
  forget(from, to);
  stretches_[from] = {to, std::move(why)};
}

void KnownDamage::forget(Lsn from, Lsn to) {
  for (auto at = first_behind(from); at != stretches_.end() && at->first < to;) {
    const auto [begin, stretch] = *at;
    at = stretches_.erase(at);
    if (begin < from) stretches_[begin] = {from, stretch.why};
    if (stretch.to > to) stretches_[to] = stretch;
  }
}

bool KnownDamage::contains(Lsn lsn) const {
  const auto at = first_behind(lsn);
  return at != stretches_.end() && at->first <= lsn;
}

bool KnownDamage::was_told(Lsn from, Lsn to, const std::string& why) const {
  for (auto at = first_behind(from); at != stretches_.end() && at->first < to; ++at) {
    if (at->second.why == why) return true;
  }
  return false;
}

}  // namespace understudy
