#include "common/uv/short_turns.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>

namespace understudy {
namespace {

constexpr uint64_t kShortestTurnNs = 100'000;

// The kernel's struct sched_attr, which the C library of Debian 12 lacks.
struct Scheduling {
  uint32_t size;
  uint32_t policy;
  uint64_t flags;
  int32_t nice;
  uint32_t priority;
  uint64_t turn_ns;
  uint64_t deadline_ns;
  uint64_t period_ns;
};

}  // namespace

void ask_for_short_turns() {
  Scheduling now{};
  if (syscall(SYS_sched_getattr, 0, &now, sizeof now, 0) != 0 || now.policy != SCHED_OTHER) return;
  now.turn_ns = kShortestTurnNs;
  (void)syscall(SYS_sched_setattr, 0, &now, 0);  // A sandbox may forbid it.
}

}  // namespace understudy
