#include "nm/core/raft/forks.h"

#include <algorithm>

namespace understudy::raft {
namespace {

// A leader of this term or a later one has all that is committed here.
bool has_other_terms(const Message& message, const Raft& raft) {
  const auto* append = std::get_if<Append>(&message.body);
  if (append == nullptr || message.term < raft.term()) return false;
  auto differs = [&raft](uint64_t index, uint64_t term) {
    return index >= raft.log().base_index() && index <= raft.commit_index() &&
           raft.log().term_at(index) != term;
  };
  return differs(append->previous_index, append->previous_term) ||
         std::ranges::any_of(append->entries, [&](const Entry& one) { return differs(one.index, one.term); });
}

}  // namespace

void Forks::tell(Message* message) const {
  const auto newest = span_at_(UINT64_MAX);
  if (!newest) return;
  message->spans = {*newest};
  const auto* append = std::get_if<Append>(&message->body);
  if (append == nullptr || append->previous_index >= newest->first) return;
  if (const auto earlier = span_at_(append->previous_index)) message->spans.push_back(*earlier);
}

std::optional<bool> Forks::fits(const StartSpan& told) const {
  const auto own = span_at_(told.last);
  if (!own || own->last < told.first) return std::nullopt;
  return own->start == told.start;
}

bool Forks::hear(const Message& message, const Raft& raft) {
  auto differs = [this](const StartSpan& told) { return fits(told) == false; };
  if (std::ranges::any_of(message.spans, differs) || has_other_terms(message, raft)) {
    forked_.insert(message.from);
  } else if (!message.spans.empty() && fits(message.spans.front()) == true) {
    forked_.erase(message.from);  // The right folder is back.
  }
  return !contains(message.from);
}

}  // namespace understudy::raft
