// Passes the lead on when another name node is in a better place: one that is in contact with more of the
// cluster, one that is much nearer to the storage servers, or one on another machine than the storage server
// whose sync writes it has to hold.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/broken_line.h"
#include "nm/core/raft/pace.h"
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

  // Until destroyed: looks for a name node with more contacts, or nearer ones.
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
    raft::Pace pace{};
    bool applying = false;
    bool beside_lone_half = false;    // It cannot keep hints for that pair.
    std::optional<Names> contacts{};  // Of those whom it was asked about.
  };
  using Heirs = std::vector<Heir>;

  Heard heard() const;
  Heirs heirs() const;
  Heirs heirs_elsewhere() const;
  Heirs best_first(Heirs heirs) const;
  Task<Heirs> ask(Heirs heirs, Names names);
  Task<void> pass_to_one_of(Heirs heirs);
  Task<BrokenLine::Heir> better_connected();
  Task<bool> can_dial_all(Names names);
  std::optional<Duration> told_ago(std::string_view kind, const std::string& beginning) const;
  Task<void> tell(std::string kind, std::string text);
  Task<void> give_way(BrokenLine::Heir heir);
  struct Nearer {
    raft::MemberId member = raft::kNobody;
    Duration own{}, its{};
  };
  Task<Nearer> nearer();
  Task<void> give_way_to_nearer();
  std::string name_of(raft::MemberId member) const;

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  RaftNode* raft_;
  const PairMonitor* monitor_;
  Contacts* contacts_;
  const Machines* machines_;
  Instant keeps_lead_until_;  // Whatever sync writes want.
  BrokenLine line_;
  TaskGroup tasks_;
};

}  // namespace understudy
