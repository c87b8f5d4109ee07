// How far back in a promoted half's log a version can stand that its partner never announced. Pure.
//
// That one announced in order, so only older versions can have come behind it and be known. Few pass a
// version that travelled with its announcement. A sync write does not queue, and a whole backlog may arrive
// behind it.
#pragma once

#include <cstdint>

namespace understudy {

class CopiesWalk {
 public:
  bool goes_on() const { return versions_ < kBacklog && known_ < 3 * kFew; }
  bool only_sync() const { return known_ >= kFew; }
  // A page of so many `versions`, of which so many were `listed`.
  void passed(uint64_t versions, uint64_t listed, bool found_one) {
    versions_ = found_one ? 0 : versions_ + versions;
    known_ = found_one ? 0 : known_ + listed;
  }

 private:
  static constexpr uint64_t kFew = 1000, kBacklog = 200'000;

  uint64_t versions_ = 0, known_ = 0;  // Since the last that was found.
};

}  // namespace understudy
