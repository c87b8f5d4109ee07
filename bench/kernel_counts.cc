#include "bench/kernel_counts.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <vector>

namespace understudy::bench {

KernelCounts KernelCounts::now(const std::string& folder) {
  KernelCounts turns;
  std::ifstream("/sys/class/net/lo/statistics/tx_packets") >> turns.packets;
  std::ifstream kernel("/proc/stat");
  for (std::string word; kernel >> word;) {
    if (word == "ctxt") kernel >> turns.context_switches;
  }
  struct stat about{};
  if (stat(folder.c_str(), &about) != 0) return turns;
  // Flushes are counted for whole disks only.
  std::string device = fmt::format("/sys/dev/block/{}:{}", major(about.st_dev), minor(about.st_dev));
  if (std::ifstream(device + "/partition")) device += "/..";
  std::ifstream disk(device + "/stat");
  const std::vector<uint64_t> counts(std::istream_iterator<uint64_t>(disk), {});
  constexpr size_t kSectorsWritten = 6, kFlushes = 15;
  if (counts.size() <= kFlushes) return turns;
  turns.written_bytes = counts[kSectorsWritten] * 512;
  turns.flushes = counts[kFlushes];
  return turns;
}

void KernelCounts::tell(const KernelCounts& before, uint64_t operations, JsonLine& line) const {
  auto each = [&](uint64_t KernelCounts::* count) {
    return static_cast<double>(this->*count - before.*count) /
           static_cast<double>(std::max<uint64_t>(1, operations));
  };
  line.number("packets_per_op", each(&KernelCounts::packets), 2)
      .number("switches_per_op", each(&KernelCounts::context_switches), 2)
      .number("flushes_per_op", each(&KernelCounts::flushes), 2)
      .number("written_per_op", each(&KernelCounts::written_bytes));
}

}  // namespace understudy::bench
