// Keeps what several transfers have on their way over one line within a LineBudget. Who asks first goes
// first. After a rest it begins small again: the line may be another one by now.
#pragma once

#include <list>
#include <memory>

#include "common/base/line_budget.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy {

class LineWindow {
 public:
  // Held until the answer has come. The window outlives it.
  class Share {
   public:
    Share(LineWindow* window, uint64_t bytes, uint64_t turn);
    Share(const Share&) = delete;
    ~Share();
    // The bytes did not have to travel, so the time says nothing of the line.
    void went_unused() { unused_ = true; }
    // A quick refusal is no reason to send more.
    void failed() { failed_ = true; }
    // Nobody answers there. All who wait find that out at once, and not one after the other.
    void gave_up() { window_->let_all_in(); }

   private:
    friend class LineWindow;
    LineWindow* window_;
    uint64_t bytes_;
    uint64_t turn_;
    bool unused_ = false;
    bool failed_ = false;
    Promise<Unit> given_;
    std::optional<Instant> since_;  // Nothing: it waits.
  };

  LineWindow(Env& env, LineBudget budget) : env_(env), budget_(budget), first_bytes_(budget.bytes) {}
  Task<std::unique_ptr<Share>> take(uint64_t bytes) { return take(bytes, next_turn()); }
  // Several can be taken in one turn: they go before those of later turns.
  uint64_t next_turn() { return ++turns_; }
  Task<std::unique_ptr<Share>> take(uint64_t bytes, uint64_t turn);
  uint64_t budget_bytes() const { return budget_.bytes; }
  // For who learns a transfer's size only from its answer: what the last one came to at most.
  uint32_t expected_bytes() const { return expected_bytes_; }
  void expect(uint32_t bytes) { expected_bytes_ = bytes; }
  void let_all_in() { let_in(UINT64_MAX); }

 private:
  void carried(uint64_t bytes, Duration took, bool failed);
  void let_in(uint64_t bytes_max);

  Env& env_;
  LineBudget budget_;
  uint64_t first_bytes_;
  Instant used_at_{};
  Duration quickest_ = 2 * budget_.quick;
  uint64_t turns_ = 0;
  uint64_t used_ = 0;
  uint32_t expected_bytes_ = UINT32_MAX;
  std::list<Share*> waiting_;
};

}  // namespace understudy
