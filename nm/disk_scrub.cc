#include "nm/disk_scrub.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/segment_log/log_verify.h"
#include "common/wire/commands.pb.h"
#include "nm/replication/hint_store.h"
#include "nm/catalogue/proposer.h"
#include "nm/raft/raft_node.h"

namespace understudy {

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
  co_await tell("repaired", fmt::format("the name node's Raft log was damaged at position {}; nothing is lost: the catalogue has what stood "
                                        "there, and the log begins anew behind it", number(damaged.front().first)));
  co_return Status{};
}

Task<Status> DiskScrub::look_at_hints(bool sync) {
  CO_ASSIGN_OR_RETURN(auto damaged, co_await hints_->verify(sync, options_.bytes_per_second));
  for (auto [from, to] : damaged) {
    co_await tell("damaged", fmt::format("the name node's {} hints are damaged at position {}: {}", sync ? "promised" : "expiring", number(from),
                                         sync ? "an acknowledged write may stand on one storage server only until its other half is back"
                                              : "what stood there comes by comparing the halves instead"));
  }
  co_return Status{};
}

void DiskScrub::heard(const std::string& name_node, const wire::CatalogueNewsRequest& news) {
  if (!news.mended().empty()) telling_.spawn(tell("repaired", news.mended()));
  damaged_at_.erase(name_node);
  if (news.damage().empty()) return;
  damaged_at_[name_node] = env_.clock.now();
  const bool alone = raft_->raft().membership().size() < 2;
  telling_.spawn(tell("damaged", (alone ? news.damage() + "; keep the name node running if you can, and see"
                                        : name_node + ": " + news.damage() + "; it asks the other name nodes for a whole one. If that lasts, see") +
                                     " \"The name node's disk is damaged\" in docs/operations.md"));
}

void DiskScrub::describe(wire::StatusReply* status) const {
  for (auto& node : *status->mutable_name_nodes()) {
    const auto told = damaged_at_.find(node.name());
    if (told != damaged_at_.end() && env_.clock.now() < told->second + 5 * kToldEvery) node.set_catalogue_damaged(true);
  }
}

Task<void> DiskScrub::tell(std::string kind, std::string text) {
  if (!told_.insert(text).second) co_return;
  log_error(kind + ": " + text);
  wire::Command command;
  auto* event = command.add_events();
  event->set_kind(std::move(kind));
  event->set_text(std::move(text));
  command.mutable_add_events();
  auto added = co_await proposer_->propose(std::move(command));
  if (!added) log_warning("an event is not noted: " + added.error().to_string());
}

}  // namespace understudy
