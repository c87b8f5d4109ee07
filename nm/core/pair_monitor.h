// Who is alive, who is acting primary, and what to do about it: the failure
// detector and the failover rules of docs/failover.md, without a clock, a socket
// or a disk. Facts (in_sync, acting primary, epoch) stand in the Raft log; the
// name node gives them in after each commit and carries out the effects.
//
// The one safety rule: an epoch is proposed for a member only while no other
// member of its pair can hold a lease, that is, when the acting primary is
// proven dead, has given its lease back, or was last answered a failure timeout
// ago (the lease it got with that answer is 0.8 of it, counted from earlier).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/types.h"

namespace understudy {

struct MonitorSettings {
  Duration heartbeat_interval = std::chrono::seconds(1);
  Duration failure_timeout = std::chrono::seconds(3);
  // Of the name node that ran before, where it was longer: its leases may live that long.
  Duration earlier_timeout{};
  Duration lease() const { return failure_timeout / 5 * 4; }
};

// What the Raft log says of a pair.
struct PairFacts {
  struct Member {
    std::string server;
    bool in_sync = false;
    bool failed = false;
  };
  std::string pair;
  std::vector<Member> members;  // One or two; the home primary has the pair's name.
  std::string preferred;        // Who is to act whenever it can; empty: the home primary.
  std::string acting_primary;   // Empty: never had one.
  Epoch epoch = kNoEpoch;
};

enum class EffectKind : uint8_t {
  kBeginEpoch,    // Propose BeginEpoch{pair, server, other_failed}; answer with epoch_begun().
  kMemberFailed,  // Propose MemberFailed{server}.
  kServe,         // Send SERVE{epoch} to the server; answer with served().
  kResync,        // Compare the server with the acting primary, queue what differs; answer with caught_up().
  kHandOver,      // Drain the acting primary for the server; answer with handed_over().
};

struct Effect {
  EffectKind kind;
  std::string pair;
  std::string server;
  Epoch epoch = kNoEpoch;
  bool other_failed = false;
};
std::string to_string(const Effect& effect);
using Effects = std::vector<Effect>;

enum class MemberState : uint8_t { kAbsent, kAlive, kFailed, kReturning };

class PairMonitor {
 public:
  // `started`: silence counts from here, so a fresh name node promotes nobody for
  // silence before one failure timeout has passed.
  PairMonitor(MonitorSettings settings, Instant started);

  // Give in after every commit that touched the pair, before the event below that tells of it.
  void set_facts(const PairFacts& facts);
  // All others have left the cluster, and are forgotten.
  void keep_only(const std::set<std::string>& pairs);

  // ---- Events ----
  // After its RegisterServer is committed. `holds`: the epoch that this process says it
  // serves under (a new connection of the same process), or none.
  [[nodiscard]] Effects registered(const std::string& server, Incarnation incarnation, Epoch holds, Instant now);
  // The process is proven dead, or said goodbye after giving its lease back.
  [[nodiscard]] Effects died(const std::string& server, Incarnation incarnation, Instant now);
  [[nodiscard]] Effects tick(Instant now);
  // MemberFailed was not committed: it is to be proposed again.
  void not_failed(const std::string& server);
  [[nodiscard]] Effects epoch_begun(const std::string& pair, bool committed, Instant now);
  // SERVE was answered; `ok` false: it failed or the connection broke.
  [[nodiscard]] Effects served(const std::string& server, Epoch epoch, bool ok, Instant now);
  // In place of served(): it cannot even make its epoch durable. The other half takes over if it has room.
  [[nodiscard]] Effects refused_for_space(const std::string& server, Epoch epoch, Instant now);
  // The comparison is done, every job queued before its end is confirmed and
  // MemberInSync is committed (ok); or it failed and is to be tried again.
  [[nodiscard]] Effects caught_up(const std::string& server, bool ok, Instant now);
  // A half that is being filled, and has versions for which its acting primary has no room, begins a hand-over
  // to itself. It gets its epoch although it is not in sync. False: not now.
  [[nodiscard]] bool takes_place(const std::string& server, Instant now);
  // DRAIN is sent next: the acting primary gets no lease any more. Until then it serves as ever.
  void draining(const std::string& pair);
  // The hand-over ended: the old primary is drained and the other half has
  // confirmed everything (ok), or not: then the old one goes on under a new epoch.
  [[nodiscard]] Effects handed_over(const std::string& pair, bool ok, Instant now);
  // A planned move is wanted now: a hand-over that was put off is tried again. Give the facts in first.
  [[nodiscard]] Effects move_wanted(const std::string& pair, Instant now);
  // The acting primary is to go on under a new epoch. Empty: it does not serve now.
  [[nodiscard]] Effects renew(const std::string& pair, Instant now);
  // The process is about to stop, and serves until the other half has taken over, if it can.
  [[nodiscard]] Effects stopping(const std::string& server, Incarnation incarnation, Instant now);
  // An operator's PROMOTE --force. Empty: the server is not alive, or a lease may live.
  [[nodiscard]] Effects force(const std::string& pair, const std::string& server, Instant now);

  struct HeartbeatAnswer {
    bool register_again = false;
    Epoch lease_epoch = kNoEpoch;  // kNoEpoch: no lease.
  };
  // To be answered at `now`: a lease in the answer counts as given at `now`.
  HeartbeatAnswer heartbeat(const std::string& server, Incarnation incarnation, Epoch epoch, Instant now);

  // Its REGISTER begins or ends to wait for the log. It sends no heartbeats meanwhile, so its silence is borne for longer.
  void registers(const std::string& server, bool waits);

  // With each heartbeat: when the oldest long upload to that server began. It would have to begin again after a hand-over,
  // which one from a pipe cannot. So a hand-back that nobody asked for waits for it.
  void uploading(const std::string& server, std::optional<Instant> since);

  // With each heartbeat: whether its disk is so full that it may not be able to begin an epoch.
  void short_of_space(const std::string& server, bool is_short);
  // With each heartbeat: whether it refuses new content for lack of space.
  void full(const std::string& server, bool is_full);
  // With each heartbeat: whether it has refused versions. A hand-back would wait for them in vain.
  void refuses_versions(const std::string& server, bool refuses);

  // ---- For STATUS and LOCATE ----
  MemberState state(const std::string& server) const;
  std::optional<Duration> heartbeat_age(const std::string& server, Instant now) const;
  // The acting primary is there, has confirmed its epoch and may hold a lease.
  bool serving(const std::string& pair) const;
  // It does not, and no half is about to: those that are in sync have been silent for two failure timeouts.
  bool is_down(const std::string& pair, Instant now) const;
  bool handing_over(const std::string& pair) const;
  bool is_stopping(const std::string& server) const;
  bool is_draining(const std::string& pair) const;  // It serves reads only.
  // When it last had no room for an epoch, unless it has got some since.
  std::optional<Instant> refused_at(const std::string& server) const;
  bool hand_back_waits(const std::string& pair) const;  // For a long upload.
  // This name node is new, and has yet to find out whether a silent server has failed, or who is to act for a pair.
  // The next leader would begin to count that silence anew.
  bool is_finding_out(Instant now) const;
  // When silence alone will allow the next promotion of this pair; past: now.
  Instant lease_over_at(const std::string& pair) const;
  const MonitorSettings& settings() const { return settings_; }

 private:
  struct Member {
    std::string server;
    std::string pair;
    Incarnation incarnation = 0;  // Of the registration in force; 0: none.
    bool alive = false;
    bool in_sync = false;
    bool failed = false;   // The log says so.
    int registering = 0;
    bool failing = false;  // MemberFailed is proposed.
    bool resyncing = false;
    bool stopping = false;  // It will be gone soon: it takes nothing over.
    Instant last_answer{};  // Or the name node's start.
    std::optional<Instant> last_heartbeat;
    std::optional<Instant> uploading_since;
    Instant resync_at{};    // No resync is tried before this.
    bool short_of_space = false;
    bool full = false;
    bool refuses_versions = false;
    std::optional<Instant> refused_at;  // It had no room for an epoch: for a while nothing is handed back to it.
  };
  enum class Serve : uint8_t { kNeedsEpoch, kProposing, kSending, kServing };
  struct Pair {
    std::string name;
    std::vector<std::string> members;
    std::string acting;
    std::string preferred;
    std::string hand_over_to;
    Epoch epoch = kNoEpoch;
    Serve serve = Serve::kNeedsEpoch;
    // Who may still hold a lease: lease_over_at() puts these together.
    bool acting_has_no_lease = false;      // Known: it is dead or drained, or nobody could hold one when its epoch was proposed.
    bool proposed_without_leases = false;  // When the epoch under way was proposed, nobody could hold a lease.
    bool inherited = false;                // Its epoch began under an earlier name node, whose last answers are not known here.
    Instant former_lease_end{};            // An acting primary of before may hold a lease until then.
    std::optional<Instant> refused_since;  // The acting primary has had no room for an epoch, and got no lease.
    Instant epoch_at{};                    // Then it is asked again.
    bool handing_over = false;
    bool draining = false;
    bool to_filled_one = false;  // The hand-over was begun by takes_place().
    bool took_place = false;     // The acting primary came by it, and has not served yet: the other half did until then.
    Instant hand_over_at{};  // No hand-over is tried before this.
    std::optional<Instant> hand_back_due;
    bool move_asked_for = false;
  };

  Member* member(const std::string& server);
  const Member* member(const std::string& server) const;
  Member* asked_to_serve(const std::string& server, Epoch epoch);
  Member* other_than(const Pair& pair, const std::string& server);
  static bool waits_for_upload(const Pair& pair, const Member& acting);
  void evaluate(Pair& pair, Instant now, Effects& effects);
  void propose_epoch(Pair& pair, const Member& server, bool other_failed, Instant now, Effects& effects);
  void observe(Instant now);
  Instant lease_over_at(const Pair& pair) const;
  void fail(Pair& pair, Member& member, Effects& effects);
  bool lease_may_live(const Pair& pair, Instant now) const;

  MonitorSettings settings_;
  Instant started_;
  bool had_event_ = false;  // Epochs in facts given before the first event began under an earlier name node.
  Instant last_look_;
  Instant earlier_leases_end_;  // The earlier name node's.
  std::map<std::string, Pair> pairs_;
  std::map<std::string, Member> members_;
};

}  // namespace understudy
