// Tells a client that its call gets on. A call that goes through millions of names takes longer than a client
// waits for a silent name node; it would ask again, and the work would begin anew beside the first.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class Progress {
 public:
  static constexpr Duration kToldEvery = std::chrono::milliseconds(200);

  // `client`: empty if it has not asked to be told.
  explicit Progress(std::weak_ptr<Peer> client) : client_(std::move(client)) {}

  // After each piece of the work, so that a call which is stuck falls silent.
  void made(Env& env) {
    const Instant now = env.clock.now();
    if (told_ && now - *told_ < kToldEvery) return;
    told_ = now;
    if (const auto client = client_.lock()) client->notify(wire::PROGRESS, {});
  }

  // Until the task is destroyed: for work that cannot be stuck, because each of its steps has a time limit.
  static Task<void> all_the_time(Env& env, Progress progress) {
    for (;; progress.made(env)) {
      auto pause = sleep_for(env, kToldEvery);
      co_await pause;
    }
  }

  // The same for work that is one long step.
  static Task<void> for_at_most(Env& env, Progress progress, Duration limit) {
    for (const Instant end = env.clock.now() + limit; env.clock.now() < end; progress.made(env)) {
      auto pause = sleep_for(env, kToldEvery);
      co_await pause;
    }
  }

 private:
  std::weak_ptr<Peer> client_;
  std::optional<Instant> told_;
};

}  // namespace understudy
