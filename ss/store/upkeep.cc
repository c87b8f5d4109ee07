#include "ss/store/upkeep.h"

#include <fmt/format.h>

#include "common/base/log.h"

namespace understudy {
namespace {

constexpr uint64_t kFailuresTold = 3;
constexpr Duration kFailingToldAfter = std::chrono::minutes(15);

}  // namespace

void Upkeep::failed(const Error& why) {
  log_warning(name_ + ": " + why.to_string());
  if (why.code == Code::kNoSpace) return;
  const Instant now = core_->env().clock.now();
  if (failures_++ == 0) {
    since_ = now;
    told_ = false;
  }
  if (failures_ < kFailuresTold || now - since_ < kFailingToldAfter || std::exchange(told_, true)) return;
  wire::Event event;
  event.set_kind("upkeep-fails");
  event.set_text(fmt::format("{} fails again and again, so {}: {}", name_, at_stake_, why.message));
  core_->report(std::move(event));
}

}  // namespace understudy
