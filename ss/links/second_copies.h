// The way of a sync version to its second holder: by REPLICATE through the name node,
// which hands it to the other half or keeps it as a hint; where the replication path
// is direct, straight to the other half, as long as that one is known to be in sync
// and can be reached. The chunks of a long upload take the same way ahead of their version, whatever its durability.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/wire/durability.pb.h"
#include "ss/core/ahead_window.h"
#include "ss/serving/server_state.h"
#include "ss/links/sync_writes.h"

namespace understudy {

class DirectLink;
class Peer;

class SecondCopies : public SecondHolders {
 public:
  SecondCopies(ServerState* state, DirectLink* direct, Incarnation incarnation)
      : state_(state), direct_(direct), incarnation_(incarnation), tasks_(state->env.executor) {}
  ~SecondCopies() override { tasks_.cancel(); }
  SecondCopies(const SecondCopies&) = delete;
  SecondCopies& operator=(const SecondCopies&) = delete;

  // What the name node says with every answer to a heartbeat.
  void learn(const wire::SecondCopy& route);
  // While this server is registered there, else nullptr.
  void set_name_node(Peer* peer) { name_node_ = peer; }

  Status possible() const override;
  bool is_other_half() const override { return route_.in_sync() || route_.catches_up(); }
  bool is_in_sync() const override { return route_.in_sync(); }
  bool lets_singles_pass() const override;
  Status room_for(uint64_t new_bytes) const override;
  Task<std::optional<Holding>> held(FileId file) override;
  Task<Result<Answer>> hold(Epoch epoch, Load load) override;
  // A new chunk, with its index in its upload.
  void staged(FileId file, uint64_t index, const ChunkHash& hash, BytesView bytes);

 private:
  bool may_go_directly() const { return route_.direct() && route_.in_sync() && !route_.other().address().empty(); }
  Task<Status> push_chunks(wire::Endpoint other, wire::VersionRecord version);
  Task<Result<Answer>> directly(Epoch epoch, Load load);
  Task<Result<Answer>> by_name_node(Epoch epoch, Load load);
  Task<Result<wire::ReplicateReply>> replicate(Epoch epoch, wire::ReplicateRequest request, Duration timeout);
  Task<void> ask_for_room();
  Task<void> send_ahead(FileId file, ChunkHash hash, Bytes bytes);

  ServerState* state_;
  DirectLink* direct_;
  Incarnation incarnation_;
  wire::SecondCopy route_;
  Peer* name_node_ = nullptr;
  std::optional<uint64_t> hint_room_;  // As far as the name node said since the other half is not in sync.
  bool asking_for_room_ = false;
  AheadWindow ahead_;
  TaskGroup tasks_;
};

}  // namespace understudy
