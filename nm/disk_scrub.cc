#include "nm/disk_scrub.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/segment_log/log_verify.h"
#include "nm/replication/hint_store.h"
#include "nm/raft/raft_node.h"

namespace understudy {

std::string hints_are_damaged(bool sync, const std::string& how) {
  return fmt::format("the name node's {} hints are damaged {}: {}", sync ? "promised" : "expiring", how,
                     sync ? "an acknowledged write may stand on one storage server only until its other half is back"
                          : "what stood there comes by comparing the halves instead");
}

Task<void> DiskScrub::run() {
  if (options_.bytes_per_second == 0) co_return;
  Duration wait = DiskScrubOptions::kFirstLook;
  while (true) {
    auto moment = sleep_for(env_, wait);
    co_await moment;
    auto passed = co_await pass();
    if (!passed) log_warning("verifying the name node's disk: " + passed.error().to_string());
    wait = passed ? options_.interval : std::min<Duration>(options_.interval, DiskScrubOptions::kAfterFailure);
  }
}

Task<Status> DiskScrub::pass() {
  CO_RETURN_IF_ERROR(co_await look_at_raft());
  for (bool sync : {false, true}) CO_RETURN_IF_ERROR(co_await look_at_hints(sync));
  log_debug("the name node's disk is verified");
  co_return Status{};
}

Task<Status> DiskScrub::look_at_raft() {
  CO_ASSIGN_OR_RETURN(auto damaged, co_await verify_log(env_, &raft_->log(), raft_->replay_from(), options_.bytes_per_second));
  if (damaged.empty()) co_return Status{};
  // The event is an entry of its own, behind which the log begins anew.
  raft_->snapshot_soon();
  tell(true, fmt::format("the name node's Raft log was damaged at position {}; nothing is lost: the catalogue has what stood "
                         "there, and the log begins anew behind it", number(damaged.front().first)));
  co_return Status{};
}

Task<Status> DiskScrub::look_at_hints(bool sync) {
  CO_ASSIGN_OR_RETURN(HintStore* hints, co_await hints_());
  if (hints == nullptr) co_return Status{};
  CO_ASSIGN_OR_RETURN(auto damaged, co_await hints->verify(sync, options_.bytes_per_second));
  for (auto [from, to] : damaged) tell(false, hints_are_damaged(sync, fmt::format("at position {}", number(from))));
  co_return Status{};
}

void DiskScrub::tell(bool repaired, std::string text) {
  if (told_.insert(text).second) found_(repaired, std::move(text));
}

}  // namespace understudy
