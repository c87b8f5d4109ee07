// How full the disk of a server's folder is, for its metrics.
#pragma once

#include <string>

#include "common/base/metrics.h"
#include "common/env/env.h"

namespace understudy {

inline void write_disk_metrics(Env& env, const std::string& folder, MetricsPage* page) {
  if (auto space = env.disk.space(folder)) {
    page->gauge("disk_free_bytes", "Free on the disk of the data folder.", space->free_bytes);
    page->gauge("disk_size_bytes", "Size of the disk of the data folder.", space->total_bytes);
    page->gauge("disk_out_of_inodes", "1 if no file can be made on that disk.",
                uint64_t{space->out_of_inodes});
  }
  if (const DiskReserve* reserve = env.disk.reserve()) {
    page->gauge("disk_reserve_bytes", "Held back on the disk for deletions, when others fill it.",
                reserve->held_bytes());
    page->gauge("disk_reserve_wanted_bytes", "How much that is to be.", reserve->wanted_bytes());
  }
}

}  // namespace understudy
