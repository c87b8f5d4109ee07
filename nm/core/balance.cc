#include "nm/core/balance.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <queue>
#include <utility>

namespace understudy {
namespace {

constexpr double kNearly = 0.01;       // Of a share.
constexpr double kFilledAtMost = 0.9;  // Of a disk, when a retiring pair's files look for a place.
// So many partitions stay if they weigh little: new files that had only a few could not be shared out later.
constexpr size_t kPartitionsLeft = 64;

struct Holder {
  const BalancePair* pair = nullptr;
  double bytes = 0;
  double share = 0;  // That it is to have.
  std::vector<const BalanceUnit*> units;
  size_t next = 0;      // The units before it went, or stay.
  size_t in_place = 0;  // Of those that it has now.
  size_t others = 0;

  bool beyond = false;  // It had more or less than is tolerated.

  double had = 0;  // Before the plan.
  double on_disk() const { return pair->stored_bytes > 0 ? static_cast<double>(pair->stored_bytes) : had; }
  double got = 0;  // By the plan, on its disk.
  double room() const { return static_cast<double>(pair->room_bytes) - got; }
  // What a byte of its files takes, on average.
  double density_with_past() const { return had > 0 ? on_disk() / had : 1; }
  double density() const { return std::min(1.0, density_with_past()); }
  double excess() const { return bytes - share; }
  double filled() const { return bytes / static_cast<double>(pair->size_bytes); }
};

// Any order that has nothing to do with sizes.
uint64_t shuffled(const BalanceUnit& unit) {
  const uint64_t bits = (unit.pair << 10 | unit.partition) * 0x9e3779b97f4a7c15u;
  return bits ^ bits >> 29;
}

class Planner {
 public:
  Planner(const std::vector<BalancePair>& pairs, const std::vector<BalanceUnit>& units,
          const BalanceOptions& options)
      : options_(options) {
    for (const BalancePair& pair : pairs) {
      if (!pair.away) holders_[pair.pair].pair = &pair;
    }
    double bytes = 0, size = 0;
    for (const BalanceUnit& unit : units) {
      auto holder = holders_.find(unit.pair);
      if (holder == holders_.end()) continue;
      holder->second.units.push_back(&unit);
      ++(stays_in_place(unit.partition) ? holder->second.in_place : holder->second.others);
      holder->second.bytes += static_cast<double>(unit.bytes);
      bytes += static_cast<double>(unit.bytes);
    }
    for (const auto& [number, holder] : holders_)
      size += stays(holder) ? static_cast<double>(holder.pair->size_bytes) : 0;
    for (auto& [number, holder] : holders_) {
      holder.had = holder.bytes;
      if (holder.pair->retiring) leaving_on_disk_ += holder.on_disk();
      if (stays(holder)) holder.share = bytes * static_cast<double>(holder.pair->size_bytes) / size;
    }
  }

  BalancePlan plan() {
    for (auto& [number, holder] : holders_) {
      if (stays(holder)) takers_.push({first(holder, -1), number});
    }
    empty_retiring();
    even_out();
    plan_.uneven = needed() > 0;
    return std::move(plan_);
  }

 private:
  // How full it is, or how empty; and its number.
  using Ranked = std::pair<double, uint64_t>;
  // Those first that have far too much, or too little, until they have about their share.
  static double first(const Holder& holder, double sign) {
    const bool urgent = holder.beyond && sign * holder.excess() > kNearly * holder.share;
    return sign * holder.filled() + (urgent ? 1 : 0);
  }

  static bool stays(const Holder& holder) { return !holder.pair->retiring && holder.pair->size_bytes > 0; }

  // In turn, so that all give at once. The great ones first: for the small ones there is a place in the end.
  void empty_retiring() {
    std::vector<Holder*> retiring;
    for (auto& [number, holder] : holders_) {
      if (!holder.pair->retiring) continue;
      std::ranges::sort(holder.units, [](const BalanceUnit* one, const BalanceUnit* other) {
        return one->bytes != other->bytes ? one->bytes > other->bytes : shuffled(*one) < shuffled(*other);
      });
      retiring.push_back(&holder);
    }
    for (size_t turn = 0; turn < kPartitions; ++turn) {
      for (Holder* from : retiring) {
        if (turn < from->units.size()) find_place(*from->units[turn], from);
      }
    }
    // It may be told to stay after all, and then needs a partition for files that are to be there.
    for (const Holder* from : retiring) {
      const auto kept =
          std::find_if(plan_.moves.rbegin(), plan_.moves.rend(), [from](const BalanceMove& move) {
            return move.from == from->pair->pair && stays_in_place(move.partition);
          });
      if (kept != plan_.moves.rend()) std::rotate(std::prev(kept.base()), kept.base(), plan_.moves.end());
    }
  }

  // Sparse and compressed files take less than their sizes, but nobody knows which partitions have them.
  bool could_take_all(const Holder& taker) const {
    return taker.on_disk() + leaving_on_disk_ <= kFilledAtMost * static_cast<double>(taker.pair->size_bytes);
  }

  bool is_large_enough(const Holder& taker, const BalanceUnit& unit) const {
    const double filled = taker.bytes + static_cast<double>(unit.bytes);
    return filled <= kFilledAtMost * static_cast<double>(taker.pair->size_bytes) || could_take_all(taker);
  }

  // Brings the emptiest taker that `fits` to the top. Those before it go to `passed`.
  bool find_taker(std::vector<Ranked>* passed, const auto& fits) {
    for (const Ranked& taker : std::exchange(*passed, {})) takers_.push(taker);
    for (; !takers_.empty(); takers_.pop()) {
      if (fits(holders_[takers_.top().second])) return true;
      passed->push_back(takers_.top());
    }
    return false;
  }

  // Where the disk has room now; else where it may get some.
  void find_place(const BalanceUnit& unit, Holder* from) {
    const double on_disk = static_cast<double>(unit.bytes) * from->density_with_past();
    const auto is_large = [&](const Holder& taker) { return is_large_enough(taker, unit); };
    const auto has_room = [&](const Holder& taker) { return is_large(taker) && taker.room() > on_disk; };
    std::vector<Ranked> passed;
    if (find_taker(&passed, has_room) || find_taker(&passed, is_large)) {
      move(unit, from, on_disk);
    } else {
      plan_.no_room_bytes += unit.bytes;
    }
    for (const Ranked& taker : passed) takers_.push(taker);
  }

  // How much has to move: what is too much somewhere, or missing somewhere, beyond what is tolerated.
  double needed() {
    double too_much = 0, missing = 0;
    for (auto& [number, holder] : holders_) {
      if (!stays(holder)) continue;
      const double tolerated =
          std::max(options_.tolerance * holder.share, static_cast<double>(options_.least_bytes));
      holder.beyond = std::abs(holder.excess()) > tolerated;
      if (holder.beyond) (holder.excess() > 0 ? too_much : missing) += std::abs(holder.excess());
    }
    return std::max(too_much, missing);
  }

  void even_out() {
    double left = needed();
    if (left <= 0) return;
    std::priority_queue<Ranked> givers;
    takers_ = {};
    for (auto& [number, holder] : holders_) {
      if (!stays(holder)) continue;
      takers_.push({first(holder, -1), number});
      if (holder.excess() <= 0) continue;
      std::ranges::sort(holder.units, {}, [](const BalanceUnit* unit) {
        return std::pair(stays_in_place(unit->partition), shuffled(*unit));
      });
      givers.push({first(holder, 1), number});
    }
    while (!givers.empty() && !takers_.empty() && left > 0) {
      const size_t moves = plan_.moves.size();
      givers = give(std::move(givers), &left);
      plan_.lacks_room |= !givers.empty();
      if (plan_.moves.size() == moves) takers_.pop();
    }
  }

  // Returns the givers of which nothing fitted at the first of the takers.
  std::priority_queue<Ranked> give(std::priority_queue<Ranked> givers, double* left) {
    std::priority_queue<Ranked> unfit;
    while (!givers.empty() && *left > 0) {
      const uint64_t giver = givers.top().second;
      Holder* from = &holders_[giver];
      givers.pop();
      // Half of it at least has to be too much here, missing there, and needed: else nothing is gained.
      const double most = 2 * std::min({from->excess(), -holders_[takers_.top().second].excess(), *left});
      const auto end = from->units.end();
      const auto helpful = first_helpful(from, most);
      if (helpful == end) continue;
      const auto fitting =
          first_helpful(from, std::min(most, holders_[takers_.top().second].room() / from->density()));
      if (fitting == end) {
        unfit.push({first(*from, 1), giver});
        continue;
      }
      // The other one may fit elsewhere.
      std::iter_swap(helpful, fitting);
      from->next = static_cast<size_t>(helpful - from->units.begin());
      const BalanceUnit& unit = *from->units[from->next++];
      *left -= static_cast<double>(unit.bytes);
      move(unit, from, static_cast<double>(unit.bytes) * from->density());
      givers.push({first(*from, 1), giver});
    }
    return unfit;
  }

  std::vector<const BalanceUnit*>::iterator first_helpful(Holder* from, double most) const {
    return std::find_if(from->units.begin() + static_cast<long>(from->next), from->units.end(),
                        [&](const BalanceUnit* unit) { return helps(*from, *unit, most); });
  }

  bool helps(const Holder& from, const BalanceUnit& unit, double most) const {
    const auto bytes = static_cast<double>(unit.bytes);
    if (bytes == 0 || bytes >= most) return false;
    const bool light = bytes * kPartitionsLeft < options_.tolerance * from.share;
    if (stays_in_place(unit.partition)) return !from.pair->named && from.in_place > 1 && !light;
    return from.others > kPartitionsLeft || !light;
  }

  // To the first of the takers.
  void move(const BalanceUnit& unit, Holder* from, double on_disk) {
    Holder* to = &holders_[takers_.top().second];
    plan_.moves.push_back({unit.partition, from->pair->pair, to->pair->pair, unit.bytes});
    plan_.bytes += unit.bytes;
    --(stays_in_place(unit.partition) ? from->in_place : from->others);
    from->bytes -= static_cast<double>(unit.bytes);
    to->bytes += static_cast<double>(unit.bytes);
    to->got += on_disk;
    takers_.pop();
    takers_.push({first(*to, -1), to->pair->pair});
  }

  const BalanceOptions options_;
  std::map<uint64_t, Holder> holders_;
  double leaving_on_disk_ = 0;          // Of all pairs that retire.
  std::priority_queue<Ranked> takers_;  // The emptiest first.
  BalancePlan plan_;
};

}  // namespace

BalancePlan plan_balance(const std::vector<BalancePair>& pairs, const std::vector<BalanceUnit>& units,
                         const BalanceOptions& options) {
  return Planner(pairs, units, options).plan();
}

}  // namespace understudy
