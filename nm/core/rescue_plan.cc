#include "nm/core/rescue_plan.h"

#include <algorithm>
#include <utility>

#include "common/base/recovered.h"
#include "common/wire/convert.h"

namespace understudy {

size_t newest_whole_content(const std::vector<wire::VersionRecord>& versions) {
  for (size_t i = versions.size(); i-- > 0;) {
    if (!versions[i].trimmed() && !is_checkpoint(versions[i]) && versions[i].kind() != wire::CHANGE_DELETE) return i;
  }
  return 0;
}

Version content_of(const std::vector<wire::VersionRecord>& versions, Version version) {
  Version content;
  for (const wire::VersionRecord& one : versions) {
    if (!is_checkpoint(one)) content = from_wire(one.version());
    if (from_wire(one.version()) == version) return content;
  }
  return version;
}

std::vector<const wire::VersionRecord*> yet_to_come(const std::vector<wire::VersionRecord>& versions, const RescuePlan& plan) {
  std::vector<const wire::VersionRecord*> to_come;
  bool any_content = false;
  bool behind_own = plan.onto == RescuePlan::Onto::kItsParent && !plan.passes_some;  // The content before is the newest by then.
  bool behind_stand_in = false;
  const size_t newest_whole = newest_whole_content(versions);
  for (size_t i = 0; i < versions.size(); ++i) {
    const wire::VersionRecord& header = versions[i];
    if (!is_checkpoint(header)) behind_stand_in = plan.stand_ins.contains(i);
    if (plan.came[i]) {
      if (is_checkpoint(header)) continue;
      if (any_content) behind_own = false;
      if (!any_content) to_come.clear();  // Checkpoints of a content before it.
      continue;
    }
    if (i < newest_whole && header.trimmed()) {
      behind_own = behind_own && is_checkpoint(header);
      continue;
    }
    if (header.parent_trimmed()) behind_own = false;
    const bool misplaced = is_checkpoint(header) && (!behind_own || behind_stand_in);
    if (misplaced || header.kind() == wire::CHANGE_DELETE) continue;
    to_come.push_back(&header);
    if (!is_checkpoint(header)) any_content = behind_own = true;
  }
  return to_come;
}

void fit_onto_line(RescuePlan* plan, wire::VersionRecord* next) {
  using enum RescuePlan::Onto;
  const RescuePlan::Onto onto = std::exchange(plan->onto, kItsParent);
  if (onto == kItsParent && (is_checkpoint(*next) || !(plan->passes_some || plan->has_gaps))) return;
  next->set_kind(onto == kTombstone ? wire::CHANGE_UNDELETE : wire::CHANGE_PUT);
  next->clear_undo_target();
  next->clear_edit_record();
  next->clear_tag();
}

wire::VersionRecord in_place_of(const wire::VersionRecord& damaged, wire::VersionRecord whole, bool stands_in) {
  *whole.mutable_version() = damaged.version();
  *whole.mutable_request() = damaged.request();
  whole.set_user(damaged.user());
  whole.set_time_us(damaged.time_us());
  whole.set_kind(damaged.kind() == wire::CHANGE_UNDELETE ? wire::CHANGE_UNDELETE : wire::CHANGE_PUT);
  whole.set_tag(stands_in ? recovered_tag(damaged.time_us(), from_wire(damaged.version())) : "");
  whole.clear_undo_target();
  whole.clear_edit_record();
  return whole;
}

RescuePlanner::RescuePlanner(const std::vector<wire::VersionRecord>& target) {
  plan_.bring = !target.empty() && target.back().kind() != wire::CHANGE_DELETE;
  plan_.came.resize(target.size());
  const size_t whole = newest_whole_content(target);
  for (size_t i = 0; i < target.size(); ++i) {
    const RequestId request = from_wire(target[i].request());
    if (request) made_by_.emplace(request, i);
    made_.emplace_back(target[i].time_us(), from_wire(target[i].version()));
    const bool passed_over = i < whole && target[i].trimmed();
    plan_.has_gaps = plan_.has_gaps || passed_over || target[i].parent_trimmed();
    if (passed_over || is_checkpoint(target[i]) || target[i].kind() == wire::CHANGE_DELETE) continue;
    contents_.push_back(request);
    newest_ = from_wire(target[i].version());
    if (!request || target[i].kind() == wire::CHANGE_UNDELETE || is_stand_in(target[i])) continue;
    // A copy is as old as its original, whose request retention may have taken from the other line.
    newest_written_ = target[i].has_came_from() ? from_wire(target[i].came_from()) : newest_;
  }
}

bool RescuePlanner::was_brought(const wire::VersionRecord& change) const {
  const auto [first, end] = made_by_.equal_range(from_wire(change.request()));
  return std::any_of(first, end, [&](const auto& same) {
    const auto [time_us, version] = made_[same.second];
    return from_wire(change.came_from()) == version || change.tag() == recovered_tag(time_us, version);
  });
}

bool RescuePlanner::lets_them_come(const wire::VersionRecord& change) {
  using enum RescuePlan::Onto;
  const RequestId request = from_wire(change.request());
  if (next_ == contents_.size()) return false;
  // A rescue names what it overtakes first, if that can be read. Else a client has repeated its request here.
  const bool in_turn = plan_.onto != kOvertaken || named_ == from_wire(plan_.overtaken->version()) || was_brought(change);
  if (request && contents_[next_] == request && in_turn) {
    ++next_;
    plan_.onto = kItsParent;
    return true;
  }
  if (change.kind() == wire::CHANGE_DELETE) {
    // Whether the file is deleted now, the name node's log says.
    deleted_ = std::exchange(plan_.overtaken, std::nullopt);
    plan_.onto = kTombstone;
    return from_wire(change.version()) < newest_;
  }
  if (change.kind() == wire::CHANGE_UNDELETE && !request && plan_.onto == kTombstone) {
    // The name node's own, in place of the target's (nm/replication/undeletes.h).
    plan_.overtaken = deleted_;
    plan_.onto = deleted_ ? kOvertaken : kItsParent;
    return true;
  }
  plan_.overtaken = change;
  plan_.onto = kOvertaken;
  if (made_by_.contains(request)) {
    const auto same = std::find(contents_.begin() + static_cast<ptrdiff_t>(next_), contents_.end() - 1, request);
    if (same == contents_.end() - 1) return false;  // Nothing newer is left to come.
    contents_.erase(same);
    plan_.passes_some = true;
  }
  return from_wire(change.version()) < newest_written_;
}

void RescuePlanner::see(const wire::VersionRecord& change) {
  if (!is_checkpoint(change)) plan_.bring = plan_.bring && lets_them_come(change);
  if (is_checkpoint(change) && plan_.overtaken) {
    const Version own = from_wire(plan_.overtaken->version());
    if (change.tag() == recovered_tag(plan_.overtaken->time_us(), own)) named_ = own;
  }
  for (auto [same, end] = made_by_.equal_range(from_wire(change.request())); same != end; ++same) {
    plan_.came[same->second] = from_wire(change.version());
    const auto [time_us, version] = made_[same->second];
    if (is_checkpoint(change) || change.tag().empty() || change.tag() != recovered_tag(time_us, version)) continue;
    plan_.stand_ins.insert(same->second);
    plan_.has_gaps = true;
  }
}

}  // namespace understudy
