// Carries out what PairMonitor decides: epochs begin, a half serves, is failed, is filled, hands over. One for the name node.
//
// The steps stand beside it: heartbeats.h, returning_halves.h, hand_over.h, lost_disks.h, damaged_halves.h; and above it,
// what asks it to decide: registration.h, forced_promotion.h.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/pair_monitor.h"
#include "nm/failover/damaged_halves.h"
#include "nm/failover/failover_metrics.h"
#include "nm/failover/hand_over.h"
#include "nm/failover/heartbeats.h"
#include "nm/failover/lost_disks.h"
#include "nm/failover/returning_halves.h"
#include "nm/failover/settled_names.h"
#include "nm/replication/replication_workers.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class HintDelivery;

class FailoverDriver {
 public:
  // All pointers outlive it. `begin()` once the catalogue is caught up with the log.
  FailoverDriver(Env& env, MonitorSettings settings, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                 HintDelivery* delivery, bool direct);

  // For the bytes that go to a half that is not in sync; 0: no limit. Before begin().
  void set_resync_rate(uint64_t bytes_per_s) { workers_.set_resync_rate(bytes_per_s); }
  void begin();
  // Ticks until destroyed.
  Task<void> run();

  // ---- What happened to a server.
  // Its registration stands in the log (registration.h).
  void registered(const wire::RegisterRequest& request, bool new_incarnation);
  void registers(const std::string& server, bool waits) { monitor_.registers(server, waits); }
  // That start of it found its log to lack something that nobody can name; 0: it did not.
  void note_damage(const std::string& server, Incarnation incarnation);
  wire::HeartbeatReply handle_heartbeat(const wire::HeartbeatRequest& request);
  Result<wire::SideHeartbeatReply> handle_heartbeat(const wire::SideHeartbeatRequest& request) {
    return heartbeats_.answer(request);
  }
  Result<wire::SettledNamesReply> settled_names(const wire::SettledNamesRequest& request) {
    return settled_names_.of(request);
  }
  // With hand_over: answered when the other half acts, or cannot.
  Task<void> handle_leave(wire::LeaveRequest request);
  // The connection of a registered server ended.
  void connection_lost(const std::string& server, const Peer* peer);

  // ---- What somebody wants.
  // The pair's preferred primary was changed in the log.
  void move_wanted(const std::string& pair);
  // An operator has that half act (forced_promotion.h). STALE_EPOCH: a lease may live.
  Task<Status> begin_by_force(std::string pair, std::string server, wire::RequestNumber request, std::string user);
  // The pair's acting primary goes on under a new epoch.
  Task<Status> renew_epoch(std::string pair);
  // Jobs were queued for somebody: look.
  void wake_workers() { workers_.wake_all(); }
  // What the log says of a pair changed by another's command: decide anew.
  void facts_changed();
  // A half that is here counts as not in sync, until it was compared with its partner and filled.
  Task<bool> compare_anew(std::string server, Incarnation incarnation, wire::Command events);
  // Names what only the earlier disk of `replaced` had; `acting` is its other half.
  Task<void> name_lost(std::string acting, std::string replaced) {
    return lost_disks_.name(std::move(acting), std::move(replaced));
  }

  // ---- How it stands.
  const PairMonitor& monitor() const { return monitor_; }
  const FailoverMetrics& metrics() const { return metrics_; }
  ReplicationWorker* worker(const std::string& server) { return workers_.of(server); }
  const ReturningHalves& returning() const { return returning_; }
  ReturningHalves& returning() { return returning_; }
  DamagedHalves& damaged_halves() { return damaged_halves_; }
  // As the log says, unless it is held back as damaged.
  bool is_in_sync(const Server& server) const { return server.in_sync && !damaged_halves_.is_held(server); }
  // It may have lost versions that it had: no other half is measured by it.
  bool may_have_lost(const Server& server) const;
  bool is_alive(const std::string& server) const;
  // MemberFailed is on its way into the log.
  bool is_being_failed(const std::string& server) const { return being_failed_.contains(server); }
  // Its log lost something that nobody can name, and its partner has not filled it since.
  bool is_damaged(const std::string& server, Incarnation incarnation) const {
    auto at = damaged_.find(server);
    return at != damaged_.end() && at->second == incarnation && !returning_.is_filled(server, incarnation);
  }
  // STALE_EPOCH: the last acting primary may still hold its lease.
  Status lease_is_over(const std::string& pair) const;
  // A name node that has just begun to lead knows of no server whether it is there. Waits some seconds at most.
  Task<void> until_servers_are_heard();
  Instant began() const { return began_; }  // Silence counts from here.
  // Someone serves, an epoch began, a server came or went.
  Notifier& changed() { return changed_; }

 private:
  Task<void> note_lease();
  void update_facts();
  bool is_unheard(const Server& server) const;
  void perform(Effects effects);
  // kFilled: the log does not say yet that it is in sync.
  enum class Begins : uint8_t { kInSync, kFilled, kByForce };
  Task<void> begin_epoch(Effect effect, Begins begins, wire::RequestNumber request = {}, std::string user = {});
  std::string why_not(const Server& before) const;
  Task<void> member_failed(Effect effect);
  Task<void> hold_back(std::string server, Incarnation incarnation);
  Task<void> serve(Effect effect);
  Task<void> resync(Effect effect);
  Task<bool> until_partner_has_returned(std::string server);
  Task<void> hand_over(Effect effect);
  Task<Status> drain_for(Effect effect);
  void put_off(const Effect& effect, const Error& why);
  Task<Status> take_place(std::string server, Incarnation incarnation);
  Task<void> hand_over_before_stop(std::string server, Incarnation incarnation);
  Task<void> watch(std::string server, Incarnation incarnation, ProcessIdentity process);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  PairMonitor monitor_;
  Instant began_ = env_.clock.now();
  FailoverMetrics metrics_;
  Notifier changed_;
  ReplicationWorkers workers_;
  Heartbeats heartbeats_;
  SettledNames settled_names_;
  ReturningHalves returning_;
  HandOver hand_over_;
  LostDisks lost_disks_;
  DamagedHalves damaged_halves_;
  std::set<std::string> being_failed_;
  std::set<std::string> leaving_;               // Said goodbye, and have not registered since.
  std::map<std::string, Incarnation> damaged_;  // The start of each server that said so last.
  TaskGroup tasks_;
};

}  // namespace understudy
