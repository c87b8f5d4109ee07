// Passes the lead on when another name node is in a better place: one that is in contact with more of the
// cluster, or one on another machine than the storage server whose sync writes it has to hold.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/contacts.h"

namespace understudy {

class Catalogue;
class PairMonitor;
class RaftNode;

class LeadMover {
 public:
  using Machines = std::map<raft::MemberId, std::string>;  // Of the other name nodes.

  // Made when this one begins to lead. All pointers outlive it.
  LeadMover(Env& env, Catalogue* catalogue, Proposer* proposer, RaftNode* raft, const PairMonitor* monitor,
            Contacts* contacts, const Machines* machines);

  // Until destroyed: looks for a name node that is in contact with somebody whom this one does not hear.
  Task<void> run();
  bool can_lead_elsewhere() const { return !heirs_elsewhere().empty(); }
  // A sync write waits: what this one would keep for a storage server that is away would stand on the machine
  // of the server that is left.
  void lead_elsewhere();

 private:
  using Names = Contacts::Names;
  struct Heard {
    Names servers, name_nodes, missing;
  };
  struct Heir {
    raft::MemberId member = raft::kNobody;
    Names gained;
  };

  Heard heard() const;
  std::vector<raft::MemberId> heirs() const;
  std::vector<raft::MemberId> heirs_elsewhere() const;
  bool beside_lone_half(raft::MemberId member) const;
  Task<Heir> better_connected();
  Task<void> hand_over_to_first(std::vector<raft::MemberId> heirs);
  Task<bool> can_dial_all(Names names);
  bool told_lately(const std::string& text) const;
  Task<void> hand_over(Heir heir);
  std::string name_of(raft::MemberId member) const;

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  RaftNode* raft_;
  const PairMonitor* monitor_;
  Contacts* contacts_;
  const Machines* machines_;
  const Instant leads_since_;
  Instant keeps_lead_until_;  // Whatever sync writes want.
  TaskGroup tasks_;
};

}  // namespace understudy
