#include "nm/raft/raft_node.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/env/attempt.h"
#include "common/env/wait_until.h"
#include "nm/raft/raft_disk.h"

namespace understudy {
namespace {

constexpr size_t kCommandSizeMax = 16 << 20;
constexpr uint64_t kWaitingBytesMax = 32 << 20;
constexpr auto kSpaceCheckedEvery = std::chrono::milliseconds(100);

std::unexpected<Error> disk_is_full() {
  return fail(Code::kNoSpace, "the name node's disk is full; free some space and try again");
}
std::unexpected<Error> is_stopping() { return fail(Code::kUnavailable, "this name node is stopping"); }

raft::Raft::Need need_of(Reserve reserve) {
  using Need = raft::Raft::Need;
  return reserve == Reserve::kNone   ? Need::kNormal
         : reserve == Reserve::kHalf ? Need::kFreeing
                                     : Need::kUrgent;
}

RaftDiskOptions disk_options(const RaftNodeOptions& options) {
  return {.folder = options.folder,
          .self = {.id = options.id, .role = raft::Role::kVoter, .address = options.address},
          .joins = options.joins,
          .had_others = options.had_others,
          .database_id = options.database_id,
          .applied_index = options.applied_index,
          .segment_size = options.segment_size,
          .make_durable = {},
          .fatal = {}};
}

}  // namespace

Task<Result<std::unique_ptr<RaftNode>>> RaftNode::start(Env& env, RaftNodeOptions options,
                                                        RaftNodeHooks hooks) {
  std::unique_ptr<RaftNode> node(new RaftNode(env, std::move(options), std::move(hooks)));
  CO_RETURN_IF_ERROR(co_await node->open());
  co_return node;
}

Task<Status> RaftNode::begin_behind(Env& env, RaftNodeOptions options, raft::Snapshot snapshot) {
  co_return co_await RaftDisk::begin_behind(env, disk_options(options), std::move(snapshot));
}

Task<Result<RaftDisk::Found>> RaftNode::look(Env& env, RaftNodeOptions options) {
  co_return co_await RaftDisk::look(env, disk_options(options));
}

RaftNode::RaftNode(Env& env, RaftNodeOptions options, RaftNodeHooks hooks)
    : env_(env),
      options_(std::move(options)),
      hooks_(std::move(hooks)),
      work_(env.executor),
      changed_(env.executor),
      stepped_(env.executor),
      tasks_(env.executor) {}

RaftNode::~RaftNode() {
  tasks_.cancel();
  if (timer_) env_.clock.cancel(*timer_);
}

Task<Status> RaftNode::open() {
  RaftDiskOptions options = disk_options(options_);
  options.make_durable = hooks_.make_durable;
  options.fatal = [this](Error error) { fail_for_good(std::move(error)); };
  RaftDisk::Found found;
  auto disk = co_await RaftDisk::open(env_, std::move(options), &found);
  const bool had_others = found.membership().size() > 1 || options_.had_others;
  if (!disk && disk.error().code == Code::kCorrupt && had_others)
    co_return fail(Code::kCorrupt, disk.error().message + kJoinAnew);
  if (!disk && disk.error().code == Code::kCorrupt && options_.applied_index > 0) {
    co_return fail(
        Code::kCorrupt,
        disk.error().message + "; move only " + options_.folder +
            " away and start again: that keeps more than --rebuild-from-servers (docs/operations.md)");
  }
  if (!disk && disk.error().code == Code::kCorrupt) {
    co_return fail(Code::kCorrupt,
                   disk.error().message +
                       "; what this name node knew is lost: move its folder away, put authority.pem from it "
                       "into an empty one, and start there with --rebuild-from-servers (docs/operations.md)");
  }
  if (!disk) co_return std::unexpected(disk.error());
  disk_ = *std::move(disk);
  Status belongs = check_belongs(found.snapshot.index,
                                 found.entries.empty() ? found.snapshot.index : found.entries.back().index);
  // Alone, it can find out from the storage servers what it lacks. Else its votes may be lost too.
  if (!belongs && had_others) co_return fail(Code::kCorrupt, belongs.error().message + kJoinAnew);
  CO_RETURN_IF_ERROR(belongs);
  disk_->on_written([this](uint64_t number) {
    raft_->written(number, env_.clock.now());
    step();
    if (closing_) work_.notify_all();
  });
  raft::Settings settings;
  settings.snapshot_entries = options_.snapshot_entries;
  settings.snapshot_bytes = options_.snapshot_bytes;
  settings.trailing_entries = std::min(settings.trailing_entries, options_.snapshot_entries);
  snapshot_index_ = found.snapshot.index;
  raft::Start start{.id = options_.id,
                    .vote = found.vote,
                    .snapshot = std::move(found.snapshot),
                    .applied = options_.applied_index,
                    .entries = std::move(found.entries),
                    .seed = env_.random.next()};
  raft_ = std::make_unique<raft::Raft>(settings, std::move(start), env_.clock.now());
  step();
  tasks_.spawn(take_proposals());
  const raft::Membership& members = raft_->membership();
  const bool alone = members.size() == 1 && raft::is_voter(members, options_.id);
  while (alone && !raft_->leads() && !failed_) {
    auto changed = changed_.wait();
    co_await changed;
  }
  if (failed_) co_return fail(Code::kUnavailable, "the name node's disk failed");
  co_return Status{};
}

Status RaftNode::check_belongs(uint64_t snapshot_index, uint64_t last_index) const {
  if (options_.applied_index < snapshot_index) {
    return fail(Code::kConflict,
                fmt::format("{}: the log begins behind {}, but the database ends at {}: it is an older copy",
                            options_.folder, snapshot_index, options_.applied_index));
  }
  if (options_.applied_index > last_index) {
    return fail(Code::kConflict,
                fmt::format("{}: the log ends at {}, but the database is at {}: a part of the log is lost",
                            options_.folder, last_index, options_.applied_index));
  }
  return {};
}

// ---- Proposing ------------------------------------------------------------------------

Task<Result<Applied>> RaftNode::propose(Bytes command, Reserve reserve) {
  if (closing_ || failed_) co_return is_stopping();
  if (command.size() > kCommandSizeMax) co_return fail(Code::kInvalid, "a command has at most 16 MiB");
  if (!is_leader()) co_return fail(Code::kUnavailable, "this name node is not the leader");
  if (hooks_.accepts && reserve != Reserve::kAll) CO_RETURN_IF_ERROR(hooks_.accepts());
  CO_RETURN_IF_ERROR(check_space(reserve));
  while (waiting_bytes_ > kWaitingBytesMax) {
    auto changed = work_.wait();
    co_await changed;
    if (closing_ || failed_) co_return is_stopping();
  }
  waiting_bytes_ += command.size();
  Promise<Result<Applied>> promise(env_.executor);
  auto answer = promise.future();
  queue_.push_back({std::make_shared<const Bytes>(std::move(command)), reserve, promise});
  work_.notify_all();
  Attempt attempt(env_, &counted_.proposals);
  auto applied = co_await answer;
  attempt.set_done(applied.has_value());
  co_return applied;
}

void RaftNode::look_at_space() {
  const Instant now = env_.clock.now();
  if (space_checked_at_ != Instant{} && now < space_checked_at_ + kSpaceCheckedEvery) return;
  space_checked_at_ = now;
  space_ = env_.disk.space(options_.folder);
  // A quota does not show in the free space, only in writes that fail.
  const bool enough = check_space(Reserve::kNone) && (!hooks_.accepts || hooks_.accepts());
  raft_->room(enough                        ? raft::Room::kEnough
              : check_space(Reserve::kHalf) ? raft::Room::kLow
                                            : raft::Room::kSpent);
}

Status RaftNode::check_space(Reserve use) {
  look_at_space();
  if (disk_->is_full()) return disk_is_full();
  if (!space_) return {};  // The write will tell.
  if (use == Reserve::kAll) return {};
  uint64_t kept = std::min(options_.free_bytes_min, space_->total_bytes / 8), left = space_->free_bytes;
  const DiskReserve* reserve = env_.disk.reserve();
  if (use == Reserve::kHalf) {
    kept /= 2;
    if (reserve) kept = std::min(kept, reserve->wanted_bytes() / 4);
    if (reserve) left += reserve->held_bytes();
  }
  if (use == Reserve::kNone && left < kept && hooks_.unused_bytes)
    left += std::min(kept / 2, hooks_.unused_bytes());
  const bool drawn = use == Reserve::kNone && reserve && reserve->drawn();
  if (left >= kept && !drawn) return {};
  return disk_is_full();
}

Task<void> RaftNode::take_proposals() {
  while (true) {
    while (queue_.empty() || failed_) {
      auto changed = work_.wait();
      co_await changed;
    }
    // Whoever is ready now may propose too, and shares the write.
    co_await yield_now(env_);
    for (auto& proposal : std::exchange(queue_, {})) {
      const uint64_t bytes = proposal.command->size();
      auto place = raft_->submit({std::move(proposal.command)}, need_of(proposal.reserve));
      if (place) {
        waiting_.push_back({*place, bytes, proposal.promise});
      } else {
        waiting_bytes_ -= bytes;
        proposal.promise.try_set(std::unexpected(place.error()));
      }
    }
    step();
  }
}

// ---- Carrying out ---------------------------------------------------------------------

void RaftNode::step() {
  if (failed_) return;
  raft_->it_is(env_.clock.now());
  raft::Effects effects = raft_->effects();
  if (effects.save) tasks_.spawn(save(*effects.save));
  for (raft::Write& write : effects.writes) {
    ++appends_;
    disk_->write(std::move(write));
  }
  for (const raft::Entry& entry : effects.apply) apply(entry);
  for (raft::Message& message : effects.messages) {
    reaches_.heard({options_.id, message.term, raft_->stored_commit_index()});
    message.reaches = reaches_.of(raft_->membership());
    forks_.tell(&message);
    if (hooks_.send) hooks_.send(std::move(message));
  }
  while (!readings_.empty() && readings_.front().ticket <= effects.reads) {
    readings_.front().promise.try_set({});
    readings_.pop_front();
  }
  if (effects.leadership) {
    const uint64_t term = effects.leadership->leads ? effects.leadership->term : 0;
    count_leadership(effects.leadership->leader, term != 0);
    if (term != std::exchange(leads_in_, term))
      give_up({Code::kUnavailable, "outcome unknown: this name node leads no more"});
  }
  removed_ = removed_ || effects.removed;
  if (effects.rest) tasks_.spawn(rest());
  if (effects.take) tasks_.spawn(take_snapshot(*std::move(effects.take)));
  if (effects.fetch_from != raft::kNobody && hooks_.fetch) hooks_.fetch(effects.fetch_from);
  if (effects.leadership || effects.membership || effects.removed) changed_.notify_all();
  stepped_.notify_all();
  schedule();
  if (snapshot_behind_ && raft_->applied_index() > *snapshot_behind_) {
    snapshot_behind_.reset();
    raft_->snapshot_soon();
    step();
  }
}

void RaftNode::apply(const raft::Entry& entry) {
  if (failed_) return;
  Bytes result = hooks_.apply(
      entry.index, entry.kind == raft::EntryKind::kCommand ? BytesView(*entry.bytes) : BytesView());
  answer({entry.index, entry.term}, Applied{entry.index, std::move(result)});
}

void RaftNode::answer(const raft::Place& place, Result<Applied> result) {
  if (waiting_.empty() || waiting_.front().place.index != place.index) return;
  Waiting waiting = std::move(waiting_.front());
  waiting_.pop_front();
  waiting_bytes_ -= waiting.bytes;
  if (waiting.place.term != place.term)
    result = fail(Code::kUnavailable, "this name node leads no more, and nothing was changed");
  waiting.promise.try_set(std::move(result));
  work_.notify_all();
}

void RaftNode::give_up(const Error& error) {
  for (auto& waiting : std::exchange(waiting_, {})) {
    waiting_bytes_ -= waiting.bytes;
    waiting.promise.try_set(std::unexpected(error));
  }
  for (auto& reading : std::exchange(readings_, {})) reading.promise.try_set(std::unexpected(error));
  work_.notify_all();
}

Task<void> RaftNode::rest() {
  co_await yield_now(env_);
  raft_->rested();
  step();
}

Task<void> RaftNode::save(raft::Vote vote) {
  auto saving = disk_->save(vote);
  auto saved = co_await saving;
  if (!saved) {
    fail_for_good(saved.error());
    co_return;
  }
  raft_->saved(env_.clock.now());
  step();
}

Task<void> RaftNode::take_snapshot(raft::TakeSnapshot take) {
  while (snapshots_held_ > 0) {
    auto changed = work_.wait();
    co_await changed;
  }
  taking_ = true;
  Attempt attempt(env_, &counted_.snapshots_made);
  const uint64_t index = take.snapshot.index;
  auto taking = disk_->take_snapshot(std::move(take));
  const bool taken = (co_await taking).has_value();
  taking_ = false;
  attempt.set_done(taken);
  if (failed_) co_return;
  if (taken) snapshot_index_ = index;
  raft_->taken(taken);
  work_.notify_all();
  step();
}

Task<RaftNode::Hold> RaftNode::hold_snapshots() {
  Hold hold(this);  // First: one snapshot may follow the other without a gap.
  while (taking_) {
    auto changed = work_.wait();
    co_await changed;
  }
  co_return hold;
}

// ---- Time -----------------------------------------------------------------------------

void RaftNode::schedule() {
  const Instant at = raft_->deadline();
  // One that is too early looks again.
  if (at >= timer_at_) return;
  if (timer_) env_.clock.cancel(*timer_);
  timer_at_ = at;
  timer_ = env_.clock.schedule(at, [this] { timer(); });
}

void RaftNode::timer() {
  timer_.reset();
  timer_at_ = Instant::max();
  if (failed_) return;
  look_at_space();
  raft_->timer(env_.clock.now());
  step();
}

// ---- The disk failed --------------------------------------------------------------------

void RaftNode::fail_for_good(Error error) {
  if (failed_) return;
  log_error("the Raft log failed: " + error.to_string());
  fall_silent({Code::kUnavailable, "outcome unknown: the name node's disk failed"});
  if (hooks_.fatal) hooks_.fatal(std::move(error));
}

void RaftNode::apply_the_rest(const std::set<uint64_t>& left_out) {
  for (uint64_t index = applied_index() + 1; index <= last_index(); ++index) {
    raft::Entry entry = raft_->log().at(index);
    if (left_out.contains(index)) entry.bytes = std::make_shared<const Bytes>();
    apply(entry);
  }
  fall_silent(is_stopping().error());
}

void RaftNode::fall_silent(const Error& answer) {
  failed_ = true;
  for (auto& proposal : std::exchange(queue_, {})) proposal.promise.try_set(std::unexpected(answer));
  give_up(answer);
  changed_.notify_all();
}

// ---- Leadership -----------------------------------------------------------------------

Task<Status> RaftNode::barrier() {
  if (failed_) co_return is_stopping();
  auto ticket = raft_->read(env_.clock.now());
  if (!ticket) co_return std::unexpected(ticket.error());
  Promise<Status> promise(env_.executor);
  auto answered = promise.future();
  readings_.push_back({*ticket, promise});
  step();
  co_return co_await answered;
}

void RaftNode::count_leadership(raft::MemberId leader, bool leads) {
  if (leader != std::exchange(leader_, leader)) ++counted_.leader_changes;
  const Instant now = env_.clock.now();
  if (counted_.leads) counted_.led += now - leads_since_;
  counted_.leads = leads;
  leads_since_ = now;
}

LogMetrics RaftNode::metrics() const {
  LogMetrics log = counted_;
  log.leads = is_leader();
  log.term = term();
  log.last_index = last_index();
  log.commit_index = raft_->commit_index();
  log.applied_index = applied_index();
  log.snapshot_index = snapshot_index_;
  log.log_bytes =
      raft_->log().bytes_between(std::max(snapshot_index_, raft_->log().base_index()), last_index());
  log.appends = appends_;
  if (counted_.leads) log.led += env_.clock.now() - leads_since_;
  return log;
}

// ---- Other members ----------------------------------------------------------------------

void RaftNode::received(raft::Message message) {
  if (failed_) return;
  for (const raft::Reach& reach : message.reaches) reaches_.heard(reach);
  set_back_ = reaches_.is_set_back({options_.id, term(), last_index()});
  if (set_back_)
    return fall_silent({Code::kUnavailable, "outcome unknown: this name node's folder is an older copy"});
  if (!forks_.hear(message, *raft_)) return;
  look_at_space();  // The answer tells of it.
  raft_->received(std::move(message), env_.clock.now());
  step();
}

void RaftNode::lost(raft::MemberId member) {
  if (failed_) return;
  raft_->lost(member, env_.clock.now());
  step();
}

Task<Status> RaftNode::until_committed(raft::Place place) {
  Promise<Result<Applied>> promise(env_.executor);
  auto answered = promise.future();
  waiting_.push_back({place, 0, promise});
  step();
  auto applied = co_await answered;
  if (!applied) co_return std::unexpected(applied.error());
  co_return Status{};
}

Task<Status> RaftNode::change(raft::Member member) {
  if (failed_) co_return is_stopping();
  CO_ASSIGN_OR_RETURN(const raft::Place place, raft_->change(std::move(member)));
  co_return co_await until_committed(place);
}

Task<Status> RaftNode::remove(raft::MemberId member) {
  if (failed_) co_return is_stopping();
  CO_ASSIGN_OR_RETURN(const raft::Place place, raft_->remove(member));
  co_return co_await until_committed(place);
}

Task<Status> RaftNode::transfer(raft::MemberId to, bool chosen) {
  if (failed_) co_return is_stopping();
  CO_RETURN_IF_ERROR(raft_->transfer(to, env_.clock.now(), chosen));
  if (to == options_.id) co_return Status{};
  step();
  const Instant end = raft_->transfer_until() + 2 * raft_->silence_max();
  while (is_leader() && env_.clock.now() < end) {
    auto changed = wait_until(env_, {&changed_}, end);
    co_await changed;
  }
  if (is_leader()) co_return fail(Code::kUnavailable, "the other name node did not take over; try again");
  co_return Status{};
}

bool RaftNode::fetched(const raft::Snapshot& snapshot) {
  if (failed_) return false;
  const bool wanted = raft_->fetched(snapshot);
  if (!wanted) step();
  return wanted;
}

void RaftNode::fetch_failed() {
  if (failed_) return;
  raft_->fetch_failed();
  step();
}

// ---- The disk -----------------------------------------------------------------------------

SegmentLog& RaftNode::log() { return disk_->log(); }
Lsn RaftNode::replay_from() const { return disk_->replay_from(); }

Task<void> RaftNode::close() {
  closing_ = true;
  while (!failed_ && !disk_->is_full() && (!queue_.empty() || !waiting_.empty() || !disk_->idle())) {
    auto changed = work_.wait();
    co_await changed;
  }
}

}  // namespace understudy
