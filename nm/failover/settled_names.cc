#include "nm/failover/settled_names.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr uint32_t kJobsLookedAt = 1000;
// What a server is to know is younger.
constexpr Duration kMomentKept = std::chrono::seconds(1);

}  // namespace

void SettledNames::note_moment() {
  const Instant now = env_.clock.now();
  while (!moments_.empty() && now - moments_.front().at > kMomentKept) moments_.pop_front();
  if (moments_.empty() || moments_.back().index != catalogue_->applied_index()) moments_.emplace_back();
  moments_.back() = {catalogue_->time_us(), catalogue_->applied_index(), now};
}

Result<wire::SettledNamesReply> SettledNames::of(const wire::SettledNamesRequest& request) {
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  if (pair == nullptr || acting != server || number(pair->epoch) != request.epoch()) {
    return fail(Code::kStaleEpoch, request.server() + " does not act in that epoch");
  }
  // Only a file's location tells a reader that a newer version is missing here. Nor may a file be read that
  // was deleted at the other half.
  if (catalogue_->lag(server->id).files > 0)
    return fail(Code::kUnavailable, request.server() + " lacks versions that were announced");
  note_moment();
  wire::SettledNamesReply reply;
  const std::vector<Job> waiting = catalogue_->jobs_of_names(server->id, 0, kJobsLookedAt);
  uint64_t& had_all = had_all_[request.server()];
  if (waiting.empty()) {
    had_all = request.epoch();
    reply.set_index(catalogue_->applied_index());
    return reply;
  }
  // What waited when the epoch began may be older than its job: to have missed that is never right.
  if (had_all != request.epoch() || waiting.size() == kJobsLookedAt) {
    return fail(Code::kUnavailable, "names are on their way to " + request.server());
  }
  const int64_t oldest_us = std::ranges::min(waiting, {}, &Job::created_us).created_us;
  for (auto moment = moments_.rbegin(); moment != moments_.rend(); ++moment) {
    if (moment->time_us >= oldest_us) continue;
    reply.set_index(moment->index);
    const Duration age = env_.clock.now() - moment->at;
    reply.set_age_us(std::chrono::duration_cast<std::chrono::microseconds>(age).count() + 1);
    return reply;
  }
  return fail(Code::kUnavailable, "names are on their way to " + request.server());
}

}  // namespace understudy
