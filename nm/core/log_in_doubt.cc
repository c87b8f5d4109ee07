#include "nm/core/log_in_doubt.h"

#include <algorithm>

#include "common/wire/commands.pb.h"

namespace understudy {
namespace {

// A leader steps down after Raft::silence_max() without a majority. This leaves room for slow disks.
constexpr int64_t kLeadsCutOffUs = 5'000'000;

bool only_makes_names(const wire::Command& command) {
  if (command.has_together()) return std::ranges::all_of(command.together().commands(), only_makes_names);
  return command.has_create_file() || command.has_create_file_beside() || command.has_create_file_in_run() ||
         command.has_create_folder();
}

}  // namespace

std::set<uint64_t> entries_in_doubt(const raft::Log& log, uint64_t applied) {
  std::set<uint64_t> asked;
  uint64_t first = log.last_index() + 1;
  int64_t last_us = 0;
  bool hint_follows = false;
  for (uint64_t index = log.last_index(); index > applied; --index) {
    const raft::Entry& entry = log.at(index);
    wire::Command command;
    if (entry.kind != raft::EntryKind::kCommand || !command.ParseFromString(*entry.bytes)) continue;
    last_us = std::max(last_us, command.time_us());
    if (command.time_us() < last_us - kLeadsCutOffUs) break;
    hint_follows |= command.add_hints().sync();
    if (command.user().empty()) continue;
    asked.insert(index);
    if (!hint_follows || !only_makes_names(command)) first = index;
  }
  asked.erase(asked.begin(), asked.lower_bound(first));
  return asked;
}

}  // namespace understudy
