// Brings what only a returning half has to the acting primary: as the newest versions
// of a file that stood still there meanwhile, else beside its line, as checkpoints with
// a name of their own. Nothing of the returning half changes before.
//
// A part of Resync (nm/replication/resync.h). Cut short anywhere, it is begun again, and finds by the
// requests that made the versions what came already.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/rescue_plan.h"
#include "nm/replication/replication_worker.h"
#include "nm/replication/version_pages.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
struct Node;

class Rescue {
 public:
  using WorkerOf = ReplicationWorker::WorkerOf;

  // All pointers outlive it. `target`: the returning half.
  Rescue(Executor* executor, std::string target, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, WorkerOf worker_of)
      : executor_(executor), target_(std::move(target)), catalogue_(catalogue), proposer_(proposer), links_(links), worker_of_(std::move(worker_of)) {}

  struct Ahead {
    FileId file = kNoFile;
    Version common;  // The newest that both have; none: nothing.
    Version newest;  // Of the target.
    Version head;    // Of the acting primary; `common` if it has nothing behind it.
  };
  // OK: all of it is durably at `source`, the acting primary, and fates() tells how. UNAVAILABLE: to be begun
  // again later. Anything else: something stayed where it is.
  // `damage_may_pass`: CORRUPT at once for what either half cannot read, which then is not given up.
  // A version that is given up stays where it is. If a whole one is behind it, a stand-in comes for it (rescue_plan.h).
  Task<Status> bring_back(std::string source, Ahead ahead, bool damage_may_pass);
  // As bring_back(), where none of them can be the newest again. `source` may be any half, of another pair too. fates() then tells of these alone.
  Task<Status> keep_all_beside(std::string source, Ahead ahead);
  // As bring_back(), for versions that the target has set aside, from `oldest` to `newest`. They stay where they are. `source` may be the target;
  // then its partner, `other`, gets their chunks first.
  Task<Status> bring_from_beside(std::string source, std::string other, FileId file, Version oldest, Version newest);
  // Beside the line of `to`, with their chunks: how many from the first on, and at least that one.
  Task<Result<size_t>> keep_beside(std::string from, std::string to, VersionRecords records);
  // What a version of unknown size counts for on a line.
  static constexpr uint64_t kBytesGuess = 64 << 10;

  const Fates& fates() const { return fates_; }
  // The file that is to be brought later because a disk is full, if there is one.
  FileId no_room() const { return no_room_; }

  // For an UNDELETE of a file whose tombstone is `deleted`: what has to be brought to `source`, because only the target
  // has its newest content, or because `source` never heard of the deletion.
  struct Deleted {
    std::string from;    // One of the halves.
    Version version;     // None: nothing, `source` brings it back itself.
    Version head;        // Of `source`; none: it has nothing of the file.
    bool asked = false;  // Whether the target has told what it has.
    Version damaged;     // A newer content than what comes back, which only the target has, and cannot read.
    bool may_pass = false;  // Its disk reads nothing just now.
  };
  Task<Result<Deleted>> find_deleted(std::string source, FileId file, Version deleted);
  // Brings that to `source` as the version that answers the UNDELETE. CONFLICT, EXISTS: another one came first.
  Task<Result<wire::VersionReply>> undelete(std::string source, Deleted found, wire::UndeleteFileRequest request);

 private:
  using Headers = std::vector<const wire::VersionRecord*>;
  struct Line;

  Task<Result<VersionRecords>> list_ahead(Ahead ahead, bool damage_may_pass);
  // `versions` outlives it, here and below.
  Task<Result<RescuePlan>> make_plan(HeaderPages at_source, const VersionRecords* versions, bool damage_may_pass);
  Task<Status> note_named(std::string source, FileId file);
  // CONFLICT: the file changed at the source meanwhile.
  Task<Status> bring(std::string source, Node node, Version head, const VersionRecords* versions, RescuePlan plan,
                     bool damage_may_pass);
  // Carries their chunks ahead where that is needed, and sees that the last of them is whole.
  Task<Status> get_ready(std::string source, FileId file, Headers* to_come, bool damage_may_pass);
  // Puts something in the place of each damaged content. `next`: the whole version behind them.
  Task<Status> pass_damaged(Line* line, std::span<const wire::VersionRecord*> damaged, const wire::VersionRecord* next);
  Task<Status> bring_whole(Line* line, wire::VersionRecord whole);
  // Takes the newest ones off that the target cannot give, so that no reader is asked to wait for them.
  Task<Status> leave_damaged_end(std::string source, FileId file, Headers* to_come, bool damage_may_pass);
  // As with_chunks(), from the first of them that the target can give. `damaged` counts those before it.
  Task<Result<VersionRecords>> next_whole(std::string source, std::span<const wire::VersionRecord*> headers, bool damage_may_pass,
                                          size_t* damaged);
  // Gives the acting primary's own content the name that it would have beside the line.
  Task<Status> name_overtaken(std::string source, Node node, Version head, RescuePlan plan);
  // Those that have no fate yet.
  Task<Status> keep_rest_beside(std::string source, FileId file, const VersionRecords* versions);
  // Its fate tells as what it came.
  Task<Result<Fate>> bring_one(const Line* line, wire::VersionRecord record);
  // Some from the first on, and at least that one, whose chunks `to` has by then.
  Task<Result<VersionRecords>> with_chunks(std::string from, std::string to, VersionRecords records);
  Task<Result<Version>> bring_version(const Line* line, wire::VersionRecord record);
  // With what the record holds, or names and was carried there before.
  Task<Result<wire::VersionReply>> put(std::string source, wire::PutRequest put, wire::VersionRecord record);
  Task<Result<Version>> bring_checkpoint(std::string source, Node node, Version expected, wire::VersionRecord record);
  Result<uint64_t> epoch_at(const std::string& server) const;
  Error as_passing(FileId file, const Error& error);

  Executor* executor_;
  std::string target_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  WorkerOf worker_of_;
  Fates fates_;
  FileId no_room_ = kNoFile;
};

}  // namespace understudy
