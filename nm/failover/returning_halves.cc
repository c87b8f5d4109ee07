#include "nm/failover/returning_halves.h"

#include <algorithm>

#include "common/base/amounts.h"
#include "common/base/disk_marks.h"
#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/told_space.h"
#include "nm/failover/untold_copies.h"
#include "nm/replication/replication_workers.h"

namespace understudy {

wire::Event in_sync_event(const std::string& pair, const std::string& server, size_t unfit) {
  wire::Event event;
  event.set_kind("in-sync");
  event.set_pair(pair);
  event.set_server(server);
  event.set_text(server + " has everything that was announced" +
                 (unfit == 0 ? "" : ", but for " + counted(unfit, "file") + " that it does not take"));
  return event;
}

// A resync is found by its server while it runs.
class ReturningHalves::UnderWay {
 public:
  UnderWay(ReturningHalves* all, std::string server, Resync* resync) : all_(all), server_(std::move(server)) {
    all_->under_way_[server_] = resync;
  }
  UnderWay(const UnderWay&) = delete;
  UnderWay& operator=(const UnderWay&) = delete;
  ~UnderWay() {
    all_->finishing_.erase(server_);
    all_->holding_.erase(server_);
    all_->refusing_.erase(server_);
    all_->under_way_.erase(server_);
    all_->ended_.notify_all();
  }

 private:
  ReturningHalves* all_;
  std::string server_;
};

bool ReturningHalves::started_anew(const std::string& name, Incarnation incarnation) const {
  const Server* server = catalogue_->server(name);
  return server == nullptr || server->incarnation != incarnation;
}

// One that was begun for an earlier start of the server ends by itself, its connection being gone.
Task<std::optional<Status>> ReturningHalves::bring_in_sync(std::string name) {
  const Server* server = catalogue_->server(name);
  const Incarnation incarnation = server == nullptr ? 0 : server->incarnation;
  while (under_way_.contains(name)) {
    auto ended = ended_.wait();
    co_await ended;
  }
  if (started_anew(name, incarnation)) co_return std::nullopt;
  const Attempts attempts = attempts_at_pair(name);
  NoRoom no_room;
  std::erase_if(next_way_,
                [&](const auto& half) { return half.first == name && half.second.first != incarnation; });
  const Way way = way_back(name);
  const bool is_first_rescue = way == Way::kRescue && !next_way_.contains(name);
  Status filled = co_await fill(name, incarnation, way, &no_room);
  next_way_.erase(name);
  if (started_anew(name, incarnation)) co_return std::nullopt;
  // By turns: a rescue may take less room than it seems, and its attempts become rarer.
  if (!filled && way == Way::kChangePlaces) next_way_[name] = {incarnation, Way::kRescue};
  if (!filled && way == Way::kRescue && no_room.file != kNoFile)
    next_way_[name] = {incarnation, Way::kChangePlaces};
  if (filled) filled_[name] = incarnation;
  if (filled) std::erase_if(without_room_, [&](const auto& half) { return attempts.contains(half.first); });
  if (!filled) log_warning("resync of " + name + " to be tried again: " + filled.error().to_string());
  if (!filled && no_room.file != kNoFile && !is_first_rescue)
    co_await wait_for_room(name, incarnation, no_room.file, attempts);
  if (started_anew(name, incarnation)) co_return std::nullopt;
  co_return filled;
}

ReturningHalves::Way ReturningHalves::way_back(const std::string& name) const {
  const auto next = next_way_.find(name);
  if (next != next_way_.end()) return next->second.second;
  const Server* acting = catalogue_->half(name).acting;
  const ServerLink* link = acting == nullptr ? nullptr : links_->find(acting->name);
  if (link == nullptr || !link->last_heartbeat.has_space()) return Way::kRescue;
  const bool fits =
      catalogue_->lag(acting->id).bytes + kContentLeavesFree <= link->last_heartbeat.disk_free_bytes();
  return fits ? Way::kRescue : Way::kChangePlaces;
}

ReturningHalves::Attempts ReturningHalves::attempts_at_pair(const std::string& name) const {
  Attempts attempts;
  const Server* partner = catalogue_->half(name).partner;
  for (const std::string& half : {name, partner == nullptr ? name : partner->name})
    attempts[half] = {.began = env_.clock.now(), .room = links_->room(half)};
  return attempts;
}

Task<void> ReturningHalves::tell_no_room(std::string name, FileId file) {
  const std::string path = catalogue_->path_of(file).value_or(catalogue_->deleted_path(file));
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("refused");
  event->set_server(name);
  event->set_file_id(number(file));
  event->set_path(path);
  event->set_text(name + " is not in sync until both halves have room for " +
                  (path.empty() ? "a file that was deleted with its folder" : printable(path)) +
                  ", some of whose versions are on one half only");
  (void)co_await proposer_->propose(std::move(command));
}

// Each attempt copies as much as fits. The next one comes when it may end otherwise.
Task<void> ReturningHalves::wait_for_room(std::string name, Incarnation incarnation, FileId file,
                                          Attempts attempts) {
  const Pair* pair = catalogue_->half(name).pair;
  const auto is_purged = [&] { return !catalogue_->node(file) && !catalogue_->deleted_node(file); };
  if (pair == nullptr || is_purged()) co_return;
  const Epoch epoch = pair->epoch;
  const bool first = !without_room_[name].has(file);
  for (const auto& [half, attempt] : attempts)
    without_room_[half].refuse(file, "", attempt, env_.clock.now());
  if (first) co_await tell_no_room(name, file);
  const auto is_as_full = [&](const auto& half) {
    return without_room_[half.first].is_waiting(file, env_.clock.now(), links_->room(half.first));
  };
  while (std::ranges::all_of(attempts, is_as_full)) {
    const auto [server, now, partner, acting] = catalogue_->half(name);
    const bool as_before = !started_anew(name, incarnation) && acting != nullptr && now->epoch == epoch &&
                           links_->peer(name) && links_->peer(acting->name);
    if (!as_before || is_purged()) co_return;
    co_await sleep_for(env_, RefusedJobs::kFirstWait);
  }
}

Task<Status> ReturningHalves::fill(std::string name, Incarnation incarnation, Way way, NoRoom* no_room) {
  Resync resync(
      env_, name, catalogue_, proposer_, links_,
      [this](const std::string& server) { return workers_->of(server); }, &told_[name]);
  UnderWay under_way(this, name, &resync);
  co_await until_copies_are_told(env_, catalogue_, links_, name);
  if (started_anew(name, incarnation)) co_return fail(Code::kUnavailable, name + " was started anew");
  // A version that is not rescued now never becomes its file's newest again.
  constexpr Duration kWaitForDisk = std::chrono::seconds(20);
  std::erase_if(unreadable_since_,
                [&](const auto& half) { return half.first == name && half.second.first != incarnation; });
  const auto since = unreadable_since_.find(name);
  if (since == unreadable_since_.end() || env_.clock.now() < since->second.second + kWaitForDisk)
    resync.wait_for_disk();
  const Server* server = catalogue_->server(name);
  if (way == Way::kChangePlaces && server != nullptr && catalogue_->contents_known(server->id))
    resync.leave_in_place();
  const Status compared = co_await resync.run();
  if (resync.met_damage()) unreadable_since_.try_emplace(name, incarnation, env_.clock.now());
  no_room->file = resync.no_room();
  if (!compared && no_room->file != kNoFile) no_room->others_go_on = resync.take_held_back();
  CO_RETURN_IF_ERROR(compared);
  unreadable_since_.erase(name);
  if (!resync.left().empty()) co_return co_await take_place_(name, incarnation);
  finishing_.insert(name);
  co_return co_await note_in_sync(name, incarnation, resync.unfit());
}

Task<Status> ReturningHalves::note_in_sync(std::string name, Incarnation incarnation, size_t unfit) {
  const auto [server, pair, partner, acting] = catalogue_->half(name);
  if (pair == nullptr) co_return fail(Code::kInternal, name + " has no pair");
  const ServerId id = server->id;
  wire::Command command;
  command.mutable_member_in_sync()->set_server(name);
  command.mutable_member_in_sync()->set_incarnation(incarnation);
  *command.add_events() = in_sync_event(pair->name, name, unfit);
  // No hints are begun any more, but some may be on their way into the log.
  for (bool first = true;; first = false) {
    CO_RETURN_IF_ERROR(co_await until_hints_are_gone(id));
    auto outcome = co_await proposer_->propose(command);
    if (outcome) co_return Status{};
    if (!first || catalogue_->hint_totals(id).sync_hints == 0) co_return std::unexpected(outcome.error());
  }
}

// A version that neither half has, and whose hint goes onto nothing, is told as lost. Its job is then
// replaced by one for what is left, and that one ends without the hint.
Task<bool> ReturningHalves::end_hints_without_job(ServerId target) {
  constexpr uint32_t kAtOnce = 1000;
  wire::Command command;
  for (const Hint& hint : catalogue_->newest_promised(target, kAtOnce)) {
    if (catalogue_->job(target, hint.object)) continue;
    wire::JobDone* done = command.mutable_add_jobs()->add_done();
    done->set_object_id(number(hint.object));
    *done->mutable_to() = to_wire(hint.version);
  }
  const Server* server = catalogue_->server(target);
  if (!command.has_add_jobs() || server == nullptr) co_return false;
  command.mutable_add_jobs()->set_target(server->name);
  (void)co_await proposer_->propose(std::move(command));
  co_return true;
}

// In sync is who has everything that was acknowledged with hints, too: what came with them during
// the comparison is behind its end in the queue. While it holds sync writes itself, only the writers of
// hinted files wait. To begin anew would let writers that outrun it add hints for ever.
Task<Status> ReturningHalves::until_hints_are_gone(ServerId target) {
  constexpr Duration kBatchWithin = std::chrono::seconds(30);
  Instant end = env_.clock.now() + patience_;
  Instant shrunk_at = env_.clock.now();
  for (uint64_t fewest = UINT64_MAX; const uint64_t left = catalogue_->hint_totals(target).sync_hints;) {
    const Instant now = env_.clock.now();
    if (left < fewest) fewest = left, shrunk_at = now;
    if (now >= end) {
      const bool ended_some = co_await end_hints_without_job(target);
      const Server* half = catalogue_->server(target);
      if (ended_some || half == nullptr || !can_hold(*half) || now >= shrunk_at + kBatchWithin)
        co_return fail(Code::kUnavailable, "its hints are not handed off");
      end = now + patience_;
      continue;
    }
    co_await wait_until(env_, {&catalogue_->applied()}, end);
  }
  co_return Status{};
}

bool ReturningHalves::only_lags(const std::string& server, Incarnation incarnation) const {
  const auto at = under_way_.find(server);
  return at != under_way_.end() && at->second->is_filling(incarnation);
}

bool ReturningHalves::can_hold(const Server& half) const {
  if (half.failed || !only_lags(half.name, half.incarnation) || !links_->peer(half.name)) return false;
  const auto refused = refusing_.find(half.name);
  if (refused != refusing_.end() &&
      refused->second.is_waiting(kNoFile, env_.clock.now(), links_->room(half.name)))
    return false;
  if (refuses_content(links_->find(half.name)->last_heartbeat)) return false;
  // A quota does not show in its free space.
  return std::ranges::all_of(workers_->of(half.name)->waiting_for_room(), ReplicationWorker::is_big_job);
}

void ReturningHalves::note_refusal(const std::string& server, const std::string& why, Instant asked) {
  if (!under_way_.contains(server)) return;
  if (!refusing_.contains(server))
    log_warning(server + " does not take a sync write while it catches up: " + why);
  refusing_[server].refuse(kNoFile, why, {.began = asked, .room = links_->room(server)}, env_.clock.now());
}

const ResyncProgress* ReturningHalves::progress(const std::string& server) const {
  auto at = under_way_.find(server);
  return at == under_way_.end() ? nullptr : &at->second->progress();
}

}  // namespace understudy
