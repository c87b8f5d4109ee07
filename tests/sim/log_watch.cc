#include "tests/sim/log_watch.h"

#include <algorithm>

#include "common/base/checksum.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"

namespace understudy::sim {

std::string LogWatch::look(const Cluster& cluster) {
  for (const auto& [name, node] : cluster.name_nodes()) {
    if (node->log() == nullptr) continue;
    if (node->log()->set_back()) return name + " has forgotten what it once had on its disk";
    const raft::Raft& member = node->log()->raft();
    std::string wrong = look_at_committed(member);
    if (wrong.empty() && member.leads()) wrong = look_at_leader(member);
    if (!wrong.empty()) return wrong.insert(0, name);
  }
  return "";
}

std::string LogWatch::look_at_committed(const raft::Raft& member) {
  const uint64_t compared = std::exchange(compared_[member.id()], member.commit_index());
  for (uint64_t index = std::max(compared, member.log().base_index()) + 1; index <= member.commit_index();
       ++index) {
    const raft::Entry& entry = member.log().at(index);
    const Committed here{entry.term, checksum(*entry.bytes), member.term()};
    const Committed& first = committed_.try_emplace(index, here).first->second;
    if (first.term != here.term || first.checksum != here.checksum)
      return " has committed another entry at " + std::to_string(index);
  }
  return "";
}

std::string LogWatch::look_at_leader(const raft::Raft& leader) {
  const auto [first, fresh] = leaders_.try_emplace(leader.term(), leader.id());
  if (first->second != leader.id())
    return " is the second one to lead in term " + std::to_string(leader.term());
  if (!fresh) return "";
  for (const auto& [index, entry] : committed_) {
    if (entry.by_term > leader.term() || index <= leader.log().base_index()) continue;
    if (index > leader.last_index() || leader.log().term_at(index) != entry.term)
      return " leads without the committed entry " + std::to_string(index);
  }
  return "";
}

}  // namespace understudy::sim
