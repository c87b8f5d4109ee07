// Trying again: which refusals may pass, how long to go on, and what to say in the end.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "client/session/awake.h"
#include "client/session/shared_looks.h"
#include "common/base/result.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy::client {

// How the error of a change ends that was given up.
inline constexpr std::string_view kNothingWasChanged = "; nothing was changed, try again";
inline constexpr std::string_view kMayYetHappen =
    "; it may yet happen: look again in a while before you repeat it";

// A storage server's refusals that another attempt, behind another look at the name
// node, may not meet. UNAUTHENTICATED there: what the name node gave out is not good any more.
inline bool may_pass(Code code) {
  return code == Code::kUnavailable || code == Code::kStaleEpoch || code == Code::kMoved ||
         code == Code::kUnauthenticated;
}

// The error of a change of `what` that is not tried again, because that of `other` was given up with `error`.
Error given_up_alike(const Error& error, const std::string& other, const std::string& what, bool sent);

// How long to wait before each further attempt: 5, 10, 20, 40, 80, then 100 ms.
class Backoff {
 public:
  Duration next() {
    Duration now = next_;
    next_ = std::min<Duration>(next_ * 2, std::chrono::milliseconds(100));
    return now;
  }

 private:
  Duration next_ = std::chrono::milliseconds(5);
};

// For ages in which sleep counts. A virtual machine that was saved learns of it only by its wall clock.
struct Moment {
  Instant at{};
  WallTime wall{};

  static Moment now(Env& env) { return {env.clock.now(), env.clock.wall()}; }
  Duration ago(Env& env) const { return std::max<Duration>(env.clock.now() - at, env.clock.wall() - wall); }
};

// Goes on until it is answered, or for `timeout` without progress. Time that the process slept does not
// count.
class Patience {
 public:
  // `what` is tried, as its user calls it: a path, or nothing. `change`: what was sent may have happened.
  Patience(Awake* awake, Duration timeout, std::string what, bool change)
      : awake_(awake),
        watch_(awake),
        timeout_(timeout),
        what_(std::move(what)),
        change_(change),
        attempt_at_(Moment::now(awake->env())),
        first_at_(attempt_at_),
        begun_(awake->now()),
        until_(awake->now() + timeout) {}
  // For a request of that type. Whether that is a change is looked up only once an attempt has failed: the
  // first look-up builds the descriptions of all messages, which takes a tenth of a short command.
  Patience(Awake* awake, Duration timeout, uint16_t type) : Patience(awake, timeout, "", false) {
    type_ = type;
  }
  ~Patience() {
    if (attempts_ != nullptr) attempts_->changed(awaited_, awake_->now());
  }

  // Where many calls wait for the same thing, again() lets a few of them try, and all once one has ended.
  // `attempts` outlives this.
  void shares(SharedLooks* attempts, std::string awaited) {
    attempts_ = attempts;
    awaited_ = std::move(awaited);
  }
  void progressed() {
    until_ = awake_->now() + timeout_;
    if (!sent_) attempt_at_ = Moment::now(awake_->env());
  }
  // An attempt stood so long behind others on a busy line, which is progress too. Moments would only add up,
  // and so would a line that is full of refusals.
  void queued_for(Duration time) {
    if (time > std::chrono::seconds(1) && ++queued_ <= kQueuedMax) until_ += time;
  }
  // The outcome of an attempt is not known: whoever answers later may not know of it either.
  void was_sent() { sent_ = true; }
  void was_sent_at(Moment time) {
    sent_ = true;
    attempt_at_ = time;
  }
  bool sent() const { return sent_; }
  // Servers do not know a request for ever. 0: no change was sent.
  Duration sent_ago() const { return sent_ && changes() ? attempt_at_.ago(awake_->env()) : Duration{}; }
  // False once it is time to give up; waits a little before the next attempt, or until there is news.
  Task<bool> again(std::string reason, Notifier* news_outliving = nullptr);
  void hurry() { backoff_ = {}; }
  // What the name node's refusal means for all that was tried before.
  Error because(Error refusal);
  // A storage server, or the way to it, refuses. What was sent before may be done all the same, at a
  // server that is away and comes back with it.
  Error unless_sent(Error refusal);
  Error error() const;
  Error too_long_ago();
  // A name that was made for a change goes if its content is long in coming. It may be made again.
  bool outslept_name(const Error& error) const;

 private:
  static constexpr int kQueuedMax = 5;

  bool changes() const;

  Awake* awake_;
  Awake::Watch watch_;
  Duration timeout_;
  std::string what_;
  bool change_;
  std::optional<uint16_t> type_;
  bool sent_ = false;
  bool told_ = false;  // What it waits for.
  int queued_ = 0;
  Moment attempt_at_;  // Of the first one that was sent, else of this one.
  Moment first_at_;
  Instant begun_;
  Instant until_;
  Instant tried_at_ = begun_;
  SharedLooks* attempts_ = nullptr;
  std::string awaited_;
  std::string reason_;
  Backoff backoff_;
};

}  // namespace understudy::client
