// Keeps hints: stores what sync writes and the collector bring for a half that is away,
// as far as the byte budget goes; lets go of those that are older than
// their time limit, or in the way of promised ones (the jobs stay, so resync brings what they held); and restores a
// half that returned while its acting primary is away, or damaged, from what was hinted for it.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/chunk_hash.h"
#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "nm/catalogue/types.h"
#include "nm/core/refused_jobs.h"
#include "nm/core/unfit_hints.h"
#include "nm/failover/durability_settings.h"
#include "nm/failover/hint_collector.h"
#include "nm/failover/hint_turns.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/left_chunks.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
struct Pair;
class FailoverDriver;
class HintStore;

class HintKeeper {
 public:
  // All pointers outlive it.
  HintKeeper(Env& env, DurabilitySettings settings, uint64_t name_node, Catalogue* catalogue, Proposer* proposer,
             ServerLinks* links, FailoverDriver* failover, HintStore* store, HintDelivery* delivery);

  // Until destroyed.
  Task<void> run();

  // Stores versions for a target and has them listed under the epoch of `source`, parents first;
  // their chunks come from there. CONFLICT: the target is in sync. NO_SPACE or
  // UNAVAILABLE: nothing is promised. `shared_line`: with other calls. It and `at_hand` outlive them.
  Task<Result<uint64_t>> keep(std::string target, std::string source, Epoch epoch, bool sync,
                              std::vector<wire::VersionRecord> versions, std::vector<Lsn> lsns,
                              LineWindow* shared_line = nullptr, const ChunksAtHand* at_hand = nullptr);
  // On a narrow line that is one chunk: heartbeats and small writes stand behind it.
  static constexpr LineBudget kFetched{1, 1, 8 << 20, std::chrono::milliseconds(100)};
  // What the next promised hint of that file has to go onto.
  Version held_by_promise(const Server& target, FileId file);
  // OK: promised hints are kept; else why not.
  Status possible(const std::string& target) const;
  // So many more bytes of promised hints may be kept. Other hints give way to them.
  uint64_t room_bytes(const std::string& target) const;

  // ---- For the collector.
  // For hints that are not promised. The gaps that ended ones have left among them count as taken.
  uint64_t room_for_expiring() const;
  // In NM time: what is older is not kept.
  int64_t oldest_kept_us() const;
  // Not while they may be the only whole copy of what `source` wrote.
  Task<void> expire(std::string target, std::string source);
  Task<Status> check_readable(std::string source, const wire::VersionRecord* version);
  bool is_here(const std::string& server) const;
  bool is_collected_for(const std::string& target) const;
  // A big version of it is being stored as a promised hint.
  bool is_being_promised(FileId file) const;
  bool is_unable(const Pair& pair, const Server& acting) const;

 private:
  Task<void> collect_from_waiting_partner(std::string target, Epoch epoch);
  // Of all hints but those that would give way.
  uint64_t staying_bytes(const std::string& target) const;
  uint64_t room_beside(uint64_t bytes) const { return settings_.hint_bytes_max - std::min(settings_.hint_bytes_max, bytes); }
  Task<void> give_way(std::string target, std::string limit);
  bool has_async_hints(ServerId target) const;
  bool may_give_way(const Server& target) const;
  bool all_may_give_way() const;
  Task<void> free_the_disk();
  Task<void> keep_trimming();
  Task<void> trim(bool sync);
  // Those that are not promised; how many.
  Task<uint64_t> drop_before(std::string target, int64_t before_us);
  Task<void> tell_expired(std::string target, uint64_t hints, std::string how);
  const Server* waiting_partner_of(const std::string& target) const;
  bool is_compared(const Server& target);
  bool is_to_be_whole(const std::string& target, const wire::VersionRecord& version, uint64_t bytes_under_way);
  Task<void> restore(std::string target, Incarnation incarnation);
  Task<void> restore_in_time(std::string target, Incarnation incarnation);
  Task<void> restore_either(PairId pair);
  bool is_to_be_compared(const Pair& pair, const Server& acting, const Server& other);
  Task<void> have_compared(std::string target, Incarnation incarnation, Epoch epoch);
  Task<void> look_after_beside_others(PairId pair);
  Task<void> look_after_pair(PairId pair);
  Task<void> tell(std::string target);
  Task<void> tell_damaged(std::string target);

  Env& env_;
  DurabilitySettings settings_;
  uint64_t name_node_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  HintStore* store_;
  HintDelivery* delivery_;
  std::map<std::string, Instant> restore_at_;  // No restore from hints is tried before this.
  // The starts of each server, and of a partner that waits for it, for which one was tried last.
  std::map<std::string, std::pair<Incarnation, Incarnation>> restored_;
  std::set<PairId> looked_after_;     // Now.
  std::set<std::string> uncompared_;  // In sync by a restore, and yet to act.
  std::map<std::string, Epoch> compared_in_;  // The last epoch in which have_compared() was called.
  std::set<std::string> gave_way_;  // Nothing is collected for them until they are back: it would only go again.
  std::map<std::string, Instant> whole_since_;  // Acting primaries that are here and tell of no damage.
  UnfitHints unfit_;
  std::map<FileId, ChunkHash> unreadable_;  // At which the last hint of each file failed.
  // Big files that need no further whole hint, by the last start of the half whose disk is given up.
  std::map<Incarnation, std::set<FileId>> tried_whole_;
  std::map<FileId, std::weak_ptr<Unit>> being_promised_;  // For as long as that attempt lives.
  std::map<std::string, RefusedJobs> without_room_;  // Halves, for a restore from hints.
  bool undecided_ = false;  // The last ones that were proposed may yet be listed, by another leader.
  uint64_t keeping_[2] = {};  // Under way between the store and the log: those that expire, and promised ones.
  LeftChunks left_[2];        // Likewise.
  HintCollector collector_;
  HintTurns turns_;
  uint64_t whole_bytes_coming_ = 0;
};

}  // namespace understudy
