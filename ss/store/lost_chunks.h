// Chunks that a version names and the index does not know, as after it was made anew from a damaged log.
// They come from the other half. A file whose chunks did not come counts as damaged until they do, or until
// the versions that name them are gone.
#pragma once

#include <map>
#include <set>

#include "ss/store/repair.h"

namespace understudy {

class LostChunks {
 public:
  // Of lists of chunks that are looked through outside a pass of the scrubber.
  static constexpr uint64_t kBytesPerSecond = 64 << 20;

  LostChunks(StoreCore& core, Contents& contents, Repair& repair)
      : core_(core), contents_(contents), repair_(repair) {}

  // An error: ask again later. `at_hand`: a record of it that need not be read again.
  Task<Status> bring(FileId file, Version version, Pace* pace, StoredVersionRef at_hand = {});
  // Goes through the whole index: for a start before which some were lacking.
  Task<Status> bring_all();
  Task<void> try_again();
  // Files.
  size_t lacking() const { return lacking_.size(); }

 private:
  struct Lack {
    std::set<Version> versions;
    bool told = false;
  };
  // The error says why one of them is still lost.
  Task<Status> look_for(VersionRow row, Pace* pace, StoredVersionRef at_hand);
  bool has_content(FileId file, Version version);
  void note(FileId file, Version version, const Error& why);
  void forget(FileId file, Version version);

  StoreCore& core_;
  Contents& contents_;
  Repair& repair_;
  std::map<FileId, Lack> lacking_;
};

}  // namespace understudy
