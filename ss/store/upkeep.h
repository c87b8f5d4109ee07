// Work that a store does by itself again and again, and that nobody waits for: only an event shows that it
// keeps failing (`upkeep-fails`).
#pragma once

#include <string>

#include "ss/store/core.h"

namespace understudy {

class Upkeep {
 public:
  // `core` outlives it. `at_stake`: what does not happen while it fails.
  Upkeep(StoreCore* core, std::string name, std::string at_stake)
      : core_(core), name_(std::move(name)), at_stake_(std::move(at_stake)) {}

  void went_on() { failures_ = 0; }
  // A full disk has an event of its own, and counts neither way.
  void failed(const Error& why);

 private:
  StoreCore* core_;
  std::string name_;
  std::string at_stake_;
  uint64_t failures_ = 0;  // In a row,
  Instant since_{};
  bool told_ = false;
};

}  // namespace understudy
