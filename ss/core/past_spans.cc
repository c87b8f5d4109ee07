#include "ss/core/past_spans.h"

#include <algorithm>

namespace understudy {
namespace {

int64_t place_of(FileId file) { return static_cast<int64_t>(number(file)); }

}  // namespace

Held& Held::operator+=(const Held& other) {
  bytes += other.bytes;
  deleted_files += other.deleted_files;
  set_aside += other.set_aside;
  due_us = std::min(due_us, other.due_us);
  return *this;
}

void PastSpans::make_due(FileId file) { spans_.lower_bound(place_of(file))->second.held.due_us = kDueNow; }

void PastSpans::make_all_due() {
  for (auto& [last, span] : spans_) span.held.due_us = kDueNow;
}

std::optional<FileId> PastSpans::next_due(int64_t now_us) {
  for (auto span = spans_.upper_bound(passed_); span != spans_.end(); ++span) {
    if (span->second.held.due_us <= now_us) return FileId{static_cast<uint64_t>(passed_)};
    passed_ = span->first;
  }
  return std::nullopt;
}

std::vector<FileId> PastSpans::take(std::vector<FileId> files) {
  auto& [last, span] = *spans_.upper_bound(passed_);
  std::erase_if(files, [&](FileId file) { return place_of(file) > last; });
  span = {};  // What is split off stays due.
  passed_ = files.size() == kFilesMax ? place_of(files.back()) : last;
  spans_[passed_] = {.held = {}, .files = files.size()};
  return files;
}

void PastSpans::looked_at(Held found) { spans_.at(passed_).held += found; }

Held PastSpans::end_pass() {
  passed_ = INT64_MIN;
  Held all;
  for (auto span = spans_.begin(); span != spans_.end();) {
    const auto next = std::next(span);
    if (next != spans_.end() && span->second.files + next->second.files <= kFilesMax) {
      next->second.held += span->second.held;
      next->second.files += span->second.files;
      spans_.erase(span);
    } else {
      all += span->second.held;
    }
    span = next;
  }
  return all;
}

}  // namespace understudy
