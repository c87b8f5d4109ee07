#include "nm/name_node.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/name_node_files.h"
#include "common/base/log_once.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "common/sqlite/settle_log.h"
#include "common/tls/tls_net.h"
#include "common/wire/understudy.pb.h"
#include "nm/access/authority.h"
#include "nm/access/capabilities.h"
#include "nm/access/password_file.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue_scrub.h"
#include "nm/disk_news.h"
#include "nm/core/command_level.h"
#include "nm/calls/balancer.h"
#include "nm/calls/cluster_calls.h"
#include "nm/failover/announcements.h"
#include "nm/moves/partition_moves.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/forced_promotion.h"
#include "nm/failover/halves_keeper.h"
#include "nm/replication/hint_delivery.h"
#include "nm/failover/hint_keeper.h"
#include "nm/failover/lead_mover.h"
#include "nm/failover/registration.h"
#include "nm/replication/hint_store.h"
#include "nm/name_node_session.h"
#include "nm/calls/group_calls.h"
#include "nm/raft/member_links.h"
#include "nm/rebuild/member_copies.h"
#include "nm/replication/remote_hints.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/people_calls.h"
#include "nm/calls/read_notes.h"
#include "nm/calls/trash_calls.h"
#include "nm/raft/raft_node.h"
#include "nm/servers/address_checks.h"
#include "nm/servers/contacts.h"
#include "nm/servers/lasting_troubles.h"
#include "nm/servers/stopped_servers.h"
#include "nm/servers/told_troubles.h"
#include "nm/servers/mark_teller.h"
#include "nm/rebuild/rebuild.h"
#include "nm/failover/sync_calls.h"
#include "nm/failover/untold_copies.h"
#include "nm/calls/trust_calls.h"

namespace understudy {
namespace {

constexpr char kCatalogueFile[] = "catalogue.db";
constexpr auto kHouseworkEvery = std::chrono::milliseconds(500);
constexpr uint64_t kLeavesFreeBytes = RaftNodeOptions().free_bytes_min;

std::string hex_id(Random& random) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string id;
  for (int half = 0; half < 2; ++half) {
    uint64_t bits = random.next();
    for (int i = 0; i < 16; ++i, bits >>= 4) id += kDigits[bits & 15];
  }
  return id;
}

// On a disk that fills up deletions go on, and what storage servers did already is
// noted; what keeps pairs serving goes on to the last byte.
Reserve reserve_for(const wire::Command& command) {
  switch (command.change_case()) {
    case wire::Command::kRemoveIntent:
    case wire::Command::kRemoveDone:
    case wire::Command::kRemoveFolder:
    case wire::Command::kRemoveLink:
    case wire::Command::kPurgeNodes:
    case wire::Command::kForgetDeleted:
    case wire::Command::kForgetFolders:
    case wire::Command::kUndeleteEnd:
    case wire::Command::kSetServerKey:
    case wire::Command::kDropJoinToken:
    case wire::Command::kAnnounced:
    case wire::Command::kJobsDone:
    case wire::Command::kDropHints:
    case wire::Command::kSetAccess:
    case wire::Command::kSetPassword:
    case wire::Command::kEndSession:
    case wire::Command::kRemoveUser:
    case wire::Command::kAddKeys:
    case wire::Command::kAddJobs:
    case wire::Command::kAddEvents: return Reserve::kHalf;
    case wire::Command::kRegisterServer:
    case wire::Command::kMemberFailed:
    case wire::Command::kMemberInSync:
    case wire::Command::kBeginEpoch:
    case wire::Command::kNoteLease:
    case wire::Command::kNoteStart:
    // Whoever was told "refused" must not see the file go after all.
    case wire::Command::kRemoveCancel: return Reserve::kAll;
    // Its version is stored already, and holds up its file without it.
    case wire::Command::kAddHints: return command.add_hints().sync() ? Reserve::kHalf : Reserve::kNone;
    case wire::Command::kTogether: {
      auto frees = [](const wire::Command& one) { return reserve_for(one) != Reserve::kNone; };
      return std::ranges::all_of(command.together().commands(), frees) ? Reserve::kHalf : Reserve::kNone;
    }
    default: return Reserve::kNone;
  }
}

}  // namespace

NameNode::NameNode(Env& env, NameNodeOptions options)
    : env_(env),
      options_(std::move(options)),
      role_changed_(env.executor),
      opening_hints_(env.executor, 1),
      vouched_(env.executor),
      backing_up_(env.executor, 1),
      crowd_(env, options_.clients_max),
      ages_(env, options_.folder, kCatalogueFile, [this] { return catalogue_ ? std::optional(catalogue_->now_us()) : std::nullopt; }),
      reserve_(env, {options_.folder, options_.reserve_bytes, kLeavesFreeBytes}),
      ended_(env.executor), started_(env.executor), roles_(env.executor), tasks_(env.executor) {}

NameNode::~NameNode() {
  roles_.cancel();
  drop_connections();
}

// Handlers live as long as their connection, and use all the rest.
void NameNode::drop_connections() {
  tasks_.cancel();
  links_.clear();
}

Future<Unit> NameNode::started() { return started_.future(); }

void NameNode::stop() {
  stopped_ = true;
  if (rebuild_) rebuild_->stop();
  ended_.try_set({});
}

// Where neither log nor catalogue can tell.
bool NameNode::was_one_of_several() const { return !options_.alone && KnownLevels::knows_others(env_, options_.folder); }

// The catalogue stands nowhere else: its log was cut when it had all that stood there.
Error NameNode::with_way_back(Error error) const {
  if (error.code != Code::kCorrupt || error.message.contains("--rebuild-from-servers") || error.message.contains("--join")) return error;
  if (was_one_of_several()) {
    error.message += kJoinAnew;
  } else {
    error.message += "; the catalogue is damaged: put back a copy of the folder, however old, or move "
                     "the folder away, put authority.pem from it into an empty one, and start there with --rebuild-from-servers (docs/operations.md)";
  }
  return error;
}

void NameNode::fatal(Error error) {
  error = with_way_back(std::move(error));
  log_error("the name node ends: " + error.to_string());
  ended_.try_set(std::unexpected(std::move(error)));
}

// Who asked the catalogue has got "nothing there" for an answer, and goes on with that until the next turn.
void NameNode::catalogue_failed(Error error) {
  crowd_.close_all();
  if (raft_) raft_->abandon();
  if (error.code != Code::kCorrupt) return fatal(std::move(error));
  if (!damage_) damage_ = error;
  ended_.try_set(std::unexpected(std::move(error)));
}

Task<Status> NameNode::run() {
  while (true) {
    const Status status = co_await run_until_damage();
    if (!damage_ || stopped_) co_return status;
    if (options_.alone) co_return std::unexpected(with_way_back(*damage_));
    drop_log();
    listener_.reset();
    co_await until_folder_rests();
    if (const Status mended = co_await mend(); !mended) {
      if (!address_.empty()) log_error("the name node ends: " + mended.error().to_string());
      co_return mended;
    }
    if (stopped_) co_return Status{};
    ended_ = Promise<Status>(env_.executor);
    if (!address_.empty()) options_.listen = address_;
  }
}

Task<Status> NameNode::run_until_damage() {
  LogOnce reopening("the catalogue that came whole waits for room");
  bool installed = false;
  while (true) {
    auto opened = co_await open();
    if (!opened && !stopped_ && installed && opened.error().code == Code::kNoSpace) {
      reopening.heard(opened);
      catalogue_.reset();
      auto pause = sleep_for(env_, kHouseworkEvery);
      co_await pause;
      continue;
    }
    if (!opened && !stopped_) co_return opened;
    if (!opened) co_return Status{};
    auto ended = ended_.future();
    tasks_.spawn(accept());
    roles_.spawn(keep_role());
    roles_.spawn(ask_whether_member());
    roles_.spawn(catalogue_->keep_checkpointed());
    catalogue_scrub_ = std::make_unique<CatalogueScrub>(env_, options_.scrub, options_.folder + "/" + kCatalogueFile);
    roles_.spawn(catalogue_scrub_->run(catalogue_.get()));
    roles_.spawn(fetch_spare_for_damage());
    scrub_ = std::make_unique<DiskScrub>(env_, options_.scrub, raft_.get(), [this] { return hints_if_any(); },
                                         [this](bool repaired, std::string text) { found_on_disk(repaired, std::move(text)); });
    roles_.spawn(scrub_->run());
    roles_.spawn(tell_of_disk());
    if (event_watcher_) roles_.spawn(watch_for_leader());
    if (authority_) roles_.spawn(keep_authority());
    roles_.spawn(keep_levels());
    roles_.spawn(let_go_of_hints());
    roles_.spawn(copies_->run());
    roles_.spawn(ages_.keep());
    roles_.spawn(watch_files());
    Status status = co_await ended;
    if (status && stopped_) co_await let_another_lead();
    if (listener_) listener_->close();
    if (status && stopped_ && leading_) co_await answer_the_last();
    roles_.cancel();
    leading_ = false;
    close_parts();
    listener_.reset();
    const bool leaps = doubt_ == Doubt::kLeapWanted;
    if (status) status = co_await close_log();
    installed = install_;
    if (!status || stopped_ || !(copy_noticed_ || install_ || leaps)) co_return status;
    if (install_) {
      co_await until_folder_rests();
      CO_RETURN_IF_ERROR(install_catalogue());
    }
    ended_ = Promise<Status>(env_.executor);
    options_.listen = address_;  // Where everybody looks for it.
  }
}

// No new requests of clients; those under way are answered. Storage servers go on being heard: leases hold, and what they announce counts.
Task<void> NameNode::answer_the_last() {
  const Instant end = env_.clock.now() + options_.stop_limit;
  crowd_.take_no_more();
  cluster_->wait_no_more();
  while (crowd_.unanswered() > 0 && env_.clock.now() < end) {
    auto fewer = wait_until(env_, {&crowd_.released()}, end);
    co_await fewer;
  }
  if (size_t left = crowd_.unanswered(); left > 0 && options_.stop_limit > Duration::zero()) {
    log_warning("stopping with requests without an answer: " + std::to_string(left) + "; who asked asks again");
  }
}

// Those first that use others.
void NameNode::close_parts() {
  drop_connections();
  stopped_servers_.reset();
  lasting_troubles_.reset();
  address_checks_.reset();
  group_.reset();
  trust_.reset();
  cluster_.reset();
  moves_.reset();
  balancer_.reset();
  halves_.reset();
  disk_news_.reset();
  trash_.reset();
  names_.reset();
  untold_copies_.reset();
  sync_.reset();
  announcements_.reset();
  lead_mover_.reset();
  hints_.reset();
  forced_promotion_.reset();
  registration_.reset();
  failover_.reset();
  people_.reset();
  marks_.reset();
  capabilities_.reset();
  sessions_.reset();
  delivery_.reset();
  hint_places_.reset();
}

Task<Status> NameNode::close_log() {
  co_await raft_->close();
  auto committed = install_ ? Status() : catalogue_->commit();  // One that is replaced needs no room.
  if (committed && !install_ && !stopped_) committed = leap();
  drop_log();
  co_return committed;
}

void NameNode::drop_log() {
  roles_.cancel();  // What the log asked for meanwhile.
  scrub_.reset();
  members_.reset();
  contacts_.reset();
  copies_.reset();
  hint_store_.reset();
  raft_.reset();
  catalogue_.reset();
  catalogue_scrub_.reset();
}

// A checkpoint or a copy that was given up goes on by the database's name, and a write lands in the log.
Task<void> NameNode::until_folder_rests() {
  while (env_.workers.busy()) co_await sleep_for(env_, std::chrono::milliseconds(2));
}

Status NameNode::claim_folder() {
  if (options_.folder.empty()) return fail(Code::kInvalid, "--data is empty; give a folder");
  RETURN_IF_ERROR(env_.disk.make_folder(options_.folder));
  ASSIGN_OR_RETURN(auto names, env_.disk.list(options_.folder));
  auto has = [&names](std::string_view name) { return std::ranges::find(names, name) != names.end(); };
  bool ours = has(kCatalogueFile);
  if (ours && !options_.rebuild_from.empty()) {
    return fail(Code::kInvalid, options_.folder + ": has a catalogue, which a rebuilding would replace; start without "
                                                  "--rebuild-from-servers, or give an empty --data");
  }
  if (has("store")) {
    return fail(Code::kInvalid, options_.folder + ": is a storage server's folder; give another --data");
  }
  if (has("removed")) {
    return fail(Code::kConflict, options_.folder + ": this name node was taken out of its group, or its folder is an older copy; to let one join again, give an empty --data and --join");
  }
  // Only what a start that was cut short, or whoever starts servers, leaves behind.
  constexpr std::string_view kLeftBehind[] = {"lock", "pid", "pid.new", "address", "address.new", "log", "audit", "stderr",
                                              "raft", "lost+found", "authority.pem", "authority.pem.new", "ca.pem", "ca.pem.new",
                                              "join-token", "join-token.new", "name-node-token", "name-node-token.new",
                                              "member", "member.new", "catalogue.incoming", "copies", "clocks", "clocks.new",
                                              "levels", "levels.new", "metrics", "metrics.new"};
  // A rebuilding that did not come to its end.
  constexpr std::string_view kRebuilding[] = {"catalogue.new", "catalogue.new-wal", "catalogue.new-shm", "rebuild.db",
                                              "rebuild.db-wal", "rebuild.db-shm", "catalogue.new-journal", "rebuild.db-journal"};
  auto rebuilding = [&](const std::string& name) { return std::ranges::find(kRebuilding, name) != std::end(kRebuilding); };
  if (!ours && options_.rebuild_from.empty() && std::ranges::any_of(names, rebuilding)) {
    return fail(Code::kInvalid, options_.folder + ": a rebuild was begun here, and did not end; give --rebuild-from-servers again");
  }
  for (const auto& name : names) {
    if (ours || rebuilding(name) || std::ranges::find(kLeftBehind, name) != std::end(kLeftBehind)) continue;
    if (!options_.join.empty() && outlasts_name_node(name)) continue;
    if (has("authority.pem") && has("raft"))
      return fail(Code::kInvalid, with_way_back({Code::kCorrupt, options_.folder + ": has no " + kCatalogueFile}).message);
    return fail(Code::kInvalid, options_.folder + ": has " + printable(name) + " but no " + kCatalogueFile +
                                    ": not a name node's folder; give an empty --data");
  }
  auto lock = env_.disk.lock(options_.folder + "/lock");
  if (!lock && lock.error().code == Code::kLocked) {
    return fail(Code::kLocked, options_.folder + ": another process has this folder; stop it, or give another --data");
  }
  if (!lock) return std::unexpected(lock.error());
  lock_ = *std::move(lock);
  // The scratch of a merge that ended between its commit and its tidying up may be as large as the catalogue.
  for (const auto& name : names) {
    if (ours && name.starts_with("rebuild.db") && rebuilding(name)) (void)env_.disk.remove(options_.folder + "/" + name);
  }
  return {};
}

Task<Status> NameNode::rebuild(const ClusterAuthority* authority) {
  RebuildOptions wanted{options_.folder, options_.listen, me_.id, options_.rebuild_from, options_.rebuild_without, authority};
  CO_RETURN_IF_ERROR(co_await list_servers(std::move(wanted)));
  options_.rebuild_from.clear();
  last_event_ = 0;
  co_return Status{};
}

Task<Status> NameNode::list_servers(RebuildOptions wanted) {
  wanted.listening = options_.waiting_at;
  Rebuild rebuild(env_, std::move(wanted));
  struct Running {
    Rebuild** at;
    ~Running() { *at = nullptr; }
  } running{&rebuild_};
  rebuild_ = &rebuild;
  if (stopped_) rebuild.stop();
  CO_RETURN_IF_ERROR(co_await rebuild.run());
  CO_ASSIGN_OR_RETURN(me_, co_await read_member_file(env_, options_.folder));
  // Those who came to be listed find it where it was.
  options_.listen = rebuild.address();
  co_return Status{};
}

RaftNodeOptions NameNode::log_options() const {
  RaftNodeOptions raft;
  raft.folder = options_.folder + "/raft";
  raft.id = me_.id;
  raft.address = std::to_string(me_.number);
  raft.joins = me_.id != MemberIdentity().id;  // The first of a cluster is the one that founds it.
  raft.had_others = was_one_of_several();
  raft.segment_size = options_.log_segment_size;
  // The log is trimmed by segments, and has to go round within the reserve.
  if (const uint64_t reserve = reserve_.wanted_bytes())
    raft.segment_size = std::min(raft.segment_size, std::max<uint64_t>(reserve / 8, 256 << 10));
  raft.snapshot_entries = options_.snapshot_entries;
  return raft;
}

// The catalogue, and the log that it follows.
Task<Status> NameNode::open_log() {
  const Status settled = co_await settle_log(env_, options_.folder + "/" + kCatalogueFile);
  if (!settled && settled.error().code == Code::kCorrupt) damage_ = settled.error();
  CO_RETURN_IF_ERROR(settled);
  auto on_fatal = [this](Error error) { fatal(std::move(error)); };
  auto catalogue = Catalogue::open(env_, options_.folder + "/" + kCatalogueFile, [this](Error error) { catalogue_failed(std::move(error)); });
  if (!catalogue && catalogue.error().code == Code::kCorrupt) damage_ = catalogue.error();
  if (!catalogue) co_return std::unexpected(catalogue.error());
  catalogue_ = *std::move(catalogue);
  catalogue_->set_ages(&ages_);
  troubles_ = std::make_unique<ToldTroubles>(catalogue_.get());
  if (catalogue_->log_begins_anew()) CO_RETURN_IF_ERROR(co_await begin_log_anew());

  members_ = std::make_unique<MemberLinks>(
      env_, [this] { return member_hello(); },
      [this](raft::MemberId from, uint16_t type, Bytes message) { return from_member(from, type, std::move(message)); },
      [this](const std::string& why) { end_as_given_up(why); });
  members_->set_observer(observer_);
  members_->look_also_at(options_.join, [this] { return raft_ && raft_->raft().leader() == raft::kNobody; });
  contacts_ = std::make_unique<Contacts>(env_, members_.get());
  RaftNodeOptions raft = log_options();
  raft.database_id = catalogue_->database_id();
  raft.applied_index = catalogue_->applied_index();
  RaftNodeHooks hooks;
  hooks.apply = [this](uint64_t index, BytesView command) {
    Bytes outcome = catalogue_->apply(index, command);
    // A leader that has stamped nothing yet says nothing of the time: all may have been off for days.
    if (raft_ && !command.empty() && raft_->raft().is_from_other_leader(index)) catalogue_->heard_time();
    return outcome;
  };
  hooks.make_durable = [this] { return catalogue_->make_durable(); };
  hooks.accepts = [this] { return catalogue_->accepts_changes(); };
  hooks.unused_bytes = [this] { return catalogue_->unused_bytes(); };
  hooks.fatal = on_fatal;
  hooks.send = [this](const raft::Message& message) { members_->send(message); };
  hooks.fetch = [this](raft::MemberId from) { roles_.spawn(fetch_all(from)); };
  hooks.span_at = [this](uint64_t index) { return catalogue_->start_span(index); };
  auto node = co_await RaftNode::start(env_, std::move(raft), std::move(hooks));
  if (!node && node.error().code == Code::kCorrupt && catalogue_->applied_index() == 0 && was_one_of_several())
    damage_ = Error{Code::kCorrupt, options_.folder + "/" + kCatalogueFile + ": is empty"};
  if (!node && node.error().code == Code::kConflict && catalogue_->has_servers()) {
    // Copied at different times, while it ran, or a part of the log is lost: the catalogue alone is an older copy.
    log_warning(node.error().message + "; the storage servers know what is missing");
    CO_RETURN_IF_ERROR(catalogue_->set_copy(true, true));
    catalogue_.reset();
    auto again = open_log();
    co_return co_await again;
  }
  if (!node && node.error().code == Code::kConflict) co_return std::unexpected(with_way_back({Code::kCorrupt, node.error().message}));
  if (!node) co_return std::unexpected(node.error());
  raft_ = *std::move(node);
  co_return Status{};
}

// Interrupted, it is done again: nothing is in the new log before it is noted that it has begun.
Task<Status> NameNode::begin_log_anew() {
  CO_RETURN_IF_ERROR(remove_raft_log(env_, options_.folder, /*vote_too=*/false));
  RaftNodeOptions raft;
  raft.folder = options_.folder + "/raft";
  raft.id = me_.id;
  raft.address = std::to_string(me_.number);
  raft.database_id = catalogue_->database_id();
  CO_ASSIGN_OR_RETURN(const auto noted, catalogue_->begins_behind());
  auto behind = noted.value_or(raft::Snapshot{.index = catalogue_->applied_index(), .term = 0, .membership = {}});
  CO_RETURN_IF_ERROR(co_await RaftNode::begin_behind(env_, std::move(raft), std::move(behind)));
  co_return catalogue_->set_copy(catalogue_->is_copy(), false);
}

Task<Status> NameNode::open() {
  if (!lock_) {
    CO_RETURN_IF_ERROR(claim_folder());
  }
  forget_incoming();
  CO_RETURN_IF_ERROR(mending_.settle());
  if (!copy_noticed_) reserve_.open();
  co_await ages_.open();
  co_await levels_.open();
  CO_ASSIGN_OR_RETURN(me_, co_await read_member_file(env_, options_.folder));
  const bool fresh = !env_.disk.info(options_.folder + "/" + kCatalogueFile);
  if (fresh && !options_.join.empty()) CO_RETURN_IF_ERROR(co_await join(me_.id != MemberIdentity().id));
  if (!fresh) CO_RETURN_IF_ERROR(check_member_file());
  const bool lost_authority = !fresh && options_.tls && ClusterAuthority::is_lost(env_, options_.folder);
  if (!lost_authority) CO_RETURN_IF_ERROR(co_await open_authority());
  if (!options_.rebuild_from.empty()) CO_RETURN_IF_ERROR(co_await rebuild(authority_.get()));
  CO_RETURN_IF_ERROR(co_await open_log());
  if (lost_authority) CO_RETURN_IF_ERROR(co_await make_up_for_authority());
  // A copy has to be believed by the storage servers before it leads. What does not go is told by keep_authority().
  if (auto known = catalogue_->authority(); known && authority_ && authority_->leads_to(known->content))
    (void)co_await authority_->adopt(std::move(known->content));
  if (!fresh && !options_.join.empty() && raft_->raft().membership().empty()) {
    // It was let in and never got anything; where it listens may have changed since.
    CO_RETURN_IF_ERROR(co_await close_log());
    CO_RETURN_IF_ERROR(co_await join(true));
    CO_RETURN_IF_ERROR(co_await open_authority());  // While it asked it showed nothing.
    CO_RETURN_IF_ERROR(co_await open_log());
  }
  if (!fresh) CO_RETURN_IF_ERROR(co_await check_not_founded());
  // Once: it may have others again when it opens the next time, filled anew by them.
  if (std::exchange(options_.alone, false) && has_others()) CO_RETURN_IF_ERROR(co_await go_on_alone());
  if (copy_noticed_ || catalogue_->is_copy()) CO_RETURN_IF_ERROR(co_await take_over_names(authority_.get()));
  CO_RETURN_IF_ERROR(listen());
  copies_ = std::make_unique<MemberCopies>(env_, options_.folder + "/copies", catalogue_.get(), raft_.get());
  co_return Status{};
}

Task<Status> NameNode::open_authority() {
  authority_.reset();
  if (!options_.tls) co_return Status{};
  AuthorityOptions wanted{options_.folder, me_.name(), options_.certificate_lifetime};
  CO_ASSIGN_OR_RETURN(authority_, co_await ClusterAuthority::open(env_, std::move(wanted), options_.tls->credentials()));
  co_return Status{};
}

Task<Status> NameNode::lead() {
  const int64_t led_until_us = event_watcher_ ? std::max(led_us_, catalogue_->time_us()) : catalogue_->now_us();
  CO_RETURN_IF_ERROR(co_await found_cluster());
  CO_RETURN_IF_ERROR(co_await note_start());
  CO_RETURN_IF_ERROR(co_await follow_tree());
  CO_RETURN_IF_ERROR(co_await note_longer_lease());
  CO_RETURN_IF_ERROR(co_await open_hints());
  look_for_lost_hints(LogSide::kBeginning);
  if (options_.tls) {
    // Whoever led before may have changed it a moment ago; what does not go is told by keep_authority().
    auto following = follow_authority();
    (void)co_await following;
    trust_ = std::make_unique<TrustCalls>(env_, TrustOptions{options_.folder}, options_.tls, authority_.get(), catalogue_.get(), this);
    // Without a token nobody new joins for now; that is no reason not to serve.
    if (auto opened = co_await trust_->open(); !opened) log_warning("the join token: " + opened.error().to_string());
  }
  sessions_ = std::make_unique<Sessions>(env_, options_.identity, catalogue_.get(), this);
  CO_RETURN_IF_ERROR(co_await sessions_->begin(options_.folder));
  capabilities_ = std::make_unique<Capabilities>(env_, options_.identity, catalogue_.get(), this, &links_);
  hint_places_ = std::make_unique<HintPlaces>(me_.id, hint_store_.get(), members_.get());
  delivery_ = std::make_unique<HintDelivery>(env_, catalogue_.get(), this, &links_, hint_places_.get());
  failover_ = std::make_unique<FailoverDriver>(env_, options_.monitor, catalogue_.get(), this, &links_, delivery_.get(),
                                               options_.durability.direct);
  failover_->set_resync_rate(options_.resync_bytes_per_s);
  registration_ = std::make_unique<Registration>(options_.retention, options_.names_at_once, catalogue_.get(), this, &links_, failover_.get());
  forced_promotion_ = std::make_unique<ForcedPromotion>(env_, catalogue_.get(), this, &links_, failover_.get(), delivery_.get());
  hints_ = std::make_unique<HintKeeper>(env_, options_.durability, me_.id, catalogue_.get(), this, &links_, failover_.get(),
                                        hint_store_.get(), delivery_.get());
  announcements_ = std::make_unique<Announcements>(env_, catalogue_.get(), this, &links_, failover_.get());
  sync_ = std::make_unique<SyncCalls>(env_, options_.durability, me_.name(), catalogue_.get(), this, &links_, failover_.get(), hints_.get(),
                                      announcements_.get());
  untold_copies_ = std::make_unique<UntoldCopies>(env_, catalogue_.get(), &links_, failover_.get(), announcements_.get());
  lead_mover_ = std::make_unique<LeadMover>(env_, catalogue_.get(), this, raft_.get(), &failover_->monitor(), contacts_.get(), &machines_);
  sync_->on_wrong_machine([this] { return lead_mover_->can_lead_elsewhere(); }, [this] { lead_mover_->lead_elsewhere(); });
  names_ = std::make_unique<NamespaceCalls>(env_, catalogue_.get(), this, &links_, failover_.get(), capabilities_.get(),
                                            options_.retention, options_.durability.sync);
  names_->set_second_copy_refusal([this](const std::string& server) { return sync_->second_copy(server).refusal(); });
  trash_ = std::make_unique<TrashCalls>(env_, catalogue_.get(), this, &links_, failover_.get(), options_.retention);
  marks_ = std::make_unique<MarkTeller>(env_, catalogue_.get(), &links_);
  people_ = std::make_unique<PeopleCalls>(env_, catalogue_.get(), this, &links_, failover_.get(), sessions_.get(), marks_.get());
  read_notes_ = std::make_unique<ReadNotes>(env_, this);
  halves_ = std::make_unique<HalvesKeeper>(env_, options_.compare_interval, catalogue_.get(), this, &links_, failover_.get(),
                                           hint_places_.get());
  moves_ = std::make_unique<PartitionMoves>(env_, options_.move_bytes_per_s, options_.durability.direct, catalogue_.get(), this, &links_, failover_.get());
  balancer_ = std::make_unique<Balancer>(env_, Balancer::Options{options_.balances_by_itself, options_.balance_sample},
                                         catalogue_.get(), this, &links_, failover_.get(), moves_.get());
  cluster_ = std::make_unique<ClusterCalls>(env_, NameNodeFacts{me_.number, address_, options_.folder, options_.durability}, catalogue_.get(), this, &links_,
                                            failover_.get(), names_.get(), hint_places_.get(), &changing_members_);
  group_ = std::make_unique<GroupCalls>(env_, GroupFacts{me_, shown_address(), options_.folder}, catalogue_.get(), raft_.get(), this, trust_.get(), troubles_.get(),
                                        &silent_members_, members_.get(), &changing_members_);
  address_checks_ = std::make_unique<AddressChecks>(env_, catalogue_.get(), this, &links_);
  stopped_servers_ = std::make_unique<StoppedServers>(env_, catalogue_.get(), this, troubles_.get());
  lasting_troubles_ = std::make_unique<LastingTroubles>(env_, catalogue_.get(), this, troubles_.get(),
                                                        [this] { return cluster_->known_status(); });
  failover_->begin();
  tasks_.spawn(failover_->run());
  if (trust_) tasks_.spawn(trust_->run());
  tasks_.spawn(halves_->run());
  tasks_.spawn(stopped_servers_->run(options_.stopped_alarm));
  tasks_.spawn(lasting_troubles_->run(options_.stopped_alarm));
  tasks_.spawn(marks_->run());
  tasks_.spawn(moves_->run());
  tasks_.spawn(balancer_->run());
  begin_to_watch_events(led_until_us);
  tasks_.spawn(keep_house());
  tasks_.spawn(keep_trash());
  tasks_.spawn(group_->run());
  tasks_.spawn(lead_mover_->run());
  tasks_.spawn(reserve_.keep([this](bool drawn) { tasks_.spawn(tell_reserve(drawn)); }, troubles_->is_full(me_.name())));
  tasks_.spawn(watch_room());
  tasks_.spawn(watch_proposals());
  tasks_.spawn(hints_->run());
  disk_news_ = std::make_unique<DiskNews>(env_, this);
  for (bool sync : {false, true}) tasks_.spawn(watch_hint_store(sync));
  log_info("name node " + std::to_string(me_.number) + " of cluster " + catalogue_->cluster_id() + " listens on " + address_);
  co_return Status{};
}

// Without it the log goes on as the earlier start's, which only makes an older copy of it harder to tell.
Task<Status> NameNode::note_start() {
  wire::Command command;
  command.mutable_note_start()->set_start(env_.random.next() | 1);
  auto outcome = co_await propose(std::move(command));
  if (!outcome && outcome.error().code != Code::kNoSpace) co_return std::unexpected(outcome.error());
  if (!outcome) log_warning("this start is not noted: " + outcome.error().to_string());
  co_return Status{};
}

// An earlier program's access lists are taken over once.
Task<Status> NameNode::follow_tree() {
  if (catalogue_->lists_in_tree()) co_return Status{};
  if (catalogue_->files() > 0) {
    log_info("upgrading the access lists; nobody is served until that is done, which may take a minute for a million files");
    log_flush();
  }
  wire::Command command;
  command.mutable_follow_tree()->set_with_deleted(all_know(kLevelOfClosedDeleted));
  auto outcome = co_await propose(std::move(command));
  if (!outcome && outcome.error().code != Code::kNoSpace) co_return std::unexpected(outcome.error());
  if (!outcome) log_warning("access lists of folders do not count for what is in them yet: " + outcome.error().to_string());
  co_return Status{};
}

Task<Status> NameNode::found_cluster() {
  if (!catalogue_->cluster_id().empty()) co_return Status{};
  wire::Command command;
  command.mutable_init_cluster()->set_cluster_id(hex_id(env_.random));
  auto outcome = co_await propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

// Whoever ran before may have given longer leases than this one will; whoever comes after has to
// know of those that this one gives.
Task<Status> NameNode::note_longer_lease() {
  using std::chrono::milliseconds;
  const auto ours = std::chrono::ceil<milliseconds>(options_.monitor.failure_timeout);
  milliseconds noted(catalogue_->failure_timeout_ms());
  // A catalogue that was rebuilt, or is older than these notes: leases of the default may live.
  if (noted.count() == 0 && !catalogue_->servers().empty()) {
    options_.monitor.earlier_timeout = MonitorSettings{}.failure_timeout;
  }
  if (noted > ours) options_.monitor.earlier_timeout = noted;
  if (noted >= ours) co_return Status{};
  wire::Command command;
  command.mutable_note_lease()->set_failure_timeout_ms(ours.count());
  auto outcome = co_await propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

Task<Result<wire::CommandOutcome>> NameNode::propose(wire::Command command) {
  command.set_time_us(catalogue_->now_us());
  // Never an earlier one: all clocks may be behind together, and a reader would see too much.
  const int64_t wall_us = env_.clock.wall().time_since_epoch().count();
  if (wall_us > command.time_us() + LogTime::kUsualDifferenceUs && all_know(kLevelOfAgreedClocks) &&
      2 * links_.clocks_within(LogTime::kUsualDifferenceUs) > catalogue_->servers().size())
    command.set_clock_us(wall_us);
  while (level_in_use_ < kCommandLevel && all_know(level_in_use_ + 1)) ++level_in_use_;
  command.set_level(level_in_use_);
  auto applied = co_await raft_->propose(command.SerializeAsString(), reserve_for(command));
  if (!applied) co_return std::unexpected(applied.error());
  wire::CommandOutcome outcome;
  if (!outcome.ParseFromString(applied->result)) co_return fail(Code::kInternal, "a command without an outcome");
  if (outcome.code() != 0) co_return fail(code_from_number(outcome.code()), outcome.message());
  if (command.has_add_jobs() && failover_) failover_->wake_workers();
  co_return outcome;
}

Task<void> NameNode::watch_hint_store(bool sync) {
  auto failed = hint_store_->failed(sync);
  co_await failed;
  fatal({Code::kInternal, "the hint store cannot be written any more: " + hint_store_->failure(sync)->message});
}

Task<void> NameNode::watch_files() {
  LogOnce gone("this name node takes no more hints, and ends once none is kept");
  Status there;
  while (there) {
    co_await sleep_for(env_, kHouseworkEvery);
    if (const wire::Leadership now = leadership(); !now.here() && !now.leader().empty())
      co_await refuse_password(env_, options_.folder, now.leader());
    if (raft_) there = raft_->log().look_for_gone();
    if (!there || !hint_store_) continue;
    const Status hints = hint_store_->look_for_gone();
    // An open file can be read for as long as the process lasts, and may be the only copy.
    if (!hints && catalogue_->all_hints().hints == 0) there = hints;
    gone.heard(hints);
  }
  (void)catalogue_->commit();  // It may be all that is left of the last changes.
  fatal({Code::kUnavailable, there.error().message});
}

Task<void> NameNode::tell_reserve(bool drawn) {
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind(drawn ? "disk-full" : "disk-has-room");
  event->set_server(me_.name());
  event->set_text(event->server() + ": " + reserve_.words());
  log_warning(event->kind() + ": " + event->text());
  if (drawn == troubles_->is_full(me_.name()) || (!drawn && lacks_room_for_names())) co_return;
  auto told = co_await propose(command);
  // The log and the catalogue may notice later than the reserve that there is room.
  while (!told && told.error().code == Code::kNoSpace) {
    co_await sleep_for(env_, std::chrono::seconds(1));
    if (reserve_.drawn() != drawn) break;
    told = co_await propose(command);
  }
  if (!told) log_warning("an event is not noted: " + told.error().to_string());
}

Task<void> NameNode::keep_house() {
  bool more = false;
  while (true) {
    if (!more) {
      auto next = sleep_for(env_, kHouseworkEvery);
      co_await next;
    }
    vouched_.notify_all();
    watch_events();
    co_await take_password(env_, options_.folder, this, std::bind_front(&PeopleCalls::password_changed, people_.get()));
    more = vouched_for() && co_await names_->keep_house();
    co_await capabilities_->keep_house();
    co_await read_notes_->keep_house();
  }
}

// What an older copy of the folder has as removed may have been brought back.
Task<void> NameNode::keep_trash() {
  while (!vouched_for()) {
    auto heard = vouched_.wait();
    co_await heard;
  }
  co_await trash_->run();
}

Task<void> NameNode::accept() {
  LogOnce accepting("cannot accept a connection");
  while (true) {
    auto accepted = listener_->accept();
    auto connection = co_await accepted;
    accepting.heard(connection ? Status() : std::unexpected(connection.error()));
    if (!connection) {
      // Out of descriptors, say: those who hang up make room.
      auto pause = sleep_for(env_, std::chrono::milliseconds(100));
      co_await pause;
      continue;
    }
    // Too many: those who are there go on.
    if (!crowd_.complete()) tasks_.spawn(serve(*std::move(connection)));
  }
}

Task<void> NameNode::serve(std::unique_ptr<Connection> connection) {
  Session session(this);
  session.peer = std::make_shared<Peer>(env_, std::move(connection), &session, PeerOptions{.limits = kMemberFrameLimits, .crowd = &crowd_, .observer = observer_, .compresses = options_.compress});
  std::shared_ptr<Peer> peer = session.peer;
  co_await peer->run();
  if (!session.server.empty()) failover_->connection_lost(session.server, peer.get());
  if (session.member != raft::kNobody && members_->left(session.member, peer.get())) roles_.spawn(see_whether_lost(session.member));
  co_await peer->join_handlers();  // They use the session, and its peer.
  latest_.left(peer.get());
  session.peer.reset();
}

}  // namespace understudy
