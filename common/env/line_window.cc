#include "common/env/line_window.h"

#include <algorithm>

namespace understudy {

LineWindow::Share::Share(LineWindow* window, uint64_t bytes, uint64_t turn)
    : window_(window), bytes_(bytes), turn_(turn), given_(window->env_.executor) {
  window_->waiting_.insert(std::ranges::upper_bound(window_->waiting_, turn, {}, &Share::turn_), this);
}

LineWindow::Share::~Share() {
  LineWindow& window = *window_;
  if (since_) {
    const Duration took = window.env_.clock.now() - *since_;
    window.used_ -= bytes_;
    window.used_at_ = *since_ + took;
    if (!unused_) window.carried(bytes_, took, failed_);
  } else {
    window.waiting_.remove(this);
  }
  window.let_in(window.budget_.bytes);
}

void LineWindow::carried(uint64_t bytes, Duration took, bool failed) {
  if (!failed) quickest_ = std::min(quickest_, took);
  // On a very long line nothing is quick. What took little more than the quickest stood in no queue.
  const bool unqueued = took < quickest_ * 5 / 4 && took < 2 * budget_.quick;
  budget_.carried(bytes, unqueued ? Duration{} : took, !failed && !waiting_.empty());
}

void LineWindow::let_in(uint64_t bytes_max) {
  while (!waiting_.empty() && used_ < bytes_max) {
    Share* next = waiting_.front();
    waiting_.pop_front();
    used_ += next->bytes_;
    next->since_ = env_.clock.now();
    next->given_.set({});
  }
}

Task<std::unique_ptr<LineWindow::Share>> LineWindow::take(uint64_t bytes, uint64_t turn) {
  if (used_ == 0 && env_.clock.now() > used_at_ + 5 * budget_.quick)
    budget_.bytes = std::min(budget_.bytes, first_bytes_);
  auto share = std::make_unique<Share>(this, bytes, turn);
  let_in(budget_.bytes);
  auto given = share->given_.future();
  co_await given;
  co_return share;
}

}  // namespace understudy
