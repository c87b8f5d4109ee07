#include "nm/calls/cluster_calls.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <ranges>
#include <utility>

#include "common/base/amounts.h"
#include "common/base/version.h"
#include "common/base/bounded_time.h"
#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "common/env/side_by_side.h"
#include "nm/calls/version_doubts.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/machines.h"
#include "nm/failover/failover_driver.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/prospects.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/remote_hints.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_calls.h"
#include "nm/access/sessions.h"

namespace understudy {
namespace {

constexpr Duration kComesAgainWithin = std::chrono::seconds(30);  // A storage server that was turned away.

constexpr uint32_t kEventsMax = 1000;
constexpr uint32_t kReadersTold = 20;
constexpr auto kEventsWaitMax = std::chrono::seconds(10);
// STATUS is for times of trouble, too: it does not wait long for a server that hangs.
constexpr auto kTellWithin = std::chrono::milliseconds(700);
constexpr auto kOwnDiskWithin = std::chrono::seconds(4);

int64_t milliseconds_of(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

}  // namespace

ClusterCalls::ClusterCalls(Env& env, const NameNodeFacts& facts, Catalogue* catalogue, Proposer* proposer,
                           ServerLinks* links, FailoverDriver* failover, NamespaceCalls* names, HintPlaces* hints, Semaphore* changing_members)
    : env_(env), facts_(facts), catalogue_(catalogue), proposer_(proposer), links_(links), failover_(failover), names_(names),
      hints_(hints),
      changing_members_(changing_members), waits_no_more_(env.executor) {}

wire::MemberStatus ClusterCalls::member_status(const Pair& pair, const Server& server) {
  wire::MemberStatus status;
  status.set_server(server.name);
  status.set_address(server.address);
  status.set_store_id(server.store_id);
  status.set_given_up(is_given_up(server));
  status.set_in_sync(failover_->is_in_sync(server));
  status.set_acting_primary(pair.acting == server.id);
  switch (failover_->monitor().state(server.name)) {
    case MemberState::kAbsent: status.set_state(wire::MemberStatus::ABSENT); break;
    case MemberState::kAlive: status.set_state(wire::MemberStatus::ALIVE); break;
    case MemberState::kFailed: status.set_state(wire::MemberStatus::FAILED); break;
    case MemberState::kReturning: status.set_state(wire::MemberStatus::RETURNING); break;
  }
  auto age = failover_->monitor().heartbeat_age(server.name, env_.clock.now());
  status.set_last_heartbeat_ms(age ? milliseconds_of(*age) : -1);
  Lag lag = catalogue_->lag(server.id);
  status.set_jobs(lag.jobs);
  status.set_job_bytes(lag.bytes);
  if (lag.oldest_us != 0) status.set_oldest_job_ms(std::max<int64_t>(0, catalogue_->now_us() - lag.oldest_us) / 1000);
  HintTotals hints = catalogue_->hint_totals(server.id);
  status.set_hints(hints.hints);
  status.set_hint_bytes(hints.bytes);
  status.set_sync_hints(hints.sync_hints);
  if (hints.hints > 0) {
    status.set_oldest_hint_ms(std::max<int64_t>(0, catalogue_->now_us() - catalogue_->oldest_hint_us(server.id)) / 1000);
  }
  status.set_announced_lsn(number(server.announced_lsn));
  if (const ResyncProgress* progress = failover_->returning().progress(server.name)) {
    status.set_resync_total(progress->files_total);
    status.set_resync_done(progress->files_total - std::min(progress->files_total, progress->files_left));
    status.set_resync_bytes_total(progress->bytes_total);
    status.set_resync_bytes_done(progress->bytes_total - std::min(progress->bytes_total, progress->bytes_left));
    auto left = progress->time_left(env_.clock.now());
    status.set_resync_left_ms(left ? milliseconds_of(*left) : -1);
  }
  if (const ServerLink* link = links_->find(server.name)) {
    status.set_files(link->last_heartbeat.files());
    status.set_bytes(link->last_heartbeat.bytes());
    status.set_divergent(link->last_heartbeat.divergent());
    *status.mutable_space() = link->last_heartbeat.space();
    status.set_disk_free_bytes(link->last_heartbeat.disk_free_bytes());
    status.set_out_of_inodes(link->last_heartbeat.out_of_inodes());
    status.set_reserve_drawn(link->last_heartbeat.reserve_drawn());
    status.set_reserve_bytes(link->last_heartbeat.reserve_bytes());
    status.set_reserve_wanted_bytes(link->last_heartbeat.reserve_wanted_bytes());
    status.set_line_is_full(links_->line_is_full(server.name, env_.clock.now()));
    status.set_address_unreached(link->address_unreached);
    status.set_disk_waits(link->last_heartbeat.disk_waits());
    *status.mutable_scrub() = link->last_heartbeat.scrub();
    status.set_program_version(link->last_heartbeat.program_version());
    if (status.acting_primary()) status.set_announcement_refused(link->announcement_refused);
    if (link->last_heartbeat.clock_us() != 0) status.set_clock_ahead_ms(link->clock_ahead_us / 1000);
  }
  return status;
}

static bool share_machine(const Server* one, const Server* other) {
  if (one == nullptr || other == nullptr || one->replaced || other->replaced) return false;
  return !one->machine.empty() && whole_machine(one->machine) == whole_machine(other->machine);
}

wire::PairStatus ClusterCalls::pair_status(const Pair& pair) {
  wire::PairStatus status;
  status.set_pair(pair.name);
  status.set_epoch(number(pair.epoch));
  if (const Server* acting = catalogue_->server(pair.acting)) status.set_acting_primary(acting->name);
  status.set_serving(failover_->monitor().serving(pair.name));
  status.set_stale(!status.serving());
  status.set_hand_back_waits(failover_->monitor().hand_back_waits(pair.name));
  if (const Server* preferred = catalogue_->server(pair.preferred)) status.set_preferred(preferred->name);
  status.set_on_one_machine(share_machine(catalogue_->server(pair.home), catalogue_->server(pair.backup)));
  bool unknown = false;
  for (ServerId id : {pair.home, pair.backup}) {
    const Server* server = catalogue_->server(id);
    if (server == nullptr) continue;
    auto* member = status.add_members();
    *member = member_status(pair, *server);
    const ReplicationWorker* worker = failover_->worker(server->name);
    if (!server->in_sync && links_->peer(server->name)) member->set_resync_waits_for(worker->hints()->waits_for(server->name));
    const Lag lag = catalogue_->lag(id);
    // An empty disk, say: what is there is not known, and jobs do not tell.
    unknown |= server->replaced || (!catalogue_->contents_known(id) && !worker->is_compared());
    status.set_files_at_risk(status.files_at_risk() + lag.files);
    status.set_bytes_at_risk(status.bytes_at_risk() + lag.bytes);
    if (const auto& why = worker->relayed_why(); !why.empty()) status.set_relayed(why);
    status.set_oldest_at_risk_ms(std::max(status.oldest_at_risk_ms(), member->oldest_job_ms()));
    // No job tells of what could not be announced.
    if (!member->announcement_refused().empty()) {
      const int64_t refused_ms = milliseconds_of(env_.clock.now() - links_->find(server->name)->refused_since);
      status.set_oldest_at_risk_ms(std::max(status.oldest_at_risk_ms(), refused_ms));
    }
  }
  status.set_files_at_risk(status.files_at_risk() - catalogue_->files_lacked_by_both(pair));
  // All there is, and not twice where neither half is known.
  if (unknown) {
    status.set_files_at_risk(std::max(status.files_at_risk(), pair.files));
    status.set_bytes_at_risk(std::max(status.bytes_at_risk(), pair.bytes));
  }
  status.set_lost_files(catalogue_->lost_files(pair.id));
  // Old news is for INFO and EVENTS.
  if (!pair.lost_disk.empty() && catalogue_->now_us() - pair.lost_us < kLostShownUs) {
    status.mutable_lost_disk()->set_server(pair.lost_disk);
    status.mutable_lost_disk()->set_time_us(pair.lost_us);
  }
  if (status.members_size() < 2) {
    // Without an understudy every file is on one machine only.
    status.set_files_at_risk(pair.files);
    status.set_bytes_at_risk(pair.bytes);
  }
  return status;
}

bool ClusterCalls::beats(const std::string& server) const {
  const auto silent = failover_->monitor().heartbeat_age(server, env_.clock.now());
  return silent && *silent < 2 * failover_->monitor().settings().heartbeat_interval;
}

Task<void> ClusterCalls::ask_to_tell(PairId id, std::set<PairId>* told) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  if (pair == nullptr || acting == nullptr || !failover_->monitor().serving(pair->name) || !beats(acting->name)) co_return;
  const Epoch epoch = pair->epoch;
  // Two announcements may have to pass this name node's own disk.
  const ServerLink* link = links_->find(acting->name);
  const Duration patience = kTellWithin + std::min<Duration>(link == nullptr ? Duration() : 4 * link->announcement_took, kOwnDiskWithin);
  auto flushed = co_await call_server<wire::FlushReply>(links_, acting->name, wire::FLUSH, wire::FlushRequest(), patience);
  const Pair* now = catalogue_->pair(id);
  if (flushed && now != nullptr && now->epoch == epoch) told->insert(id);
}

Task<wire::StatusReply> ClusterCalls::status() {
  // What is queued for a half says nothing of what the other one has not announced yet.
  std::set<PairId> told;
  TaskGroup telling(env_.executor);
  for (const auto& [id, pair] : catalogue_->pairs()) telling.spawn(ask_to_tell(id, &told));
  co_await telling.join();
  wire::StatusReply reply = known_status();
  for (wire::PairStatus& status : *reply.mutable_pairs()) {
    const Pair* pair = catalogue_->pair(status.pair());
    const bool has_told = pair != nullptr && told.contains(pair->id);
    // It may be there, and acknowledge what nobody here knows of. One that is not in sync has no epoch to do so.
    for (auto& member : *status.mutable_members()) {
      const bool may = !has_told && member.acting_primary() && member.in_sync() && member.state() == wire::MemberStatus::ALIVE;
      if (may) member.set_state(wire::MemberStatus::ABSENT);
      const bool is_there = may && beats(member.server());
      if (!is_there) member.clear_announcement_refused();
      member.set_no_room_to_act(is_there && failover_->monitor().refused_at(member.server()));
    }
  }
  co_return reply;
}

wire::StatusReply ClusterCalls::known_status() {
  wire::StatusReply reply;
  auto* name_node = reply.add_name_nodes();
  name_node->set_id(facts_.id);
  name_node->set_address(facts_.address);
  name_node->set_leader(true);
  name_node->set_program_version(kVersion);
  name_node->set_raft_index(catalogue_->applied_index());
  if (auto space = env_.disk.space(facts_.folder)) {
    name_node->set_disk_free_bytes(space->free_bytes);
    name_node->set_out_of_inodes(space->out_of_inodes);
  }
  if (const DiskReserve* reserve = env_.disk.reserve()) {
    name_node->set_reserve_bytes(reserve->held_bytes());
    name_node->set_reserve_wanted_bytes(reserve->wanted_bytes());
  }
  for (const auto& [id, pair] : catalogue_->pairs()) *reply.add_pairs() = pair_status(pair);
  for (const auto& [name, last] : links_->turned_away()) {
    // One that no pair counts on matters for as long as it comes.
    const Server* known = catalogue_->server(name);
    const bool counted_on = known != nullptr && !known->replaced;
    if (counted_on || env_.clock.now() < last + kComesAgainWithin) reply.add_turned_away(name);
  }
  reply.set_files(catalogue_->files());
  reply.set_folders(catalogue_->folders());
  reply.set_removed_files(catalogue_->removed_size().files);
  reply.set_removed_bytes(catalogue_->removed_size().bytes);
  reply.set_cluster_id(catalogue_->cluster_id());
  const MonitorSettings& settings = failover_->monitor().settings();
  reply.set_heartbeat_interval_ms(milliseconds_of(settings.heartbeat_interval));
  reply.set_failure_timeout_ms(milliseconds_of(settings.failure_timeout));
  const DurabilitySettings& durability = facts_.durability;
  reply.set_durability(durability.sync ? "sync" : "async");
  reply.set_replication_path(durability.direct ? "direct" : "relay");
  reply.set_hints(durability.hints);
  reply.set_hint_bytes(catalogue_->all_hints().bytes);
  reply.set_hint_bytes_max(durability.hint_bytes_max);
  reply.set_hint_interval_ms(milliseconds_of(durability.hint_interval));
  reply.set_hint_ttl_ms(milliseconds_of(durability.hint_ttl));
  return reply;
}

// Where to go on for somebody who last saw event `id`. After a restore that number may be another event's, so then the time decides.
uint64_t ClusterCalls::seen_upto(uint64_t id, int64_t time_us) {
  const auto time_of = [this](uint64_t of) {
    const auto rows = catalogue_->events(of - 1, 1);
    wire::Event event;
    return !rows.empty() && event.ParseFromString(rows.front().content) ? event.time_us() : 0;
  };
  if (id == 0 || time_us == 0 || time_of(id) == time_us) return id;
  const auto ids = std::views::iota(uint64_t{1}, std::min(id, catalogue_->last_event()) + 1);
  return static_cast<uint64_t>(std::ranges::partition_point(ids, [&](uint64_t of) { return time_of(of) <= time_us; }) - ids.begin());
}

Task<wire::EventsReply> ClusterCalls::events(wire::EventsRequest request) {
  request.set_after(seen_upto(request.after(), request.after_time_us()));
  Duration patience = std::min<Duration>(bounded_ms(request.wait_ms()), kEventsWaitMax);
  Instant end = env_.clock.now() + patience;
  while (request.wait() && waits_ && catalogue_->last_event() <= request.after() && env_.clock.now() < end) {
    co_await wait_until(env_, {&catalogue_->applied(), &waits_no_more_}, end);
  }
  wire::EventsReply reply;
  uint32_t limit = request.limit() == 0 ? kEventsMax : std::min(request.limit(), kEventsMax);
  auto rows = catalogue_->events(request.after(), limit);
  for (const EventRow& row : rows) {
    auto* event = reply.add_events();
    if (!event->ParseFromString(row.content)) event->Clear();
    event->set_id(row.id);
  }
  reply.set_more(rows.size() == limit);
  co_return reply;
}

Task<Result<wire::ExplainReply>> ClusterCalls::explain(wire::ExplainRequest request, std::string user) {
  auto node = catalogue_->find(request.path());
  if (!node) co_return std::unexpected(node.error());
  wire::ExplainReply reply;
  if (node->kind == NodeKind::kLink) {
    auto target = catalogue_->find(request.path(), /*follow_link=*/true);
    reply.add_lines(target ? "a link: all this is of " + printable_whole(catalogue_->path_of(target->id).value_or("")) : "a link that leads nowhere");
    if (target) node = std::move(target);
  }
  CO_RETURN_IF_ERROR(catalogue_->check_right(*node, request.path(), user, Right::kRead));
  *reply.mutable_location() = names_->location(*node, user);
  const Pair* place = node->kind == NodeKind::kFolder ? catalogue_->pair(catalogue_->wanted_place(node->id)) : nullptr;
  if (place != nullptr) reply.mutable_location()->set_place(place->name);
  auto& name = *reply.mutable_location()->mutable_name();
  name.clear_readers();
  name.clear_writers();
  for (const auto& grant : catalogue_->who_may(*node)) {
    auto* told = reply.add_grants();
    told->set_user(grant.user);
    told->set_right(static_cast<uint32_t>(grant.right));
    told->set_path(catalogue_->path_of(grant.from).value_or(""));
    told->set_owner(grant.owner);
    // Everybody who may, whatever says so.
    if (grant.user != node->owner) (grant.right == Right::kRead ? name.add_readers() : name.add_writers())->assign(grant.user);
  }
  // Who else reads it is its owner's to know; who was the last, every reader's.
  const bool owns = catalogue_->right_of(*node, user) == Right::kOwn;
  for (const ReadRow& read : catalogue_->reads(node->id, owns ? kReadersTold : 1)) {
    auto* told = reply.add_reads();
    told->set_user(read.user);
    told->set_time_us(read.time_us);
  }
  const auto [pair, acting, other] = catalogue_->halves(node->pair);
  if (node->kind != NodeKind::kFile || pair == nullptr) {
    const auto lacking = catalogue_->yet_to_get_name(node->id);
    reply.add_lines(lacking.empty() ? "a name: it stands in the name node's log, and in every storage server's"
                                    : fmt::format("a name: it stands in the name node's log, and is yet to reach {}", fmt::join(lacking, ", ")));
    co_return reply;
  }
  if (auto lost = catalogue_->lost().find(node->id); lost != catalogue_->lost().end()) {
    *reply.mutable_lost()->mutable_version() = to_wire(lost->second.version);
    reply.mutable_lost()->mutable_disk()->set_server(lost->second.server);
    reply.mutable_lost()->mutable_disk()->set_time_us(lost->second.time_us);
  }
  if (!pair->lost_disk.empty() && node->announced.epoch < pair->lost_before) {
    reply.mutable_lost_disk()->set_server(pair->lost_disk);
    reply.mutable_lost_disk()->set_time_us(pair->lost_us);
  }
  const std::string acting_name = acting == nullptr ? "" : acting->name;
  std::vector<std::string> members;
  for (ServerId id : {pair->home, pair->backup}) {
    if (const Server* server = catalogue_->server(id)) members.push_back(server->name);
  }
  for (const std::string& name : members) {
    wire::CopyStatus copy;
    copy.set_server(name);
    copy.set_acting_primary(name == acting_name);
    if (const Server* server = catalogue_->server(name)) {
      copy.set_address(server->address);
      copy.set_in_sync(failover_->is_in_sync(*server));
      if (auto job = catalogue_->job(server->id, node->id)) {
        copy.set_jobs(1);
        copy.set_behind_bytes(job->bytes);
        copy.set_behind_ms(std::max<int64_t>(0, catalogue_->now_us() - job->created_us) / 1000);
      }
    }
    wire::MemberStatRequest ask;
    ask.set_file_id(number(node->id));
    auto stat = co_await side_call_server<wire::MemberStatReply>(links_, name, wire::MEMBER_STAT, ask);
    if (stat) {
      copy.set_reachable(true);
      copy.set_has_file(stat->has_file());
      *copy.mutable_head() = stat->head();
      copy.set_size_bytes(stat->size_bytes());
      std::set<Version> came_back;
      for (const auto& version : stat->came_back()) came_back.insert(from_wire(version));
      for (const auto& version : stat->divergent()) {
        if (!came_back.contains(from_wire(version))) *copy.add_divergent() = version;
      }
    }
    *reply.add_copies() = std::move(copy);
  }
  for (std::string& line : prospects(reply, failover_->monitor().serving(reply.location().pair()))) reply.add_lines(std::move(line));
  for (const wire::CopyStatus& copy : reply.copies()) {
    if (links_->told_of_damage(copy.server())) reply.add_lines(copy.server() + " has damage that is not repaired; EVENTS says in which files");
  }
  co_return reply;
}

}  // namespace understudy
