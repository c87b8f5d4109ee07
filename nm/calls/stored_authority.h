// Whether the other name nodes would outlast the end of the old authority. How far their logs have got does
// not tell: one with a full disk may hold the new authority's entry, and never have applied it.
#pragma once

#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/core/name_node_member.h"

namespace understudy {

class MemberLinks;

// CONFLICT names one that is in reach, and does not have that generation of authorities on its disk within a
// moment. `links` outlive it.
Task<Status> check_authority_is_stored(Env& env, MemberLinks* links, std::vector<NameNodeMember> members,
                                       uint64_t generation);

}  // namespace understudy
