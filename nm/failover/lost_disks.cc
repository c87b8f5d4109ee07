#include "nm/failover/lost_disks.h"

#include <utility>
#include <vector>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/lost_versions.h"

namespace understudy {
namespace {

constexpr auto kDisksLookedAtEvery = std::chrono::seconds(1);

}  // namespace

Task<void> LostDisks::name(std::string acting, std::string replaced) {
  co_await naming_.acquire(1);
  SemaphoreTurn turn(&naming_);
  // It may have got its new disk, and more, since.
  const auto [gone, pair, partner, acts] = catalogue_->half(replaced);
  if (acts == nullptr || acts->name != acting) co_return;
  if (acting == replaced ? partner != nullptr : !gone->replaced) co_return;
  Status settled = co_await settle_lost(env_, catalogue_, proposer_, links_, acting, replaced, /*gone=*/true);
  if (!settled) {
    log_info("what is lost with the disk of " + replaced + " is told later: " + settled.error().to_string());
  }
}

// Once in an epoch. Else STATUS and REPLACE would count versions as on the absent disk alone that are not.
Task<void> LostDisks::count_exactly() {
  while (true) {
    auto pause = sleep_for(env_, kDisksLookedAtEvery);
    co_await pause;
    for (const PairId id : catalogue_->pair_ids()) {
      const auto [pair, acting, other] = catalogue_->halves(id);
      if (acting == nullptr || other == nullptr || !other->failed || other->replaced ||
          counted_in_[id] == pair->epoch)
        continue;
      if (catalogue_->lag(acting->id).files == 0 || !monitor_->serving(pair->name)) continue;
      const Epoch epoch = pair->epoch;
      if (co_await settle_held(env_, catalogue_, proposer_, links_, acting->name)) counted_in_[id] = epoch;
    }
  }
}

// Where a disk was given up before anybody acted who could say what it alone had.
Task<void> LostDisks::run() {
  TaskGroup counting(env_.executor);
  counting.spawn(count_exactly());
  while (true) {
    auto pause = sleep_for(env_, kDisksLookedAtEvery);
    co_await pause;
    std::vector<std::pair<std::string, std::string>> pairs;  // Who acts, and whose disk was given up.
    for (const auto& [id, one] : catalogue_->pairs()) {
      const auto [pair, acting, other] = catalogue_->halves(id);
      if (acting == nullptr || (other != nullptr && !other->replaced)) continue;
      if (catalogue_->lag(acting->id).files > 0 && monitor_->serving(pair->name)) {
        // What the only server of a pair lacks was on its own earlier disk.
        pairs.emplace_back(acting->name, other == nullptr ? acting->name : other->name);
      }
    }
    for (const auto& [acting, replaced] : pairs) co_await name(acting, replaced);
  }
}

}  // namespace understudy
