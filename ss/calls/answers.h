// How a storage server's call handlers turn bytes into requests and results into
// replies. A damaged message is refused before anything is begun.
#pragma once

#include <utility>

#include "common/base/chunk_cutter.h"
#include "common/wire/call.h"
#include "ss/serving/server_state.h"
#include "common/wire/convert.h"

namespace understudy {

inline Task<Result<Reply>> refuse(Code code, std::string message) {
  co_return fail(code, std::move(message));
}
inline Task<Result<Reply>> refuse(Error error) { co_return std::unexpected(std::move(error)); }
inline Task<Result<Reply>> refuse_damaged() { return refuse(Code::kInvalid, "the message is damaged"); }

inline Status check_body(const Bytes& body) {
  if (body.size() > kChunkSizeMax) {
    return fail(Code::kInvalid,
                "a body is at most " + std::to_string(kChunkSizeMax) + " bytes; stage it in chunks");
  }
  return {};
}

// Parses `message` and calls self->method(request).
template <class Request, class Self>
Task<Result<Reply>> with(Self* self, Task<Result<Reply>> (Self::*method)(Request), const Bytes& message) {
  Request request;
  if (!request.ParseFromString(message)) return refuse_damaged();
  return (self->*method)(std::move(request));
}

// The same with the request's body.
template <class Request, class Self>
Task<Result<Reply>> with(Self* self, Task<Result<Reply>> (Self::*method)(Request, Bytes),
                         const Bytes& message, Bytes& body) {
  Request request;
  if (!request.ParseFromString(message)) return refuse_damaged();
  return (self->*method)(std::move(request), std::move(body));
}

// A call that the store answers as it is.
template <class Request, class Answer>
Task<Result<Reply>> answered(FileStore* store, Task<Result<Answer>> (FileStore::*method)(Request),
                             Bytes message) {
  Request request;
  if (!request.ParseFromString(message)) co_return fail(Code::kInvalid, "the message is damaged");
  CO_ASSIGN_OR_RETURN(auto answer, co_await (store->*method)(std::move(request)));
  co_return make_reply(answer);
}

template <class Answer>
Task<Result<Reply>> at_once(Result<Answer> answer) {
  if (!answer) co_return std::unexpected(std::move(answer).error());
  co_return make_reply(*answer);
}

inline Status check_change_ids(uint64_t file, const wire::RequestNumber& request) {
  if (file == 0) return fail(Code::kInvalid, "a change names its file");
  if (request.client() == 0 || request.sequence() == 0) {
    return fail(Code::kInvalid, "a change carries a request number");
  }
  return {};
}

// What every change's request says, and its asker; callers add what is their own.
template <class Request, class Asker>
Change change_of(Request& request, wire::ChangeKind kind, const Asker& asker) {
  Change change;
  change.file = FileId{request.file_id()};
  change.epoch = Epoch{request.epoch()};
  change.request = from_wire(request.request());
  change.kind = kind;
  change.user = asker.user;
  change.name = std::move(*request.mutable_name());
  change.access_generation = asker.access_generation;
  change.taken_index = asker.taken_index;
  change.sync = request.durability() == wire::DURABILITY_SYNC;
  change.of_many = asker.of_many;
  change.is_told = asker.is_told;
  if constexpr (requires { request.sent_ms_ago(); }) change.sent_ms_ago = request.sent_ms_ago();
  return change;
}

// What every change answers. Names the epoch under which it is acknowledged.
inline wire::VersionReply version_message(const ServerState& state, const VersionInfo& done) {
  wire::VersionReply reply;
  *reply.mutable_version() = to_wire(done.version);
  *reply.mutable_parent() = to_wire(done.parent);
  reply.set_epoch(number(state.fence.serving()));
  reply.set_lsn(number(done.lsn));
  reply.set_size_bytes(done.size_bytes);
  reply.set_time_us(done.time_us);
  reply.set_durability(done.second_holder.empty() ? "async" : "sync");
  reply.set_second_holder(done.second_holder);
  return reply;
}
inline Result<Reply> version_reply(const ServerState& state, const Result<VersionInfo>& done) {
  if (!done) return std::unexpected(done.error());
  return make_reply(version_message(state, *done));
}

}  // namespace understudy
