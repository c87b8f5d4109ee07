#include "common/env/age_clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "common/env/env_util.h"
#include "common/env/wait_until.h"

namespace understudy {
namespace {

constexpr int64_t kDayUs = int64_t{24} * 3600 * 1'000'000;
constexpr int64_t kNotedUsMax = INT64_MAX / 16;
constexpr std::string_view kClocksHeading = "understudy clocks, format 1\n";
constexpr uint64_t kNoteNeedsFree = 1 << 20;  // It is not worth a part of the reserve.
constexpr size_t kFormersMax = 8;
constexpr Duration kClockWatchedEvery = std::chrono::minutes(1);
constexpr Duration kClockNotedEvery = std::chrono::hours(1);

}  // namespace

AgeClock::AgeClock(Env& env, const std::string& folder, const std::string& database, Stamps stamps)
    : env_(env),
      path_(folder + "/clocks"),
      stamps_(std::move(stamps)),
      seen_at_(env.clock.now()),
      jumped_(env.executor) {
  for (const char* ending : {"", "-wal"}) {
    if (auto info = env.disk.info(folder + "/" + database + ending))
      seen_us_ = std::max<int64_t>(seen_us_, info->modified.time_since_epoch().count());
  }
  if (seen_us_ == 0) seen_us_ = env.clock.wall().time_since_epoch().count();
}

Task<void> AgeClock::open() {
  if (std::exchange(opened_, true)) co_return;
  auto note = co_await read_small_file(env_, path_, 4096);
  if (note) take_note(*note);
  look();
  co_await write_note();
}

Task<void> AgeClock::keep() {
  for (;;) {
    look();
    if (seen_at_ >= note_due_) co_await write_note();
    co_await wait_until(env_, {&jumped_}, env_.clock.now() + kClockWatchedEvery);
  }
}

int64_t AgeClock::jumped_since_us(int64_t stamp_us) {
  look();
  int64_t behind_us = 0;
  for (const Former& former : formers_) {
    // It may have run for a while after it was noted last.
    if (stamp_us <= former.last_us + kDayUs) behind_us = std::max(behind_us, former.behind_us);
  }
  return behind_us;
}

void AgeClock::look() {
  const std::optional<int64_t> shown_us = stamps_ ? stamps_() : env_.clock.wall().time_since_epoch().count();
  if (!shown_us) return;
  const Instant now = env_.clock.now();
  const int64_t expected_us =
      seen_us_ + std::chrono::duration_cast<std::chrono::microseconds>(now - seen_at_).count();
  seen_us_ = *shown_us;
  seen_at_ = now;
  if (!std::exchange(looked_, true)) note_due_ = now;
  const int64_t jump_us = seen_us_ - expected_us;
  if (std::abs(jump_us) <= kDayUs) return;
  if (formers_.size() == kFormersMax) formers_.erase(formers_.begin());
  formers_.push_back({.last_us = expected_us});
  for (Former& former : formers_) former.behind_us += jump_us;
  note_due_ = now;
  jumped_.notify_all();
}

// One that cannot be read is as none.
void AgeClock::take_note(std::string_view text) {
  if (!text.starts_with(kClocksHeading)) return;
  text.remove_prefix(kClocksHeading.size());
  std::vector<int64_t> numbers;
  for (const char* at = text.begin(); at != text.end();) {
    int64_t number = 0;
    const auto [behind, error] = std::from_chars(at, text.end(), number);
    if (error != std::errc() || behind == text.end() || number > kNotedUsMax || number < -kNotedUsMax) return;
    numbers.push_back(number);
    at = behind + 1;
  }
  if (numbers.size() % 2 != 1 || numbers.size() / 2 > kFormersMax) return;
  seen_us_ = numbers[0];
  formers_.clear();
  for (size_t i = 1; i < numbers.size(); i += 2) formers_.push_back({numbers[i], numbers[i + 1]});
}

Task<void> AgeClock::write_note() {
  if (auto space = env_.disk.space(folder_of(path_)); space && space->free_bytes < kNoteNeedsFree) co_return;
  std::string text = fmt::format("{}{}\n", kClocksHeading, seen_us_);
  for (const Former& former : formers_) text += fmt::format("{} {}\n", former.last_us, former.behind_us);
  note_due_ = seen_at_ + kClockNotedEvery;
  auto written = co_await replace_small_file(env_, path_, std::move(text));
  if (!written) note_due_ = seen_at_;
}

}  // namespace understudy
