#include "ss/calls/change_guard.h"

#include <algorithm>

#include "ss/core/retention.h"
#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

constexpr std::chrono::milliseconds kClocksDiffer = std::chrono::minutes(5);
constexpr auto kRepeatKnownMs = static_cast<uint64_t>((kRecordsKept - kClocksDiffer).count());

Task<Result<VersionInfo>> done_before(VersionInfo done) { co_return done; }

// These say nothing of the file.
bool is_passing(Code code) {
  return code == Code::kUnavailable || code == Code::kMoved || code == Code::kStaleEpoch ||
         code == Code::kUnauthenticated;
}

}  // namespace

Task<Result<VersionInfo>> ChangeGuard::run(Asked asked, Writers writers, Task<Result<VersionInfo>> change) {
  state_->put_off.begin(asked.file);
  if (state_->stops_unheard) co_return fail(Code::kMoved, "this server is stopping");
  CO_RETURN_IF_ERROR(state_->fence.check_change(asked.epoch, state_->env.clock.now()));
  CO_RETURN_IF_ERROR(state_->partitions.fence().check_here(asked.file));
  while (state_->partitions.fence().is_held(asked.file)) {
    auto changed = state_->partitions.changed();
    co_await changed;
    CO_RETURN_IF_ERROR(state_->fence.check_change(asked.epoch, state_->env.clock.now()));
    CO_RETURN_IF_ERROR(state_->partitions.fence().check_here(asked.file));
  }
  auto answering =
      answered(asked, writers, std::move(change), PartitionGate::Change(&state_->partitions, asked.file));
  auto running = asked.deletes ? state_->changes.run(
                                     asked.file, asked.request,
                                     state_->sync_writes->delete_behind(asked.file, std::move(answering)))
                               : carried(asked, std::move(answering));
  co_return co_await running;
}

Task<Result<VersionInfo>> ChangeGuard::carried(Asked asked, Task<Result<VersionInfo>> change) {
  SyncWrites* writes = state_->sync_writes;
  auto carrying = asked.rescued && writes->is_stuck(asked.file)
                      ? writes->pass(asked.file, std::move(change))
                      : writes->carry(asked.file, asked.epoch, asked.sync, asked.of_many, std::move(change),
                                      asked.is_told);
  auto running = state_->changes.run(asked.file, asked.request, std::move(carrying));
  auto done = co_await running;
  // The same request may have been under way for who asked for less: the name node, which brings back what a
  // failed half had.
  const bool on_one_machine = done && asked.sync && done->second_holder.empty();
  if (!on_one_machine) co_return done;
  auto again =
      state_->sync_writes->carry(asked.file, asked.epoch, /*sync=*/true, asked.of_many, done_before(*done));
  auto twice = co_await again;
  // That says of other changes that nothing was appended.
  if (!twice && twice.error().code == Code::kStaleEpoch) {
    co_return fail(Code::kUnavailable,
                   "outcome unknown: no second machine holds it: " + twice.error().message);
  }
  co_return twice;
}

Task<Result<VersionInfo>> ChangeGuard::answered(Asked asked, Writers writers,
                                                Task<Result<VersionInfo>> change,
                                                PartitionGate::Change counted) {
  auto changing = in_turn(asked, writers, std::move(change));
  co_return told(asked.epoch, co_await changing);
}

Result<VersionInfo> ChangeGuard::told(Epoch epoch, Result<VersionInfo> done) const {
  const Instant now = state_->env.clock.now();
  if (done) {
    RETURN_IF_ERROR(state_->fence.check_acknowledge(epoch, now));
  } else if (!is_passing(done.error().code)) {
    RETURN_IF_ERROR(state_->fence.check_read(epoch, now));
  }
  return done;
}

// Its client has slept, or was cut off, for so long that the record of a first time may have gone.
Task<Status> ChangeGuard::check_late_repeat(Asked asked) {
  if (state_->store->answered(asked.file, asked.request)) co_return Status{};
  const int64_t now_us = (state_->env.clock.wall() - kClocksDiffer).time_since_epoch().count();
  const auto ago_ms = static_cast<int64_t>(std::min(asked.sent_ms_ago, static_cast<uint64_t>(now_us / 1000)));
  CO_ASSIGN_OR_RETURN(const LineSince line,
                      co_await state_->store->line_since(asked.file, now_us - ago_ms * 1000, INT64_MAX));
  if (line.whole) co_return Status{};
  co_return fail(Code::kConflict, "it was sent too long ago to tell whether it was done; look at the file");
}

Task<Result<VersionInfo>> ChangeGuard::in_turn(Asked asked, Writers writers,
                                               Task<Result<VersionInfo>> change) {
  if (asked.sent_ms_ago > kRepeatKnownMs) CO_RETURN_IF_ERROR(co_await check_late_repeat(asked));
  if (asked.sync && (asked.keeps_content || writers == Writers::kTheirs))
    CO_RETURN_IF_ERROR(co_await state_->sync_writes->check_base(asked.file, asked.request));
  if (asked.sync && !asked.deletes) CO_RETURN_IF_ERROR(co_await state_->sync_writes->weigh_past(asked.file));
  FileGates::Hold hold;
  if (writers == Writers::kTheirs) {
    hold = co_await state_->gates.enter(asked.file, FileGates::Party::kCommits);
  } else if (asked.goes_back) {
    hold = co_await state_->gates.alone(asked.file);
  } else if (!state_->gates.try_share(asked.file, hold)) {
    hold = co_await state_->gates.share(asked.file);
  }
  // It may have waited.
  CO_RETURN_IF_ERROR(state_->fence.check_change(asked.epoch, state_->env.clock.now()));
  CO_RETURN_IF_ERROR(state_->guard.still_counts(asked.file, asked.access_generation));
  CO_RETURN_IF_ERROR(state_->guard.still_counts(asked.user, asked.taken_index));
  const UnderWay::Change under_way(&state_->under_way, asked.user);
  if (writers == Writers::kNone && !state_->edits.none()) {
    Status free = state_->edits.may_replace(asked.file);
    // A repeat of what is done already gets its answer.
    if (!free && !state_->store->answered(asked.file, asked.request))
      co_return std::unexpected(std::move(free).error());
  }
  co_return co_await change;
}

}  // namespace understudy
