// How many reads may be at the other half too, because a server has fallen silent: one at first, and one more
// for each that the other half wins. A server that hangs is so left within a few round trips, while on a
// narrow line that only stalls little comes twice. Pure.
#pragma once

#include <cstddef>
#include <optional>

#include "common/base/types.h"

namespace understudy::client {

class Hedges {
 public:
  static constexpr Duration kLookForRoomEvery = std::chrono::milliseconds(10);

  // Counts one while it lives. The Hedges outlive it.
  class One {
   public:
    explicit One(Hedges* all) : all_(all) { ++all_->under_way_; }
    One(const One&) = delete;
    ~One() { --all_->under_way_; }
    void won() { ++all_->allowed_; }

   private:
    Hedges* all_;
  };

  // `heard_at`: when that server last sent something.
  bool has_room(Instant heard_at) {
    if (heard_at != heard_at_) allowed_ = 1;
    heard_at_ = heard_at;
    return under_way_ < allowed_;
  }
  // Whether a read that is overdue may go now. `hedge` counts it, if need be.
  bool lets_go(Instant heard_at, Instant silent_before, std::optional<One>* hedge) {
    if (heard_at > silent_before) return true;  // It answers, and has passed this one over.
    if (has_room(heard_at)) hedge->emplace(this);
    return hedge->has_value();
  }

 private:
  Instant heard_at_ = Instant::min();
  size_t allowed_ = 1;
  size_t under_way_ = 0;
};

}  // namespace understudy::client
