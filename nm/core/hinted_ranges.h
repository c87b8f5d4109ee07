// The ranges of one server's queue in which no job needs a hint, so that a round of hints reads only the
// others. Whoever changes a job, or drops its hints, has to say so. To forget a range is always right.
#pragma once

#include <cstdint>
#include <map>

namespace understudy {

class HintedRanges {
 public:
  static constexpr uint64_t kLacksNothing = UINT64_MAX;

  // The jobs behind the sequence number `after`, up to `upto`. `unfit_bytes`: the smallest hint among them
  // that there was no room for.
  void note(uint64_t after, uint64_t upto, uint64_t unfit_bytes = kLacksNothing);
  void forget(uint64_t sequence);
  // Where to read on, instead of behind `after`, while there is room for hints of so many bytes.
  uint64_t skip(uint64_t after, uint64_t room_bytes) const;

 private:
  struct Range {
    uint64_t after = 0;
    uint64_t unfit_bytes = kLacksNothing;
  };
  std::map<uint64_t, Range> ranges_;  // By their ends. No two overlap.
};

}  // namespace understudy
