// The calls of clients to a storage server: changes under the epoch fence, reads
// of any half, and the editing of sentences. One object for all connections.
//
// Every request of a client is checked by the capability that it carries
// (ss/serving/capability_guard.h); whose it is, and the file's name, come from there too.
//
// Changes run in the ChangeTable, so they end, and are answered once, also when
// the client vanishes. Nothing is logged for a single request.
#pragma once

#include <map>
#include <optional>
#include <unordered_map>

#include "common/wire/latest_connections.h"
#include "common/wire/peer.h"
#include "ss/calls/change_guard.h"
#include "ss/serving/server_state.h"

namespace understudy {

class ReplicaCalls;

namespace wire {
class PatchBaseRequest;
class PutFilesRequest;
class StageKnownRequest;
class StagePatchRequest;
}  // namespace wire

class ClientCalls : public PeerHandler {
 public:
  explicit ClientCalls(ServerState* state);
  ~ClientCalls() override;

  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override;
  // For the name node, over the server's own connection to it: it needs no capability.
  Task<Result<Reply>> handle_own(Peer* peer, uint16_t type, Bytes message, Bytes body);
  void closed(Peer* peer) override;
  // After its last handler ended.
  void forget(Peer* peer);
  // Where the calls go that only the other half of the pair may make.
  void set_replica_calls(ReplicaCalls* calls) { replica_calls_ = calls; }
  // Until cancelled: asks those who hold sentences open whether they are still there. A cable that was
  // pulled, a machine without power or a stopped process says nothing, and frees its sentences so.
  Task<void> watch_writers();

 private:
  static constexpr size_t kCheckpointPageBytes = 4 << 20;  // Each page looks all of them up.

  struct Client {
    ConnectionId id{};
    bool partner = false;  // The other half of the pair.
    bool hears_progress = false;
  };
  // A connection that opened sentences.
  struct Writer {
    Peer* peer = nullptr;
    Instant look_at{};
    std::optional<Future<Result<Reply>>> asked;  // Until it is answered.
  };
  void watch(Peer* peer);
  Client& client(Peer* peer);
  // Who asks, as far as the request's capability says.
  struct Asker {
    Peer* peer = nullptr;  // For whoever notes who asked (common/wire's audit).
    bool name_node = false;
    std::string user;
    uint64_t access_generation = UINT64_MAX;
    uint64_t taken_index = UINT64_MAX;
    uint64_t map_version = UINT64_MAX;  // Of the map of partitions, when the capability was given out.
    uint64_t session = 0;  // The log-in.
    int64_t past_from_us = 0;  // PastWindow's.
    bool of_many = false;      // It has more than kFewAtOnce under way.
    bool is_told = false;      // As in Change.
    bool reads_many = false;   // In one request, which has room for their answers.
    uint32_t kept_bytes = 0;   // As in Change.
  };
  static constexpr size_t kFewAtOnce = 3;
  static Result<VersionInfo> of_asker(Result<VersionInfo> done, const std::string& user);
  // The request of `message`, if its asker may have it.
  template <class Request>
  Result<Request> admitted(const Bytes& message, Right wanted, Asker* asker) const;
  template <class Request>
  Status admit(Request* request, Right wanted, Asker* asker) const;
  template <class Request>
  Task<Result<Reply>> change(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), const Bytes& message, Asker asker);
  template <class Request>
  Task<Result<Reply>> change(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker, Bytes), const Bytes& message,
                             Asker asker, Bytes& body);
  template <class Request>
  Task<Result<Reply>> look(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), const Bytes& message, Asker asker);
  template <class Request>
  Task<Result<Reply>> look_admitted(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), Request request, Asker asker);
  Task<Result<Reply>> looked(FileId file, Epoch epoch, Task<Result<Reply>> looking);
  // Of what is asked for by name (InFolder): whether this server knows the names well enough, and which file it is.
  struct NamedPlace {
    FileId folder = kNoFile;
    std::string_view name;  // In the request.
    uint64_t index = 0;     // Up to there all names have to be here.
  };
  NamedPlace place_of(const wire::InFolder& in, const Asker& asker) const;
  template <class Request>
  bool names_reach(const Request& request, const NamedPlace& place) const;
  template <class Request>
  Status find_in_folder(Request* request, const NamedPlace& place, const Asker& asker) const;
  // Once a name node has said how far the names are here.
  template <class Request>
  Task<Result<Reply>> look_later(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), Request request, Asker asker,
                                 uint64_t index);
  Task<Result<Reply>> handle(Peer* peer, uint16_t type, const Bytes& message, Bytes& body, Asker asker);

  Task<Result<Reply>> hello(Peer* peer, Bytes message);
  Task<Result<Reply>> put(wire::PutRequest request, Asker asker, Bytes body);
  // The task needs neither of the two any more.
  Result<Task<Result<VersionInfo>>> put_content(wire::PutRequest& request, Asker& asker, Bytes body);
  // Many at once: put_files.cc. `done` outlives the task.
  Task<Result<Reply>> put_files(wire::PutFilesRequest request, Asker asker, Bytes body);
  // The newest content, if the asker may write the file and has its hash. Both pointers outlive the task.
  struct Kept;
  Task<void> find_kept(const wire::PutFilesRequest* request, int place, Asker asker, Kept* kept);
  // Both pointers outlive the task.
  Task<void> put_one(wire::PutRequest* request, Asker asker, Bytes content, std::optional<Result<VersionInfo>>* done);
  Task<Result<Reply>> append(wire::AppendRequest request, Asker asker, Bytes body);
  // The chunks of uploads: stage_calls.cc.
  Task<Result<Reply>> stage(wire::StageRequest request, Asker asker, Bytes body);
  Task<Result<Reply>> stage_known(wire::StageKnownRequest request, Asker asker);
  Task<Result<Reply>> patch_base(wire::PatchBaseRequest request, Asker asker);
  Task<Result<Reply>> stage_patch(wire::StagePatchRequest request, Asker asker, Bytes body);
  Result<Reply> staged(FileId file, uint64_t upload, uint64_t index, Result<ChunkRefInfo> chunk);
  Task<Result<Reply>> commit(wire::CommitRequest request, Asker asker);
  Task<Result<Reply>> undo(wire::UndoRequest request, Asker asker);
  Task<Result<Reply>> checkpoint(wire::CheckpointRequest request, Asker asker);
  Task<Result<Reply>> list_checkpoints(wire::ListCheckpointsRequest request, Asker asker);
  Task<Result<Reply>> set_mode(wire::SetModeRequest request, Asker asker);
  Task<Result<Reply>> revert(wire::RevertRequest request, Asker asker);
  Task<Result<Reply>> history(wire::HistoryRequest request, Asker asker);
  Task<Result<Reply>> read(wire::ReadRequest request, Asker asker);
  Task<Result<Reply>> read_admitted(wire::ReadRequest request, Asker asker);
  // Many at once: read_files.cc.
  Task<Result<Reply>> read_files(std::vector<wire::ReadRequest> requests, Asker asker);
  Task<Result<Reply>> stat(wire::StatRequest request, Asker asker);
  // Until destroyed, beside a call that waits for texts to be read. `peer` may be null.
  Task<void> tell_of_reading(Peer* peer);
  Task<void> tell_of_pushes(Peer* peer);
  Task<Result<Reply>> edit_open(Peer* peer, wire::EditOpenRequest request, Asker asker);
  Task<Result<Reply>> edit_insert(ConnectionId owner, Bytes message);
  Task<Result<Reply>> edit_commit(ConnectionId owner, wire::EditCommitRequest request, Asker asker);
  Task<Result<Reply>> edit_abort(ConnectionId owner, Bytes message);

  Result<VersionInfo> unchanged(Change change) const;
  Task<Result<VersionInfo>> append_behind(Change change, Bytes content);
  Task<Result<VersionInfo>> commit_upload(Change change, wire::CommitRequest request);
  // LOCKED: it would prolong a sentence that is being written. A repeat of what is done already never would.
  Status may_append(const Change& change, BytesView beginning) const;
  Task<Result<Bytes>> chunk_bytes(FileId file, ChunkRefInfo chunk);

  Result<VersionInfo> newest(FileId file, Version at_least) const;
  Task<Status> may_tell_past(FileId file, Epoch epoch, Version at_least);

  using Writers = ChangeGuard::Writers;
  ServerState* state_;
  ChangeGuard changes_;
  ReplicaCalls* replica_calls_ = nullptr;
  std::unordered_map<Peer*, Client> clients_;  // Never iterated.
  uint64_t next_connection_ = 1;
  std::map<ConnectionId, Writer> writers_;
  std::multimap<Instant, ConnectionId> looks_;  // When to look at each of them next.
  Notifier writers_changed_;
  LatestConnections latest_;
  uint64_t kept_bytes_ = 0;  // In memory, of all PUT_FILES.
};

}  // namespace understudy
