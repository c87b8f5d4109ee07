#include "ss/calls/replica_calls.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/path.h"
#include "ss/calls/answers.h"
#include "ss/calls/pull_calls.h"
#include "ss/core/ahead_window.h"
#include "ss/core/purge.h"
#include "ss/links/half_chunks.h"
#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

constexpr Duration kStatFor = std::chrono::seconds(1);
// A reply with enclosed chunks goes beyond bytes_max by those of its last version: the end of a log, joined.
constexpr uint64_t kEnclosingReplyMax = 4 << 20, kBeyondBytesMax = 384 << 10;
constexpr int kInTurn = 32;  // Files of a long list, before others have their turn.

// Counts one APPLY or SET_ASIDE while it runs, also when it is cancelled.
class Applying {
 public:
  explicit Applying(ServerState* state) : state_(state) { ++state_->applies; }
  Applying(const Applying&) = delete;
  Applying& operator=(const Applying&) = delete;
  ~Applying() {
    --state_->applies;
    state_->applies_ended.notify_all();
  }

 private:
  ServerState* state_;
};

}  // namespace

Task<Result<Reply>> ReplicaCalls::handle(Peer* peer, uint16_t type, Bytes message, Bytes body) {
  FileStore* store = state_->store;
  switch (type) {
    case wire::SERVE: return with<wire::ServeRequest>(this, &ReplicaCalls::serve, message);
    case wire::DRAIN: return with<wire::DrainRequest>(this, &ReplicaCalls::drain_call, message);
    case wire::FLUSH: return flush();
    case wire::FETCH: return with<wire::FetchRequest>(this, &ReplicaCalls::fetch, message);
    case wire::FETCH_CHUNK: return with<wire::FetchChunkRequest>(this, &ReplicaCalls::fetch_chunk, message);
    case wire::MISSING_CHUNKS:
      return answered<wire::MissingChunksRequest>(store, &FileStore::missing_chunks, std::move(message));
    case wire::STORE_CHUNK:
      return with<wire::StoreChunkRequest>(this, &ReplicaCalls::store_chunk, message, body);
    case wire::APPLY: return apply_call(message, /*pushed=*/false);
    case wire::PULL: return with<wire::PullRequest>(this, &ReplicaCalls::pull, message);
    case wire::SET_ASIDE: return with<wire::SetAsideRequest>(this, &ReplicaCalls::set_aside, message);
    case wire::KEEP_ASIDE: return with<wire::KeepAsideRequest>(this, &ReplicaCalls::keep_aside, message);
    case wire::RAISE_ACCESS: return with<wire::RaiseAccessRequest>(this, &ReplicaCalls::raise_access, message);
    case wire::DELETE_FILE: return with<wire::DeleteFileRequest>(this, &ReplicaCalls::delete_file, message);
    case wire::DELETE_FILES: return with<wire::DeleteFilesRequest>(this, &ReplicaCalls::delete_files, message);
    case wire::STAT_FILES: return stat_files(peer, message);
    case wire::LIST_OBJECTS:
      return answered<wire::ListObjectsRequest>(store, &FileStore::list_objects, std::move(message));
    case wire::KEEP_MARK: return with<wire::KeepMarkRequest>(this, &ReplicaCalls::keep_mark, message);
    case wire::ORDER_PARTITIONS: return with<wire::OrderPartitionsRequest>(this, &ReplicaCalls::order_partitions, message);
    case wire::HOLD_PARTITION: return with<wire::HoldPartitionRequest>(this, &ReplicaCalls::hold_partition, message);
    case wire::LEND_PARTITION: return with<wire::LendPartitionRequest>(this, &ReplicaCalls::lend_partition, message);
    case wire::PULL_PARTITION: return with<wire::PullPartitionRequest>(this, &ReplicaCalls::pull_partition, message);
    case wire::DROP_COPIES: return with<wire::DropCopiesRequest>(this, &ReplicaCalls::drop_copies, message);
    case wire::FETCH_LENT: return fetch_lent(peer, std::move(message));
    case wire::UNDELETE_FILE: return with<wire::UndeleteFileRequest>(this, &ReplicaCalls::undelete_file, message);
    case wire::DIGEST: return answered<wire::DigestRequest>(store, &FileStore::digest, std::move(message));
    case wire::LIST_PARTITION:
      return answered<wire::ListPartitionRequest>(store, &FileStore::list_partition, std::move(message));
    case wire::MEMBER_STAT: {
      wire::MemberStatRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      return at_once(store->member_stat(FileId{request.file_id()}));
    }
    case wire::LIST_LOCKS: {
      wire::ListLocksRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      std::optional<FileId> file;
      if (request.file_id() != 0) file = FileId{request.file_id()};
      return at_once(Result<wire::LocksReply>(state_->edits.list(file)));
    }
    case wire::LIST_COPIES: {
      wire::ListCopiesRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      return at_once(store->list_copies(request));
    }
    case wire::LIST_ASIDE: {
      wire::ListAsideRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      return at_once(store->list_aside(request));
    }
    case wire::BREAK_LOCK: return with<wire::BreakLockRequest>(this, &ReplicaCalls::break_lock, message);
    case wire::PUT: {
      wire::PutRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      state_->edits.give_way(FileId{request.file_id()});
      return clients_->handle_own(peer, type, std::move(message), std::move(body));
    }
    case wire::CHECKPOINT: return clients_->handle_own(peer, type, std::move(message), std::move(body));
    default: return refuse(Code::kInvalid, "a storage server does not know this call; is one side newer?");
  }
}

Task<Result<Reply>> ReplicaCalls::SideCalls::handle(Peer* peer, uint16_t type, Bytes message, Bytes body) {
  switch (type) {
    case wire::APPLY: return all->apply_call(message, /*pushed=*/true);
    case wire::MEMBER_STAT:
    case wire::STAT_FILES:
    case wire::LIST_LOCKS: return all->handle(peer, type, std::move(message), std::move(body));
    default: return refuse(Code::kInvalid, "this is no side call; is one side newer?");
  }
}

Status ReplicaCalls::make_way(Epoch epoch) {
  Epoch served = state_->fence.serving();
  RETURN_IF_ERROR(state_->fence.supersede(epoch));
  if (served != kNoEpoch && state_->fence.serving() == kNoEpoch) {
    log_warning("epoch " + std::to_string(number(served)) + " is over here: epoch " +
                std::to_string(number(epoch)) + " has begun elsewhere");
    state_->epoch_ended();
  }
  return {};
}

Task<Result<Reply>> ReplicaCalls::keep_mark(wire::KeepMarkRequest request) {
  CO_ASSIGN_OR_RETURN(auto kept, co_await kept_mark_.keep(std::move(request)));
  co_return make_reply(kept);
}

Task<Result<Reply>> ReplicaCalls::order_partitions(wire::OrderPartitionsRequest request) {
  state_->learn(request.orders());
  co_await ordering_.acquire(1);
  SemaphoreTurn turn(&ordering_);
  ordered_ = std::max(ordered_, request.orders().index());
  CO_RETURN_IF_ERROR(co_await state_->store->follow(std::move(*request.mutable_orders())));
  co_return make_reply(wire::Done());
}

// By newer orders they may be this pair's.
Task<Result<Reply>> ReplicaCalls::drop_copies(wire::DropCopiesRequest request) {
  co_await ordering_.acquire(1);
  SemaphoreTurn turn(&ordering_);
  if (request.index() < ordered_) co_return fail(Code::kUnavailable, "newer orders have come since");
  wire::ApplyRequest drop;
  *drop.mutable_anew() = std::move(*request.mutable_file_ids());
  CO_RETURN_IF_ERROR(co_await state_->store->apply(std::move(drop)));
  co_return make_reply(wire::Done());
}

Task<Result<Reply>> ReplicaCalls::lend_partition(wire::LendPartitionRequest request) {
  const Instant now = state_->env.clock.now();
  CO_RETURN_IF_ERROR(state_->fence.check_change(Epoch{request.epoch()}, now));
  lent_.lend(request, now);
  co_return make_reply(wire::Done());
}

// From a server of another pair, which its certificate names.
Task<Result<Reply>> ReplicaCalls::fetch_lent(Peer* peer, Bytes message) {
  CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::FetchLentRequest>(message));
  if (!peer->identity().may_be(PeerIdentity::Role::kStorageServer, request.server()))
    co_return fail(Code::kDenied, printable(request.server()) + " has not proven to be that server");
  const Instant now = state_->env.clock.now();
  CO_RETURN_IF_ERROR(lent_.check(request, now));
  CO_RETURN_IF_ERROR(state_->fence.check_read(Epoch{request.epoch()}, now));
  co_return co_await handle(peer, static_cast<uint16_t>(request.type()), std::move(*request.mutable_request()), {});
}

Task<Result<Reply>> ReplicaCalls::pull_partition(wire::PullPartitionRequest request) {
  CO_ASSIGN_OR_RETURN(auto reply, co_await pull_calls_->pull_partition(std::move(request)));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::hold_partition(wire::HoldPartitionRequest request) {
  const uint32_t partition = request.partition();
  if (partition >= kPartitions) co_return fail(Code::kInvalid, "no such partition");
  if (request.go_on()) {
    state_->partitions.go_on(partition);
    co_return make_reply(wire::Done());
  }
  CO_RETURN_IF_ERROR(state_->fence.check_change(Epoch{request.epoch()}, state_->env.clock.now()));
  if (state_->uploads.has_long_one(partition)) co_return fail(Code::kLocked, "a big file is being put there");
  CO_RETURN_IF_ERROR(state_->partitions.hold(partition));
  co_await state_->partitions.ended(partition);
  CO_RETURN_IF_ERROR(co_await state_->sync_writes->settled_in(partition));
  CO_RETURN_IF_ERROR(co_await announcer_->flush());
  CO_RETURN_IF_ERROR(state_->fence.check_change(Epoch{request.epoch()}, state_->env.clock.now()));
  if (!state_->partitions.fence().is_held(partition)) co_return fail(Code::kMoved, "this server has registered anew, and went on");
  wire::HoldPartitionReply reply;
  reply.set_announced_lsn(number(announcer_->confirmed()));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::serve(wire::ServeRequest request) {
  Epoch epoch{request.epoch()};
  if (request.has_partitions()) state_->learn(request.partitions());
  if (state_->stopping) co_return fail(Code::kUnavailable, "this server is stopping");
  bool again = state_->fence.serving() == epoch;
  CO_RETURN_IF_ERROR(state_->fence.begin_serve(epoch));
  if (!again) {
    state_->epoch_ended();
    pull_calls_->give_up();
    while (state_->applies > 0) {
      auto ended = state_->applies_ended.wait();
      co_await ended;
    }
    CO_RETURN_IF_ERROR(co_await state_->store->begin_epoch(epoch));
    CO_RETURN_IF_ERROR(state_->sync_writes->resume(state_->partitions.fence()));
    if (!state_->fence.start_serving(epoch)) {
      co_return fail(Code::kStaleEpoch, "a greater epoch came while this one was made durable");
    }
    log_info("serving epoch " + std::to_string(number(epoch)));
    state_->serving_changed.notify_all();
    state_->sync_writes->wake();
  }
  wire::ServeReply reply;
  reply.set_log_end_lsn(number(state_->store->durable_lsn()));
  serving_();
  co_return make_reply(reply);
}

Task<Status> ReplicaCalls::drain(Epoch epoch) {
  CO_RETURN_IF_ERROR(state_->fence.begin_drain(epoch));
  state_->partitions.wake();  // Who waits goes where the next one acts.
  if (state_->fence.serving() != epoch) {
    if (drained_ == epoch) co_return Status{};
    // Served by an earlier start of this server, which may not have come to announce all.
    co_return fail(Code::kMoved, "this server does not serve any more, and did not drain");
  }
  state_->edits.drop_all();
  co_await state_->changes.idle();
  co_await state_->sync_writes->remember();
  CO_RETURN_IF_ERROR(co_await announcer_->flush());
  drained_ = epoch;
  state_->fence.end_drain(epoch);
  state_->epoch_ended();
  log_info("drained epoch " + std::to_string(number(epoch)) + ", the lease is given back");
  co_return Status{};
}

Task<Result<Reply>> ReplicaCalls::drain_call(wire::DrainRequest request) {
  CO_RETURN_IF_ERROR(co_await drain(Epoch{request.epoch()}));
  wire::DrainReply reply;
  reply.set_drained_lsn(number(announcer_->confirmed()));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::flush() {
  CO_RETURN_IF_ERROR(co_await announcer_->flush());
  wire::FlushReply reply;
  reply.set_announced_lsn(number(announcer_->confirmed()));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::apply(wire::ApplyRequest request, bool pushed) {
  FileGates::Hold turn;
  if (request.in_order()) turn = co_await turn_to_apply(state_, &request);
  // Before any check, which might not hold any more afterwards.
  co_await store_enclosed(state_, &request);
  // Its sender may have given up and gone another way, and a file's partition may have left since.
  for (const auto& item : request.items()) {
    if (pushed && item.has_version()) CO_RETURN_IF_ERROR(state_->partitions.fence().check_here(FileId{item.version().file_id()}));
  }
  // Names go to every server of the cluster, under no epoch of its own pair.
  bool versions = false;
  for (const auto& item : request.items()) versions |= item.has_version();
  if (!request.pair().empty() && !state_->pair.empty() && request.pair() != state_->pair) {
    co_return fail(Code::kConflict, "versions of the pair " + request.pair() + " have no place on a server of " + state_->pair);
  }
  std::optional<Applying> applying;
  if (request.arriving() == 0) request.clear_anew();  // DROP_COPIES says so of the pair's own.
  if (request.arriving() != 0) {
    // Nobody is served these before the name node says that they are the pair's.
    CO_RETURN_IF_ERROR(state_->partitions.fence().check_arriving(request.arriving()));
    request.set_epoch(0);
  } else if (versions) {
    CO_RETURN_IF_ERROR(make_way(Epoch{request.epoch()}));
    applying.emplace(state_);
  } else {
    request.set_epoch(0);
  }
  CO_ASSIGN_OR_RETURN(auto reply, co_await state_->store->apply(std::move(request)));
  reply.set_keeps_order(true);
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::apply_call(const Bytes& message, bool pushed) {
  wire::ApplyRequest request;
  if (!request.ParseFromString(message)) return refuse_damaged();
  return apply(std::move(request), pushed);
}

Task<Result<Reply>> ReplicaCalls::pull(wire::PullRequest request) {
  CO_RETURN_IF_ERROR(make_way(Epoch{request.epoch()}));
  Applying applying(state_);
  CO_ASSIGN_OR_RETURN(auto reply, co_await pull_calls_->pull(std::move(request)));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::set_aside(wire::SetAsideRequest request) {
  CO_RETURN_IF_ERROR(make_way(Epoch{request.epoch()}));
  Applying applying(state_);
  CO_ASSIGN_OR_RETURN(auto reply, co_await state_->store->set_aside(std::move(request)));
  co_return make_reply(reply);
}

// Also of the acting primary: it changes nothing that anybody reads without asking for it by number.
Task<Result<Reply>> ReplicaCalls::keep_aside(wire::KeepAsideRequest request) {
  if (request.arriving() != 0) {
    CO_RETURN_IF_ERROR(state_->partitions.fence().check_arriving(request.arriving()));
  } else if (Epoch{request.epoch()} != state_->fence.serving()) {
    CO_RETURN_IF_ERROR(make_way(Epoch{request.epoch()}));
  }
  CO_ASSIGN_OR_RETURN(auto reply, co_await state_->store->keep_aside(std::move(request)));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::store_chunk(wire::StoreChunkRequest request, Bytes body) {
  const bool as_primary = request.epoch() != 0 && Epoch{request.epoch()} == state_->fence.serving();
  if (!as_primary && state_->fence.lease_live(state_->env.clock.now())) {
    co_return fail(Code::kStaleEpoch, "this server is the acting primary; it takes no chunks");
  }
  if (request.ahead()) {
    CO_ASSIGN_OR_RETURN(const DiskSpace space, state_->env.disk.space(state_->options.folder));
    if (!AheadWindow::has_room(space.free_bytes, space.total_bytes)) co_return fail(Code::kNoSpace, "what is left of this disk is for what was committed");
  }
  ChunkHash hash;
  if (!parse_chunk_hash(request.hash(), hash)) co_return fail(Code::kInvalid, "a chunk's hash is 32 bytes");
  const FileId file{request.file_id()};
  auto storing = request.has_patch() ? state_->store->store_patch(file, hash, {std::move(*request.mutable_patch()), std::move(body)}, /*enclosed=*/false)
                                     : state_->store->store_chunk(file, hash, request.level(), std::move(body));
  CO_RETURN_IF_ERROR(co_await storing);
  co_return make_reply(wire::Done());
}

Task<Result<Reply>> ReplicaCalls::fetch(wire::FetchRequest request) {
  CO_ASSIGN_OR_RETURN(wire::FetchReply reply, co_await state_->store->fetch(request));
  std::vector<wire::FetchedFile*> enclosing;
  for (int i = 0; i < reply.files_size(); ++i) {
    wire::FetchedFile& file = *reply.mutable_files(i);
    if (std::ranges::none_of(file.versions(), is_big)) continue;
    const Version last = from_wire(file.versions().rbegin()->version());
    if (request.unless_pushed() && state_->sync_writes->brings(FileId{file.file_id()}, last)) {
      file.clear_versions();
      file.set_outcome(wire::FetchedFile::NOT_YET);
      file.set_pushed(true);
    } else if (request.items(i).enclose()) {
      enclosing.push_back(&file);
    }
  }
  if (enclosing.empty()) co_return make_reply(reply);
  const uint64_t room = std::min(request.bytes_max(), kEnclosingReplyMax) + kBeyondBytesMax;
  const bool moves = !from_wire(request.items(0).to());  // Only a move asks for all up to the newest.
  co_await state_->store->enclose_few(std::move(enclosing), room - std::min<uint64_t>(room, reply.ByteSizeLong()), moves);
  for (const auto& file : reply.files()) {
    for (const auto& chunk : file.enclosed().chunks()) state_->sync_writes->chunk_leaves(FileId{file.file_id()}, chunk.content().size());
  }
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::fetch_chunk(wire::FetchChunkRequest request) {
  CO_ASSIGN_OR_RETURN(SentChunk sent, co_await send_chunk(state_, std::move(request)));
  wire::FetchChunkReply message;
  if (sent.patch) *message.mutable_patch() = *std::move(sent.patch);
  Reply reply = make_reply(message);
  reply.body = std::move(sent.bytes);
  co_return reply;
}

Task<Result<Reply>> ReplicaCalls::break_lock(wire::BreakLockRequest request) {
  CO_RETURN_IF_ERROR(state_->fence.check_change(Epoch{request.epoch()}, state_->env.clock.now()));
  CO_RETURN_IF_ERROR(state_->edits.break_lock(FileId{request.file_id()}, request.sentence()));
  co_return make_reply(wire::Done());
}

// What was begun under an older capability has ended when it is answered.
Task<Result<Reply>> ReplicaCalls::raise_access(wire::RaiseAccessRequest request) {
  FileId file{request.file_id()};
  if (file == kNoFile) {
    auto raising = take_from_user(std::move(request));
    co_return co_await raising;
  }
  state_->guard.raise(file, request.access_generation(), state_->env.clock.now());
  auto hold = co_await state_->gates.alone(file);
  state_->edits.drop(file, request.user());
  co_return make_reply(wire::Done());
}

Task<Result<Reply>> ReplicaCalls::take_from_user(wire::RaiseAccessRequest request) {
  const std::string& user = request.user();
  state_->guard.raise(user, request.taken_index(), state_->env.clock.now());
  auto ending = state_->under_way.ended(user);
  co_await ending;
  if (request.drop() || request.session() != 0) {
    for (FileId file : state_->edits.files_of(user)) {
      auto hold = co_await state_->gates.alone(file);
      state_->edits.drop(file, user, request.session());
    }
  }
  // What else is open may still be written, or not: the name node knows.
  wire::RaiseAccessReply reply;
  for (FileId file : state_->edits.files_of(user)) reply.add_written(number(file));
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::delete_file(wire::DeleteFileRequest request) {
  Change change{.file = FileId{request.file_id()},
                .epoch = Epoch{request.epoch()},
                .request = from_wire(request.request()),
                .kind = wire::CHANGE_DELETE,
                .user = std::move(*request.mutable_user()),
                .name = std::move(*request.mutable_name()),
                .exclusive = request.only_unborn(),
                .deleted_at_index = request.deleted_at_index()};
  if (request.purge()) change.attributes.modified = FileTime{kPurgedUs};
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, ChangeGuard::Writers::kNone, state_->store->remove(std::move(change)));
  if (done) state_->uploads.give_up(asked.file);
  co_return version_reply(*state_, done);
}

Task<void> ReplicaCalls::delete_into(wire::DeleteFileRequest request, wire::DeletedOutcome* outcome) {
  auto done = co_await delete_file(std::move(request));
  if (!done) {
    outcome->set_code(static_cast<uint32_t>(done.error().code));
    outcome->set_text(done.error().message);
  } else {
    outcome->mutable_version()->ParseFromString(done->message);
  }
}

// All at once: they share the log's syncs.
Task<Result<Reply>> ReplicaCalls::delete_files(wire::DeleteFilesRequest request) {
  wire::DeleteFilesReply reply;
  for (int i = 0; i < request.files_size(); ++i) reply.add_files();
  TaskGroup deletions(state_->env.executor);
  for (int i = 0; i < request.files_size(); ++i) {
    deletions.spawn(delete_into(std::move(*request.mutable_files(i)), reply.mutable_files(i)));
    if (i % kInTurn != kInTurn - 1) continue;
    auto others = yield_now(state_->env);
    co_await others;
  }
  co_await deletions.join();
  co_return make_reply(reply);
}

Task<void> ReplicaCalls::stat_into(Peer* peer, uint64_t file, wire::StatReply* stat) {
  wire::StatRequest request;
  request.set_file_id(file);
  request.set_epoch(number(state_->fence.serving()));
  request.set_count_words(true);
  request.set_without_checkpoints(true);  // They may be many.
  auto done = co_await clients_->handle_own(peer, wire::STAT, request.SerializeAsString(), {});
  if (!done || !stat->ParseFromString(done->message)) stat->Clear();
}

Task<Result<Reply>> ReplicaCalls::stat_files(Peer* peer, Bytes message) {
  CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::StatFilesRequest>(message));
  wire::StatFilesReply reply;
  const Instant end = state_->env.clock.now() + kStatFor;
  for (uint64_t file : request.file_ids()) {
    if (state_->env.clock.now() >= end) break;  // The rest is asked for by itself.
    co_await stat_into(peer, file, reply.add_files());
    if (reply.files_size() % kInTurn != 0) continue;
    auto others = yield_now(state_->env);
    co_await others;
  }
  co_return make_reply(reply);
}

Task<Result<Reply>> ReplicaCalls::undelete_file(wire::UndeleteFileRequest request) {
  Change change{.file = FileId{request.file_id()},
                .epoch = Epoch{request.epoch()},
                .request = from_wire(request.request()),
                .kind = wire::CHANGE_UNDELETE,
                .user = std::move(*request.mutable_user()),
                .name = std::move(*request.mutable_name()),
                .sync = request.durability() == wire::DURABILITY_SYNC};
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, ChangeGuard::Writers::kBeside, state_->store->undelete(std::move(change)));
  if (done) announcer_->hurry();
  co_return version_reply(*state_, done);
}

}  // namespace understudy
