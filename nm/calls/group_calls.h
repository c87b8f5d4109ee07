// The name nodes as a group: who joins, who goes, who leads. Only the one that leads answers these calls.
//
// One that joins is told its number, gets everything, and is made a voter when it has it. One whose disk is
// gone joins as a new member; the one that was at its address before goes then.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/progress.h"
#include "common/wire/trust.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/name_node_member.h"
#include "nm/raft/member_file.h"

namespace understudy {

class Catalogue;
class MemberLinks;
class MetricsPage;
class Peer;
class RaftNode;
class SilentMembers;
class ToldTroubles;
class TrustCalls;

struct GroupFacts {
  MemberIdentity self;
  Address address;  // Where it listens, or what it is to say (--advertise).
  std::string folder;
};

class GroupCalls {
 public:
  // All pointers outlive it. `trust`: nullptr without certificates.
  GroupCalls(Env& env, GroupFacts facts, Catalogue* catalogue, RaftNode* raft, Proposer* proposer,
             TrustCalls* trust, ToldTroubles* troubles, SilentMembers* silent, MemberLinks* links,
             Semaphore* changing_members);

  // Makes voters of those that have everything, and tells who is away.
  Task<void> run();
  // A member has come, and is at that address now; empty: it does not say.
  void moved(raft::MemberId member, const Address& address);

  Task<Result<wire::JoinNameNodesReply>> join(wire::JoinNameNodesRequest request, std::weak_ptr<Peer> peer);
  Result<wire::Done> still_member(const wire::StillMemberRequest& request, const PeerIdentity& asker);
  wire::ListNameNodesReply list(const wire::ListNameNodesRequest& request);
  Task<Result<wire::ChangeNameNodesReply>> change(wire::ChangeNameNodesRequest request, Progress progress);
  Task<Result<wire::RotateAuthorityReply>> rotate_authority(wire::RotateAuthorityRequest request,
                                                            std::string user);
  // What if the one that leads dies now, for EXPLAIN.
  std::string what_if() const;
  // For STATUS.
  void describe(wire::StatusReply* status);
  void write_metrics(MetricsPage* page) const;

 private:
  std::vector<NameNodeMember> members() const;
  Address address_now(const NameNodeMember& member) const;
  Task<Status> settle(raft::Member member);
  Task<Status> take_out(NameNodeMember member, bool force);
  Task<void> tell(std::string kind, std::string server, std::string text);
  Task<void> promote_filled();
  Task<void> forget_lost_hints();
  // Within the last seconds.
  bool answers(raft::MemberId member) const;
  // The voters that answer something that is sent from now on, this one too.
  Task<std::set<raft::MemberId>> call_roll();
  Task<Status> check_majority_without(NameNodeMember leaving);
  Task<void> tell_who_is_away();
  Task<void> tell_of_disks();
  Task<void> tell_time();
  Task<void> time_disk_of(raft::MemberId member);

  Env& env_;
  GroupFacts facts_;
  Catalogue* catalogue_;
  RaftNode* raft_;
  Proposer* proposer_;
  TrustCalls* trust_;
  ToldTroubles* troubles_;
  SilentMembers* silent_;
  MemberLinks* links_;
  Instant leads_since_;
  Semaphore* changing_members_;
  std::map<raft::MemberId, Address> moved_;
  std::map<raft::MemberId, bool> away_;  // As was told, and whether its fork was.
  bool somebody_came_ = false;
};

}  // namespace understudy
