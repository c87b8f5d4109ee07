// DATA/member: which name node of its group this folder is. The first name node of a cluster has none,
// until it founds another group.
#pragma once

#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/core/raft/entry.h"

namespace understudy {

struct MemberIdentity {
  raft::MemberId id = 1;
  uint64_t number = 1;
  uint64_t group =
      0;  // Others of another group are strangers, whatever their ids: one that goes on alone founds one.

  std::string name() const { return "nm" + std::to_string(number); }
};

inline constexpr char kMemberFile[] = "member";

Task<Result<MemberIdentity>> read_member_file(Env& env, std::string folder);
Task<Status> write_member_file(Env& env, std::string folder, MemberIdentity identity);

}  // namespace understudy
