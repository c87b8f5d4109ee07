#include "common/env/pace.h"

#include "common/env/env_util.h"

namespace understudy {
namespace {

// Shorter waits would burn the processor.
constexpr Duration kPaceStep = std::chrono::milliseconds(50);
// Of the time that the reader has stood still, so much is made up for.
constexpr Duration kPaceCredit = std::chrono::seconds(1);

}  // namespace

Task<void> Pace::used(uint64_t bytes) {
  const uint64_t before = bytes_ / bytes_in_turn_;
  bytes_ += bytes;
  const Duration due = bytes_per_second_ == 0 ? Duration{} : time_for(bytes_, bytes_per_second_);
  const Duration ahead = began_ + due - env_.clock.now();
  if (ahead < -kPaceCredit) began_ += -ahead - kPaceCredit;
  if (ahead > kPaceStep) {
    auto pause = sleep_for(env_, ahead);
    co_await pause;
  } else if (bytes_ / bytes_in_turn_ != before) {
    auto turn = yield_now(env_);
    co_await turn;
  }
}

}  // namespace understudy
