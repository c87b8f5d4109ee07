// Brings all that a pair has of one partition to both halves of another one, where it arrives
// (docs/decisions/0024): every version that is kept, deletions, checkpoints, what was set aside, names. Begun
// anew it finds by comparing what is there already. It changes nothing at the source.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/types.h"
#include "nm/replication/aside_copies.h"
#include "nm/replication/deleted_apart.h"
#include "nm/replication/move_pace.h"
#include "nm/replication/partition_pull.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct CopyProgress {
  uint64_t files_total = 0;  // That were lacking when it began.
  uint64_t files_left = 0;
  uint64_t relayed_bytes = 0;  // That each half of the target got by way of here.
  bool advanced = false;       // Anything got there.
  Instant began{};
};

// Of a move that has begun, with the records of its files. Their past is not known.
inline uint64_t expected_bytes(const PartitionMove& move) { return move.bytes + move.files * 512; }
inline bool is_small(const PartitionMove& move) { return expected_bytes(move) <= 1 << 20; }

class PartitionCopy {
 public:
  // All pointers outlive it. `source`: the acting primary; `targets`: the halves of the other pair. direct:
  // they fetch contents themselves, as long as nobody waits and no rate is to be kept.
  PartitionCopy(Env& env, const PartitionMove& move, std::string source, std::vector<std::string> targets,
                Catalogue* catalogue, ServerLinks* links, MovePace* pace, bool direct)
      : env_(env),
        move_(move),
        source_(std::move(source)),
        targets_(std::move(targets)),
        catalogue_(catalogue),
        links_(links),
        pace_(pace),
        direct_(direct && !pace->limited()),
        pull_(env, move, source_, catalogue, links) {}

  // All that differs. Of what is written meanwhile it may bring a part; so may catch_up() without hurry.
  Task<Status> run();
  // What has changed since the last look: so many files. hurry: users wait for it.
  Task<Result<uint64_t>> catch_up(bool hurry);
  const CopyProgress& progress() const { return progress_; }
  // Events of the versions that only the source's other half had, and that arrive beside their files.
  wire::Command told_of_other_half() const { return tell_deleted_apart(*catalogue_, other_, apart_); }

 private:
  static constexpr uint64_t kCopiedBytes = 4 << 20;  // At once.
  struct Wanted {
    FileId file = kNoFile;
    Version from;       // All targets have that one; none: nothing.
    bool anew = false;  // What some target has of it does not fit.
    bool name = false;  // Its name is newer at the source.
    Version listed;     // The newest one at the last look.
  };
  using Enclosures = std::map<uint64_t, wire::Enclosure>;  // By file.
  struct Listing {
    std::map<uint64_t, wire::FileDigest> files;
    uint64_t lsn = 0;
  };
  class Receiving;
  LineWindow* line() { return pace_->line(move_.from, move_.to, hurry_); }
  static Wanted anew(const Wanted& file);
  bool is_left_to_next_round(const Wanted& file) const;
  bool encloses(const Wanted& file) const;
  Wanted after_misfit(const Wanted& file);
  Task<Status> why_stuck(Wanted file);
  // UNAVAILABLE: the move was given up.
  Status may_go_on() const;
  // NO_SPACE: a half of the target needs what room it has for its own files.
  Status check_room() const;
  Task<Result<Listing>> list(std::string server, uint64_t arriving, uint64_t behind_lsn);
  Task<Status> compare();
  Task<Status> bring_all(std::vector<Wanted> wanted);
  Task<Status> bring(std::vector<Wanted>* wanted);
  Task<Status> relay(std::vector<Wanted>* wanted);
  Task<Status> pull(std::vector<Wanted>* wanted);
  Task<Status> carry_chunks_from(std::string source, wire::VersionRecord version);
  Task<Status> apply(wire::ApplyRequest request, Enclosures enclosed, std::set<uint64_t>* misfits);
  Task<Status> apply_part(wire::ApplyRequest request, const Enclosures* enclosed,
                          std::set<uint64_t>* misfits);
  Task<void> apply_at(std::string target, const wire::ApplyRequest* request, Result<wire::ApplyReply>* reply);
  Task<Status> bring_aside();
  Task<Status> bring_lone_aside(AsideFiles at_source);
  // A version that is gone by now is an error for kWhole alone. kWhatIsLeft: in the end, without its content.
  enum class Asked : uint8_t { kWhole, kIfThere, kWhatIsLeft };
  Task<Status> keep_aside(std::string source, uint64_t file, wire::VersionNumber number, Asked asked);
  Task<Status> keep_all_aside(FileId file, std::vector<Version> versions);
  Task<Status> keep_at_targets(std::string source, wire::KeepAsideRequest keep);
  Task<Status> keep_aside_of_either(uint64_t file, wire::VersionNumber number);
  void add_name(FileId file, uint64_t known, wire::ApplyRequest* request);

  Env& env_;
  PartitionMove move_;
  std::string source_;
  std::vector<std::string> targets_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  MovePace* pace_;
  bool direct_;
  PartitionPull pull_;
  LineBudget fetch_ = LineBudget::among_servers(kCopiedBytes);
  Duration slowest_{};           // Of the last FETCH, and the calls that passed its answer on.
  bool comes_in_parts_ = false;  // A file is so big that one call does not bring it.
  bool hurry_ = false;
  bool aside_due_ = false;    // A file came anew, and what was set aside of it went with its first copy.
  uint64_t looked_upto_ = 0;  // In the source's log.
  std::map<uint64_t, Version> have_;  // What both halves of the target have of each file.
  std::vector<Wanted> differing_;
  std::set<FileId> lack_more_;  // Perhaps, than was enclosed. The targets are asked what they lack.
  std::string other_;           // The source's other half, if it has one,
  VersionRecords apart_;        // and what that alone has.
  CopyProgress progress_;
};

}  // namespace understudy
