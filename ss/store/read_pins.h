// Versions that somebody reads piece by piece, or that a move has fetched, and that are to stay until the end
// is read.
#pragma once

#include <map>
#include <utility>

#include "common/base/chunk_list.h"
#include "common/base/types.h"
#include "common/base/version.h"
#include "common/env/env.h"

namespace understudy {

class ReadPins {
 public:
  explicit ReadPins(Env& env) : env_(env) {}

  // A script can read ranges of very many small files. Those leave half of the pins to downloads.
  void pin(FileId file, Version version, uint64_t size_bytes) {
    const Instant now = env_.clock.now();
    if (pins_.size() >= kSmallPinsMax && now >= sweep_pins_at_) {
      std::erase_if(pins_, [now](const auto& pin) { return pin.second < now; });
      sweep_pins_at_ = now + std::chrono::seconds(1);
    }
    const size_t pins_max = size_bytes > kChunkSizeMax ? 2 * kSmallPinsMax : kSmallPinsMax;
    if (pins_.size() >= pins_max && !pins_.contains({file, version})) return;
    pins_[{file, version}] = now + kPinned;
  }
  // For a move, in place of those that it fetched of the file before.
  void pin_moving(FileId file, Version first, Version last) {
    const Instant now = env_.clock.now();
    if (now >= sweep_moving_at_) {
      std::erase_if(moving_, [now](const auto& one) { return one.second.until < now; });
      sweep_moving_at_ = now + kPinned;
    }
    moving_[file] = {first, last, now + kPinned};
  }
  // While one of them is carried, all stay.
  void renew_moving(FileId file, Version version) {
    if (is_moving(file, version)) moving_[file].until = env_.clock.now() + kPinned;
  }
  void renew_all() {
    const Instant now = env_.clock.now();
    for (auto& [version, until] : pins_) {
      if (until >= now) until = now + kPinned;
    }
  }
  // It was purged: that is done for its space, and nobody can go on reading it.
  void forget(FileId file) {
    moving_.erase(file);
    for (auto at = pins_.lower_bound({file, Version{}}); at != pins_.end() && at->first.first == file;)
      at = pins_.erase(at);
  }
  bool is_read(FileId file, Version version) const {
    if (is_moving(file, version)) return true;
    auto found = pins_.find({file, version});
    return found != pins_.end() && found->second >= env_.clock.now();
  }

 private:
  struct Moving {
    Version first, last;
    Instant until{};
  };
  bool is_moving(FileId file, Version version) const {
    auto found = moving_.find(file);
    if (found == moving_.end() || found->second.until < env_.clock.now()) return false;
    return found->second.first <= version && version <= found->second.last;
  }

  static constexpr Duration kPinned = std::chrono::minutes(2);
  static constexpr size_t kSmallPinsMax = 1 << 16;

  Env& env_;
  std::map<std::pair<FileId, Version>, Instant> pins_;
  std::map<FileId, Moving> moving_;
  Instant sweep_pins_at_{}, sweep_moving_at_{};
};

}  // namespace understudy
