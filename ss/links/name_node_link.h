// A storage server's connection to the name node: dials, registers, sends
// heartbeats on time, has versions announced, and does all of it again when the
// connection is lost. The name node's own calls come in over the same connection,
// to the handler that is given here.
//
// Of several name nodes it registers at the one that leads. Any of them says which that is; the others are
// listened to meanwhile (leader_watch.h).
//
// Leases come in by heartbeat answers and count from the sending of the heartbeat. One that is late is
// followed by a side heartbeat (side_line.h).
#pragma once

#include <memory>
#include <set>
#include <optional>

#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "ss/core/disk_watch.h"
#include "ss/links/announcer.h"
#include "ss/links/leader_watch.h"
#include "ss/links/side_line.h"
#include "ss/serving/server_state.h"

namespace understudy {

class SecondCopies;

class NameNodeLink : public PeerHandler {
 public:
  // `address`: where clients reach this server. The pointers outlive the link.
  NameNodeLink(ServerState* state, Announcer* announcer, PeerHandler* calls, PeerHandler* side_calls, SecondCopies* second_copies,
               Incarnation incarnation, Address address);
  ~NameNodeLink() override;

  // Until the name node refuses this server for good: then says why.
  Task<Error> run();
  // For as long as the server runs. `told` outlives it.
  Task<void> watch_disk(Partner* told);

  // The next heartbeat goes out now: after SERVE was answered.
  void heartbeat_soon();
  // Goodbye, after the lease was given back.
  Task<Status> leave();
  // Asks for the other half to take over; when that is done or cannot be, a leave() is next.
  Task<Status> ask_for_hand_over(Duration limit);
  bool registered() const { return registered_; }
  const std::vector<Address>& name_nodes() const { return name_nodes_; }
  bool disk_hangs() const { return disk_.stays_away(); }
  // By a heartbeat sent since then the other half can go on, has its files, and has all that this one has announced.
  bool is_spare(Instant since) const { return registered_ && spare_at_ >= since; }
  // One call to the name node; UNAVAILABLE while there is none.
  Task<Result<Reply>> ask(uint16_t type, Bytes message, Duration timeout);

 private:
  struct Connected;
  void end_registration();
  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override;
  void closed(Peer* peer) override;
  void heard(const wire::Leadership& told);
  void learn(const Address& name_node);
  Task<void> recall_name_nodes();
  Task<void> remember_name_nodes();
  static Task<Result<Reply>> done();
  wire::HelloRequest greeting() const;
  PeerOptions peer_options() const;
  Task<void> until_new_leader(Duration at_most);
  // The pointers outlive them.
  Task<Result<wire::HelloReply>> dial(Address address, Connected* connected);
  Task<void> dial_into(Address address, Connected* connected, std::optional<Result<wire::HelloReply>>* greeted);
  Task<Result<wire::HelloReply>> dial_unless_another_leads(Address address, Connected* connected);
  // Whether the server may go on; the error is for good.
  Task<Status> stay_connected(Address address);
  Task<Status> register_here(Peer* peer);
  Task<void> announce(Peer* peer);
  Task<void> await_disk(bool* waiting);
  Task<void> send_heartbeats(Peer* peer);
  Task<void> keep_certificate(Peer* peer);
  Task<void> heartbeat(Peer* peer);
  Task<void> side_heartbeat_if_late(Peer* peer, Instant due);
  wire::SideHeartbeatRequest side_heartbeat_request() const;
  void epoch_is_over(Epoch epoch);
  Task<Status> say_goodbye(bool hand_over, Duration limit);
  wire::RegisterRequest registration();
  wire::HeartbeatRequest heartbeat_request();
  Error for_now(const Error& error);
  void wake(bool lost);

  ServerState* state_;
  Announcer* announcer_;
  SecondCopies* second_copies_;
  PeerHandler* calls_;
  PeerHandler* side_calls_;
  Incarnation incarnation_;
  Address address_;
  Duration heartbeat_interval_;
  Duration failure_timeout_;

  std::vector<Address> name_nodes_;  // All that are known.
  std::string group_;                // As the leader told last, one in a line; empty: it was always alone.
  std::string remembered_;           // What the folder has of that.
  Address at_;                       // The one that this server is connected to.
  Address leader_;                   // Another one leads: to that one next; empty: none is known.
  bool leader_answers_ = false;      // It said so itself.
  uint64_t term_ = 0;                // Of the leader that it is connected to.
  uint64_t term_named_ = 0;          // The latest in which another one was said to lead.
  LeaderWatch watch_;

  std::unique_ptr<Peer> peer_;
  bool registered_ = false;
  Instant registered_until_{};
  bool ever_registered_ = false;
  bool stops_ = false;
  bool nobody_there_ = false;    // At the address that was dialled last.
  std::set<Address> strangers_;  // Where no name node of this cluster answered.
  bool lost_ = false;             // The connection is of no more use.
  bool register_again_ = false;
  Notifier changed_;              // One of the two above, or group_; or a dial has ended.
  std::optional<Promise<Unit>> heartbeat_due_;
  uint32_t heartbeats_in_flight_ = 0;
  Instant answered_upto_{};       // When the last one was sent that is answered.
  std::optional<SideLine> side_;  // If that name node takes side heartbeats.
  uint64_t carried_bytes_ = 0;    // By peer_ in both directions, at the last of those.
  bool takes_side_calls_ = false;
  std::optional<SideLine> side_for_calls_;  // Once peer_ has been busy.
  Duration lease_retry_;
  DiskWatch disk_;
  DiskSpace disk_space_;  // As last known.
  bool partner_can_go_on_ = false;  // As the last heartbeat was answered.
  std::optional<Instant> spare_at_;  // When the last one was sent, if its answer said so.
  uint64_t attempts_failed_ = 0;  // In a row; logged once an outage.
};

}  // namespace understudy
