// What goes for good: removed folders whose time is over, and, with PURGE, all that was deleted. Many files
// at a time, in one call to each acting primary and one command; and people go first.
//
// What was deleted before a restore stays while a server has not come since: that one may know that it was
// brought back.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/base/retention.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/progress.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class FailoverDriver;

class TrashCalls {
 public:
  // All pointers outlive it.
  TrashCalls(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, FailoverDriver* failover,
             Retention retention)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        failover_(failover),
        retention_(retention) {}

  // Until it is destroyed.
  Task<void> run();
  // Before a batch of new files. While removed folders come faster than they are emptied, one batch is made
  // for each that goes: trees would fill the disk otherwise.
  Task<void> keep_in_step();
  Task<Result<wire::PurgeReply>> purge(wire::PurgeRequest request, std::string user, Progress progress);

 private:
  struct Gone {
    TreeSize size;
    std::set<std::string> unreachable;  // Pairs that have no acting primary, or whose one left some.
  };
  void note_room(const Result<wire::CommandOutcome>& outcome);
  // purged: they do not come back. `folder`: the removed one that they were in.
  Task<Gone> delete_files(std::vector<Node> files, bool purged, FileId folder);
  bool still_deleted(const Node& file);  // And has not been back since.
  std::vector<const Server*> kept_for(const std::string& owner);
  Task<Status> forget_folders(std::vector<FileId> folders);
  // True: there is more to do at once.
  Task<bool> empty_some();
  Task<bool> empty_behind_passed();
  // Adds to `gone` how many names went.
  Task<void> empty(Catalogue::Trash trash, uint64_t* gone);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  Retention retention_;
  std::optional<FileId> stuck_;  // Of the folders up to that one nothing goes now.
  Instant from_the_first_at_{};  // Then they are tried again, although others keep coming.
  // The last nodes of the next folder that were tried, if most of them stay: those of other pairs may follow.
  std::optional<Catalogue::Trash> passed_;
  std::set<FileId> walked_;  // To their end in that way, lately.
  Instant walk_again_at_{};
  Instant hurry_until_{};  // Somebody waits for the space.
  bool in_vain_ = false;   // Nothing went the last time.
  bool behind_ = false;
  bool step_taken_ = false;
  Notifier forgotten_{env_.executor};  // There is something to empty.
  Notifier emptied_{env_.executor};    // Some of it.
  Notifier empty_{env_.executor};
  // The log has refused everything for lack of space, from then until then.
  std::optional<Instant> no_room_since_;
  Instant no_room_at_{};
};

}  // namespace understudy
