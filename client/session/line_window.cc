#include "client/session/line_window.h"

#include <algorithm>

namespace understudy::client {
namespace {

constexpr uint64_t kLineBytesMin = 2 << 20;
constexpr Duration kLineHasRoom = std::chrono::seconds(1);
constexpr Duration kLineIsFull = std::chrono::seconds(2);

}  // namespace

LineWindow::Share::Share(LineWindow* window, uint64_t bytes)
    : window_(window), bytes_(bytes), given_(window->env_.executor) {
  window_->waiting_.push_back(this);
}

LineWindow::Share::~Share() {
  LineWindow& window = *window_;
  if (since_) {
    const Duration took = window.env_.clock.now() - *since_;
    window.used_ -= bytes_;
    if (took < kLineHasRoom && !unused_ && !window.waiting_.empty()) window.limit_ += bytes_;
    if (took > kLineIsFull) window.limit_ -= std::min(bytes_ / 2, window.limit_ - kLineBytesMin);
  } else {
    window.waiting_.remove(this);
  }
  window.let_in();
}

void LineWindow::let_in() {
  while (!waiting_.empty() && used_ < limit_) {
    Share* next = waiting_.front();
    waiting_.pop_front();
    used_ += next->bytes_;
    next->since_ = env_.clock.now();
    next->given_.set({});
  }
}

Task<std::unique_ptr<LineWindow::Share>> LineWindow::take(uint64_t bytes) {
  auto share = std::make_unique<Share>(this, bytes);
  let_in();
  auto given = share->given_.future();
  co_await given;
  co_return share;
}

}  // namespace understudy::client
