// Who gets a certificate: join tokens, ENROLL, and the change of authorities. Beside the calls it
// keeps DATA/join-token fresh, renews the name node's own certificate, and has connections closed whose
// other end is believed no more.
//
// None of this is there in a cluster that runs with --insecure, nor in the simulator.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/base/log_once.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/tls/join_token.h"
#include "common/wire/trust.pb.h"
#include "nm/access/authority.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

class Catalogue;
class TlsNet;
struct ServerKeyRow;

struct TrustOptions {
  std::string folder;
  Duration token_lifetime = std::chrono::hours(24);
};

inline std::unexpected<Error> without_certificates() {
  return fail(Code::kInvalid, "this cluster runs with --insecure: it has no certificates and no tokens");
}

class TrustCalls {
 public:
  // All pointers outlive it.
  TrustCalls(Env& env, TrustOptions options, TlsNet* tls, ClusterAuthority* authority, Catalogue* catalogue, Proposer* proposer);

  // Sees that there are fresh tokens in the folder: join-token for storage servers, name-node-token for name nodes.
  Task<Status> open();
  // Until it is destroyed.
  Task<void> run();

  // UNAUTHENTICATED: no token that holds, or a name that belongs to another key; says which.
  Task<Result<wire::EnrollReply>> enroll(wire::EnrollRequest request, PeerIdentity identity);
  // Whoever has such a token gets the authority's key.
  bool admits_name_node(const std::string& token_id, const Bytes& secret);
  wire::AuthorityReply authority(const wire::AuthorityRequest& request);
  // Of all authorities that are believed now.
  const std::vector<Bytes>& fingerprints() const { return authority_->fingerprints(); }
  Task<Result<wire::IssueTokenReply>> issue_token(wire::IssueTokenRequest request, std::string user);
  wire::ListTokensReply list_tokens(const wire::ListTokensRequest& request);
  Task<Result<wire::Done>> revoke_token(wire::RevokeTokenRequest request);
  Task<Result<wire::RotateAuthorityReply>> rotate(wire::RotateAuthorityRequest request, std::string user);

  // Whether this certificate's key is still the name's: a server whose place was taken holds a
  // certificate that looks well for as long as it lasts. `store_id`, as it says, only chooses the advice.
  Status check_key(const PeerIdentity& identity, const std::string& store_id);
  uint64_t generation() const { return authority_->generation(); }
  bool replacing() const { return authority_->replacing(); }
  // Which authorities a server has on its disk, by its heartbeat.
  void heard(const std::string& server, uint64_t generation) { generations_[server] = generation; }
  // What STATUS tells of a server's certificate.
  void describe(const std::string& server, wire::MemberStatus* status);

 private:
  bool counts(const PeerIdentity& identity, const ServerKeyRow& known) const;
  bool has_old_authority(const std::string& server, const ServerKeyRow& known) const;
  Task<Status> go_back_to(std::string server, Bytes key, ServerKeyRow known);
  WallTime now() const;  // Log time.
  // The token as it is known from now on; of a repeated request the first one.
  Task<Result<JoinToken>> add_token(std::string kind, JoinToken token, wire::RequestNumber request, std::string user);
  // Without the authority of before.
  Result<ClusterAuthority::Content> end_of_replacement(bool force);
  std::vector<std::string> without_new_certificate();
  Task<Status> refresh_token_files();
  Task<Status> refresh_token_file(std::string name, std::string kind);
  bool token_holds(const std::string& kind, const std::string& id, BytesView secret);

  Env& env_;
  TrustOptions options_;
  TlsNet* tls_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ClusterAuthority* authority_;
  Semaphore token_file_;  // One writer at a time.
  Semaphore changing_;    // One ROTATE_AUTHORITY at a time, so that a repeat finds the first one's answer.
  std::map<std::string, uint64_t> generations_;
  LogOnce token_files_{"the join token"};
};

}  // namespace understudy
