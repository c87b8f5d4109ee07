#include "ss/links/name_node_link.h"

#include <algorithm>
#include <sstream>

#include "common/base/amounts.h"
#include "common/base/version.h"
#include "common/base/bounded_time.h"
#include "common/base/line_budget.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"
#include "common/wire/call.h"
#include "ss/links/enrollment.h"
#include "ss/links/second_copies.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRegisterAgainMin = 20ms;
constexpr Duration kRegisterAgainMax = 500ms;
constexpr Duration kAgainMin = 100ms;
constexpr Duration kAgainMax = 2s;
constexpr Duration kNameNodeTimeout = 2s;
constexpr Duration kSilentNameNode = 300ms;
// A name node that was there a moment ago is likely to be starting anew, and everybody waits for this server then.
constexpr Duration kRestartsWithin = 30s;
constexpr Duration kRegisterTimeout = 10s;
constexpr uint32_t kHeartbeatsInFlightMax = 8;
constexpr Duration kLookAtCertificate = 500ms;
constexpr size_t kNameNodesMax = 32;
constexpr char kNameNodesFile[] = "/name-nodes";
constexpr uint32_t kNameNodesFileMax = 16 << 10;

// Another name node, or the same a little later, may answer otherwise.
bool is_passing(Code code) {
  return code == Code::kUnavailable || code == Code::kMoved || code == Code::kInternal ||
         code == Code::kStaleEpoch || code == Code::kNoSpace;
}

}  // namespace

struct NameNodeLink::Connected {
  explicit Connected(NameNodeLink* link) : link_(link) {}
  Connected(const Connected&) = delete;
  Connected& operator=(const Connected&) = delete;
  // Destroying the tasks first: they use the peer.
  ~Connected() {
    tasks.cancel();
    link_->end_registration();
    link_->second_copies_->set_name_node(nullptr);
    link_->heartbeats_in_flight_ = 0;
    link_->heartbeat_due_.reset();
    link_->side_.reset();
    link_->side_for_calls_.reset();
    link_->peer_.reset();
  }
  NameNodeLink* link_;
  TaskGroup tasks{link_->state_->env.executor};
};

NameNodeLink::NameNodeLink(ServerState* state, Announcer* announcer, PeerHandler* calls, PeerHandler* side_calls,
                           SecondCopies* second_copies, Incarnation incarnation, Address address)
    : state_(state),
      announcer_(announcer),
      second_copies_(second_copies),
      calls_(calls),
      side_calls_(side_calls),
      incarnation_(incarnation),
      address_(std::move(address)),
      heartbeat_interval_(1s),
      failure_timeout_(3s),
      name_nodes_(state->options.name_nodes),
      watch_(state->env, greeting(), [this](const wire::Leadership& told) { heard(told); }),
      changed_(state->env.executor),
      lease_retry_(kRegisterAgainMin),
      disk_(state->options.disk_limit) {}

NameNodeLink::~NameNodeLink() = default;

Task<Error> NameNodeLink::run() {
  co_await recall_name_nodes();
  TaskGroup remembering(state_->env.executor);
  remembering.spawn(remember_name_nodes());
  Duration backoff = kRegisterAgainMin;
  for (size_t turn = 0;;) {
    at_ = leader_.empty() ? name_nodes_[turn++ % name_nodes_.size()] : std::exchange(leader_, {});
    auto ended = co_await stay_connected(at_);
    at_.clear();
    term_ = 0;
    if (!ended && !is_passing(ended.error().code)) co_return ended.error();
    if (ended) {
      backoff = kRegisterAgainMin;  // It worked for a while.
    } else if (leader_.empty() && attempts_failed_++ == name_nodes_.size()) {
      log_warning("no name node takes this server, trying on: " + ended.error().to_string());
    }
    if (!leader_.empty() && backoff < kRegisterAgainMax) {
      backoff = std::min(backoff * 2, kRegisterAgainMax);  // They may name each other for a moment.
      if (ended) continue;
    }
    const bool restarts = nobody_there_ && ever_registered_ && state_->env.clock.now() < registered_until_ + kRestartsWithin;
    if (restarts) backoff = std::min(backoff, kAgainMin);
    co_await until_new_leader(leader_.empty() ? backoff : kRegisterAgainMin);
    backoff = std::min(backoff * 2, kRegisterAgainMax);
  }
}

// A new leader changes no name before it has heard the storage servers.
Task<void> NameNodeLink::until_new_leader(Duration at_most) {
  const Instant end = state_->env.clock.now() + at_most;
  const uint64_t term = term_named_;
  while (term_named_ == term && state_->env.clock.now() < end) co_await wait_until(state_->env, {&changed_}, end);
}

Task<void> NameNodeLink::await_disk(bool* waiting) {
  auto flushed = state_->store->flush();
  (void)co_await flushed;
  *waiting = false;
}

Task<void> NameNodeLink::watch_disk(Partner* told) {
  bool waiting = false;
  TaskGroup beside(state_->env.executor);
  while (true) {
    const Lsn durable = state_->store->durable_lsn();
    if (!std::exchange(waiting, true)) beside.spawn(await_disk(&waiting));
    co_await sleep_for(state_->env, DiskWatch::kLookEvery);
    const bool was_away = disk_.stays_away(), hung = disk_.hangs();
    disk_.looked(waiting && state_->store->durable_lsn() == durable, registered_ && partner_can_go_on_);
    if (was_away == disk_.stays_away() && hung == disk_.hangs()) continue;
    if (!disk_.hangs()) {
      log_info("the disk answers again");
      continue;
    }
    wire::Event event;
    event.set_kind("disk-hangs");
    event.set_text("its disk has not finished a write for " + format_age(state_->options.disk_limit / 1ms) +
                   (disk_.stays_away() ? ", and it stays away until it does" : ", and no other half can go on for it"));
    told->report(std::move(event));
  }
}

wire::HelloRequest NameNodeLink::greeting() const {
  wire::HelloRequest hello;
  hello.set_protocol_version(kProtocolVersion);
  hello.set_role(wire::HelloRequest::STORAGE_SERVER);
  hello.set_name(state_->options.name);
  hello.set_cluster_id(state_->cluster_id);
  return hello;
}

PeerOptions NameNodeLink::peer_options() const {
  return {.handled_bytes_max = ServerState::kNameNodeBytesMax, .observer = state_->observer, .compresses = state_->options.compress != false};
}

void NameNodeLink::learn(const Address& name_node) {
  if (name_nodes_.size() < kNameNodesMax && std::ranges::find(name_nodes_, name_node) == name_nodes_.end()) name_nodes_.push_back(name_node);
}

// The one that --nm names may be the one that is away.
Task<void> NameNodeLink::recall_name_nodes() {
  const std::string path = state_->options.folder + kNameNodesFile;
  if (!state_->env.disk.info(path)) co_return;
  auto text = co_await read_small_file(state_->env, path, kNameNodesFileMax);
  group_ = remembered_ = text.value_or("");
  std::istringstream lines(group_);
  for (Address address; lines >> address;) learn(address);
}

Task<void> NameNodeLink::remember_name_nodes() {
  while (true) {
    while (group_ == remembered_) {
      auto changed = changed_.wait();
      co_await changed;
    }
    const std::string group = group_;
    auto writing = replace_small_file(state_->env, state_->options.folder + kNameNodesFile, group);
    if (co_await writing) {
      remembered_ = group;
    } else {
      co_await sleep_for(state_->env, kAgainMax);
    }
  }
}

void NameNodeLink::heard(const wire::Leadership& told) {
  std::string group;
  for (const std::string& address : told.name_nodes()) {
    learn(address);
    group += address + "\n";
  }
  if (told.here() && std::exchange(group_, group) != group) changed_.notify_all();
  // Others may have joined the one that this server is registered at.
  for (const Address& address : name_nodes_) {
    if (told.name_nodes_size() > 1 && address != at_) watch_.add(address);
  }
  // The one that this server is registered at leads in term_: only a later one is another leader.
  if (told.leader().empty() || told.leader() == at_ || told.term() <= term_) return;
  leader_ = told.leader();
  leader_answers_ |= told.here();
  term_named_ = std::max(term_named_, told.term());
  wake(/*lost=*/true);
}

Task<Result<wire::HelloReply>> NameNodeLink::dial(Address address, Connected* connected) {
  wire::HelloRequest hello = greeting();
  hello.set_hears_leadership(true);
  auto connected_to = co_await state_->env.net.connect(address, kNameNodeTimeout);
  nobody_there_ = !connected_to && connected_to.error().code == Code::kUnavailable;
  if (!connected_to) co_return std::unexpected(for_now(connected_to.error()));
  auto connection = *std::move(connected_to);
  if (!connection->identity().may_be(PeerIdentity::Role::kNameNode)) {
    co_return fail(Code::kUnavailable, address + ": is no name node of this cluster, by its certificate; check --nm");
  }
  peer_ = std::make_unique<Peer>(state_->env, std::move(connection), this, peer_options());
  connected->tasks.spawn(peer_->run());
  auto greeted = co_await call<wire::HelloReply>(peer_.get(), wire::HELLO, hello, kNameNodeTimeout);
  if (!greeted) co_return std::unexpected(for_now(greeted.error()));
  co_return greeted;
}

Task<void> NameNodeLink::dial_into(Address address, Connected* connected, std::optional<Result<wire::HelloReply>>* greeted) {
  *greeted = co_await dial(std::move(address), connected);
  changed_.notify_all();
}

// One that is silent may hang, or its machine is off.
Task<Result<wire::HelloReply>> NameNodeLink::dial_unless_another_leads(Address address, Connected* connected) {
  Env& env = state_->env;
  std::optional<Result<wire::HelloReply>> greeted;
  TaskGroup dialling(env.executor);
  dialling.spawn(dial_into(address, connected, &greeted));
  const Instant silent_at = env.clock.now() + kSilentNameNode;
  while (!greeted && env.clock.now() < silent_at) co_await wait_until(env, {&changed_}, silent_at);
  for (const Address& other : std::vector(name_nodes_)) {
    if (!greeted && !group_.empty() && other != address) watch_.add(other);
  }
  while (!greeted && !leader_answers_) {
    auto changed = changed_.wait();
    co_await changed;
  }
  if (!greeted) co_return fail(Code::kUnavailable, address + " does not answer, and another one leads");
  co_return *std::move(greeted);
}

Task<Status> NameNodeLink::stay_connected(Address address) {
  lost_ = register_again_ = leader_answers_ = false;
  Connected connected(this);
  const auto greeted = co_await dial_unless_another_leads(address, &connected);
  if (!greeted) co_return std::unexpected(greeted.error());
  if (const wire::Leadership& told = greeted->leadership(); greeted->has_leadership()) {
    if (!told.here()) {
      heard(told);
      watch_.add(address);  // It may be the only one in reach, and tell the leader so.
      co_return fail(Code::kUnavailable, address + " does not lead");
    }
    term_ = told.term();
    // The others may have named this one by another address meanwhile.
    if (term_ >= term_named_) {
      leader_.clear();
      lost_ = false;
    }
    heard(told);
  }
  watch_.watch(greeted->has_leadership() ? name_nodes_ : std::vector<Address>(), address);
  CO_RETURN_IF_ERROR(co_await register_here(peer_.get()));
  attempts_failed_ = 0;
  connected.tasks.spawn(send_heartbeats(peer_.get()));
  if (state_->options.enrollment) connected.tasks.spawn(keep_certificate(peer_.get()));
  // Every registration is a command in the name node's log: not too often.
  Duration again_after = kAgainMin;
  while (!lost_ && !peer_->closed()) {
    if (!registered_) {
      co_await until_new_leader(again_after);
      if (lost_) break;
      again_after = std::min(again_after * 2, kAgainMax);
      auto again = co_await register_here(peer_.get());
      if (!again && !is_passing(again.error().code)) co_return again;
      if (!again) break;
    }
    register_again_ = false;
    Lsn confirmed = announcer_->confirmed();
    TaskGroup announcing(state_->env.executor);
    announcing.spawn(announce(peer_.get()));
    while (!lost_ && !register_again_) {
      auto changed = changed_.wait();
      co_await changed;
    }
    end_registration();
    second_copies_->set_name_node(nullptr);
    if (announcer_->confirmed() > confirmed) again_after = kAgainMin;
  }
  co_return Status{};
}

// A server that was taken once does not end because a stranger answers at its name node's address.
Error NameNodeLink::for_now(const Error& error) {
  bool stranger = error.code == Code::kUnauthenticated || error.code == Code::kInvalid;
  // Nor because its name is not known yet, as just after the machine's start.
  const bool unresolved = error.message.starts_with("cannot connect to ") && !state_->cluster_id.empty();
  // Nor does any while another address may be right: one name node may have missed a new authority.
  if (stranger) strangers_.insert(at_);
  const bool others_left = strangers_.size() < std::set(name_nodes_.begin(), name_nodes_.end()).size();
  std::string why = error.message;
  if (error.code == Code::kUnauthenticated) why += "; if the cluster has a new authority, give a fresh --join-token";
  const bool passes = (ever_registered_ || !group_.empty() || unresolved || others_left) && stranger;
  return {passes ? Code::kUnavailable : error.code, std::move(why)};
}

wire::RegisterRequest NameNodeLink::registration() {
  auto& fence = state_->fence;
  // A drain that was cut short: whoever hears "not serving" may let the other half
  // serve, so the lease is given back before it is said.
  if (fence.draining()) {
    fence.end_drain(fence.serving());
    state_->epoch_ended();
  }
  auto self = state_->env.processes.self();
  wire::RegisterRequest request;
  request.set_server(state_->options.name);
  request.set_backup_of(state_->options.backup_of);
  request.set_store_id(state_->store->store_id());
  request.set_incarnation(incarnation_);
  request.set_address(address_);
  request.set_advertises(!state_->options.advertise.empty());
  request.set_machine(self.machine);
  request.set_pid(self.pid);
  request.set_pid_start_time(self.start_time);
  request.set_log_end_lsn(number(state_->store->durable_lsn()));
  request.set_epoch(number(fence.last_served()));
  request.set_damaged(state_->store->damaged_at_start());
  request.set_moves_partitions(true);
  request.set_epoch_seen(number(fence.greatest_seen()));
  *request.mutable_newest_name() = state_->store->newest_name();
  request.set_serving(fence.serving() != kNoEpoch);
  request.set_empty(state_->store->empty());
  request.set_cluster_id(state_->cluster_id);
  // A log that lost records may have lost the newest name of a file.
  request.set_reads_by_name(!state_->store->damaged_at_start());
  return request;
}

Task<Status> NameNodeLink::register_here(Peer* peer) {
  if (disk_.stays_away()) co_return fail(Code::kUnavailable, "this server's disk hangs");
  partner_can_go_on_ = false;
  auto request = registration();
  state_->partitions.registering();
  Instant asked = state_->env.clock.now();
  CO_ASSIGN_OR_RETURN(
      auto reply, co_await call<wire::RegisterReply>(peer, wire::REGISTER, request, kRegisterTimeout));
  if (!state_->cluster_id.empty() && state_->cluster_id != reply.cluster_id()) {
    co_return fail(Code::kConflict, "the data folder " + state_->options.folder +
                                        " belongs to another cluster (" + state_->cluster_id +
                                        "); give another --data or --nm");
  }
  if (state_->cluster_id.empty()) {
    CO_RETURN_IF_ERROR(co_await state_->store->set_identity(reply.cluster_id(), state_->options.name));
    state_->cluster_id = reply.cluster_id();
  }
  if (reply.heartbeat_interval_ms() > 0) heartbeat_interval_ = bounded_ms(reply.heartbeat_interval_ms());
  if (reply.failure_timeout_ms() > 0) failure_timeout_ = bounded_ms(reply.failure_timeout_ms());
  if (reply.edit_idle_limit_ms() > 0) state_->edits.set_idle_limit(bounded_ms(reply.edit_idle_limit_ms()));
  state_->pair = reply.pair();
  if (request.serving() && reply.acting_epoch() != request.epoch()) epoch_is_over(Epoch{request.epoch()});
  second_copies_->learn(reply.second_copy());
  state_->learn(reply.partitions());
  state_->partitions.registered();
  state_->guard.set_keys(reply.capability_keys());
  state_->guard.learn_time(reply.server_time_us(), asked);
  state_->guard.registered(reply.server_time_us());
  Retention retention;
  retention.versions = reply.retain_versions();
  retention.age = bounded_ms(reply.retain_age_ms());
  retention.deleted = bounded_ms(reply.retain_deleted_ms());
  state_->store->set_retention(retention);
  if (reply.disk_told_full()) state_->store->was_told_full();
  announcer_->go_on_after(Lsn{reply.announced_lsn()});
  registered_ = true;
  state_->stops_unheard = false;
  if (reply.takes_side_heartbeats() && !side_) side_.emplace(state_->env, at_, greeting(), side_heartbeat_request(), SideLine::Calls{});
  takes_side_calls_ = reply.takes_side_calls();
  second_copies_->set_name_node(peer);
  state_->sync_writes->wake();
  if (!std::exchange(ever_registered_, true) && state_->options.first_registered) state_->options.first_registered(peer->address());
  log_info("registered " + state_->options.name + " of pair " + reply.pair() + " at " + peer->address());
  co_return Status{};
}

// Whatever the clock says of its lease: a machine that was paused may not see it there.
void NameNodeLink::epoch_is_over(Epoch epoch) {
  if (state_->fence.serving() != epoch || epoch == kNoEpoch) return;
  log_warning("epoch " + std::to_string(number(epoch)) + " is over here: the name node says so");
  (void)state_->fence.begin_drain(epoch);
  state_->fence.end_drain(epoch);
  state_->epoch_ended();
}

Task<Result<Reply>> NameNodeLink::done() { co_return make_reply(wire::Done()); }

Task<void> NameNodeLink::announce(Peer* peer) {
  co_await announcer_->run(peer, std::max<Duration>(failure_timeout_, 5s));
  wake(/*lost=*/false);
}

Task<Result<Reply>> NameNodeLink::handle(Peer* peer, uint16_t type, Bytes message, Bytes body) {
  if (type == wire::LEADERSHIP) {
    auto told = parse_message<wire::LeadershipRequest>(message);
    if (told) heard(told->now());
    return done();
  }
  return calls_->handle(peer, type, std::move(message), std::move(body));
}

void NameNodeLink::closed(Peer*) { wake(/*lost=*/true); }

void NameNodeLink::wake(bool lost) {
  if (lost) lost_ = true;
  else register_again_ = true;
  changed_.notify_all();
}

void NameNodeLink::heartbeat_soon() {
  if (heartbeat_due_) heartbeat_due_->try_set({});
}

Task<void> NameNodeLink::send_heartbeats(Peer* peer) {
  TaskGroup in_flight(state_->env.executor);
  while (!lost_) {
    const Instant now = state_->env.clock.now(), next = now + heartbeat_interval_;
    // Sent on time also while earlier ones wait for their answers.
    if (heartbeats_in_flight_ < kHeartbeatsInFlightMax && !disk_.stays_away()) in_flight.spawn(heartbeat(peer));
    if (side_ && !disk_.stays_away()) in_flight.spawn(side_heartbeat_if_late(peer, now));
    if (takes_side_calls_ && !side_for_calls_ && peer->is_busy())
      side_for_calls_.emplace(state_->env, at_, greeting(), side_heartbeat_request(), SideLine::Calls{peer, side_calls_, peer_options()});
    Promise<Unit> due(state_->env.executor);
    heartbeat_due_ = due;
    auto timer = state_->env.clock.schedule(next, [due] { due.try_set({}); });
    co_await due.future();
    state_->env.clock.cancel(timer);
  }
}

Task<void> NameNodeLink::keep_certificate(Peer* peer) {
  while (!lost_) {
    co_await state_->options.enrollment->renew_if_due(peer);
    state_->options.enrollment->close_outdated();
    co_await sleep_for(state_->env, kLookAtCertificate);
  }
}

wire::HeartbeatRequest NameNodeLink::heartbeat_request() {
  wire::HeartbeatRequest request;
  request.set_server(state_->options.name);
  request.set_incarnation(incarnation_);
  request.set_epoch(number(state_->fence.last_served()));
  request.set_log_end_lsn(number(state_->store->durable_lsn()));
  request.set_files(state_->store->file_count());
  request.set_bytes(state_->store->byte_count());
  request.set_divergent(state_->store->divergent_count());
  request.set_capability_key(state_->guard.newest_key());
  request.set_program_version(kVersion);
  request.set_disk_waits(disk_.waits());
  if (state_->options.enrollment) request.set_trust_generation(state_->options.enrollment->generation());
  request.set_seeks_past(state_->store->seeks_past());
  request.set_files_gone(!state_->store->files_there());
  request.set_clock_us(state_->env.clock.wall().time_since_epoch().count());
  if (const auto began = state_->uploads.oldest_long_one()) request.set_long_upload_ms((state_->env.clock.now() - *began) / 1ms);
  *request.mutable_space() = state_->store->space();
  *request.mutable_scrub() = state_->store->scrub_status();
  if (auto space = state_->env.disk.space(state_->options.folder)) disk_space_ = *space;
  request.set_disk_free_bytes(disk_space_.free_bytes);
  request.set_out_of_inodes(disk_space_.out_of_inodes);
  if (const DiskReserve* reserve = state_->env.disk.reserve()) {
    request.set_reserve_drawn(reserve->drawn());
    request.set_reserve_bytes(reserve->held_bytes());
    request.set_reserve_wanted_bytes(reserve->wanted_bytes());
  }
  return request;
}

Task<void> NameNodeLink::heartbeat(Peer* peer) {
  ++heartbeats_in_flight_;
  auto request = heartbeat_request();
  for (const auto& [read, time_us] : std::exchange(state_->reads, {})) {
    auto* note = request.add_reads();
    note->set_file_id(number(read.first));
    note->set_user(read.second);
    note->set_time_us(time_us);
  }
  Instant sent = state_->env.clock.now();
  auto reply = co_await call<wire::HeartbeatReply>(peer, wire::HEARTBEAT, request, failure_timeout_);
  --heartbeats_in_flight_;
  if (!reply) {
    log_info("the name node does not answer heartbeats, connecting anew: " + reply.error().to_string());
    wake(/*lost=*/true);
    co_return;
  }
  answered_upto_ = std::max(answered_upto_, sent);
  if (reply->register_again()) {
    epoch_is_over(Epoch{request.epoch()});
    wake(/*lost=*/false);
    co_return;
  }
  second_copies_->learn(reply->second_copy());
  partner_can_go_on_ = reply->partner_can_go_on();
  if (!reply->capability_keys().empty()) state_->guard.set_keys(reply->capability_keys());
  state_->guard.learn_time(reply->name_node_time_us(), sent);
  if (state_->options.enrollment) state_->options.enrollment->heard(reply->trust_generation());
  // Up to where the other half has all of this log. An acting primary is told the position (0: not known, nothing goes);
  // a half that follows, only whether all of its past is there too.
  Replicated replicated;
  if (reply->lease_epoch() != 0) {
    replicated = {.all = Lsn{reply->replicated_lsn()}, .others = Lsn{reply->others_replicated_lsn()}, .other_is_new = reply->other_is_new()};
    replicated.acts = true;
    for (const auto& file : reply->files_behind()) replicated.behind[FileId{file.file_id()}] = Lsn{file.replicated_lsn()};
  } else if (reply->may_trim()) {
    replicated = {.all = Lsn{UINT64_MAX}, .is_filling = reply->is_filling()};
  }
  const bool told = reply->lease_epoch() != 0 || reply->may_trim();
  const bool spare = partner_can_go_on_ && !reply->partner_files_gone() && told && replicated.all >= announcer_->confirmed();
  spare_at_ = spare ? std::optional(sent) : std::nullopt;
  state_->store->set_trim_limits(std::move(replicated), announcer_->confirmed());
  state_->store->names_settled(reply->names_settled());
  auto& fence = state_->fence;
  fence.grant(Epoch{reply->lease_epoch()}, sent + bounded_ms(reply->lease_ms()));
  if (reply->lease_epoch() != 0 || fence.serving() == kNoEpoch || fence.lease_live(state_->env.clock.now())) {
    lease_retry_ = kRegisterAgainMin;
    co_return;
  }
  // Serving without a lease: this heartbeat may just have overtaken the answer to
  // SERVE. Ask again soon rather than refuse changes for a whole interval.
  if (lease_retry_ < heartbeat_interval_) {
    co_await sleep_for(state_->env, lease_retry_);
    lease_retry_ *= 2;
    heartbeat_soon();
  }
}

wire::SideHeartbeatRequest NameNodeLink::side_heartbeat_request() const {
  wire::SideHeartbeatRequest request;
  request.set_server(state_->options.name);
  request.set_incarnation(incarnation_);
  return request;
}

// `due`: when an ordinary one was.
Task<void> NameNodeLink::side_heartbeat_if_late(Peer* peer, Instant due) {
  co_await sleep_for(state_->env, heartbeat_interval_ / 4);
  if (answered_upto_ >= due) co_return;
  const Instant sent = state_->env.clock.now();
  wire::SideHeartbeatRequest request = side_heartbeat_request();
  request.set_epoch(number(state_->fence.last_served()));
  request.set_received_bytes(peer->received_bytes());
  request.set_clock_us(state_->env.clock.wall().time_since_epoch().count());
  const auto reply = co_await side_->beat(std::move(request), failure_timeout_);
  if (!reply) co_return;
  state_->fence.grant(Epoch{reply->lease_epoch()}, sent + bounded_ms(reply->lease_ms()));
  // While bytes flow and even the one before has no answer, all calls stand in that queue. On a line that is only long
  // they keep their time.
  const uint64_t carried = reply->received_bytes() + peer->received_bytes();
  const bool flows = carried >= std::exchange(carried_bytes_, carried) + kFullLineBytes;
  if (flows && heartbeats_in_flight_ > 1) peer->renew_calls();
}

Task<Result<Reply>> NameNodeLink::ask(uint16_t type, Bytes message, Duration timeout) {
  if (!peer_ || !registered_) co_return fail(Code::kUnavailable, "not connected to a name node");
  auto asking = peer_->call(type, std::move(message), {}, timeout);
  co_return co_await asking;
}

Task<Status> NameNodeLink::leave() { return say_goodbye(false, 2s); }

void NameNodeLink::end_registration() {
  if (std::exchange(registered_, false)) registered_until_ = state_->env.clock.now();
  state_->stops_unheard = stops_;
}

// The name node may be starting anew, or another one taking the lead.
Task<Status> NameNodeLink::ask_for_hand_over(Duration limit) {
  constexpr Duration kLeaderWithin = std::chrono::seconds(2), kLookAgain = std::chrono::milliseconds(20);
  Env& env = state_->env;
  const Instant needed_at = announcer_->may_have_more() ? env.clock.now() : Instant{};
  stops_ = true;
  state_->stops_unheard = !registered_;
  for (const Instant end = env.clock.now() + limit;;) {
    Status done = co_await say_goodbye(true, end - env.clock.now());
    if (done || (done.error().code != Code::kUnavailable && done.error().code != Code::kMoved)) co_return done;
    auto pause = sleep_for(env, kLookAgain);
    co_await pause;
    if (env.clock.now() >= (registered_ ? end : std::min(end, std::max(registered_until_, needed_at) + kLeaderWithin))) co_return done;
  }
}

Task<Status> NameNodeLink::say_goodbye(bool hand_over, Duration limit) {
  if (!peer_ || !registered_) co_return fail(Code::kUnavailable, "not connected to a name node");
  wire::LeaveRequest request;
  request.set_server(state_->options.name);
  request.set_incarnation(incarnation_);
  request.set_hand_over(hand_over);
  auto done = co_await peer_->call(wire::LEAVE, request.SerializeAsString(), {}, limit, Peer::Timeout::kFirm);
  if (!done) co_return std::unexpected(done.error());
  co_return Status{};
}

}  // namespace understudy
