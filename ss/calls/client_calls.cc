#include "ss/calls/client_calls.h"

#include <algorithm>
#include <functional>
#include <set>

#include "common/base/version.h"
#include "common/base/zeros.h"
#include "common/crypto/keyed_hash.h"
#include "common/env/aside.h"
#include "common/wire/answer_room.h"
#include "common/wire/moves.pb.h"
#include "common/wire/patch_work.h"
#include "common/wire/peer_crowd.h"
#include "common/wire/read_files.h"
#include "common/wire/trees.pb.h"
#include "ss/calls/answers.h"
#include "ss/calls/replica_calls.h"
#include "ss/links/direct_link.h"
#include "ss/links/known_names.h"
#include "ss/links/second_copies.h"
#include "ss/links/sync_writes.h"
#include "ss/serving/ancestry.h"

namespace understudy {
namespace {

}  // namespace

// A repeat gets the first answer, if the first was the same user's.
Result<VersionInfo> ClientCalls::of_asker(Result<VersionInfo> done, const std::string& user) {
  if (done && done->user != user) return fail(Code::kDenied, "this request was another user's");
  return done;
}

// Whoever may not even ask learns nothing of the file, not whether it is there.
template <class Request>
Result<Request> ClientCalls::admitted(const Bytes& message, Right wanted, Asker* asker) const {
  Request request;
  if (!request.ParseFromString(message)) return fail(Code::kInvalid, "the message is damaged");
  RETURN_IF_ERROR(admit(&request, wanted, asker));
  return request;
}

template <class Request>
Status ClientCalls::admit(Request* request, Right wanted, Asker* asker) const {
  if (asker->name_node) {
    if constexpr (requires { request->user(); }) asker->user = request->user();
    return {};
  }
  FileId of{request->file_id()};
  bool by_name = false;
  if constexpr (requires { request->in_folder(); }) by_name = request->has_in_folder();
  if constexpr (requires { request->in_folder(); }) of = by_name ? FileId{request->in_folder().folder_id()} : of;
  ASSIGN_OR_RETURN(wire::Capability shown, state_->guard.check(request->capability(), of, wanted, Epoch{request->epoch()},
                                                               state_->env.clock.now(), by_name));
  if (!by_name) RETURN_IF_ERROR(state_->partitions.fence().check_capability(of, shown.map_version()));
  asker->map_version = shown.map_version();
  asker->access_generation = shown.access_generation();
  asker->taken_index = shown.taken_index();
  asker->session = shown.session();
  asker->past_from_us = shown.past_from_us();
  if constexpr (requires { request->mutable_name(); }) request->mutable_name()->Swap(shown.mutable_name());
  asker->user.swap(*shown.mutable_user());
  if (asker->peer != nullptr) asker->peer->set_caller(asker->user);
  return {};
}

template <class Request>
Task<Result<Reply>> ClientCalls::change(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), const Bytes& message,
                                        Asker asker) {
  auto request = admitted<Request>(message, Right::kWrite, &asker);
  if (!request) return refuse(request.error());
  return (this->*method)(*std::move(request), std::move(asker));
}

template <class Request>
Task<Result<Reply>> ClientCalls::change(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker, Bytes),
                                        const Bytes& message, Asker asker, Bytes& body) {
  auto request = admitted<Request>(message, Right::kWrite, &asker);
  if (!request) return refuse(request.error());
  return (this->*method)(*std::move(request), std::move(asker), std::move(body));
}

template <class Request>
Task<Result<Reply>> ClientCalls::look(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), const Bytes& message, Asker asker) {
  auto request = admitted<Request>(message, Right::kRead, &asker);
  if (!request) return refuse(request.error());
  return look_admitted(method, *std::move(request), std::move(asker));
}

template <class Request>
Task<Result<Reply>> ClientCalls::look_admitted(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), Request request, Asker asker) {
  const Epoch epoch{request.epoch()};
  if constexpr (requires { request.in_folder(); }) {
    if (request.has_in_folder()) {
      const NamedPlace place = place_of(request.in_folder(), asker);
      if (!names_reach(request, place)) {
        return looked(kNoFile, epoch, look_later(method, std::move(request), std::move(asker), place.index));
      }
      if (Status found = find_in_folder(&request, place, asker); !found) return refuse(std::move(found).error());
    }
  }
  const FileId file{request.file_id()};
  return looked(file, epoch, (this->*method)(std::move(request), std::move(asker)));
}

// For the calls for many.
template Status ClientCalls::admit(wire::ReadRequest*, Right, Asker*) const;
template Status ClientCalls::admit(wire::PutRequest*, Right, Asker*) const;
Task<Result<Reply>> ClientCalls::read_admitted(wire::ReadRequest request, Asker asker) {
  return look_admitted(&ClientCalls::read, std::move(request), std::move(asker));
}

// ---- By name: InFolder says in whose place it stands -----------------------------------

// What was taken from somebody by a change of names counts with that change. Names come in any order, so a folder on the way counts
// only once all older ones are here: a file may have left it before it came within the asker's reach.
ClientCalls::NamedPlace ClientCalls::place_of(const wire::InFolder& in, const Asker& asker) const {
  NamedPlace place{.folder = FileId{in.folder_id()}, .name = in.name(), .index = std::max(in.index(), asker.taken_index)};
  const size_t slash = place.name.rfind('/');
  if (slash == std::string_view::npos || place.name.size() > kPathByNameBytesMax) return place;
  const auto below = state_->store->folder_below(place.folder, place.name.substr(0, slash));
  if (!below) return place;  // No file has a slash in its name.
  return {.folder = below->id, .name = place.name.substr(slash + 1), .index = std::max(place.index, below->meta_version)};
}

// Who names the file too knows where it was, and may for as long as any client that keeps a location.
template <class Request>
bool ClientCalls::names_reach(const Request& request, const NamedPlace& place) const {
  return state_->known_names->reach(Epoch{request.epoch()}, place.index, /*recent=*/request.file_id() == 0);
}

template <class Request>
Status ClientCalls::find_in_folder(Request* request, const NamedPlace& place, const Asker& asker) const {
  ASSIGN_OR_RETURN(const FileId file, state_->store->file_named(place.folder, place.name));
  if (request->file_id() != 0 && FileId{request->file_id()} != file) {
    return fail(Code::kNotFound, "another file has that name by now");
  }
  // On its way from one pair to another: the name node says where it is.
  const PartitionFence& fence = state_->partitions.fence();
  if (state_->store->is_arriving(file) || fence.is_held(file) || !fence.check_here(file) ||
      !fence.check_capability(file, asker.map_version)) {
    return fail(Code::kNotFound, "that file may be elsewhere");
  }
  // It may have just moved to where only its own list let the asker in. A folder's capability outlasts that.
  if (!state_->guard.still_counts(file, 0)) return fail(Code::kNotFound, "that file's access has just changed");
  request->set_file_id(number(file));
  return {};
}

template <class Request>
Task<Result<Reply>> ClientCalls::look_later(Task<Result<Reply>> (ClientCalls::*method)(Request, Asker), Request request,
                                            Asker asker, uint64_t index) {
  const Epoch epoch{request.epoch()};
  if (epoch == kNoEpoch) co_return fail(Code::kInvalid, "only an acting primary finds files by their names");
  CO_RETURN_IF_ERROR(state_->fence.check_read(epoch, state_->env.clock.now()));
  auto settling = state_->known_names->until(epoch, index, /*recent=*/request.file_id() == 0);
  CO_RETURN_IF_ERROR(co_await settling);
  // Something may have been taken away meanwhile.
  CO_RETURN_IF_ERROR(state_->guard.still_counts(asker.user, asker.taken_index));
  CO_RETURN_IF_ERROR(state_->guard.still_counts(FileId{request.in_folder().folder_id()}, asker.access_generation));
  const NamedPlace place = place_of(request.in_folder(), asker);
  if (!names_reach(request, place)) co_return fail(Code::kUnavailable, "a folder on that path has just changed; ask the name node");
  CO_RETURN_IF_ERROR(find_in_folder(&request, place, asker));
  co_return co_await (this->*method)(std::move(request), std::move(asker));
}

// Also a refusal says something of the newest version, after a wait perhaps.
Task<Result<Reply>> ClientCalls::looked(FileId file, Epoch epoch, Task<Result<Reply>> looking) {
  // An acting primary says that its answers are the newest: who asks waits while nobody here knows whether they are.
  while (file != kNoFile && state_->partitions.fence().is_held(file)) {
    auto changed = state_->partitions.changed();
    co_await changed;
    CO_RETURN_IF_ERROR(state_->fence.check_read(epoch, state_->env.clock.now()));
  }
  if (file != kNoFile) CO_RETURN_IF_ERROR(state_->partitions.fence().check_here(file));
  auto reply = co_await looking;
  if (!reply) CO_RETURN_IF_ERROR(state_->fence.check_read(epoch, state_->env.clock.now()));
  co_return reply;
}

Task<Result<Reply>> ClientCalls::handle(Peer* peer, uint16_t type, Bytes message, Bytes body) {
  return handle(peer, type, message, body, Asker{.peer = peer, .of_many = peer->handled_requests() > kFewAtOnce});
}

Task<Result<Reply>> ClientCalls::handle_own(Peer* peer, uint16_t type, Bytes message, Bytes body) {
  return handle(peer, type, message, body, Asker{.name_node = true});
}

Task<Result<Reply>> ClientCalls::handle(Peer* peer, uint16_t type, const Bytes& message, Bytes& body, Asker asker) {
  switch (type) {
    case wire::HELLO: return hello(peer, message);
    case wire::PUT: return change(&ClientCalls::put, message, std::move(asker), body);
    case wire::PUT_FILES: {
      // Each of them shows a capability of its own.
      wire::PutFilesRequest request;
      if (!request.ParseFromString(message)) return refuse_damaged();
      return put_files(std::move(request), std::move(asker), std::move(body));
    }
    case wire::APPEND: return change(&ClientCalls::append, message, std::move(asker), body);
    case wire::STAGE: return change(&ClientCalls::stage, message, std::move(asker), body);
    case wire::STAGE_KNOWN: return change(&ClientCalls::stage_known, message, std::move(asker));
    case wire::PATCH_BASE: return change(&ClientCalls::patch_base, message, std::move(asker));
    case wire::STAGE_PATCH: return change(&ClientCalls::stage_patch, message, std::move(asker), body);
    case wire::COMMIT: return change(&ClientCalls::commit, message, std::move(asker));
    case wire::UNDO: return change(&ClientCalls::undo, message, std::move(asker));
    case wire::CHECKPOINT: return change(&ClientCalls::checkpoint, message, std::move(asker));
    case wire::REVERT: return change(&ClientCalls::revert, message, std::move(asker));
    case wire::SET_MODE: return change(&ClientCalls::set_mode, message, std::move(asker));
    case wire::LIST_CHECKPOINTS: return look(&ClientCalls::list_checkpoints, message, std::move(asker));
    case wire::HISTORY: return look(&ClientCalls::history, message, std::move(asker));
    case wire::STAT: return look(&ClientCalls::stat, message, std::move(asker));
    case wire::READ: return look(&ClientCalls::read, message, std::move(asker));
    case wire::READ_FILES: {
      auto requests = parse_reads(message);
      if (!requests) return refuse(std::move(requests).error());
      return read_files(*std::move(requests), std::move(asker));
    }
    case wire::EDIT_OPEN: {
      auto request = admitted<wire::EditOpenRequest>(message, Right::kWrite, &asker);
      if (!request) return refuse(request.error());
      const FileId file{request->file_id()};
      const Epoch epoch{request->epoch()};
      return looked(file, epoch, edit_open(peer, *std::move(request), std::move(asker)));
    }
    // What it inserts belongs to a sentence that this connection was let to open.
    case wire::EDIT_INSERT: return edit_insert(client(peer).id, message);
    case wire::EDIT_COMMIT: {
      auto request = admitted<wire::EditCommitRequest>(message, Right::kWrite, &asker);
      if (!request) return refuse(request.error());
      return edit_commit(client(peer).id, *std::move(request), std::move(asker));
    }
    case wire::EDIT_ABORT: return edit_abort(client(peer).id, message);
    case wire::FETCH:
    case wire::FETCH_CHUNK:
    case wire::MISSING_CHUNKS:
    case wire::STORE_CHUNK:
    case wire::APPLY:
      if (!client(peer).partner) return refuse(Code::kDenied, "only the other half of the pair may ask for this");
      if (!peer->identity().has_one_of(state_->partner_keys)) {
        peer->close();  // A partner that has renewed its key since comes again with the new one.
        return refuse(Code::kUnavailable, "the key of this connection counts no more");
      }
      if (type == wire::APPLY) return replica_calls_->apply_call(message, /*pushed=*/true);
      return replica_calls_->handle(peer, type, message, std::move(body));
    case wire::FETCH_LENT: return replica_calls_->handle(peer, type, message, std::move(body));
    default: return refuse(Code::kInvalid, "a storage server does not take this call from a client");
  }
}

ClientCalls::Client& ClientCalls::client(Peer* peer) {
  auto [at, fresh] = clients_.try_emplace(peer);
  if (fresh) at->second.id = ConnectionId{next_connection_++};
  return at->second;
}

void ClientCalls::closed(Peer* peer) {
  if (auto at = clients_.find(peer); at != clients_.end()) state_->edits.connection_closed(at->second.id);
}

void ClientCalls::forget(Peer* peer) {
  latest_.left(peer);
  closed(peer);  // A sentence may have been opened since.
  if (auto at = clients_.find(peer); at != clients_.end()) {
    if (auto writer = writers_.find(at->second.id); writer != writers_.end()) {
      auto [look, end] = looks_.equal_range(writer->second.look_at);
      while (look != end && look->second != writer->first) ++look;
      if (look != end) looks_.erase(look);
      writers_.erase(writer);
    }
    clients_.erase(at);
  }
}

Task<Result<Reply>> ClientCalls::hello(Peer* peer, Bytes message) {
  wire::HelloRequest request;
  if (!request.ParseFromString(message)) co_return fail(Code::kInvalid, "the message is damaged");
  if (request.protocol_version() != kProtocolVersion) {
    co_return fail(Code::kInvalid, "this server speaks protocol version " + std::to_string(kProtocolVersion) +
                                       ", the client " + std::to_string(request.protocol_version()) +
                                       "; use programs of one version");
  }
  const std::string& cluster = state_->cluster_id;
  if (!request.cluster_id().empty() && !cluster.empty() && request.cluster_id() != cluster) {
    co_return fail(Code::kMoved, "this server belongs to another cluster");
  }
  if (request.role() == wire::HelloRequest::STORAGE_SERVER) {
    CO_RETURN_IF_ERROR(check_partner(*state_, *peer, request.name()));
    client(peer).partner = true;
    peer->leave_crowd();  // No crowd of clients holds up the other half.
    peer->tell_of_slow_frames();
  }
  if (peer->crowd()) CO_RETURN_IF_ERROR(peer->crowd()->admit_client());
  if (!latest_.came(request.client(), request.connection(), peer)) {
    co_return fail(Code::kUnavailable, "this client has come by another connection since");
  }
  client(peer).hears_progress = request.hears_progress();
  wire::HelloReply reply;
  reply.set_protocol_version(kProtocolVersion);
  reply.set_cluster_id(state_->cluster_id);
  reply.set_name(state_->options.name);
  reply.set_program_version(kVersion);
  co_return make_reply(reply);
}

// ---- Changes ----------------------------------------------------------------------

Status ClientCalls::may_append(const Change& change, BytesView beginning) const {
  if (state_->edits.none()) return {};
  auto status = state_->edits.may_append(change.file, beginning, change.typed);
  if (!status && state_->store->answered(change.file, change.request)) return {};
  return status;
}

Task<Result<Reply>> ClientCalls::put(wire::PutRequest request, Asker asker, Bytes body) {
  CO_ASSIGN_OR_RETURN(auto putting, put_content(request, asker, std::move(body)));
  co_return version_reply(*state_, of_asker(co_await putting, asker.user));
}

Task<void> ClientCalls::put_one(wire::PutRequest* request, Asker asker, Bytes content, std::optional<Result<VersionInfo>>* done) {
  if (auto admitted = admit(request, Right::kWrite, &asker); !admitted) {
    *done = std::unexpected(std::move(admitted).error());
    co_return;
  }
  auto putting = put_content(*request, asker, std::move(content));
  if (putting) *done = of_asker(co_await *putting, asker.user);
  else *done = std::unexpected(std::move(putting).error());
}

Result<Task<Result<VersionInfo>>> ClientCalls::put_content(wire::PutRequest& request, Asker& asker, Bytes body) {
  // An UNDELETE that the name node finishes by itself has no request number.
  if (!asker.name_node || request.file_id() == 0) {
    RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  }
  RETURN_IF_ERROR(check_body(body));
  Change change = change_of(request, wire::CHANGE_PUT, asker);
  change.attributes = attributes_of(request);
  change.exclusive = request.exclusive();
  change.expected = from_wire(request.expected());
  change.kept_bytes = asker.kept_bytes;
  change.more_follow = asker.name_node && request.more_follow();
  if (asker.name_node) change.made_us = request.brought().time_us();
  if (asker.name_node) change.came_from = from_wire(request.brought().came_from());
  change.before_missing = asker.name_node && request.brought().has_before_missing() ? request.brought().before_missing() : change.more_follow;
  change.rescued = change.made_us != 0;
  // What comes back from the half that alone had it stays what it was.
  if (auto kind = request.brought().kind();
      asker.name_node && (kind == wire::CHANGE_UNDO || kind == wire::CHANGE_REVERT || kind == wire::CHANGE_APPEND ||
                          kind == wire::CHANGE_EDIT || kind == wire::CHANGE_UNDELETE)) {
    change.kind = kind;
    change.undo_target = from_wire(request.brought().undo_target());
    change.edit_record = std::move(*request.mutable_brought()->mutable_edit_record());
  }
  if (asker.name_node) change.tag = std::move(*request.mutable_brought()->mutable_tag());
  const ChangeGuard::Asked asked(change);
  const bool by_chunks = asker.name_node && request.brought().chunks_size() > 0;
  auto putting = by_chunks ? state_->store->rescue(std::move(change), std::move(*request.mutable_brought()))
                           : state_->store->put(std::move(change), std::move(body));
  return changes_.run(asked, Writers::kNone, std::move(putting));
}

Task<Result<Reply>> ClientCalls::append(wire::AppendRequest request, Asker asker, Bytes body) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  CO_RETURN_IF_ERROR(check_body(body));
  Change change = change_of(request, wire::CHANGE_APPEND, asker);
  change.typed = request.typed();
  change.encoding = std::move(*request.mutable_encoding());
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, Writers::kBeside, append_behind(std::move(change), std::move(body)));
  co_return version_reply(*state_, of_asker(std::move(done), asker.user));
}

// Where nothing changes there is no version, and nothing for UNDO.
Result<VersionInfo> ClientCalls::unchanged(Change change) const {
  ASSIGN_OR_RETURN(VersionInfo newest, state_->store->info(change.file, {}));
  newest.user = std::move(change.user);
  return newest;
}

// Sentences may be open while the file grows behind them.
Task<Result<VersionInfo>> ClientCalls::append_behind(Change change, Bytes content) {
  const FileId file = change.file;
  if (content.empty()) co_return unchanged(std::move(change));
  CO_RETURN_IF_ERROR(may_append(change, content));
  CO_ASSIGN_OR_RETURN(VersionInfo done, co_await state_->store->append(std::move(change), std::move(content)));
  co_await state_->edits.on_append(file, done);
  co_return done;
}

Task<Result<Reply>> ClientCalls::commit(wire::CommitRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  Change change = change_of(request, request.append() ? wire::CHANGE_APPEND : wire::CHANGE_PUT, asker);
  change.attributes = attributes_of(request);
  change.exclusive = request.exclusive();
  change.expected = from_wire(request.expected());
  const ChangeGuard::Asked asked(change);
  const Writers writers = request.append() ? Writers::kBeside : Writers::kNone;
  auto done = co_await changes_.run(asked, writers, commit_upload(std::move(change), std::move(request)));
  co_return version_reply(*state_, of_asker(std::move(done), asker.user));
}

Task<Result<VersionInfo>> ClientCalls::commit_upload(Change change, wire::CommitRequest request) {
  const FileId file = change.file;
  // The upload went with the first one. Its record may still be on its way to the
  // disk; the same change asked of the store waits for it.
  const bool repeated = state_->store->answered(file, change.request).has_value();
  if (repeated) co_return co_await state_->store->commit(std::move(change), {}, request.append());
  if (request.append() && request.size_bytes() == 0) co_return unchanged(std::move(change));
  CO_ASSIGN_OR_RETURN(auto upload, state_->uploads.take(file, request.upload_id(), request.chunk_count(),
                                                        request.size_bytes()));
  if (request.append() && state_->edits.open_in(file)) {
    const ChunkRefs& chunks = upload.chunks();
    auto first = chunks.empty() ? Result<Bytes>(" ") : co_await chunk_bytes(file, chunks.front());
    Status allowed = first ? may_append(change, *first) : Status(std::unexpected(std::move(first).error()));
    if (!allowed) {
      upload.put_back();
      co_return std::unexpected(std::move(allowed).error());
    }
  }
  if (Status room = co_await state_->sync_writes->check_fits(change, &upload.chunks()); !room) {
    upload.put_back();
    co_return std::unexpected(std::move(room).error());
  }
  change.weighed = true;
  auto done = co_await state_->store->commit(std::move(change), upload.chunks(), request.append());
  if (!done) {
    upload.put_back();
    if (done.error().code == Code::kNoSpace) state_->uploads.did_not_fit(file, request.upload_id(), {});
    co_return done;
  }
  if (request.append()) co_await state_->edits.on_append(file, *done);
  co_return done;
}

Task<Result<Bytes>> ClientCalls::chunk_bytes(FileId file, ChunkRefInfo chunk) {
  wire::FetchChunkRequest request;
  request.set_file_id(number(file));
  request.set_hash(chunk.hash.bytes.data(), chunk.hash.bytes.size());
  co_return co_await state_->store->fetch_chunk(std::move(request));
}

// ---- Reads ------------------------------------------------------------------------

Result<VersionInfo> ClientCalls::newest(FileId file, Version at_least) const {
  auto head = state_->store->info(file, {});
  // An older content with a newer number than what a session saw.
  if (head && head->more_follow &&
      state_->env.clock.wall().time_since_epoch().count() < head->time_us + ServerState::kHiddenMaxUs) {
    return fail(Code::kUnavailable, "a newer version is being brought back; try again");
  }
  if (auto readable = state_->sync_writes->readable(file); head && readable && *readable != head->version) {
    // The newest is on this machine only so far, and was to be on two.
    head = *readable ? state_->store->info(file, *readable) : fail(Code::kNotFound, "its first version is not on two machines yet");
  }
  // The content's number counts: a checkpoint of an older content has a newer one.
  if (at_least && (!head || head->version < at_least)) {
    if (!head && head.error().code != Code::kNotFound) return head;
    return fail(Code::kConflict, "this half has not got version " + at_least.to_string() + " yet");
  }
  return head;
}

Task<Result<Reply>> ClientCalls::read(wire::ReadRequest request, Asker asker) {
  FileId file{request.file_id()};
  Epoch epoch{request.epoch()};
  CO_ASSIGN_OR_RETURN(bool linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  // A version is what it is, also one that was set aside and no newest one stands before.
  Version asked = from_wire(request.version());
  if (asked && asked == from_wire(request.at_least())) {
    CO_ASSIGN_OR_RETURN(const bool goes_back, co_await goes_back_to(state_->store, file, asked));
    if (!goes_back) {
      co_return fail(Code::kConflict, "the file does not go on from version " + asked.to_string());
    }
    wire::ReadReply message;
    *message.mutable_version() = to_wire(asked);
    co_return make_reply(message);
  }
  if (auto newest = state_->store->info(file, {}); asked && asker.past_from_us != 0 && !(newest && newest->version == asked)) {
    if (request.has_in_folder()) co_return fail(Code::kUnavailable, "of the file's past its own capability tells");
    CO_ASSIGN_OR_RETURN(const auto seen, co_await state_->past.since(file, asker.past_from_us));
    if (!co_await seen.has(asked)) co_return fail(Code::kDenied, asker.user + " may read the file as it was since it was shared, and no older version");
  }
  auto readable = state_->sync_writes->readable(file);
  if (asked ? readable && asked > *readable : state_->sync_writes->in_doubt(file)) {
    if (asker.reads_many) co_return fail(Code::kUnavailable, "it would hold up the others; ask for it alone");
    CO_RETURN_IF_ERROR(co_await state_->sync_writes->settled(file));
  }
  CO_ASSIGN_OR_RETURN(VersionInfo version,
                      asked ? state_->store->info(file, asked) : newest(file, from_wire(request.at_least())));
  if (request.offset() > version.size_bytes) {
    co_return fail(Code::kOutOfRange, "the file has " + std::to_string(version.size_bytes) + " bytes");
  }
  uint64_t size = std::min<uint64_t>(
      {request.length(), kChunkSizeMax, version.size_bytes - request.offset()});
  Reply reply;
  wire::ReadReply message;
  if (request.listed() && size > 0) {
    CO_ASSIGN_OR_RETURN(const ChunkRefs chunks, co_await state_->store->chunks_from(file, version.version, request.offset()));
    for (const ChunkRefInfo& chunk : chunks) *message.add_chunks() = to_wire(chunk);
  }
  AnswerRoom room(asker.reads_many ? nullptr : asker.peer, size);
  if (size > 0 && message.chunks().empty()) {
    if (!room.try_take()) {
      // The version stays the same: its reader decides how long this takes, and may lose its access meanwhile.
      CO_RETURN_IF_ERROR(co_await room.take());
      CO_RETURN_IF_ERROR(state_->partitions.fence().check_here(file));
      if (!asked && !state_->store->info(file, version.version))
        co_return fail(Code::kUnavailable, "the file has changed while its reader was busy; try again");
    }
    CO_ASSIGN_OR_RETURN(reply.body, co_await state_->store->read(file, version.version, request.offset(),
                                                                 static_cast<uint32_t>(size)));
  }
  if (request.tells_hole() && is_zeros(reply.body)) {
    reply.body = {};
    const auto hole = co_await state_->store->hole_at(file, version.version, request.offset());
    message.set_hole(std::max(size, hole.value_or(0)));
  } else if (request.hashed()) {
    message.set_hashed_bytes(static_cast<uint32_t>(reply.body.size()));
    if (const auto key = HashKey::parse(request.hash_key())) {
      message.set_keyed_hash(key->hash(std::exchange(reply.body, {})));
    } else {
      const ChunkHash hash = co_await hash_aside(state_->env, std::exchange(reply.body, {}));
      message.set_hash(Bytes(hash.view()));
    }
  } else if (request.has_sums()) {
    const CopiedRuns runs = co_await find_blocks_aside(state_->env, std::move(*request.mutable_sums()), reply.body);
    if (!runs.empty()) {
      *message.mutable_patch() = patch_of(runs);
      reply.body = added_bytes(runs, reply.body);
    }
    message.set_left_out(reply.body.size() > request.body_max());
    if (message.left_out()) reply.body = {};
  }
  if (request.counts_zeros() && !message.has_patch() && is_zeros(reply.body)) {
    message.set_zeros(static_cast<uint32_t>(std::exchange(reply.body, {}).size()));
  }
  // The answer must be true when it leaves, not when it was begun.
  CO_ASSIGN_OR_RETURN(bool still, state_->fence.check_read(epoch, state_->env.clock.now()));
  if (std::string& user = asker.user; !user.empty()) {
    if (state_->accesses.size() >= ServerState::kRememberedMax) state_->accesses.clear();
    const int64_t now_us = state_->env.clock.wall().time_since_epoch().count();
    if (state_->reads.size() < ServerState::kReadsToldMax) state_->reads[{file, user}] = now_us;
    state_->accesses[file] = {now_us, std::move(user)};
  }
  if (request.has_in_folder()) message.set_file_id(number(file));
  *message.mutable_version() = to_wire(version.version);
  message.set_size_bytes(version.size_bytes);
  put_attributes(message, attributes_of_row(version));
  message.set_linearizable(linearizable && still);
  if (auto held = state_->sync_writes->readable(file); !asked && held && *held == version.version) {
    auto head = state_->store->info(file, {});
    message.set_newer_waits(head && head->version > version.version);
  }
  reply.message = message.SerializeAsString();
  co_return reply;
}

Task<Result<Reply>> ClientCalls::stat(wire::StatRequest request, Asker asker) {
  FileId file{request.file_id()};
  Epoch epoch{request.epoch()};
  CO_ASSIGN_OR_RETURN(bool linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  if (state_->sync_writes->in_doubt(file)) {
    CO_RETURN_IF_ERROR(co_await state_->sync_writes->settled(file));
    CO_ASSIGN_OR_RETURN(linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  }
  CO_ASSIGN_OR_RETURN(VersionInfo version, newest(file, from_wire(request.at_least())));
  wire::StatReply reply;
  if (request.count_words()) {
    TaskGroup telling(state_->env.executor);
    telling.spawn(tell_of_reading(asker.peer));
    CO_ASSIGN_OR_RETURN(const auto text, co_await state_->text_index.describe(file, version.version, version.size_bytes));
    reply.set_words(text.counts.words);
    reply.set_sentences(text.counts.sentences);
    reply.set_characters(text.counts.characters);
    reply.set_encoding(text.style.name());
    CO_ASSIGN_OR_RETURN(bool still, state_->fence.check_read(epoch, state_->env.clock.now()));
    linearizable = linearizable && still;
  }
  *reply.mutable_version() = to_wire(version.version);
  reply.set_durability(version.sync ? wire::DURABILITY_SYNC : wire::DURABILITY_ASYNC);
  reply.set_size_bytes(version.size_bytes);
  reply.set_created_us(version.created_us);
  reply.set_modified_by(version.user);
  put_attributes(reply, attributes_of_row(version));
  reply.set_versions(version.versions);
  reply.set_linearizable(linearizable);
  if (request.has_in_folder()) reply.set_file_id(number(file));
  std::vector<wire::Checkpoint> checkpoints;
  if (!request.without_checkpoints()) {
    CO_ASSIGN_OR_RETURN(checkpoints, co_await state_->store->checkpoints(file, ""));
  }
  if (request.has_in_folder() && asker.past_from_us != 0 && !checkpoints.empty()) {
    co_return fail(Code::kUnavailable, "of the file's past its own capability tells");
  }
  CO_ASSIGN_OR_RETURN(const auto seen, co_await state_->past.since(file, asker.past_from_us));
  for (auto& checkpoint : checkpoints) {
    if (co_await seen.has(from_wire(checkpoint.version()))) *reply.add_checkpoints() = std::move(checkpoint);
  }
  if (request.checkpoints_apart() && !checkpoints.empty() && reply.ByteSizeLong() > kCheckpointPageBytes) {
    reply.clear_checkpoints();
    reply.set_checkpoints_apart(true);
  }
  for (Version divergent : state_->store->divergent(file)) *reply.add_divergent() = to_wire(divergent);
  CO_ASSIGN_OR_RETURN(bool still, state_->fence.check_read(epoch, state_->env.clock.now()));
  reply.set_linearizable(linearizable && still);
  if (auto access = state_->accesses.find(file); access != state_->accesses.end()) {
    reply.set_accessed_us(access->second.time_us);
    reply.set_accessed_by(access->second.user);
  }
  co_return make_reply(reply);
}

}  // namespace understudy
