// Walks over whole trees of names, in pieces, so that nobody waits for a large one.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/progress.h"
#include "nm/catalogue/types.h"

namespace understudy {

class Catalogue;

// All that is in a folder, itself apart. What is moved meanwhile may come twice, or not at all.
class TreePieces {
 public:
  struct Found {
    Node node;
    size_t path_size;  // In bytes, without that of the folder.
  };

  // The catalogue outlives it.
  TreePieces(Catalogue* catalogue, FileId folder) : catalogue_(catalogue), open_{{folder, 0, ""}} {}
  bool more() const { return !open_.empty(); }
  // So many at most, from as many folders as it takes. Few or none do not mean the end.
  std::vector<Found> next(uint32_t limit);

 private:
  struct Open {
    FileId folder;
    size_t path_size;
    std::string after;
  };

  Catalogue* catalogue_;
  std::vector<Open> open_;
};

// Which pairs have files of a tree. Unlike TreePieces it misses none: it begins again when a folder was
// moved into the tree, or in it.
class PairsOfTree {
 public:
  // The catalogue outlives it.
  PairsOfTree(Catalogue* catalogue, FileId folder);
  FileId folder() const { return folder_; }
  // Looks at one more piece.
  void look();
  bool may_have(PairId pair) const { return pieces_.more() || found_.contains(pair); }
  bool is_known(PairId pair) const { return !pieces_.more() || found_.contains(pair); }

 private:
  bool has_missed_a_folder();

  Catalogue* catalogue_;
  FileId folder_;
  uint64_t seen_;  // The moves up to this entry of the log.
  TreePieces pieces_;
  std::set<PairId> found_;
};

struct Weighed {
  TreeSize size;       // Of what is in the folder, itself apart.
  size_t longest = 0;  // Of the paths below it, in bytes, its own not counted.
};

// DENIED if something in it is not `owner`'s; empty: anybody's will do. The catalogue outlives it.
Task<Result<Weighed>> weigh(Env& env, Catalogue* catalogue, FileId folder, std::string owner,
                            Progress progress);

// INVALID if the move would leave something where no path leads. The catalogue outlives it.
Task<Status> check_paths_fit(Env& env, Catalogue* catalogue, std::string from, std::string to,
                             Progress progress);

}  // namespace understudy
