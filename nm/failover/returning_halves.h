// Halves that came back, on their way to be in sync: compared, filled, given what was promised to them, and
// noted in the log.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/refused_jobs.h"
#include "nm/replication/resync.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class ReplicationWorkers;

// `unfit`: so many files it still lacks.
wire::Event in_sync_event(const std::string& pair, const std::string& server, size_t unfit);

class ReturningHalves {
 public:
  // Has that start of a half take the place of its acting primary, by a hand-over in which it comes to be in
  // sync.
  using TakePlace = std::function<Task<Status>(std::string server, Incarnation incarnation)>;

  // All pointers outlive it. `patience`: for hints that are to be handed off.
  ReturningHalves(Env& env, Duration patience, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                  ReplicationWorkers* workers, TakePlace take_place)
      : env_(env),
        patience_(patience),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        workers_(workers),
        take_place_(std::move(take_place)),
        ended_(env.executor) {}

  // One at a time for each server. None: it was started anew meanwhile, which is another return.
  Task<std::optional<Status>> bring_in_sync(std::string server);

  // That start of it was compared, nothing is on it alone, and it is being filled.
  bool only_lags(const std::string& server, Incarnation incarnation) const;
  // Under way; nullptr: none is.
  const ResyncProgress* progress(const std::string& server) const;
  // The last step: promised hints are handed off, then it is in sync. A new hint would put that off.
  bool is_finishing(const std::string& server) const { return finishing_.contains(server); }
  // Whether it could be the second holder of sync writes: it only lags, and takes what it is sent. Before its
  // comparison versions of its own may be in the way, and its jobs do not tell what it has.
  bool can_hold(const Server& half) const;
  // Whether it is that whenever it can. It stays so for this return: a file's past is not to go to the hints
  // and to it by turns.
  bool holds(const Server& half) const { return holding_.contains(half.name) || is_finishing(half.name); }
  void let_hold(const Server& half) { holding_.insert(half.name); }
  // It is not asked again for a while, or until it has more room.
  void note_refusal(const std::string& server, const std::string& why, Instant asked);
  // Whether that start of it was filled.
  bool is_filled(const std::string& server, Incarnation incarnation) const {
    auto filled = filled_.find(server);
    return filled != filled_.end() && filled->second == incarnation;
  }

 private:
  class UnderWay;
  // What only the returning half has comes to the acting primary, or stays where it is and the two change
  // places.
  enum class Way : bool { kRescue, kChangePlaces };
  Way way_back(const std::string& server) const;
  struct NoRoom {
    FileId file = kNoFile;
    std::unique_ptr<Resync::HeldBack> others_go_on;
  };
  Task<Status> fill(std::string server, Incarnation incarnation, Way way, NoRoom* no_room);
  using Attempts = std::map<std::string, RefusedJobs::Attempt>;  // By half.
  Attempts attempts_at_pair(const std::string& server) const;
  Task<void> wait_for_room(std::string server, Incarnation incarnation, FileId file, Attempts attempts);
  Task<void> tell_no_room(std::string server, FileId file);
  Task<Status> note_in_sync(std::string server, Incarnation incarnation, size_t unfit);
  Task<bool> end_hints_without_job(ServerId target);  // Whether there were any.
  Task<Status> until_hints_are_gone(ServerId target);
  bool started_anew(const std::string& server, Incarnation incarnation) const;

  Env& env_;
  Duration patience_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  ReplicationWorkers* workers_;
  TakePlace take_place_;
  Notifier ended_;
  std::map<std::string, std::pair<Incarnation, Way>> next_way_;  // After an attempt that failed.
  std::map<std::string, Resync*> under_way_;                     // Each lives in its task.
  std::set<std::string> finishing_, holding_;
  std::map<std::string, RefusedJobs> refusing_;        // Sync writes.
  std::map<std::string, std::set<std::string>> told_;  // From one resync of a half to its next.
  std::map<std::string, RefusedJobs> without_room_;    // For both halves of a pair.
  std::map<std::string, std::pair<Incarnation, Instant>>
      unreadable_since_;                       // Something that only that half has.
  std::map<std::string, Incarnation> filled_;  // The start of each that was filled last.
};

}  // namespace understudy
