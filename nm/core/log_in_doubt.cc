#include "nm/core/log_in_doubt.h"

#include <algorithm>

#include "common/wire/commands.pb.h"

namespace understudy {
namespace {

constexpr int64_t kLeadsCutOffUs = 5'000'000;  // Longer than any leader does.

}  // namespace

uint64_t first_in_doubt(const raft::Log& log, uint64_t applied) {
  uint64_t first = log.last_index() + 1;
  int64_t last_us = 0;
  for (uint64_t index = log.last_index(); index > applied; --index) {
    const raft::Entry& entry = log.at(index);
    wire::Command command;
    if (entry.kind != raft::EntryKind::kCommand || !command.ParseFromString(*entry.bytes)) continue;
    last_us = std::max(last_us, command.time_us());
    if (command.time_us() < last_us - kLeadsCutOffUs || command.add_hints().sync()) break;
    if (!command.user().empty()) first = index;
  }
  return first;
}

}  // namespace understudy
