#include "client/session/patience.h"

#include "common/env/wait_until.h"
#include "common/wire/convert.h"
#include "common/wire/request_types.h"

namespace understudy::client {
namespace {

constexpr Duration kSilence = std::chrono::seconds(1);
constexpr std::string_view kUnknown = "outcome unknown: ";
constexpr std::string_view kTryAgain = "; try again";

}  // namespace

Error given_up_alike(const Error& error, const std::string& other, const std::string& what, bool sent) {
  std::string_view reason = error.message;
  if (reason.starts_with(kUnknown)) reason.remove_prefix(kUnknown.size());
  if (reason.starts_with(other + ": ")) reason.remove_prefix(other.size() + 2);
  for (const std::string_view end : {kMayYetHappen, kNothingWasChanged, kTryAgain}) {
    if (reason.ends_with(end)) reason.remove_suffix(end.size());
  }
  std::string text = std::string(sent ? kUnknown : "") + what + ": ";
  return {Code::kUnavailable, text.append(reason).append(sent ? kMayYetHappen : kNothingWasChanged)};
}

Task<bool> Patience::again(std::string reason, Notifier* news_outliving) {
  reason_ = std::move(reason);
  if (reason_ == kSecondCopyOnItsWay) {
    progressed();
    reason_.erase(0, kUnknown.size());
  }
  if (!told_ && awake_->now() - begun_ > kSilence) {
    told_ = true;
    awake_->waits_for(reason_, what_);
  }
  Duration pause = backoff_.next();
  if (awake_->now() + pause > until_) co_return false;
  Env& env = awake_->env();
  if (news_outliving != nullptr) {
    co_await understudy::wait_until(env, {news_outliving}, env.clock.now() + pause);
  } else {
    co_await sleep_for(env, pause);
  }
  // The first, quick attempts are each call's own, and so is the last.
  while (attempts_ != nullptr && pause >= attempts_->every() && awake_->now() + pause < until_ &&
         !attempts_->is_to_look(awaited_, tried_at_, awake_->now())) {
    co_await sleep_for(env, pause);
  }
  tried_at_ = awake_->now();
  if (!sent_) attempt_at_ = Moment::now(awake_->env());
  co_return true;
}

bool Patience::changes() const { return type_ ? is_change(*type_) : change_; }

Error Patience::because(Error refusal) {
  // A full disk refuses before it is known whether the request was done before.
  bool blind = refusal.code == Code::kUnavailable || refusal.code == Code::kNoSpace;
  return blind ? unless_sent(std::move(refusal)) : refusal;
}

Error Patience::unless_sent(Error refusal) {
  if (!sent_ || !changes() || refusal.message.starts_with(kUnknown)) return refusal;
  reason_ = std::move(refusal.message);
  if (reason_.starts_with(what_ + ": ")) reason_.erase(0, what_.size() + 2);
  if (size_t advice = reason_.rfind("; "); advice != reason_.npos) reason_.resize(advice);
  return error();
}

Error Patience::too_long_ago() {
  reason_ += ", and it was sent too long ago to be repeated";
  return error();
}

bool Patience::outslept_name(const Error& error) const {
  const Duration slept = first_at_.ago(awake_->env()) - (awake_->now() - begun_);
  return error.code == Code::kNotFound && !sent_ && slept > std::chrono::minutes(1);
}

Error Patience::error() const {
  if (reason_.starts_with(kAccessIsTaken)) return {Code::kUnavailable, reason_};
  const bool unknown = sent_ && changes();
  // Whoever was asked last may have said so too.
  std::string_view reason = reason_;
  if (unknown && reason.starts_with(kUnknown)) reason.remove_prefix(kUnknown.size());
  std::string text = (what_.empty() ? "" : what_ + ": ") + std::string(reason);
  if (!unknown && changes()) {
    if (text.ends_with(kTryAgain)) text.resize(text.size() - kTryAgain.size());
    return {Code::kUnavailable, text.append(kNothingWasChanged)};
  }
  if (!unknown) return {Code::kUnavailable, reason.contains("try again") ? text : text.append(kTryAgain)};
  return {Code::kUnavailable, std::string(kUnknown).append(text).append(kMayYetHappen)};
}

}  // namespace understudy::client
