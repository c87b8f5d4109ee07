#include "client/session/acting_primary.h"

#include "client/session/calls.h"
#include "client/session/patience.h"
#include "common/base/content_lost.h"
#include "common/base/location_life.h"
#include "common/base/path.h"
#include "common/wire/convert.h"

namespace understudy::client {

using namespace std::chrono_literals;

namespace {

constexpr size_t kLongBody = 64 << 10;                                // Longer ones take turns on the line.
constexpr Duration kNoQuickRefusal = std::chrono::milliseconds(500);  // Of a connection.

// A change that met damage. The server may have told no more than the place on its disk.
Error with_advice(Error refusal, const std::string& path) {
  if (refusal.code != Code::kCorrupt || refusal.message.ends_with(kContentLost)) return refusal;
  const std::string name = printable(path) + ": ";
  if (refusal.message.starts_with(name)) refusal.message.erase(0, name.size());
  return {Code::kCorrupt, name + "is damaged (" + refusal.message +
                              "); start the other half if it is away, or PUT the file anew"};
}

}  // namespace

Task<CallOutcome> ActingPrimary::call_at(std::string path, wire::Location location, uint16_t type,
                                         Bytes message, Bytes body) {
  co_return co_await call_at(&path, &location, type, std::move(message), std::move(body));
}

Task<CallOutcome> ActingPrimary::call_at(const std::string* path, const wire::Location* location,
                                         uint16_t type, Bytes message, Bytes body) {
  Calls calls(env_, links_, locations_);
  calls.begin(0, location->primary(), type, std::move(message), std::move(body));
  calls.watch(path, location, Locations::Asked::kPrimary);
  const std::string& server = location->primary().server();
  const Awake::Watch watch(awake_);
  const Awake::Silence silence(awake_, server);
  const Instant give_up = awake_->now() + options_->timeout;
  const Instant plainly_overdue = env_.clock.now() + options_->timeout;
  Duration queued{};
  while (!calls.outcome(0) && !calls.moved()) {
    const Instant overdue = calls.overdue_at(options_->timeout);
    queued = std::max(queued, overdue - plainly_overdue);
    const Duration left = std::max(give_up - awake_->now(), overdue - env_.clock.now());
    if (left <= 0s) co_return CallOutcome{fail(Code::kUnavailable, server + " does not answer"), true};
    co_await calls.wait_until(
        AnswerFlow::next_look(env_.clock.now() + left, env_.clock.now(), options_->timeout));
  }
  CallOutcome outcome =
      calls.outcome(0) ? std::move(*calls.outcome(0))
                       : CallOutcome{fail(Code::kMoved, server + " is not acting primary any more"), true};
  outcome.queued = queued;
  co_return outcome;
}

Task<void> ActingPrimary::remove_unborn(uint64_t file_id) {
  unwritten_.erase(file_id);
  wire::RemoveRequest request;
  *request.mutable_request() = numbers_->next();
  request.set_unborn_id(file_id);
  auto asking = name_nodes_->ask_once(wire::REMOVE, request.SerializeAsString(), 2s);
  static_cast<void>(co_await asking);
}

Task<void> ActingPrimary::remove_unwritten() {
  TaskGroup removals(env_.executor);
  for (const uint64_t file_id : std::exchange(unwritten_, {})) removals.spawn(remove_unborn(file_id));
  co_await removals.join();
}

Task<Result<ActingPrimary::Answer>> ActingPrimary::call(Call call) {
  Patience patience(awake_, options_->timeout, printable(call.path), call.change);
  wire::RequestNumber create_request;
  if (call.create != wire::LocateRequest::LOOK_UP) create_request = numbers_->next();
  auto create_again = call.create;
  const bool creates = call.create == wire::LocateRequest::IF_MISSING;
  bool looked_afresh = false;
  uint64_t made = call.made;        // The file whose name this call made.
  uint64_t sent_to = call.sent_to;  // The file that may have the change: a repeat goes to no other.
  if (sent_to != 0) patience.was_sent_at(call.sent_at);
  if (made != 0 || sent_to != 0) call.create = wire::LocateRequest::LOOK_UP;
  std::unique_ptr<LineWindow::Share> share;  // For the next attempt.
  for (;;) {
    bool was_known = call.create != wire::LocateRequest::EXCLUSIVE && locations_->knows(call.path);
    auto locating = call.follows != 0
                        ? locations_->follow(&call.path, call.follows, wire::RIGHT_WRITE)
                        : locations_->find(call.path, call.create, create_request, wire::RIGHT_WRITE);
    auto located = co_await locating;
    if (!located && patience.outslept_name(located.error()) && create_again != wire::LocateRequest::LOOK_UP) {
      call.create = std::exchange(create_again, wire::LocateRequest::LOOK_UP);
      create_request = numbers_->next();
      made = 0;
      continue;
    }
    if (!located) co_return std::unexpected(patience.unless_sent(std::move(located).error()));
    wire::Location& location = *located;
    if (sent_to != 0 && location.file_id() != sent_to) {
      co_return std::unexpected(patience.unless_sent(
          {Code::kConflict, printable(call.path) + ": another file has that name by now"}));
    }
    // The name is made: from here on only where it is can change.
    if (location.created()) {
      call.create = wire::LocateRequest::LOOK_UP;
      made = location.file_id();
      name_made(made);
    }
    Code refused = Code::kUnavailable;
    std::string reason = "no server of " + location.pair() + " takes writes now";
    if (location.epoch() != 0 && !location.primary().address().empty()) {
      if (!share && call.body.size() > kLongBody) {
        const Instant asked = env_.clock.now();
        share = co_await line_to(location)->take(call.body.size());
        const Duration waited = env_.clock.now() - asked;
        patience.queued_for(waited);
        if (waited > kLocationLife) continue;  // With a fresh capability.
      }
      wire::Repeat repeat;  // Messages that stand one behind the other are read as one.
      if (call.change)
        repeat.set_sent_ms_ago(static_cast<uint64_t>(patience.sent_ago() / std::chrono::milliseconds(1)));
      Bytes message = call.message(location);
      repeat.AppendToString(&message);
      const Instant began = env_.clock.now();
      auto outcome = co_await call_at(&call.path, &location, call.type, std::move(message), call.body);
      if (outcome.result) co_return Answer{std::move(*outcome.result), std::move(location)};
      if (share) share->failed();
      const bool is_silent = outcome.sent || env_.clock.now() - began > kNoQuickRefusal;
      if (share && is_silent && outcome.result.error().code == Code::kUnavailable) share->gave_up();
      patience.queued_for(outcome.queued);
      Error& error = outcome.result.error();
      if (error.message == kLostBeforeSecondCopy)
        co_return std::unexpected(to_put_anew(std::move(error), call.path));
      if (call.asks_whether_done && error.code == Code::kConflict)
        co_return std::unexpected(std::move(error));
      // What was known of the path may have been the mistake, or somebody deleted the file since.
      bool stale_path =
          error.code == Code::kNotFound && (was_known || (creates && !patience.sent())) && !looked_afresh;
      if (!may_pass(error.code) && !stale_path) {
        if (made != 0 && error.code != Code::kExists && !patience.sent()) co_await remove_unborn(made);
        auto wording = locations_->refusal(std::move(error), call.path, location);
        co_return std::unexpected(patience.unless_sent(with_advice(co_await wording, call.path)));
      }
      if (stale_path) looked_afresh = true;
      if (stale_path && creates && !patience.sent()) {
        call.create = wire::LocateRequest::IF_MISSING;
        create_request = numbers_->next();
      }
      if (outcome.sent && !stale_path) {
        patience.was_sent();
        call.create = wire::LocateRequest::LOOK_UP;
        if (call.change) sent_to = location.file_id();
      }
      refused = error.code;
      reason = std::move(error.message);
    }
    share.reset();
    locations_->doubt(call.path, refused);
    share_attempts(&patience, location);
    auto going_on = patience.again(std::move(reason));
    if (co_await going_on) continue;
    if (made != 0 && !patience.sent()) co_await remove_unborn(made);
    co_return std::unexpected(patience.error());
  }
}

}  // namespace understudy::client
