// What all parts of one running storage server share, between opening its store
// and closing it.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>

#include "common/base/sha256_lanes.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "ss/serving/capability_guard.h"
#include "ss/serving/change_table.h"
#include "ss/core/document.h"
#include "ss/core/epoch_fence.h"
#include "ss/documents/edit_sessions.h"
#include "ss/store/file_gates.h"
#include "ss/store/file_store.h"
#include "ss/serving/partition_gate.h"
#include "ss/serving/past_window.h"
#include "ss/serving/put_off_changes.h"
#include "ss/serving/under_way.h"
#include "ss/serving/uploads.h"

namespace understudy {

class Announcer;
class Enrollment;
class KnownNames;
class SecondCopies;
class SyncWrites;

inline constexpr uint32_t kProtocolVersion = 1;

class RequestObserver;

struct StorageServerOptions {
  std::string name;                      // ss1, ss1_backup, ...
  std::string backup_of;                 // Empty: by the name's _backup ending.
  std::string folder;                    // The data folder; made if missing.
  std::vector<Address> name_nodes;       // Tried in turn.
  Address listen = "127.0.0.1:0";
  Address advertise;                     // Empty: what listen came to.
  size_t clients_max = 8000;             // Connections at once.
  size_t spare_descriptors = 0;          // Beside theirs.
  std::optional<bool> compress;                    // Not set: on the network, and on the disk as FileStoreOptions says.
  uint64_t compaction_mib_per_second = 32;         // 0: no limit.
  uint64_t segment_size = 0;                       // As in FileStoreOptions, and the next two.
  uint64_t checkpoint_records = 10'000;
  size_t hash_lanes = kHashLanes;
  std::optional<uint64_t> reserve_bytes = 0;
  Duration edit_idle_limit = std::chrono::minutes(10);
  Duration upload_idle_limit = std::chrono::minutes(10);
  Duration stop_limit = std::chrono::seconds(10);  // For draining, at a stop.
  Duration disk_limit = std::chrono::seconds(20);  // As DiskWatch has it; less than clients wait.
  Enrollment* enrollment = nullptr;      // Outlives the server; nullptr: it shows no certificate (--insecure, most simulations).
  ScrubOptions scrub;
  std::function<void(const Address&)> first_registered;  // At that name node. May be empty.
};

struct ServerState {
  // Bodies of STAGE that are being stored, of all clients together; and what one
  // connection may have under way before no more of it is read.
  static constexpr uint64_t kStagingBytesMax = 48 << 20;
  static constexpr uint64_t kClientBytesMax = 12 << 20;
  static constexpr uint64_t kNameNodeBytesMax = 32 << 20;

  ServerState(Env& environment, StorageServerOptions server_options, FileStore* file_store)
      : env(environment),
        options(std::move(server_options)),
        store(file_store),
        fence(file_store->greatest_epoch(), file_store->served_epoch()),
        partitions(environment.executor),
        gates(environment.executor),
        under_way(environment.executor),
        past(env, file_store),
        uploads(environment, file_store, options.upload_idle_limit),
        text_index(environment, file_store),
        edits(environment, file_store, &gates, &fence, &text_index, options.edit_idle_limit),
        staging(environment.executor, kStagingBytesMax),
        parts(environment.executor),
        applies_ended(environment.executor),
        serving_changed(environment.executor),
        changes(environment.executor) {}

  // To be called whenever the fence may have stopped serving: what belonged to the
  // epoch goes with it.
  void epoch_ended() {
    if (fence.serving() == kNoEpoch) edits.drop_all();
    if (sync_writes) end_sync_writes();
    partitions.go_on_all();
    serving_changed.notify_all();
  }
  // What the name node says of partitions that move. Who writes sentences of files that left takes them again where they are.
  void learn(const wire::PartitionOrders& orders) {
    for (uint32_t partition : partitions.learn(orders)) edits.drop_partition(partition);
  }

  Env& env;
  StorageServerOptions options;
  FileStore* store;
  EpochFence fence;
  CapabilityGuard guard;
  PartitionGate partitions;
  FileGates gates;
  PutOffChanges put_off;
  UnderWay under_way;
  PastWindow past;
  Uploads uploads;
  TextIndex text_index;
  EditSessions edits;
  Semaphore staging;

  bool stopping = false;  // No new epoch is taken.
  bool stops_unheard = false;  // It is to stop, and has no name node: a change would stay on this disk.
  RequestObserver* observer = nullptr;

  FileGates parts;  // At which the parts of a job take turns.
  // APPLY and SET_ASIDE under way: a new epoch begins behind them.
  uint32_t applies = 0;
  Notifier applies_ended;
  Notifier serving_changed;

  // Who looked at a file last, since this process began.
  struct Access {
    int64_t time_us = 0;
    std::string user;
  };
  static constexpr size_t kRememberedMax = 1 << 16;
  std::unordered_map<FileId, Access> accesses;  // Never iterated; emptied when full.
  // The same of each user, for the name node: since the last heartbeat.
  static constexpr size_t kReadsToldMax = 1000;
  std::map<std::pair<FileId, std::string>, int64_t> reads;

  // Of versions that the name node brings back, oldest first, none is read before the newest has come, or
  // whoever brings them is gone for so long.
  static constexpr int64_t kHiddenMaxUs = 30'000'000;

  std::string cluster_id;
  std::string pair;     // As the name node says,
  std::string partner;  // and its other half; empty: none yet.
  std::vector<Bytes> partner_keys;  // That its name belongs to.
  bool relayed = false;  // That one is in sync, and gets what it lacks through the name node.

  SyncWrites* sync_writes = nullptr;  // These are set before anything is served.
  SecondCopies* second_copies = nullptr;
  Announcer* announcer = nullptr;
  KnownNames* known_names = nullptr;

  ChangeTable changes;  // Last: its tasks use all of the above.

 private:
  void end_sync_writes();
};

}  // namespace understudy
