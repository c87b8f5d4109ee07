// What the name node signs for its clients to show to storage servers: that a user may
// do something with a file, for a while, under the epoch that now is. Each pair has keys
// of its own, in the catalogue; its servers get them when they register, and new ones
// with a heartbeat's answer. A key signs once every server of the pair that is here has it.
#pragma once

#include <map>
#include <string>

#include "common/base/log_once.h"
#include "common/crypto/key_ring.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/identity.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"
#include "nm/access/sessions.h"

namespace understudy {

class Catalogue;
struct Node;
struct Pair;

class Capabilities {
 public:
  // All outlive it.
  Capabilities(Env& env, const IdentityOptions& options, Catalogue* catalogue, Proposer* proposer, ServerLinks* links);

  // For what that user may do with it. Empty if that is nothing, or the pair has no key yet. `name` goes in where it may be
  // written. session: the log-in that asks, where it may write sentences.
  Bytes issue(const Node& node, const Pair& pair, const std::string& user, const wire::NameRecord& name, uint64_t session);

  // For reading all that is in the folder by name, at that pair. Empty if the user may not.
  Bytes issue_in_folder(const Node& folder, const Pair& pair, const std::string& user);

  // For the answers to a pair's server.
  void hand_out(const std::string& server, wire::RegisterReply* reply);
  void hand_out(const wire::HeartbeatRequest& request, wire::HeartbeatReply* reply);

  // New keys for all pairs and for sessions, in the name of `user`.
  Task<Result<wire::CommandOutcome>> rotate(std::string user, wire::RequestNumber request);
  // Keys that are missing or too old; nothing to do most of the time.
  Task<void> keep_house();

 private:
  struct PairKeys {
    uint64_t looked_at = 0;
    KeyRing ring{"understudy capability", 16};
    std::vector<KeyRing::Key> keys;  // Newest first.
  };
  PairKeys& keys_of(const std::string& pair);
  uint32_t signing_key(const Pair& pair, const PairKeys& keys);
  Bytes sign(wire::Capability capability, const Node& node, const Pair& pair, const std::string& user);
  const Pair* pair_of(const std::string& server) const;

  Env& env_;
  int64_t life_us_;
  int64_t key_life_us_;
  int64_t session_key_life_us_;  // A token is good for two keys only.
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  std::map<std::string, PairKeys> pairs_;
  Semaphore renewing_{env_.executor, 1};  // Two new keys at once would end all that the old one has signed.
  LogOnce new_keys_{"no new keys for sessions and capabilities"};
};

}  // namespace understudy
