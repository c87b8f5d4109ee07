// The cluster's authority: the key that signs servers' certificates, kept in the name node's
// data folder, and the name node's own certificate, which is made anew at every start and
// lives in memory only.
//
// authority.pem (0600) holds all there is of it in one file, so that it can be copied to
// further name nodes as it is: the key, its self-signed certificate, and, while an older
// authority is being replaced, the one signed by that and the older certificate. ca.pem
// (0644) has the certificates to believe, for clients.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_credentials.h"

namespace understudy {

inline constexpr char kJoinTokenFile[] = "/join-token";
inline constexpr char kNameNodeTokenFile[] = "/name-node-token";
inline constexpr uint32_t kSecretFileMode = 0600;

struct AuthorityOptions {
  std::string folder;
  std::string name_node;                                // "nm1"
  Duration certificate_lifetime = std::chrono::hours(30 * 24);  // Of servers.
};

class ClusterAuthority {
 public:
  // Makes it if the folder has none. CORRUPT: it cannot be read, which never makes a new one.
  static Task<Result<std::unique_ptr<ClusterAuthority>>> open(Env& env, AuthorityOptions options, TlsCredentials* credentials);
  // The folder had one, and has only its certificate now.
  static bool is_lost(Env& env, const std::string& folder);

  struct Issued {
    std::vector<Bytes> certificates;  // Its own, then all that leads up to any authority that is believed.
    WallTime expires;
  };
  Duration certificate_lifetime() const { return options_.certificate_lifetime; }
  Result<Issued> issue(BytesView request, PeerIdentity::Role role, const std::string& name) const;

  // A new name node certificate, once that is due.
  Status renew_own();
  // The certificates to believe: the current one's first.
  std::vector<Bytes> believed() const;
  Bytes fingerprint() const { return fingerprint_; }
  // Of all in believed().
  const std::vector<Bytes>& fingerprints() const { return fingerprints_; }
  // Differs whenever believed() does; never 0.
  uint64_t generation() const;
  bool is_stored() const { return stored_; }
  // ca.pem knew nothing of it at the start: somebody has put a copy there, of whatever age.
  bool was_put_in() const { return put_in_; }
  bool replacing() const { return !previous_.empty(); }

  // As authority.pem has it.
  struct Content {
    Bytes fingerprint;
    Bytes pem;
  };
  // A new authority, believed beside the one before: CONFLICT while one is being replaced already. It counts once it is adopted.
  Result<Content> replacement() const;
  // This one, with the one before believed no more.
  Content without_previous() const { return {fingerprint_, text_of(signer_, {}, {})}; }
  // What the name nodes' log says; nothing to do if it is so already. CORRUPT: all stays as it was. Any other failure is the
  // disk's: it counts, and is to be given once more until the folder has it too.
  Task<Status> adopt(Bytes pem);
  const Bytes& pem() const { return pem_; }
  // That one is this one, its next step or a later one, or this one was only made because the folder had none.
  bool leads_to(BytesView pem) const;
  // As far as their names tell (nm/core/authority_name.h).
  bool is_later_than(BytesView pem) const;
  // The same wherever this authority signs: for what name nodes are to agree in without writing it down.
  Bytes secret_for(std::string_view purpose, std::string_view text) const;

 private:
  ClusterAuthority(Env& env, AuthorityOptions options, TlsCredentials* credentials);
  Task<Status> load_or_make();
  Task<Status> show_believed();
  static Bytes text_of(const Signer& signer, const std::vector<Bytes>& crossed, const std::vector<Bytes>& previous);
  Task<Status> take(Bytes pem, std::string path);
  Task<Status> store(Signer signer, std::vector<Bytes> crossed, std::vector<Bytes> previous);
  Status use(Signer signer, std::vector<Bytes> crossed, std::vector<Bytes> previous);
  Status show_own();
  std::vector<Bytes> chain() const;
  Result<Signer> make_signer() const;

  Env& env_;
  AuthorityOptions options_;
  TlsCredentials* credentials_;
  Signer signer_;
  Bytes pem_;
  bool put_in_ = false;
  bool stored_ = false;  // The folder has it.
  bool made_here_ = false;  // At this start, and nothing was adopted since.
  Semaphore adopting_;
  Bytes fingerprint_;
  std::vector<Bytes> fingerprints_;
  std::vector<Bytes> crossed_;   // The current one, signed by the previous.
  std::vector<Bytes> previous_;
  struct { WallTime wall; Instant at; } own_made_{};  // The certificate that is shown.
};

}  // namespace understudy
