// BACKUP: a copy of a running name node's folder, on its own machine. Whoever starts on it takes over from
// the storage servers what has happened since (rebuild.h).
//
// It has the catalogue as it is at one instant, and the files by which the cluster knows its name node. The
// Raft log begins anew behind it, and contents that wait for an absent storage server (hints/) are not
// copied: the servers have them.
//
// Only workers wait for the copy's place: it may be on a disk that sleeps, or on a server that does not
// answer.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class Catalogue;

struct BackupOrder {
  std::string name_node;
  std::string data_folder;
  std::string to;
  RequestId request;
  std::vector<std::string> private_folders{};                     // No copy would last there.
  std::function<std::string(const std::string&)> behind_links{};  // Is called on a worker.
  Bytes authority{};             // As it is in use, whatever has become of its file. Empty: there is none.
  std::shared_ptr<void> held{};  // By each worker, for as long as it touches the copy.
};

struct Backup {
  std::string folder;
  uint64_t bytes = 0;
  uint64_t index = 0;  // Of the log: what it has.
};

// `to` empty: a new folder under data_folder/backups, named by the time. EXISTS, INVALID, NO_SPACE: nothing
// is there. Under its name there is a whole durable copy or nothing; a copy that was cut short stands beside
// it as NAME.nm1.part, by the name node that made it: several may share a file system. A copy says for which
// request it was made, so a repeat with the same `to` finds it.
Task<Result<Backup>> write_backup(Env& env, Catalogue* catalogue, BackupOrder order);

}  // namespace understudy
