// A storage server: one data folder, one listener for clients, one connection to
// the name node. Runs on any Env, unchanged.
//
// Destroying it at any time is a crash: what was acknowledged stands in the store.
#pragma once

#include <memory>
#include <optional>

#include "common/base/metrics.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/peer_crowd.h"
#include "ss/serving/server_state.h"

namespace understudy {

class Announcer;
class ClientCalls;
class NameNodeLink;
class RelayedPartner;
class DirectLink;
class KnownNames;
class PullCalls;
class SecondCopies;
class SyncWrites;
class ReplicaCalls;

class StorageServer {
 public:
  StorageServer(Env& env, StorageServerOptions options);
  StorageServer(const StorageServer&) = delete;
  StorageServer& operator=(const StorageServer&) = delete;
  ~StorageServer();

  // Takes the data folder. Refused: one in use, of another server, of a newer
  // format, or no storage server's at all. run() does it if nobody did.
  Task<Status> open();
  // Serves until stop() or until it cannot go on: result() says which.
  Task<void> run();
  // Lets run() end well: changes under way end and are announced, the lease is given
  // back, the name node told.
  void stop();
  // Hears of every request from run() on; outlives this.
  void set_observer(RequestObserver* observer) { observer_ = observer; }

  // For who watches it (storage_server_metrics.cc).
  void write_metrics(MetricsPage* page);
  // OK while a name node knows of it; else why not.
  Status ready() const;

  const Status& result() const { return result_; }
  // Where clients reach it; empty before it listens.
  const Address& address() const { return address_; }
  // For tests: what it would acknowledge. nullptr before it runs.
  const ServerState* state() const { return state_.get(); }

 private:
  Task<Status> serve();
  Task<void> enroll();
  Task<void> watch_token();
  Task<void> accept_clients();
  Task<void> serve_client(std::unique_ptr<Connection> connection);
  Task<void> stay_linked();
  Task<void> expire_edits();
  Task<void> expire_uploads();
  Task<void> watch_store();
  Task<void> watch_files();
  Task<void> drain(Epoch epoch, Promise<Unit> done);
  Task<void> shut_down();
  void end(Error error);

  Env& env_;
  StorageServerOptions options_;
  Address address_;
  Status result_;
  bool stopping_ = false;
  RequestObserver* observer_ = nullptr;
  bool enrolled_ = false;
  std::optional<Error> failure_;
  Notifier changed_;  // One of the above.

  // Destroyed from the bottom up: tasks before what they use.
  std::unique_ptr<FileStore> store_;
  std::unique_ptr<ServerState> state_;
  std::unique_ptr<DirectLink> direct_;               // The connection to the other half (--replication-path direct).
  std::unique_ptr<PullCalls> pull_calls_;            // PULL: fetches over it from the acting primary.
  std::unique_ptr<SecondCopies> second_copies_;      // Brings sync versions to a second holder.
  std::unique_ptr<SyncWrites> sync_writes_;          // Acknowledges them once they are held twice.
  std::unique_ptr<Announcer> announcer_;             // Tells the name node what was committed here.
  std::unique_ptr<ClientCalls> client_calls_;        // Answers clients.
  std::unique_ptr<ReplicaCalls> replica_calls_;      // Answers the name node and the other half.
  std::unique_ptr<NameNodeLink> link_;               // Registration, heartbeats, leases.
  std::unique_ptr<KnownNames> known_names_;          // Whether files are found here by their names.
  std::unique_ptr<RelayedPartner> relayed_partner_;  // Asks the other half, by way of the name node, for what was lost here.
  std::unique_ptr<Listener> listener_;
  PeerCrowd crowd_;
  TaskGroup tasks_;
};

}  // namespace understudy
