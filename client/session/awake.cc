#include "client/session/awake.h"

#include "common/base/path.h"

namespace understudy::client {
namespace {

constexpr Duration kTick = std::chrono::seconds(1);
// A machine that is only busy is late by less.
constexpr Duration kSlept = std::chrono::seconds(5);

}  // namespace

Instant Awake::now() {
  const Instant now = env_.clock.now();
  if (timer_ && now - seen_ > kSlept) slept_ += now - seen_;
  seen_ = now;
  return now - slept_;
}

void Awake::begin() {
  ++watches_;
  if (timer_) return;
  seen_ = env_.clock.now();
  timer_ = env_.clock.schedule(seen_ + kTick, [this] { tick(); });
}

void Awake::tick() {
  now();
  timer_.reset();
  if (watches_ > 0) timer_ = env_.clock.schedule(seen_ + kTick, [this] { tick(); });
}

void Awake::waits_for(std::string_view reason, const std::string& path) {
  if (!on_wait_) return;
  const std::string about = path.empty() ? "" : printable(path) + ": ";
  if (reason.starts_with(about)) reason.remove_prefix(about.size());
  if (said_.emplace(reason).second) on_wait_(about + std::string(reason));
}

Awake::Silence::Silence(Awake* awake, const std::string& who) : awake_(awake) {
  if (!awake->on_wait_) return;
  timer_ = awake->env_.clock.schedule(awake->env_.clock.now() + kTick,
                                      [awake, who] { awake->waits_for(who + " has not answered yet"); });
}

Task<void> wait_until(Env& env, Notifier* changed, Instant at) {
  struct Timer {
    Env& env;
    TimerId id;
    ~Timer() { env.clock.cancel(id); }
  };
  auto future = changed->wait();
  Timer timer{env, env.clock.schedule(at, [changed] { changed->notify_all(); })};
  co_await future;
}

}  // namespace understudy::client
