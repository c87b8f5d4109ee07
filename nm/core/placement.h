// Which pair a new file gets: one that takes writes, has room and both its halves, and the same one for all
// files of a folder, until the folder is huge. Pure. What it goes by comes with heartbeats and stands in no
// log, so whoever leads chooses, and the command names the pair.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/types.h"

namespace understudy {

// What is known of a pair now.
struct PairRoom {
  uint64_t pair = 0;        // Its number in the catalogue; 0 is none.
  bool serving = true;      // Somebody takes writes there.
  bool retiring = false;    // It is being emptied.
  bool half_away = false;   // What is written there stays on one disk.
  uint64_t free_bytes = 0;  // On the disk of the half that has less.
  uint64_t size_bytes = 0;  // Free, and taken by the store; 0: neither is known yet.
};

// What is left of such a disk is for changes of the files that it has: it gets no others.
uint64_t nearly_full_bytes(uint64_t size_bytes);
bool is_nearly_full(uint64_t free_bytes, uint64_t size_bytes);

// What a folder has already.
struct FolderContent {
  uint64_t files = 0;
  uint64_t bytes = 0;
  uint64_t pair = 0;  // Where they are, mostly; 0: it has none.
};

class Placement {
 public:
  static constexpr uint64_t kFilesTogether = 1000;

  // Of all pairs, in order of their numbers.
  void know(const std::vector<PairRoom>& pairs);
  // `turn`: one more each time, so that each pair has its turn as often as its room allows. 0: there is no
  // pair.
  uint64_t choose(const FolderContent& folder, uint64_t turn) const;
  // New files of such a folder go to all pairs.
  bool is_huge(const FolderContent& folder) const {
    return folder.files >= kFilesTogether || folder.bytes >= bytes_together_;
  }

 private:
  struct Candidate {
    uint64_t pair;
    uint64_t upto;  // The free bytes of this one and of all before it.
    bool has_room;  // In proportion to what the others have.
  };
  std::vector<Candidate> candidates_;
  uint64_t bytes_together_ = 0;
};

}  // namespace understudy
