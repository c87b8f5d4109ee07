// One connection to the name node, of a client or of a storage server. For name_node.cc
// and name_node_calls.cc alone.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/wire/understudy.pb.h"
#include "nm/name_node.h"

namespace understudy {

class NameNode::Session : public PeerHandler {
 public:
  explicit Session(NameNode* node) : number(++node->connections_), node_(node) {}
  ~Session() override {
    node_->hearers_.erase(number);
    node_->latest_.left(peer.get());
  }

  Task<Result<Reply>> handle(Peer*, uint16_t type, Bytes message, Bytes came_with_it) override {
    body = type == wire::ANNOUNCE || type == wire::PASS_CHUNK ? std::move(came_with_it) : Bytes();
    return node_->dispatch(this, type, std::move(message));
  }

  // Who speaks for a server has registered it here.
  [[nodiscard]] Status speaks_for(const std::string& name) const;
  PeerIdentity identity() const;

  const uint64_t number;  // In the order in which connections came.
  std::shared_ptr<Peer> peer;
  bool greeted = false;
  bool hears_progress = false;
  wire::HelloRequest::Role role = wire::HelloRequest::ROLE_NONE;
  raft::MemberId member = raft::kNobody;  // Another name node of the group.
  Bytes token;         // That a client showed and nobody looked at yet: this one did not lead.
  Caller caller;       // A client, once it is known.
  std::optional<Error> token_refused;  // Why not by the token that it showed.
  Caller lapsed;                       // Whose that was: good for LOGOUT alone.
  const Caller& leaver() const { return caller.user.empty() ? lapsed : caller; }
  std::string server;  // Once registered.
  Bytes body;          // Of the call that is being dispatched.
  std::string new_key;  // Of the certificate that it got over this connection; the one that it showed first is older.
  std::optional<uint64_t> beats_for;  // The incarnation whose side heartbeats have counted over it.
  std::string side_of;                // The server whose side calls it carries.

 private:
  NameNode* node_;
};

}  // namespace understudy
