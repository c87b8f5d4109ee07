// Newest versions that came without their content, because the other half could not read it then. Its disk
// may read again: the version is then appended once more, whole, and takes the place of the empty one.
#pragma once

#include <map>
#include <set>

#include "ss/store/replica_target.h"

namespace understudy {

class EmptyHeads {
 public:
  EmptyHeads(StoreCore& core, ReplicaTarget& target) : core_(core), target_(target) {}

  // Of each version that comes, in their order.
  void came(const VersionRow& version);
  // Of one that stands in the log.
  void note_if_head(FileId file, Version version);
  // Goes through the whole index: for a start before which some were lacking.
  Task<Status> find_all();
  // Asks the partner for each.
  Task<void> fill_all();
  // For this one, now. OK also if it is not empty.
  Task<Status> fill_if_empty(FileId file);
  // Those that were asked for in vain, or with which this half is in sync. Others may be no more than a step
  // on the way to a newer version.
  size_t lacking() const;

 private:
  void note(const VersionRow& version);
  void forget(FileId file);
  Task<Status> fill(VersionRow head);

  StoreCore& core_;
  ReplicaTarget& target_;
  std::set<FileId> files_;
  std::set<FileId> lacking_;  // Of those.
  struct Came {
    Instant at{};
    bool in_step = false;
  };
  std::map<FileId, Came> unasked_;  // Others of those.
};

}  // namespace understudy
