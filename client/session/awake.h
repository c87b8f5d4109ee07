// Time in which this process could do something. While it was stopped (^Z) or its machine slept nobody could
// answer it, so that time counts for no timeout: what waits has its next try behind it.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy::client {

class Awake {
 public:
  explicit Awake(Env& env) : env_(env), seen_(env.clock.now()) {}
  ~Awake() {
    if (timer_) env_.clock.cancel(*timer_);
  }
  Awake(const Awake&) = delete;
  Awake& operator=(const Awake&) = delete;

  Env& env() const { return env_; }
  // Stands still over a sleep that fell into a Watch.
  Instant now();

  // Who hears what is waited for, from now on. Each reason is told once, with the first path that it holds
  // up.
  void on_wait(std::function<void(std::string)> hears) {
    on_wait_ = std::move(hears);
    said_.clear();
  }
  void waits_for(std::string_view reason, const std::string& path = "");
  // Somebody is asked; said if no answer has come after a second.
  class Silence {
   public:
    Silence(Awake* awake, const std::string& who);
    ~Silence() {
      if (timer_) awake_->env_.clock.cancel(*timer_);
    }
    Silence(const Silence&) = delete;
    Silence& operator=(const Silence&) = delete;

   private:
    Awake* awake_;
    std::optional<TimerId> timer_;
  };

  // While somebody waits.
  class Watch {
   public:
    explicit Watch(Awake* awake) : awake_(awake) { awake_->begin(); }
    ~Watch() { --awake_->watches_; }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

   private:
    Awake* awake_;
  };

 private:
  void begin();
  void tick();

  Env& env_;
  Instant seen_;  // When the clock was looked at last.
  Duration slept_{};
  int watches_ = 0;
  std::optional<TimerId> timer_;
  std::function<void(std::string)> on_wait_;
  std::set<std::string> said_;
};

// Until `changed` is notified, or `at`. That wakes all who wait for it.
Task<void> wait_until(Env& env, Notifier* changed, Instant at);

}  // namespace understudy::client
