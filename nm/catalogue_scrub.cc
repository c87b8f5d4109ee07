#include "nm/catalogue_scrub.h"

#include <utility>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {

Task<void> CatalogueScrub::run(Catalogue* catalogue) {
  // A page that is written anew is whole again, and the alarm is to end then.
  constexpr Duration kAfterDamage = std::chrono::minutes(10);
  if (options_.bytes_per_second == 0) co_return;
  for (Duration wait = DiskScrubOptions::kFirstLook;;) {
    co_await sleep_for(env_, wait);
    auto found = co_await verify(catalogue);
    if (!found) {
      log_warning("verifying the catalogue: " + found.error().to_string());
      wait = std::min(options_.interval, DiskScrubOptions::kAfterFailure);
      continue;
    }
    if (!found->empty()) *found = path_ + ": " + *found;
    if (std::exchange(damage_, *found) != *found && !found->empty()) {
      log_error(damage_ + "; see \"The name node's disk is damaged\" in docs/operations.md");
      changed_.notify_all();
    }
    wait = damage_.empty() ? options_.interval : std::min(options_.interval, kAfterDamage);
  }
}

Task<Result<std::string>> CatalogueScrub::verify(Catalogue* catalogue) {
  CO_ASSIGN_OR_RETURN(std::string problems, co_await pages_.verify(options_.bytes_per_second));
  if (problems.empty()) co_return problems;
  // A power cut in the middle of a checkpoint tears pages that the write-ahead log has whole, and the next
  // one writes again.
  CO_RETURN_IF_ERROR(co_await catalogue->make_durable());
  co_return co_await pages_.verify(options_.bytes_per_second);
}

}  // namespace understudy
