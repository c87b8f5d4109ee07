// Big files that a returning half has refused while it takes everything else. It would have stayed in sync
// without them if it had never been away, so its return does not wait for them.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "common/env/task.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class ReplicationWorker;
struct Job;

class UnfitFiles {
 public:
  // All pointers outlive it. `worker`: the target's.
  UnfitFiles(std::string target, Catalogue* catalogue, ServerLinks* links, ReplicationWorker* worker)
      : target_(std::move(target)), catalogue_(catalogue), links_(links), worker_(worker) {}

  // Those that it may lack. Never one with a sync version, nor any if it has lost what it had confirmed.
  Task<std::set<FileId>> look(std::string source);

 private:
  Task<Result<bool>> has_sync_version(std::string source, Job job);

  std::string target_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  ReplicationWorker* worker_;
  struct Seen {
    Version from;
    Version upto;
    bool has_sync = false;
  };
  std::map<FileId, Seen> seen_;
};

}  // namespace understudy
