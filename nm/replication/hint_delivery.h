// Brings hints to the half that they were kept for: what the hint store has for a target goes there, and nothing
// newer there is ever overwritten, because a version is taken only onto its parent.
//
// Hints are read at the name node that keeps them; while it is away they are not there.
//
// With the target's other half there, the replication worker asks for the jobs of its
// batches, and fetches from the acting primary what no hint has. Without it, the name
// node's hints and what the target confirmed are all there is: restore() brings as
// much as they make.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "nm/catalogue/types.h"
#include "nm/catalogue/proposer.h"
#include "nm/replication/aside_teller.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class HintedChunks;
class HintPlaces;
class JobPages;

class HintDelivery {
 public:
  // All pointers outlive it.
  HintDelivery(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, HintPlaces* places)
      : env_(env), catalogue_(catalogue), proposer_(proposer), links_(links), places_(places) {}

  struct Done {
    Version upto;            // The target has it durably up to here by hints; {}: none was of use.
    uint64_t bytes = 0;      // Of those hints.
    bool goes_on = false;    // It has more hints, which are for the next call.
    bool diverged = false;   // Its newest version is not what it confirmed,
    Version head;            // but this; {}: not known.
    std::string refused;     // Why the target takes nothing now: its disk is full, say.
    bool promised = false;   // The first hint that it did not take is a promised one.
    Status keeper;           // Why a promised hint was left out: its name node is away.
    uint64_t log_end = 0;    // Of the target behind them,
    uint64_t incarnation = 0;  // at this start of it.
  };
  // A copy of the target's folder whose log ends before this is an old one. 0: not known of the disk that it has now.
  uint64_t confirmed_lsn(const std::string& target, const std::vector<Done>& done) const;
  // Ends when so many more bytes may go, of one big file or (kNoFile) of records.
  using Throttle = std::function<Task<void>(FileId file, uint64_t bytes)>;
  // A call brings some thousand hints at most, for some seconds: one command ends them, and what follows is not begun anew after a failure.
  // As many as jobs. UNAVAILABLE: the target does not answer. `kept_for`: whose hints, if not its own.
  Task<Result<std::vector<Done>>> bring(std::string target, std::vector<Job> jobs, ServerId kept_for = kNoServer, Throttle throttle = {});

  // What was brought since it was last asked, for EVENTS.
  struct Delivered {
    uint64_t hints = 0;
    uint64_t bytes = 0;
  };
  bool has_delivered(const std::string& target) const { return delivered_.contains(target) && delivered_.at(target).hints > 0; }
  Delivered take_delivered(const std::string& target) { return std::exchange(delivered_[target], {}); }

  // For a target whose acting primary is away: brings all that there are hints for, sets
  // aside what is in their way, ends the jobs. OK: every version that was announced for it is there.
  // A file that only got checkpoints has not changed, so what the target alone has of it is to be its newest again. That takes a
  // rescue, and so the partner: such hints are left out, unless they are promised and the target is to act `by_force`, or the partner's disk is gone.
  Task<Status> restore(std::string target, bool by_force);
  // The acting primary's log may have lost a version after it became a hint. The target gets such hints before
  // the halves are compared, so that the version is rescued like any other that only the target has.
  // It fails while the target refuses one, or a name node is away that keeps a promised one.
  Task<Status> bring_what_partner_lost(std::string target);
  // Why that failed last, for STATUS; empty: it did not.
  std::string waits_for(const std::string& target) const { return waits_for_.contains(target) ? waits_for_.at(target) : ""; }
  // For a damaged half that is to act without its partner: what it lacks, from that partner's hints, which stay.
  // It fails as the above does, but only for promised hints that go onto what the target has. It queues no job.
  Task<Status> bring_what_it_lost(std::string target);
  // For a half that is not filled and is to act by force: of files whose newest version its partner lacks too, what the hints for
  // either of them have whole; others go to the partner if that has their base.
  // The same for one that is `damaged`, if its partner's disk was given up or is not filled.
  // It fails while the half that is to get one has no room, or a name node is away that keeps a promised one.
  Task<Status> salvage(std::string target, bool damaged);

 private:
  struct Wanted {
    size_t job = 0;
    Hint hint;
  };
  struct Line {
    explicit Line(Env& env) : chunks(env, LineBudget::among_servers(UINT64_MAX)), restoring(env.executor, 1) {}
    LineWindow chunks;
    Semaphore restoring;
    LineBudget apply = LineBudget::among_servers(4 << 20);
    size_t reads_at_once = 1;  // The line to their name node may be slow too.
    bool refused = false;      // One was, and none was applied since.
    Instant encloses_from{};   // Chunks went in vain a moment before.
  };
  struct Read {
    Wanted wanted;
    Result<wire::HintRecord> record;
    std::optional<wire::Enclosure> enclosed;  // All chunks that it keeps.
    bool taken = false;
  };
  // Pointers outlive the call, here and below.
  Task<void> read_hint(Read* hint, bool with_chunks);
  // From the first on, for one APPLY. Those of jobs that have diverged are passed over.
  Task<std::vector<Read>> read_some(std::span<const Wanted>* wanted, const std::vector<Done>* done, Line* line);
  Task<Status> carry_hint(std::string target, std::map<uint64_t, HintedChunks>* files, Throttle throttle, wire::VersionRecord version);
  // Sends with their chunks those that have them enclosed, and leaves in `read` all that the target has not taken so.
  Task<Status> apply_enclosed(std::string target, wire::ApplyRequest request, std::vector<Read>* read, std::vector<Done>* done,
                              Throttle throttle);
  // Asks which chunks the target lacks, and finds out why it does not take one.
  Task<Status> apply(std::string target, wire::ApplyRequest request, std::vector<Read> read, std::vector<Done>* done, Throttle throttle);
  // After one of a job's `hints` has failed: the job goes on behind those that the target has taken earlier.
  Task<Status> pass_over_taken(std::string target, std::span<const Wanted> hints, Version job_to, Done* done);
  struct Applied {
    wire::ApplyReply reply;
    uint64_t incarnation = 0;  // Of the target.
  };
  Task<Result<Applied>> send(std::string target, const wire::ApplyRequest* request, Throttle throttle);
  void note_taken(const std::string& target, const Hint& hint, const Applied& applied, int item, Done* done);
  std::vector<Hint> chain(ServerId target, const Job& job, size_t limit);
  std::vector<Hint> chain_by(ServerId target, const Job& job, size_t limit, Version promised);
  Status check_keepers(ServerId kept_for, const std::vector<Job>& jobs);
  // Which hints push aside what only their target has.
  enum class Passing : uint8_t {
    kContents,        // Those that are promised, or newer than that.
    kPromisedToo,     // Also a promised checkpoint.
    kLostByPartner,   // Any that the partner has lost. Of one that it has set aside, as kContents. Else the comparison of the halves decides.
    kAll,
  };
  Task<Result<bool>> goes_before_own(std::string target, ServerId id, Job job, Version head, Passing passing);
  Task<Result<bool>> make_way(std::string target, ServerId id, Job job, Version head, Passing passing);
  enum class AtPartner : uint8_t { kInLine, kSetAside, kLost };
  Task<Result<AtPartner>> at_partner(std::string target, ServerId id, Job job);
  Task<Result<std::vector<Done>>> bring_past_own(std::string target, ServerId id, std::vector<Job> jobs, Passing passing);
  struct Restored {
    bool all = true;
    Status keepers;  // Whether all are there that keep something that was promised.
    Status went;
  };
  Task<Status> restore_page(std::string target, ServerId id, std::vector<Job> page, Passing passing, Restored* restored);
  Task<void> restore_pages(std::string target, ServerId id, JobPages* pages, Passing passing, Restored* restored);
  Task<Status> try_to_restore(std::string target, bool by_force);
  Task<Status> try_what_partner_lost(std::string target);
  Task<Status> bring_lost_before_deletion(std::string target, ServerId id);
  Task<Status> bring_lost(std::string target, ServerId id, std::vector<Job> jobs);
  // `other`: the partner; empty if its disk is given up.
  Task<Status> salvage_file(std::string target, std::string other, Job job);
  Task<Result<Done>> bring_first_whole(std::string target, Job job);
  // Onto `onto`, whatever its parent was. Nothing comes of one that needs a content before it.
  Task<Result<Done>> bring_whole(std::string target, Hint hint, Version onto);
  // After making way: if what the job's first hint goes onto could not stay, being damaged, and the partner's disk is gone, that hint comes without it.
  Task<Status> begin_anew(std::string target, ServerId id, Job job);
  Task<Status> end_jobs(std::string target, std::vector<Job> jobs, std::vector<Done> done);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  AsideTeller aside_{catalogue_, proposer_, links_};
  HintPlaces* places_;
  std::map<std::string, Delivered> delivered_;
  std::map<std::string, std::string> waits_for_;
  std::map<std::string, Line> lines_;  // By target.
};

}  // namespace understudy
