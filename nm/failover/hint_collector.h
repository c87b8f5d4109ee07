// For a half that is away, fetches every hint interval what its jobs would bring, and has it kept as hints.
// A round can take minutes, so it is a task of its own: another pair may need its hints to act at all.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/types.h"
#include "nm/core/hinted_ranges.h"
#include "nm/failover/durability_settings.h"
#include "nm/replication/chunks_at_hand.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;
class HintKeeper;
class HintStore;

class HintCollector {
 public:
  // All pointers outlive it.
  HintCollector(Env& env, DurabilitySettings settings, Catalogue* catalogue, ServerLinks* links,
                FailoverDriver* failover, HintStore* store, HintKeeper* keeper);

  // Until destroyed.
  Task<void> run();
  // One round for that half, now.
  Task<void> collect_all(std::string target, std::string source, Epoch epoch);
  void is_back(const std::string& target);

 private:
  enum class Sizes : uint8_t { kSmall, kBig, kAll };  // Of jobs. Small ones get their hints first.
  struct Batch {
    wire::FetchRequest fetch;
    std::vector<Job> jobs;                               // Of its items.
    uint64_t bytes = 0;                                  // Of these jobs.
    uint64_t upto = 0;                                   // The last job that was looked at.
    bool has_big = false;                                // Among those that were looked at.
    bool has_wanted = false;                             // For which there is room, now or in a later batch.
    uint64_t unfit_bytes = HintedRanges::kLacksNothing;  // Of the smallest for which there is none.
    bool is_last = false;                                // Not even a small file fits behind it.
  };
  struct Chosen {
    std::vector<wire::VersionRecord> versions;  // File by file, parents first.
    std::vector<Lsn> lsns;                      // Of their jobs.
  };
  struct Round {
    uint64_t after = 0;  // The last job that was looked at.
    uint64_t upto = 0;   // While others write, there may always be more.
  };
  // A round takes one answer of a long past, so the next goes on with its budget.
  struct LeftLine {
    LineBudget budget;
    Instant until;
  };
  static std::vector<Chosen> in_parts(Chosen all, uint64_t room);
  Task<Result<uint64_t>> keep(std::string target, std::string source, Epoch epoch, Chosen chosen,
                              LineWindow* line_outliving, const ChunksAtHand* at_hand_outliving);
  HintedRanges& hinted_ranges(ServerId target);
  bool leaves_room(const Job& job, uint64_t new_bytes, uint64_t room);
  Batch choose_batch(const std::vector<Job>& page, uint64_t enough, Sizes sizes);
  Task<bool> collect_for_pair(PairId pair, Sizes sizes);
  Task<bool> collect(std::string target, std::string source, Epoch epoch, Sizes sizes);

  Env& env_;
  DurabilitySettings settings_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  HintStore* store_;
  HintKeeper* keeper_;
  std::set<std::string> budget_told_;  // Once for each absence.
  // Rounds that have made way for other pairs, and for small files, by their targets.
  std::map<std::pair<std::string, Sizes>, Round> interrupted_;
  std::map<std::pair<std::string, Sizes>, LeftLine> lines_;
  std::map<ServerId, int64_t> oldest_kept_us_;          // When their queues were last looked at.
  std::map<FileId, std::pair<Version, Instant>> busy_;  // Of leaves_room(): the newest, and since when.
  bool left_a_rest_ = false;  // Of those, or of a file with many new versions: the next round begins at once.
  Semaphore collecting_;      // One at a time: each counts on all the room that is left.
};

}  // namespace understudy
