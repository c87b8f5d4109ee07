// How a name node stands in the membership of its Raft group: its address there is "2 10.0.0.2:7400", its
// number and where the others reach it. One that was never more than alone stands as "1".
#pragma once

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "common/base/types.h"
#include "nm/core/raft/entry.h"

namespace understudy {

struct NameNodeMember {
  raft::MemberId id = raft::kNobody;
  uint64_t number = 1;
  std::string address;  // Empty: nobody had to reach it yet.
  raft::Role role = raft::Role::kVoter;

  std::string name() const { return "nm" + std::to_string(number); }
};

inline NameNodeMember name_node_member(const raft::Member& member) {
  const size_t blank = std::min(member.address.find(' '), member.address.size());
  return {.id = member.id,
          .number = std::strtoull(member.address.c_str(), nullptr, 10),
          .address = member.address.substr(std::min(blank + 1, member.address.size())),
          .role = member.role};
}

inline raft::Member raft_member(const NameNodeMember& member) {
  return {.id = member.id,
          .role = member.role,
          .address = std::to_string(member.number) + (member.address.empty() ? "" : " " + member.address)};
}

inline std::vector<NameNodeMember> name_node_members(const raft::Membership& membership) {
  std::vector<NameNodeMember> members;
  for (const raft::Member& member : membership) members.push_back(name_node_member(member));
  return members;
}

// The smallest number that none of them has.
inline uint64_t free_number(const std::vector<NameNodeMember>& members) {
  uint64_t number = 1;
  while (std::ranges::find(members, number, &NameNodeMember::number) != members.end()) ++number;
  return number;
}

// Groups are numbered by the time at which they were founded, because one that begins from a BACKUP or from
// nothing does not know the group before. The remainder by kFounders is 0 then; else it tells the founder.
inline constexpr uint64_t kFounders = 64;
inline constexpr uint64_t kTimedGroups = uint64_t{1} << 39;  // Earlier programs counted up from 0.
inline uint64_t restored_group(WallTime now) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  return kTimedGroups + static_cast<uint64_t>(seconds) * kFounders % kTimedGroups;
}
// Of the member of that number, which goes on alone.
inline uint64_t group_after(uint64_t group, uint64_t number, WallTime now) {
  return std::max((group / kFounders + 1) * kFounders, restored_group(now)) + 1 + number % (kFounders - 1);
}
// Still earlier programs took any number, and nothing is known of two such groups.
inline bool is_later_group(uint64_t group, uint64_t than) { return group - than - 1 < uint64_t{1} << 40; }
// Whether a member of `group` may end one of `other`. A restored one does not know which member it was.
inline bool has_given_up(uint64_t group, uint64_t other, bool is_looked_for) {
  return is_later_group(group, other) && (is_looked_for || (group >= kTimedGroups && group % kFounders == 0));
}

// For logs, events and refusals.
inline std::string words_of_fork(const std::string& member, const std::string& others) {
  return "the log of " + member + " has forked from that of " + others +
         ": folders of name nodes were set back to older copies; see docs/name-nodes.md before you empty one";
}

}  // namespace understudy
