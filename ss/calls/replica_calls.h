// The name node's calls to a storage server: who serves (SERVE, DRAIN, FLUSH), the
// moving of versions between halves (FETCH … SET_ASIDE) and DELETE_FILE. They come
// over the connections that this server opened to the name node, and no other.
#pragma once

#include "common/wire/durability.pb.h"
#include "common/wire/moves.pb.h"
#include "common/wire/peer.h"
#include "ss/links/announcer.h"
#include "ss/links/kept_mark.h"
#include "ss/calls/client_calls.h"
#include "ss/core/lent_partitions.h"
#include "ss/serving/server_state.h"

namespace understudy {

class PullCalls;

class ReplicaCalls : public PeerHandler {
 public:
  // `serving` is called when SERVE is about to be answered. PUT, STAGE and COMMIT go to
  // `clients`: by them the name node brings a rescued version back.
  ReplicaCalls(ServerState* state, Announcer* announcer, ClientCalls* clients, PullCalls* pull_calls,
               std::function<void()> serving)
      : state_(state), changes_(state), announcer_(announcer), clients_(clients), pull_calls_(pull_calls), serving_(std::move(serving)),
        kept_mark_(state->env, state->options.folder), ordering_(state->env.executor, 1) {}

  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override;
  void closed(Peer*) override {}

  // Stops acknowledging, lets what is under way end, announces all, gives the lease back.
  Task<Status> drain(Epoch epoch);
  // `pushed`: by the other half or by a side call, so in no order with the name node's calls.
  Task<Result<Reply>> apply_call(const Bytes& message, bool pushed);
  PeerHandler* side_calls() { return &side_calls_; }

 private:
  struct SideCalls final : PeerHandler {
    explicit SideCalls(ReplicaCalls* all) : all(all) {}
    Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override;
    ReplicaCalls* all;
  };

  Task<Result<Reply>> keep_mark(wire::KeepMarkRequest request);
  Task<Result<Reply>> order_partitions(wire::OrderPartitionsRequest request);
  Task<Result<Reply>> hold_partition(wire::HoldPartitionRequest request);
  Task<Result<Reply>> lend_partition(wire::LendPartitionRequest request);
  Task<Result<Reply>> pull_partition(wire::PullPartitionRequest request);
  Task<Result<Reply>> drop_copies(wire::DropCopiesRequest request);
  Task<Result<Reply>> fetch_lent(Peer* peer, Bytes message);
  Task<Result<Reply>> serve(wire::ServeRequest request);
  Task<Result<Reply>> drain_call(wire::DrainRequest request);
  Task<Result<Reply>> flush();
  Task<Result<Reply>> apply(wire::ApplyRequest request, bool pushed);
  Task<Result<Reply>> keep_aside(wire::KeepAsideRequest request);
  Task<Result<Reply>> pull(wire::PullRequest request);
  Task<Result<Reply>> set_aside(wire::SetAsideRequest request);
  Task<Result<Reply>> store_chunk(wire::StoreChunkRequest request, Bytes body);
  Task<Result<Reply>> fetch(wire::FetchRequest request);
  Task<Result<Reply>> fetch_chunk(wire::FetchChunkRequest request);
  Task<Result<Reply>> break_lock(wire::BreakLockRequest request);
  Task<Result<Reply>> raise_access(wire::RaiseAccessRequest request);
  Task<Result<Reply>> take_from_user(wire::RaiseAccessRequest request);
  Task<Result<Reply>> delete_file(wire::DeleteFileRequest request);
  Task<Result<Reply>> delete_files(wire::DeleteFilesRequest request);
  Task<void> delete_into(wire::DeleteFileRequest request, wire::DeletedOutcome* outcome);
  Task<Result<Reply>> stat_files(Peer* peer, Bytes message);
  Task<void> stat_into(Peer* peer, uint64_t file, wire::StatReply* stat);
  Task<Result<Reply>> undelete_file(wire::UndeleteFileRequest request);
  // Another half's epoch brings versions: if it is newer, ours is over.
  Status make_way(Epoch epoch);

  ServerState* state_;
  ChangeGuard changes_;
  Announcer* announcer_;
  ClientCalls* clients_;
  PullCalls* pull_calls_;
  std::function<void()> serving_;
  KeptMark kept_mark_;
  SideCalls side_calls_{this};
  LentPartitions lent_;
  Semaphore ordering_;     // What is to go of partitions that move is worked out one order at a time,
  uint64_t ordered_ = 0;   // and this was the newest.
  Epoch drained_ = kNoEpoch;  // By this process, to the end.
};

}  // namespace understudy
