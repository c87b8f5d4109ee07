// The jobs that WAITs are for, in the order in which they pass a queue: first those of the WAIT that lacks
// least, so that one for a letter is not held up by one for a tree. A WAIT names its jobs again at each
// look, so whatever is dropped here is only put off. Pure.
#pragma once

#include <cstdint>
#include <iterator>
#include <set>

#include "common/base/types.h"

namespace understudy {

class AwaitedJobs {
 public:
  static constexpr size_t kKeptMax = 4096;

  // `sequence`: its place in the queue. `of_bytes`: that its WAIT lacks.
  void add(FileId object, uint64_t sequence, uint64_t of_bytes) {
    jobs_.insert({of_bytes, sequence, object});
    if (jobs_.size() > kKeptMax) jobs_.erase(std::prev(jobs_.end()));
  }
  bool empty() const { return jobs_.empty(); }
  // It may be done by now, and may come again.
  FileId first() const { return jobs_.begin()->object; }
  void drop_first() { jobs_.erase(jobs_.begin()); }

 private:
  struct Awaited {
    uint64_t of_bytes;
    uint64_t sequence;
    FileId object;
    auto operator<=>(const Awaited&) const = default;
  };
  std::set<Awaited> jobs_;
};

}  // namespace understudy
