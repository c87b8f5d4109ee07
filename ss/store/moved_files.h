// Makes the store fit what the name node says of partitions that move between pairs: what came with a move
// that is over is the pair's, or goes; and what was here of a partition before it left goes too. Each file
// goes as a whole, by TRIM records as retention writes them, and nothing tells that it was ever deleted.
#pragma once

#include <set>
#include <vector>

#include "common/env/sync.h"
#include "common/wire/understudy.pb.h"
#include "ss/store/core.h"

namespace understudy {

class MovedFiles {
 public:
  explicit MovedFiles(StoreCore& core)
      : core_(core), env_(core.env()), turn_(core.env().executor, 1), arrived_(core.env().executor) {}

  // Ends when nothing is left to do. Told again it goes on.
  Task<Status> follow(wire::PartitionOrders orders);
  // Of these nothing is left that came with that move; 0: nothing that was the pair's.
  Task<Status> drop_copies(uint64_t move, std::vector<FileId> files);
  // UNAVAILABLE: the pair has that file, or an old copy, so it cannot arrive.
  Status check_no_old_copy(FileId file);
  // Runs what brings files with that move, whose end waits for it. CONFLICT: the move is over.
  Task<Result<wire::ApplyReply>> arrive(uint64_t move, Task<Result<wire::ApplyReply>> applying);

 private:
  // Records on their way to the disk.
  struct Dropping {
    std::vector<Future<Status>> records;
    size_t versions = 0;
  };

  bool is_over(uint64_t move) const;
  Task<Status> end_arrivals(wire::PartitionOrders orders);
  Task<Status> let_go(wire::PartitionOrders orders);
  Task<Result<std::set<FileId>>> own_after_all(std::vector<FileId> files);
  Task<Status> drop_files(std::vector<uint32_t> partitions, uint64_t arriving);
  Task<Status> drop_file(FileId file, Dropping* under_way);

  StoreCore& core_;
  Env& env_;
  Semaphore turn_;
  uint64_t followed_index_ = 0;        // Of the newest orders,
  std::set<uint64_t> going_on_;        // and the moves with which files may come by them.
  std::multiset<uint64_t> under_way_;  // The moves of calls of arrive().
  Notifier arrived_;
};

}  // namespace understudy
