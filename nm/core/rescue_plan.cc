#include "nm/core/rescue_plan.h"

namespace understudy {
namespace {

bool is_checkpoint(const wire::VersionRecord& record) { return record.kind() == wire::CHANGE_CHECKPOINT; }

RequestId request_of(const wire::VersionRecord& record) { return {record.request().client(), record.request().sequence()}; }

}  // namespace

RescuePlanner::RescuePlanner(const std::vector<wire::VersionRecord>& target) {
  plan_.bring = !target.empty() && target.back().kind() != wire::CHANGE_DELETE;
  plan_.came.resize(target.size());
  for (size_t i = 0; i < target.size(); ++i) {
    const RequestId request = request_of(target[i]);
    if (request) made_by_.emplace(request, i);
    if (!is_checkpoint(target[i])) contents_.push_back(request);
  }
}

void RescuePlanner::see(const wire::VersionRecord& change) {
  const RequestId request = request_of(change);
  if (!is_checkpoint(change)) plan_.bring = plan_.bring && request && next_ < contents_.size() && contents_[next_++] == request;
  for (auto [same, end] = made_by_.equal_range(request); same != end; ++same)
    plan_.came[same->second] = {Epoch{change.version().epoch()}, change.version().counter()};
}

}  // namespace understudy
