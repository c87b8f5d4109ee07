// This name node's connections to the others of its group: one that it dials to each, and, for as long as it
// does not know where another one is, those by which that one came.
//
// The log has their addresses, and only a leader can change it. So one that does not answer at its address is
// also looked for where it, or a third one, has said that it is.
//
// After a break of the line TCP may pause for as long again. Such a connection is given up once a new one can
// be made.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/name_node_member.h"
#include "nm/core/raft/message.h"

namespace understudy {

// An entry of the log may be nearly as long as a message.
inline constexpr FrameLimits kMemberFrameLimits{kFrameLimits.message_size_max + (1 << 20),
                                                kFrameLimits.body_size_max};

class MemberLinks final : private PeerHandler {
 public:
  // What comes over a connection to a member, whoever dialled it.
  using Heard = std::function<Task<Result<Reply>>(raft::MemberId from, uint16_t type, Bytes message)>;

  // A member says that it has gone on alone.
  using GivenUp = std::function<void(std::string why)>;

  // `hello` says who this one is.
  MemberLinks(Env& env, std::function<wire::HelloRequest()> hello, Heard heard, GivenUp given_up);
  ~MemberLinks() override;
  MemberLinks(const MemberLinks&) = delete;

  // Hears of what is asked over connections that begin from now on; outlives this.
  void set_observer(RequestObserver* observer) { observer_ = observer; }
  // Whom to be connected to, without this one.
  void set_members(const std::vector<NameNodeMember>& others);
  // And at these addresses, while `is_lost` says so.
  void look_also_at(std::vector<Address> addresses, std::function<bool()> is_lost);
  struct Arrival {
    std::weak_ptr<Peer> peer;
    Address at;       // Where that member is.
    Address dialled;  // Where it has found this one.
  };
  // That member came by this connection. It has given up the one before, so nobody is to wait for answers
  // there.
  void arrived(raft::MemberId member, Arrival arrival);
  void tell_sightings(wire::HelloReply* reply) const;
  // Where a member is that was not found at its address; else empty.
  Address found_elsewhere(raft::MemberId member) const;
  // Where the others find this one, if none of them does at `address`; else empty.
  Address dialled_instead_of(const Address& address) const;
  // That connection has ended. False: it came by another one since.
  bool left(raft::MemberId member, const Peer* peer) {
    auto last = arrived_.find(member);
    return last != arrived_.end() && last->second.peer.lock().get() == peer;
  }
  bool reaches(raft::MemberId member) const { return peer(member) != nullptr; }
  // A connection may stand while the other end hangs, or is cut off.
  void heard_from(raft::MemberId member) {
    heard_at_[member] = env_.clock.now();
    unanswered_.erase(member);
  }
  bool answers(raft::MemberId member) const;
  // "nm2"; empty: it is no member.
  std::string name_of(raft::MemberId member) const;
  // kNobody: no other member has that name.
  raft::MemberId named(const std::string& name) const;

  // A new connection can be made. The one that stands may still pause for a break of the line that is over.
  Task<bool> can_dial(raft::MemberId member);

  // Dropped where there is no connection: Raft says it again.
  void send(const raft::Message& message);
  Task<Result<Reply>> ask(raft::MemberId to, uint16_t type, Bytes message, Duration timeout);

 private:
  struct Link;
  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override;
  std::shared_ptr<Peer> peer(raft::MemberId member) const;
  std::vector<Address> addresses_of(const NameNodeMember& member) const;
  Task<void> keep(std::shared_ptr<Link> link);
  Task<void> replace_if_paused(std::shared_ptr<Link> link);
  static void distrust(Link* link, const Error& why);
  Task<void> greet(std::shared_ptr<Link> link, std::shared_ptr<Peer> peer);

  Env& env_;
  RequestObserver* observer_ = nullptr;
  std::function<wire::HelloRequest()> hello_;
  Heard heard_;
  GivenUp given_up_;
  std::map<raft::MemberId, std::shared_ptr<Link>> links_;
  std::map<raft::MemberId, Arrival> arrived_;
  std::map<raft::MemberId, Address> heard_of_;  // From a third one.
  std::vector<Address> also_at_;
  std::function<bool()> is_lost_;
  std::map<raft::MemberId, Instant> heard_at_;
  std::map<raft::MemberId, uint32_t> unanswered_;  // Messages since then.
};

}  // namespace understudy
