// The first act of a name node that has lost every disk (--rebuild-from-servers): it
// listens, lets the storage servers register, takes down what each keeps of names,
// and leaves a catalogue in its folder with which it then starts as always.
//
// The same makes an older copy of the folder whole again (`onto`): its catalogue stays, and gets what it lacks.
//
// Nothing is written for good before all that were named have been listed: a rebuilding
// that ends sooner can simply be begun again. Storage servers only answer; nothing in
// their folders changes.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "common/tls/join_token.h"
#include "common/wire/peer_crowd.h"
#include "common/wire/trust.pb.h"
#include "nm/rebuild/catalogue_rebuild.h"

namespace understudy {

class ClusterAuthority;

struct RebuildOptions {
  std::string folder;                 // The name node's, locked, without a catalogue.
  Address listen;
  uint64_t id = 1;
  std::vector<std::string> servers;   // All of them are waited for.
  std::vector<std::string> without;   // May come later.
  const ClusterAuthority* authority = nullptr;  // Outlives it; nullptr: without certificates.
  // The folder has a catalogue, a copy. Every server of the cluster may come, and those that it knows are waited for too, but
  // none longer than `patience` while others are here.
  bool onto = false;
  Duration patience = std::chrono::seconds(10);
  std::function<void(const Address&)> listening;  // May be empty.
};

// What stands in a name node's folder of its Raft log; without `vote_too` its term and vote stay, which it has to keep as long as it is
// the same member.
[[nodiscard]] Status remove_raft_log(Env& env, const std::string& folder, bool vote_too = true);

class Rebuild {
 public:
  Rebuild(Env& env, RebuildOptions options);
  ~Rebuild();

  // Until the catalogue stands in the folder.
  Task<Status> run();
  // Where it listens; empty before.
  const Address& address() const { return address_; }
  // run() ends with UNAVAILABLE, and nothing has changed.
  void stop();

 private:
  class Session;

  Task<Status> clear_folder();
  Task<Status> found_group();
  Status put_in_place();
  void remove_scratch();
  bool complete() const;
  Task<void> look_again();
  Task<void> accept();
  Task<void> serve(std::unique_ptr<Connection> connection);
  Task<Status> hand_out_token();
  Result<Reply> enroll(const wire::EnrollRequest& request) const;
  Result<Reply> register_server(Session* session, const wire::RegisterRequest& request);
  Task<void> list(std::shared_ptr<Peer> peer, std::string server);
  std::string waiting_for() const;

  Env& env_;
  RebuildOptions options_;
  Address address_;
  Instant progress_at_{};  // Somebody came, or was listed.
  std::optional<JoinToken> token_;
  std::unique_ptr<CatalogueRebuild> catalogue_;
  std::set<std::string> listed_;
  std::set<std::string> being_listed_;
  bool finishing_ = false;  // What was listed stays as it is.
  Status failure_;
  Notifier changed_;
  PeerCrowd crowd_;
  std::unique_ptr<Listener> listener_;
  TaskGroup tasks_;
};

}  // namespace understudy
