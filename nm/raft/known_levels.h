// Which commands of the log the other name nodes know (nm/core/command_level.h), as each said when it last
// came, or as the log has shown since.
//
// It is kept in a file, because one of them may be away for weeks. Without the file, or with a damaged one,
// a leader that has applied nothing since its start keeps to old commands until all have come again.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/core/raft/entry.h"

namespace understudy {

inline constexpr char kLevelsFile[] = "levels";

class KnownLevels {
 public:
  KnownLevels(Env& env, const std::string& folder) : env_(env), path_(folder + "/" + kLevelsFile) {}

  Task<void> open();
  void heard(raft::MemberId member, uint32_t level) { levels_[member] = level; }
  // Without reading it.
  static bool knows_others(Env& env, const std::string& folder);
  std::optional<uint32_t> of(raft::MemberId member) const;
  // Writes the file anew if it says something else of these.
  Task<Status> keep(raft::Membership members);

 private:
  Env& env_;
  std::string path_;
  std::map<raft::MemberId, uint32_t> levels_;
  std::string written_;
};

}  // namespace understudy
