// A storage server's certificate: kept in its data folder, got by a join token the first time,
// renewed over the connection to the name node from then on.
//
// server.pem (0600) has the key, its certificate, and the authorities to believe. Not there in
// a cluster that runs with --insecure, nor in most simulations.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/tls/join_token.h"
#include "common/tls/tls_credentials.h"
#include "common/wire/peer.h"
#include "ss/core/renewal.h"

namespace understudy {

class TlsNet;

struct EnrollmentOptions {
  std::string name;
  std::string folder;
  std::vector<Address> name_nodes;
  std::string token_file;  // --join-token; may be empty.
};

class Enrollment {
 public:
  // `tls` outlives it; `env` has the network below that.
  Enrollment(Env& env, EnrollmentOptions options, TlsNet* tls);

  // Ends when there is a certificate that can be shown. Waits for a name node if it must; an error is for
  // good, with what to do about it. `cluster_id`: of the data folder, if it has one; no other cluster is joined.
  Task<Status> begin(std::string cluster_id);
  // While no name node is in reach: whether the token file names another authority than those believed, as when the
  // cluster's was lost; then it joins again with it. The file is only looked at.
  Task<void> rejoin_if_told(std::string cluster_id, std::vector<Address> name_nodes);
  // Over a registered connection, when it is time or the authorities changed.
  Task<void> renew_if_due(Peer* name_node);
  // Of a heartbeat's answer.
  void heard(uint64_t trust_generation) { generation_heard_ = trust_generation; }
  // Of the authorities that it has on its disk.
  uint64_t generation() const { return generation_; }
  bool due() const;
  // Closes connections to whoever is believed no more.
  void close_outdated();

 private:
  struct Joining {
    Status status{};
    bool refused = false;          // For good.
    bool other_authority = false;  // Who was asked is not of the token's.
  };

  bool leads_elsewhere(const JoinToken& token) const;
  void learn(const Address& name_node);
  Task<Status> load();
  Task<Result<std::optional<JoinToken>>> read_token();
  // Asks each name node once.
  Task<Joining> join_anywhere(JoinToken token, std::string cluster_id);
  Task<Joining> join(Address address, JoinToken token, std::string cluster_id);
  Task<Status> make_first_key();
  Task<Status> join_over(std::unique_ptr<Connection> connection, Address address, JoinToken token, std::string cluster_id);
  Task<Status> ask(Peer* name_node, Bytes private_key, std::optional<JoinToken> token);
  Task<Status> renew(Peer* name_node);
  Status use(Bytes private_key, std::vector<Bytes> certificates);
  void pace_tries(Duration life_left);

  Env& env_;
  EnrollmentOptions options_;
  TlsNet* tls_;
  Semaphore asking_;  // A renewal and a join write the same file.
  Bytes private_key_;
  Bytes next_key_;  // Of a renewal that has not reached the disk.
  Renewal renewal_;
  Duration try_again_after_{};
  uint64_t generation_ = 0;
  uint64_t generation_heard_ = 0;
  Instant try_again_at_{};
  std::string spent_token_;     // Its id: this server has believed its authority.
  std::string outdated_token_;  // Its id: no name node has its authority.
  std::string rejoin_refused_;  // Why, as was said last.
};

}  // namespace understudy
