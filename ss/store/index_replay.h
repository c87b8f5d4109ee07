// Feeds an index with records from the log, at a start and for --check.
//
// It commits and checkpoints in steps. SQLite's write-ahead log would otherwise keep each page of each
// commit, many times the index, and leave no room to copy them into it. The steps are long, because each
// writes the last pages of all 1,024 partitions again.
#pragma once

#include <string>

#include "common/env/env.h"
#include "ss/index/index_db.h"

namespace understudy {

class IndexReplay {
 public:
  // Both pointers outlive it. `folder` is on the index's disk.
  IndexReplay(IndexDb* index, Disk* disk, std::string folder);
  IndexReplay(const IndexReplay&) = delete;
  ~IndexReplay() { index_->empty_cache(0); }

  Status feed(const IndexRecord& record);
  Lsn covered() const { return index_->covered(); }
  bool is_step_due() const;
  // NO_SPACE: what was fed stays in memory, where look-ups see it.
  Status step();

 private:
  void plan_step();

  IndexDb* index_;
  Disk* disk_;
  std::string folder_;
  uint64_t step_bytes_ = 0;
  size_t records_min_ = 0;
};

}  // namespace understudy
