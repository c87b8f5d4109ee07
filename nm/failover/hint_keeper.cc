#include "nm/failover/hint_keeper.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/hint_store.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_calls.h"
#include "nm/access/sessions.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr size_t kUnreadableMax = 4096;  // A bound on memory.
constexpr Duration kHintsLookedAtEvery = 100ms;
constexpr Duration kWholeBeforeExpiry = 1h;

// While it lives, no job is carried to the target: its versions are being restored.
struct Paused {
  ReplicationWorker* worker;
  explicit Paused(ReplicationWorker* w) : worker(w) { worker->pause(true); }
  Paused(const Paused&) = delete;
  Paused& operator=(const Paused&) = delete;
  ~Paused() { worker->pause(false); }
};

// Its part of a sum, while it lives.
struct Counted {
  uint64_t* sum;
  uint64_t own = 0;
  explicit Counted(uint64_t* s) : sum(s) {}
  Counted(const Counted&) = delete;
  ~Counted() { *sum -= own; }
  void add(uint64_t more) {
    own += more;
    *sum += more;
  }
};

bool is_in_sync(const Catalogue& catalogue, const std::string& name) {
  const Server* server = catalogue.server(name);
  return server != nullptr && server->in_sync;
}

std::string counted(uint64_t hints) { return fmt::format("{} hint{}", hints, hints == 1 ? "" : "s"); }

}  // namespace

HintKeeper::HintKeeper(Env& env, DurabilitySettings settings, uint64_t name_node, Catalogue* catalogue, Proposer* proposer,
                       ServerLinks* links, FailoverDriver* failover, HintStore* store, HintDelivery* delivery)
    : env_(env),
      settings_(settings),
      name_node_(name_node),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      failover_(failover),
      store_(store),
      delivery_(delivery),
      collector_(env, settings, catalogue, links, failover, store, this),
      turns_(env.executor) {}

uint64_t HintKeeper::staying_bytes(const std::string& target) const {
  const Server* server = catalogue_->server(target);
  const HintTotals own = server == nullptr ? HintTotals() : catalogue_->hint_totals(server->id);
  return catalogue_->all_hints().bytes - (own.bytes - own.sync_bytes);
}

Status HintKeeper::possible(const std::string& target) const {
  if (!settings_.hints) return fail(Code::kUnavailable, "hints are off (--hints)");
  if (uint64_t bytes = staying_bytes(target); bytes >= settings_.hint_bytes_max) {
    return fail(Code::kUnavailable, fmt::format("the hints take {} bytes, and may take {} (--hint-bytes)", bytes, settings_.hint_bytes_max));
  }
  if (store_->has_room(/*others_give_way=*/false)) return {};
  return store_->has_room(all_may_give_way());
}

bool HintKeeper::all_may_give_way() const {
  const auto stays = [this](const auto& entry) { return has_async_hints(entry.first) && !may_give_way(entry.second); };
  return std::ranges::none_of(catalogue_->servers(), stays);
}

bool HintKeeper::has_async_hints(ServerId target) const {
  const HintTotals totals = catalogue_->hint_totals(target);
  return totals.bytes > totals.sync_bytes;
}

// While its partner is away too they may be the only copy.
bool HintKeeper::may_give_way(const Server& target) const {
  const Server* partner = catalogue_->half(target.name).partner;
  return partner != nullptr && links_->peer(partner->name);
}

uint64_t HintKeeper::room_bytes(const std::string& target) const {
  const uint64_t on_disk = std::min(settings_.hint_bytes_max, store_->room_bytes(/*sync=*/true));
  return std::min(room_beside(staying_bytes(target)), on_disk + (all_may_give_way() ? store_->trimmable_bytes(/*sync=*/false) : 0));
}

uint64_t HintKeeper::room_for_expiring() const {
  const HintTotals all = catalogue_->all_hints();
  const Lsn end = store_->end(/*sync=*/false);
  const uint64_t on_disk = number(end) - number(std::min(end, catalogue_->first_hint_lsn(/*sync=*/false, name_node_)));
  return std::min(room_beside(std::max(all.bytes, all.sync_bytes + on_disk)), store_->room_bytes(/*sync=*/false));
}

// An older copy of its folder was put back, say: it is here, and cannot act.
bool HintKeeper::is_unable(const Pair& pair, const Server& acting) const {
  return !acting.in_sync && failover_->is_alive(acting.name) && !failover_->monitor().serving(pair.name);
}

Task<void> HintKeeper::run() {
  TaskGroup tasks(env_.executor);
  tasks.spawn(collector_.run());
  tasks.spawn(keep_trimming());
  while (true) {
    auto pause = sleep_for(env_, kHintsLookedAtEvery);
    co_await pause;
    for (const PairId pair : catalogue_->pair_ids()) {
      if (looked_after_.insert(pair).second) tasks.spawn(look_after_beside_others(pair));
    }
  }
}

// A restore can take long, and another pair may need one to act at all.
Task<void> HintKeeper::look_after_beside_others(PairId pair) {
  co_await look_after_pair(pair);
  looked_after_.erase(pair);
}

Task<void> HintKeeper::keep_trimming() {
  while (true) {
    auto pause = sleep_for(env_, kHintsLookedAtEvery);
    co_await pause;
    for (bool sync : {false, true}) co_await trim(sync);
  }
}

Task<void> HintKeeper::trim(bool sync) {
  // While none is listed, what attempts that failed have left goes too.
  const Lsn needed = std::min(catalogue_->first_hint_lsn(sync, name_node_), store_->end(sync));
  // Nobody may be between writing a hint and having it listed, so this is for quiet times.
  if (keeping_[sync] > 0 || (undecided_ && needed == store_->end(sync))) co_return;
  // On a small disk they could be in the way of another hint.
  if (store_->room_bytes(sync) < settings_.hint_bytes_max) left_[sync].forget_all();
  co_await store_->trim(sync, std::min(needed, left_[sync].first_needed(env_.clock.now())));
}

Task<void> HintKeeper::look_after_pair(PairId id) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  if (pair == nullptr) co_return;
  if (acting == nullptr || is_unable(*pair, *acting)) co_return co_await restore_either(id);
  if (other == nullptr) co_return;
  const std::string target = other->name, source = acting->name, pair_name = pair->name;
  const ServerId target_id = other->id;
  const Epoch epoch = pair->epoch;
  const Incarnation incarnation = other->incarnation;
  const bool target_here = is_here(target);
  const bool source_here = failover_->is_alive(source);
  const bool in_sync = other->in_sync;
  const bool source_waits = waiting_partner_of(target) != nullptr;
  const ServerId source_id = acting->id;
  uncompared_.erase(source);
  if (!in_sync) uncompared_.erase(target);
  if (target_here && is_to_be_compared(*pair, *acting, *other)) co_return co_await have_compared(target, incarnation, epoch);
  if (catalogue_->hint_totals(target_id).hints == 0) co_await tell(target);
  // It may have got its place back since.
  if (catalogue_->hint_totals(source_id).hints == 0) co_await tell(source);
  if (target_here) gave_way_.erase(target);
  if (target_here) collector_.is_back(target);
  // Its lease must be over: it may be there, and only cut off from here.
  const bool alone = (!source_here || source_waits) && env_.clock.now() >= failover_->monitor().lease_over_at(pair_name);
  if (target_here && !in_sync && alone) co_await restore_in_time(target, incarnation);
}

// A half is restored so that it can take over. If its partner is back before that, only a comparison finds what the restored
// one has alone. A name node that has started since knows of that by the acting primary's jobs.
bool HintKeeper::is_to_be_compared(const Pair& pair, const Server& acting, const Server& other) {
  if (!other.in_sync || !acting.in_sync || !failover_->is_alive(acting.name) || !failover_->monitor().serving(pair.name)) return false;
  if (uncompared_.contains(other.name)) return true;
  if (compared_in_[other.name] == pair.epoch || catalogue_->lag(acting.id).files == 0) return false;
  constexpr uint32_t kJobsLookedAt = 256;
  return std::ranges::any_of(catalogue_->jobs(acting.id, 0, kJobsLookedAt), [](const Job& job) { return job.to && job.kind != JobKind::kDelete; });
}

Task<void> HintKeeper::have_compared(std::string target, Incarnation incarnation, Epoch epoch) {
  log_info(target + " is compared with its partner, which is back");
  if (!co_await failover_->compare_anew(target, incarnation, {})) co_return;
  compared_in_[target] = epoch;
  uncompared_.erase(target);
}

// The acting primary's disk was given up, or set back: with what the hints have, a half may be in sync, and act.
Task<void> HintKeeper::restore_either(PairId id) {
  const Pair* pair = catalogue_->pair(id);
  if (pair->epoch == kNoEpoch || env_.clock.now() < failover_->monitor().lease_over_at(pair->name)) co_return;
  std::vector<std::pair<std::string, Incarnation>> halves;
  for (ServerId half : {pair->home, pair->backup}) {
    const Server* server = catalogue_->server(half);
    if (server == nullptr || server->in_sync || !catalogue_->contents_known(half)) continue;
    if (is_here(server->name)) halves.emplace_back(server->name, server->incarnation);
  }
  for (const auto& [server, incarnation] : halves) co_await restore_in_time(server, incarnation);
}

// Not again at once, unless it was started anew, or its partner has begun to wait for it.
Task<void> HintKeeper::restore_in_time(std::string target, Incarnation incarnation) {
  const Server* source = waiting_partner_of(target);
  const std::pair starts(incarnation, source == nullptr ? 0 : source->incarnation);
  const bool fresh = restored_[target] != starts;
  if (fresh) restore_at_[target] = {};
  if (fresh) without_room_.erase(target);
  if (env_.clock.now() < restore_at_[target]) co_return;
  if (without_room_[target].is_waiting(kNoFile, env_.clock.now(), links_->room(target))) co_return;
  restored_[target] = starts;
  // By hints alone nobody can make good what a damaged log lost.
  if (failover_->is_damaged(target, incarnation)) {
    if (source != nullptr) co_return failover_->damaged_halves().stop_waiting(source->name);
    if (fresh) co_await tell_damaged(target);
    co_return;
  }
  restore_at_[target] = env_.clock.now() + std::max<Duration>(failover_->monitor().settings().heartbeat_interval, 200ms);
  co_await restore(std::move(target), incarnation);
}

Task<void> HintKeeper::tell(std::string target) {
  const HintDelivery::Delivered delivered = delivery_->take_delivered(target);
  if (delivered.hints == 0) co_return;
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("handed-off");
  event->set_server(target);
  event->set_text(fmt::format("{}, {} bytes, handed off to {}", counted(delivered.hints), delivered.bytes, target));
  (void)co_await proposer_->propose(std::move(command));
}

Task<void> HintKeeper::tell_damaged(std::string target) {
  const auto [server, pair, other, acting] = catalogue_->half(target);
  if (other == nullptr) co_return;
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("damaged");
  event->set_server(target);
  event->set_text(fmt::format("{} does not take over: its log lost something, and {} is not there to fill it; start {}, or PROMOTE {} --force",
                              target, other->name, other->name, pair->name));
  (void)co_await proposer_->propose(std::move(command));
}

int64_t HintKeeper::oldest_kept_us() const {
  return catalogue_->now_us() - std::chrono::duration_cast<std::chrono::microseconds>(settings_.hint_ttl).count();
}

Task<void> HintKeeper::expire(std::string target, std::string source) {
  const Instant now = env_.clock.now();
  const bool has_all = is_here(source) && links_->told_of_no_damage(source);
  whole_since_.erase(target);
  if (!has_all || is_here(target)) whole_since_.erase(source);
  if (!has_all || is_here(target)) co_return;
  // After a time without power both halves come within minutes, and the scrubber has yet to look.
  const Instant since = whole_since_.try_emplace(source, now).first->second;
  if (now - since < std::min<Duration>(settings_.hint_ttl, kWholeBeforeExpiry)) co_return;
  const uint64_t dropped = co_await drop_before(target, oldest_kept_us());
  co_await tell_expired(std::move(target), dropped, "expired");
}

// All of them: with a part the target could not be restored either.
Task<void> HintKeeper::give_way(std::string target, std::string limit) {
  gave_way_.insert(target);
  const uint64_t dropped = co_await drop_before(target, INT64_MAX);
  co_await tell_expired(std::move(target), dropped, "gave way to a sync write (" + limit + ")");
}

// The hints that expire stand in one log, so those of any half hold the space of all behind them.
Task<void> HintKeeper::free_the_disk() {
  if (store_->trimmable_bytes(/*sync=*/false) == 0) co_return;
  std::vector<std::string> targets;
  for (const auto& [id, server] : catalogue_->servers()) {
    if (has_async_hints(id) && may_give_way(server)) targets.push_back(server.name);
  }
  for (const std::string& target : targets) co_await give_way(target, "the name node's disk");
  co_await trim(/*sync=*/false);
}

Task<uint64_t> HintKeeper::drop_before(std::string target, int64_t before_us) {
  const Server* server = catalogue_->server(target);
  if (server == nullptr) co_return 0;
  const ServerId id = server->id;
  uint64_t dropped = 0;
  while (catalogue_->has_hints_before(id, before_us)) {
    wire::Command command;
    command.mutable_drop_hints()->set_target(target);
    command.mutable_drop_hints()->set_created_before_us(before_us);
    auto outcome = co_await proposer_->propose(std::move(command));
    if (!outcome || outcome->count() == 0) break;
    dropped += outcome->count();
  }
  co_return dropped;
}

Task<void> HintKeeper::tell_expired(std::string target, uint64_t hints, std::string how) {
  if (hints == 0) co_return;
  wire::Command told;
  told.mutable_add_events();
  auto* event = told.add_events();
  event->set_kind("expired");
  event->set_server(target);
  event->set_text(fmt::format("{} for {} {}; what was in them comes from its partner, when both are there", counted(hints), target, how));
  (void)co_await proposer_->propose(std::move(told));
}

bool HintKeeper::is_here(const std::string& server) const { return failover_->is_alive(server) && links_->peer(server); }

// A half that is back gets the versions from its partner, unless that one waits for it.
bool HintKeeper::is_collected_for(const std::string& target) const {
  return !gave_way_.contains(target) && (!is_here(target) || waiting_partner_of(target) != nullptr);
}

bool HintKeeper::is_being_promised(FileId file) const {
  const auto attempt = being_promised_.find(file);
  return attempt != being_promised_.end() && !attempt->second.expired();
}

// Else each attempt would store all that stands before the damaged chunk once more.
Task<Status> HintKeeper::check_readable(std::string source, const wire::VersionRecord* version) {
  const auto known = unreadable_.find(FileId{version->file_id()});
  if (known == unreadable_.end() || !is_big(*version)) co_return Status{};
  HintWriter scales(&env_.executor, store_, links_, std::move(source), /*sync=*/false, UINT64_MAX);
  co_return co_await scales.weigh(*version, known->second);
}

bool HintKeeper::is_compared(const Server& target) {
  return !target.failed && failover_->worker(target.name)->is_compared() && proposer_->all_know(kLevelOfComparedTargets);
}

Version HintKeeper::held_by_promise(const Server& target, FileId file) {
  return catalogue_->held_with_hints(target.id, file, /*promised=*/true, is_compared(target));
}

// A hint cannot build on a disk that is given up. Half of the room stays for what is written anew.
bool HintKeeper::is_to_be_whole(const std::string& target, const wire::VersionRecord& version, uint64_t bytes_under_way) {
  const Server* half = catalogue_->server(target);
  if (half == nullptr || !is_given_up(*half)) return false;
  if (version.kind() == wire::CHANGE_CHECKPOINT || version.trimmed()) return false;
  const uint64_t taken = catalogue_->all_hints().sync_bytes;
  return !tried_whole_[half->incarnation].contains(FileId{version.file_id()}) &&
         taken + bytes_under_way + version.size_bytes() <= (taken + room_bytes(target)) / 2;
}

Task<Result<uint64_t>> HintKeeper::keep(std::string target, std::string source, Epoch epoch, bool sync,
                                        std::vector<wire::VersionRecord> versions, std::vector<Lsn> lsns, LineWindow* shared_line,
                                        const ChunksAtHand* at_hand) {
  // A storage server asks again while a long hint is being stored. A second attempt would only take the line from the first.
  std::erase_if(being_promised_, [](const auto& one) { return one.second.expired(); });
  const auto this_attempt = std::make_shared<Unit>();
  for (const wire::VersionRecord& version : versions) {
    if (sync && is_big(version) && being_promised_.try_emplace(FileId{version.file_id()}, this_attempt).first->second.lock() != this_attempt)
      co_return fail(Code::kUnavailable, "the hint for " + target + " is still being stored");
  }
  uint64_t inline_bytes = 0, put_bytes = 0;  // Other changes of a big file share most of its chunks.
  for (const wire::VersionRecord& version : versions) {
    inline_bytes += version.inline_content().size();
    if (is_big_put(version)) put_bytes += version.size_bytes();
  }
  if (sync && store_->room_bytes(sync) < inline_bytes + put_bytes) co_await store_->trims_ended();
  HintTurns::Turn turn(&turns_);
  if (sync && put_bytes > 0) {
    auto waiting = turn.wait(put_bytes, [this, target] { return room_bytes(target); });
    co_await waiting;
  }
  if (sync && inline_bytes > store_->room_bytes(sync)) co_await free_the_disk();
  Counted keeping(&keeping_[sync]), wholly(&whole_bytes_coming_);
  keeping.add(1);
  wire::Command command;
  auto* hints = command.mutable_add_hints();
  hints->set_target(target);
  hints->set_server(source);
  hints->set_epoch(number(epoch));
  hints->set_name_node(name_node_);
  hints->set_sync(sync);
  const uint64_t room = sync ? room_bytes(target) : room_for_expiring();
  const Error no_room{Code::kNoSpace, "the hints would take more than --hint-bytes or the name node's disk"};
  UnfitHints::Attempt attempt(&unfit_, room);
  for (const wire::VersionRecord& version : versions) {
    if (sync && attempt.is_hopeless(FileId{version.file_id()}, from_wire(version.version()))) co_return std::unexpected(no_room);
  }
  for (const wire::VersionRecord& version : versions) {
    if (sync) CO_RETURN_IF_ERROR(co_await check_readable(source, &version));
  }
  const uint64_t refusals = store_->refusals(sync);
  LineWindow line(env_, kFetched);
  HintWriter chunks(&env_.executor, store_, links_, source, sync, room);
  chunks.fetch_over(shared_line != nullptr ? shared_line : &line);
  chunks.look_first_in(at_hand);
  if (sync) chunks.when_disk_is_short([this] { return free_the_disk(); });
  if (sync && (links_->told_of_damage(target) || links_->told_of_damage(source))) chunks.keep_puts_whole();
  const auto is_wanted = [this, target, sync] { return sync ? !is_in_sync(*catalogue_, target) : is_collected_for(target); };
  chunks.only_while(is_wanted);
  LeftChunks::Key key;
  if (const auto big = std::ranges::find_if(versions, is_big); big != versions.end()) key = {FileId{big->file_id()}, from_wire(big->version())};
  chunks.go_on_with(left_[sync].take(key, refusals));
  std::vector<FileId> read_whole;
  std::set<FileId> begun;
  const Server* half = catalogue_->server(target);
  const Incarnation last_start = half == nullptr ? 0 : half->incarnation;
  if (sync && half != nullptr && is_compared(*half)) hints->set_compared(last_start);
  for (size_t i = 0; i < versions.size(); ++i) {
    wire::VersionRecord& version = versions[i];
    wire::HintRecord record;
    record.set_target(target);
    auto* item = hints->add_items();
    item->set_object_id(version.file_id());
    *item->mutable_version() = version.version();
    *item->mutable_parent() = version.parent();
    item->set_lsn(i < lsns.size() ? number(lsns[i]) : 0);
    item->set_size_bytes(version.size_bytes());
    item->set_kind(version.kind());
    if (version.kind() == wire::CHANGE_CHECKPOINT) hints->set_keeps_missing(proposer_->all_know(kLevelOfKeptMissing));
    item->set_time_us(version.time_us());
    put_attributes(*item, attributes_of(version));
    uint64_t bytes = hint_record_bytes(version);
    if (is_big(version)) {
      const FileId file{version.file_id()};
      const bool whole = sync && is_to_be_whole(target, version, chunks.bytes() + whole_bytes_coming_ - wholly.own) && begun.insert(file).second;
      if (whole) chunks.keep_next_whole();
      if (whole) wholly.add(version.size_bytes());
      const uint64_t before = chunks.bytes();
      auto places = co_await chunks.keep(version);
      if (whole && !places && places.error().code != Code::kUnavailable) {
        tried_whole_[last_start].insert(file);  // The next attempt keeps what has changed.
        co_return fail(Code::kUnavailable, places.error().message);
      }
      if (chunks.unreadable()) {
        if (unreadable_.size() >= kUnreadableMax) unreadable_.clear();
        unreadable_[FileId{version.file_id()}] = *chunks.unreadable();
      }
      if (!places && places.error().code == Code::kUnavailable && is_wanted())
        left_[sync].leave(key, chunks.take_contents(), refusals, env_.clock.now());
      if (!places && !chunks.is_over_budget()) co_return std::unexpected(std::move(places).error());
      read_whole.push_back(FileId{version.file_id()});
      for (Lsn place : places.value_or(std::vector<Lsn>())) record.add_chunk_lsns(number(place));
      bytes = places ? bytes + chunks.bytes() - before : UINT64_MAX;
    }
    if (!attempt.take(FileId{version.file_id()}, from_wire(version.version()), bytes)) co_return std::unexpected(no_room);
    Bytes content = std::move(*version.mutable_inline_content());
    *record.mutable_version() = std::move(version);
    Lsn lsn = store_->append_version(sync, std::move(record), std::move(content));
    item->set_hint_lsn(number(lsn));
    // Of all that came in this call: a chunk may be an earlier version's.
    item->set_first_lsn(std::min(number(chunks.first()), number(lsn)));
    item->set_bytes(bytes);
  }
  CO_RETURN_IF_ERROR(co_await store_->durable(sync));
  if (store_->refusals(sync) != refusals) co_return fail(Code::kNoSpace, "the name node's disk was full while a hint was stored");
  // Only now is it known that they fit.
  if (sync && attempt.taken() > room_beside(catalogue_->all_hints().bytes)) co_await give_way(target, "--hint-bytes");
  auto outcome = co_await proposer_->propose(std::move(command));
  if (outcome || outcome.error().code == Code::kUnavailable) undecided_ = !outcome;
  if (!outcome) co_return std::unexpected(outcome.error());
  for (const FileId file : read_whole) unreadable_.erase(file);
  if (!begun.empty()) tried_whole_[last_start].merge(begun);
  co_return outcome->count();
}

// The acting primary, if it is here and waits for `target` because its own log is damaged.
const Server* HintKeeper::waiting_partner_of(const std::string& target) const {
  const Server* partner = catalogue_->half(target).partner;
  return partner != nullptr && links_->peer(partner->name) && failover_->damaged_halves().files_awaited(*partner) > 0 ? partner : nullptr;
}

// One round brings only a part of a long past.
Task<void> HintKeeper::collect_from_waiting_partner(std::string target, Epoch epoch) {
  while (const Server* source = settings_.hints ? waiting_partner_of(target) : nullptr) {
    const ServerId id = catalogue_->server(target)->id;
    const uint64_t before = catalogue_->hint_totals(id).hints;
    co_await collector_.collect_all(target, source->name, epoch);
    if (catalogue_->hint_totals(id).hints <= before) break;
  }
}

Task<void> HintKeeper::restore(std::string target, Incarnation incarnation) {
  const Pair* pair = catalogue_->half(target).pair;
  if (pair == nullptr) co_return;
  const Epoch epoch = pair->epoch;
  const RefusedJobs::Attempt attempt{.began = env_.clock.now(), .room = links_->room(target)};
  Status restored;
  {
    ReplicationWorker* worker = failover_->worker(target);
    Paused paused(worker);
    co_await worker->idle();
    co_await collect_from_waiting_partner(target, epoch);
    restored = co_await delivery_->restore(target, /*by_force=*/false);
  }
  const Server* server = catalogue_->server(target);
  if (server == nullptr || server->incarnation != incarnation) co_return;
  // Its partner acts again: then it is in sync once they were compared.
  const auto [same, now, partner, acting] = catalogue_->half(target);
  if (now->epoch != epoch && acting != server) co_return;
  if (!restored) {
    log_info(target + " is not restored from hints: " + restored.error().to_string());
    const Code why = restored.error().code;
    // What no hint has does not come by asking again soon.
    if (why == Code::kConflict) restore_at_[target] = env_.clock.now() + settings_.hint_interval;
    if (why == Code::kNoSpace) without_room_[target].refuse(kNoFile, restored.error().message, attempt, env_.clock.now());
    if (const Server* source = waiting_partner_of(target); source != nullptr && (why == Code::kConflict || why == Code::kNoSpace))
      failover_->damaged_halves().stop_waiting(source->name);
    co_return;
  }
  const bool by_hints = delivery_->has_delivered(target);
  co_await tell(target);
  wire::Command command;
  command.mutable_member_in_sync()->set_server(target);
  command.mutable_member_in_sync()->set_incarnation(incarnation);
  auto* event = command.add_events();
  event->set_kind("in-sync");
  event->set_server(target);
  event->set_text(target + " has everything that was announced" + (by_hints ? ", from hints" : ""));
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) log_info(target + " is not in sync: " + outcome.error().to_string());
  uncompared_.insert(target);
  failover_->facts_changed();
}

}  // namespace understudy
