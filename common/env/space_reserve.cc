#include "common/env/space_reserve.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/env/wait_until.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kReserveMax = 64 << 20;
constexpr uint64_t kStepMin = 16 << 10, kStepMax = 1 << 20;
// Steps in which it is given back; no single need takes more than a quarter of what is left.
constexpr uint64_t kSteps = 64, kShareMax = 4;
constexpr uint64_t kMadeAtOnce = 8 << 20;
// SQLite's shared memory, notes and the like.
constexpr uint64_t kStartNeeds = 1 << 20;
constexpr Duration kLookEvery = 1s, kLookAtWholeEvery = 1min;
constexpr Duration kAfterFailure = 15s;  // A quota, say, of which the disk's free space tells nothing.

}  // namespace

uint64_t reserve_for(uint64_t disk_bytes) { return std::min(disk_bytes / 32, kReserveMax); }

SpaceReserve::SpaceReserve(Env& env, SpaceReserveOptions options)
    : env_(env), options_(std::move(options)), draws_(env.executor) {}

SpaceReserve::~SpaceReserve() {
  if (env_.disk.reserve() == this) env_.disk.set_reserve(nullptr);
}

void SpaceReserve::open() {
  if (options_.bytes == 0) {
    // Of a start that wanted one; what cannot be removed is no harm.
    if (env_.disk.info(path())) (void)env_.disk.remove(path());
    return;
  }
  auto space = env_.disk.space(options_.folder);
  if (!space) return;
  wanted_ = std::min(options_.bytes.value_or(reserve_for(space->total_bytes)), space->total_bytes / 2);
  if (auto info = env_.disk.info(path())) held_ = info->size_bytes;
  if (held_ > wanted_) give_back(held_ - wanted_, /*needed=*/false);
  env_.disk.set_reserve(this);
  const uint64_t needs = std::min(kStartNeeds, wanted_ / 8);
  if (held_ > 0 && space->free_bytes < needs && give_back(needs - space->free_bytes, /*needed=*/true)) gave_ = true;
}

bool SpaceReserve::draw(uint64_t bytes) {
  if (making_ || held_ == 0 || bytes > held_ / kShareMax + kStepMin) return false;
  const uint64_t step = std::clamp(wanted_ / kSteps, kStepMin, kStepMax);
  if (!give_back(std::max(bytes, step), /*needed=*/true)) return false;
  gave_ = true;
  draws_.notify_all();
  return true;
}

std::string SpaceReserve::words() const {
  constexpr double kMiB = 1 << 20;
  const double held = static_cast<double>(held_) / kMiB, wanted = static_cast<double>(wanted_) / kMiB;
  if (!drawn_ && held_ < wanted_) return fmt::format("the disk has room, and the reserve of {:.1f} MiB is yet to be made", wanted);
  if (!drawn_) return fmt::format("the disk has room, and the reserve of {:.1f} MiB is whole", wanted);
  return fmt::format("the disk is full; {:.1f} of {:.1f} MiB of the reserve are left, for deletions and what gives space back; make room",
                     held, wanted);
}

bool SpaceReserve::give_back(uint64_t bytes, bool needed) {
  uint64_t left = held_ - std::min(held_, bytes);
  auto file = env_.disk.open(path(), OpenMode::kReadWrite);
  Status given = file ? (*file)->truncate(left) : Status(std::unexpected(file.error()));
  // Over its quota, btrfs shortens no file.
  if (!given && given.error().code == Code::kNoSpace) {
    given = needed ? env_.disk.remove(path()) : Status();
    if (needed) left = 0;
  }
  if (!given) {
    log_warning("the reserve: " + given.error().to_string());
    held_ = 0;  // Whatever it is, it is none.
    draws_.notify_all();
    return false;
  }
  held_ = left;
  return true;
}

// Whoever needs room on a full disk is likely to remove it.
void SpaceReserve::look_at_file() {
  const auto info = env_.disk.info(path());
  if (info || info.error().code == Code::kNotFound) held_ = std::min(held_, info ? info->size_bytes : 0);
}

Task<void> SpaceReserve::keep(std::function<void(bool)> changed, bool heard_drawn) {
  if (wanted_ == 0) co_return;
  bool complained = false;
  while (true) {
    look_at_file();
    auto made = co_await make_more();
    if (!made && !std::exchange(complained, true)) log_warning("the reserve is not whole: " + made.error().to_string());
    if (held_ >= wanted_) gave_ = false;
    if (gave_ != drawn_ || (heard_drawn && held_ >= wanted_)) {
      drawn_ = gave_;
      heard_drawn = false;
      changed(drawn_);
    }
    if (held_ >= wanted_) {
      complained = false;
      auto draws = wait_until(env_, {&draws_}, env_.clock.now() + kLookAtWholeEvery);
      co_await draws;
      continue;
    }
    auto rest = sleep_for(env_, made ? kLookEvery : kAfterFailure);
    co_await rest;
  }
}

Task<Status> SpaceReserve::make_more() {
  struct Making {
    bool* flag;
    explicit Making(bool* f) : flag(f) { *flag = true; }
    Making(const Making&) = delete;
    ~Making() { *flag = false; }
  };
  while (held_ < wanted_ || !verified_) {
    // What was found is asked for once more, which costs nothing where it stands.
    const uint64_t before = verified_ ? held_ : 0;
    uint64_t size = held_;
    if (verified_) {
      CO_ASSIGN_OR_RETURN(auto space, env_.disk.space(options_.folder));
      const uint64_t room = space.free_bytes - std::min(space.free_bytes, options_.leaves_free_bytes);
      size = std::min({wanted_, held_ + kMadeAtOnce, held_ + room});
      if (size < std::min(wanted_, held_ + kStepMin)) co_return Status{};
    }
    if (size > before) {
      Making until_done(&making_);
      auto made = co_await allocate_aside(env_, path(), size);
      held_ = size;
      if (!made) {
        (void)give_back(size - before, /*needed=*/false);
        verified_ = true;
        co_return made;
      }
    }
    verified_ = true;
  }
  co_return Status{};
}

}  // namespace understudy
