// Heartbeats and copies use the connection that a storage server made, so they say nothing of the address at
// which clients look for it. Where that was typed, or is another host than it comes from, the name node tries
// it.
#pragma once

#include <map>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

class AddressChecks {
 public:
  // All pointers outlive it.
  AddressChecks(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links)
      : env_(env), catalogue_(catalogue), proposer_(proposer), links_(links), tasks_(env.executor) {}

  // Of a server that has just registered, and showed that address; `typed`: as somebody gave it to the
  // server.
  void registered(const std::string& server, const Address& shown, bool typed);

 private:
  Task<void> check(std::string server, Address address, std::weak_ptr<Peer> connection);
  Task<void> tell(std::string server, Address address, Address from, std::string why);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  std::map<std::string, Address> told_;
  TaskGroup tasks_;
};

}  // namespace understudy
