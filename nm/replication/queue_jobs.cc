#include "nm/replication/queue_jobs.h"

#include <algorithm>
#include <utility>

namespace understudy {
namespace {

constexpr int kJobsInCommand = 1000;
constexpr size_t kEventBytesInCommand = 256 << 10;

}  // namespace

Task<Status> queue_jobs(Proposer* proposer, std::string target, NewJobs jobs) {
  for (int at = 0; at < jobs.size(); at += kJobsInCommand) {
    wire::Command some;
    some.mutable_add_jobs()->set_target(target);
    for (int i = at; i < std::min(jobs.size(), at + kJobsInCommand); ++i)
      some.mutable_add_jobs()->add_items()->Swap(&jobs[i]);
    auto outcome = co_await proposer->propose(std::move(some));
    if (!outcome) co_return std::unexpected(outcome.error());
  }
  co_return Status{};
}

Task<Status> propose_with_events(Proposer* proposer, wire::Command command) {
  auto events = std::exchange(*command.mutable_events(), {});
  size_t bytes = 0;
  for (wire::Event& event : events) {
    if (bytes >= kEventBytesInCommand) {
      wire::Command some;
      some.mutable_add_events();
      some.mutable_events()->Swap(command.mutable_events());
      CO_RETURN_IF_ERROR(co_await proposer->propose(std::move(some)));
      bytes = 0;
    }
    bytes += event.ByteSizeLong();
    command.add_events()->Swap(&event);
  }
  CO_RETURN_IF_ERROR(co_await proposer->propose(std::move(command)));
  co_return Status{};
}

}  // namespace understudy
