// Which pair a new file is to go to, as whoever leads knows it now: nm/core/placement.h decides, by what
// heartbeats tell and by what the folder has already. All that make files ask here.
#pragma once

#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/env/env.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/core/placement.h"
#include "nm/core/runs.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

// Of all pairs, in order of their numbers.
std::vector<PairRoom> rooms_of_pairs(const Catalogue& catalogue, ServerLinks* links,
                                     const FailoverDriver& failover);

class NewFiles {
 public:
  // All pointers outlive it.
  NewFiles(Env& env, Catalogue* catalogue, const Proposer* proposer, ServerLinks* links,
           const FailoverDriver* failover);

  // What CreateFile.pair is to say of a file with that path, or one more in that folder. Empty: nothing, and
  // where the file is shows when the command has been applied. Somebody said where it goes, or a name node
  // does not know that field yet.
  std::string pair_for(std::string_view path);
  std::string pair_for(FileId folder);
  // Of small files that are made by one command, and of a single one that is made now.
  bool many_go_in_runs() const;
  bool one_goes_in_run();

 private:
  struct Known {
    FolderContent content;
    uint64_t made = 0;
    uint64_t look_at = 0;  // Again, when so many were made: sizes are known behind the writes only.
  };
  Known& look_into(FileId folder);

  Env& env_;
  Catalogue* catalogue_;
  const Proposer* proposer_;
  ServerLinks* links_;
  const FailoverDriver* failover_;
  Placement placement_;
  FileRush rush_;
  size_t pairs_known_ = 0;
  Instant known_at_{};
  uint64_t turn_;
  std::unordered_map<FileId, Known> folders_;
};

}  // namespace understudy
