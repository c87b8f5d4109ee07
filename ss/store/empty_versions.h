// Versions that came without their content, because the other half could not read it then. Its disk
// may read again: the version is then appended once more, whole, and takes the place of the empty one.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "ss/store/replica_target.h"

namespace understudy {

class EmptyVersions {
 public:
  EmptyVersions(StoreCore& core, Contents& contents, ReplicaTarget& target)
      : core_(core), contents_(contents), target_(target) {}

  // Of each version that comes, in their order.
  void came(const VersionRow& version);
  // Of a record that stands in the log.
  void found(const VersionRow& version);
  // For a start before which some were lacking. Until find_all() has gone through the index, any may be.
  void doubt_all() { all_known_ = false; }
  Task<Status> find_all();
  // Asks the partner for each.
  Task<void> fill_all();
  // Whether the partner may have what this one lacks.
  Task<bool> is_owed(VersionRow row);
  // The same at once, from what is known.
  bool may_be_owed(const VersionRow& row) const;
  // Asks the partner now. CONFLICT: nothing will come of asking again.
  Task<Status> fill(VersionRow row);
  // Whether a restart has to look for some.
  bool any_given_up() const { return !given_up_.empty(); }
  // Newest versions that were given up or asked for in vain, or with which this half is in sync. Others may
  // be no more than a step on the way to a newer version.
  size_t lacking() const;
  // Other newest versions, whose content the partner lacks too.
  size_t lost() const { return lost_.size(); }

 private:
  bool is_head(const VersionRow& version);
  void note(const VersionRow& version);
  void forget(FileId file);
  void note_lost(const VersionRow& head);
  Task<Status> find_in_past(FileId file);
  Task<void> fill_heads();
  Task<void> fill_past();

  StoreCore& core_;
  Contents& contents_;
  ReplicaTarget& target_;
  std::set<std::pair<FileId, Version>> given_up_;  // As their records say.
  std::set<FileId> files_;                         // Whose newest version is empty.
  std::set<FileId> lacking_;                       // Of those.
  std::map<FileId, bool> lost_;        // Others of those, and whether to ask again: the scrubber has come by.
  std::map<FileId, Version> deleted_;  // Of given_up_: what an UNDELETE would bring. They count as lacking.
  bool all_known_ = true;
  struct Came {
    Instant at{};
    bool counts = false;  // Also while this half is not in step.
  };
  std::map<FileId, Came> unasked_;  // Others of those.
};

}  // namespace understudy
