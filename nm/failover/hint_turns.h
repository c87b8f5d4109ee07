// Promised hints that fit together are stored together, others one after the other: side by side each would
// take a part of the room, and none be whole.
#pragma once

#include <cstdint>
#include <functional>

#include "common/env/sync.h"

namespace understudy {

class HintTurns {
 public:
  explicit HintTurns(Executor& executor) : first_in_line_(executor, 1), ended_(executor) {}

  // Counts from the end of wait() for as long as it lives.
  class Turn {
   public:
    explicit Turn(HintTurns* turns) : turns_(turns) {}
    Turn(const Turn&) = delete;
    ~Turn() {
      turns_->coming_bytes_ -= bytes_;
      turns_->ended_.notify_all();
    }

    // Until `bytes` fit into `room` beside those under way, or none is.
    Task<void> wait(uint64_t bytes, std::function<uint64_t()> room) {
      co_await turns_->first_in_line_.acquire(1);
      SemaphoreTurn first(&turns_->first_in_line_);
      while (turns_->coming_bytes_ > 0 && turns_->coming_bytes_ + bytes > room()) {
        auto ended = turns_->ended_.wait();
        co_await ended;
      }
      bytes_ = bytes;
      turns_->coming_bytes_ += bytes;
    }

   private:
    HintTurns* turns_;
    uint64_t bytes_ = 0;
  };

 private:
  Semaphore first_in_line_;
  Notifier ended_;
  uint64_t coming_bytes_ = 0;
};

}  // namespace understudy
