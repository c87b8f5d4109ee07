// Whom this name node is in contact with, whether it leads or not. Every storage server keeps a connection to
// every name node, to hear who leads; whether that still carries anything is tried when somebody asks.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/wire/name_nodes.pb.h"
#include "nm/raft/member_links.h"

namespace understudy {

class Contacts {
 public:
  using Names = std::set<std::string>;  // Of storage servers and name nodes.
  using RoundTrips = std::map<std::string, Duration>;

  // `members` outlives it.
  Contacts(Env& env, MemberLinks* members) : env_(env), members_(members) {}

  // That storage server said HELLO over this connection.
  void greeted(const std::string& server, std::weak_ptr<Peer> peer);
  // One that is turned away comes again and again, and may have no connection just now.
  bool greeted_lately(const std::string& server) const;
  // Those of them that answer within a second.
  Task<Names> among(Names names);
  // Those that answer that member. nullopt: its program is too old to tell.
  Task<std::optional<Names>> among(Names names, raft::MemberId member);
  // The same with their times. An older program may tell names alone: those take the whole second.
  Task<RoundTrips> round_trips(Names names);
  Task<std::optional<RoundTrips>> round_trips(Names names, raft::MemberId member);
  // The shortest of the last hour, because a full line makes nobody far. Without those that were not tried.
  RoundTrips shortest_round_trips(const Names& names) const;
  // Whether that name node, which did not answer, takes a new connection. False for a storage server: that
  // dials anew by itself.
  Task<bool> can_dial(const std::string& name) { return members_->can_dial(members_->named(name)); }
  // What another name node is answered.
  Task<Result<Reply>> answer(wire::ContactsRequest request);

 private:
  struct Server {
    Instant greeted_at;
    std::vector<std::weak_ptr<Peer>> peers;
  };
  struct Shortest {
    Duration took{};
    Instant until = Instant::min();
  };
  void forget_gone();
  Task<void> try_member(raft::MemberId member, std::string name, RoundTrips* answered);

  Env& env_;
  MemberLinks* members_;
  std::map<std::string, Server> servers_;
  std::map<std::string, Shortest> shortest_;
  Instant forget_at_{};
  std::map<raft::MemberId, Instant> older_until_;
};

}  // namespace understudy
