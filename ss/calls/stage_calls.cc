// The chunks of an upload: whole, by their names, or as patches.
#include "common/base/zeros.h"
#include "common/wire/trees.pb.h"
#include "ss/calls/answers.h"
#include "ss/calls/client_calls.h"
#include "ss/links/second_copies.h"

namespace understudy {
namespace {

// Only the commit needs the lease; but who does not serve will not commit it either.
Status check_serving(const ServerState& state) {
  if (state.fence.serving() == kNoEpoch) return fail(Code::kMoved, "this server is not the acting primary");
  return {};
}

}  // namespace

Task<Result<Reply>> ClientCalls::stage(wire::StageRequest request, Asker asker, Bytes body) {
  FileId file{request.file_id()};
  if (file == kNoFile || body.empty()) {
    co_return fail(Code::kInvalid, "a staged chunk names its file and has bytes");
  }
  CO_RETURN_IF_ERROR(check_body(body));
  CO_RETURN_IF_ERROR(check_serving(*state_));
  CO_RETURN_IF_ERROR(state_->uploads.check(file, request.upload_id(), request.index()));
  uint64_t size = body.size();
  co_await state_->staging.acquire(size);
  const SemaphoreTurn room(&state_->staging, size);
  auto staging = state_->store->stage(
      file, std::move(body),
      std::bind_front(&SecondCopies::staged, state_->second_copies, file, request.index()));
  co_return staged(file, request.upload_id(), request.index(), co_await staging);
}

Result<Reply> ClientCalls::staged(FileId file, uint64_t upload, uint64_t index, Result<ChunkRefInfo> chunk) {
  if (!chunk) {
    if (chunk.error().code == Code::kNoSpace) state_->uploads.did_not_fit(file, upload, index);
    return std::unexpected(std::move(chunk).error());
  }
  wire::StageReply reply;
  reply.set_staged(state_->uploads.add(file, upload, index, *chunk));
  reply.set_takes_runs(true);
  return make_reply(reply);
}

Task<Result<Reply>> ClientCalls::stage_known(wire::StageKnownRequest request, Asker asker) {
  const FileId file{request.file_id()};
  ChunkHash hash;
  if (file == kNoFile || !parse_chunk_hash(request.hash(), hash))
    co_return fail(Code::kInvalid, "a staged chunk names its file and itself");
  CO_RETURN_IF_ERROR(check_serving(*state_));
  if (request.repeats() >= kZeroChunksInRun ||
      (request.repeats() > 0 && hash != zero_chunk_hash(kChunkSizeMax)))
    co_return fail(Code::kInvalid, "only the largest zero chunk is staged in runs, of " +
                                       std::to_string(kZeroChunksInRun) + " at most");
  const uint64_t size = std::min<uint64_t>(request.size(), kChunkSizeMax);
  co_await state_->staging.acquire(size);
  const SemaphoreTurn room(&state_->staging, size);
  const ChunkRefInfo chunk{hash, request.size()};
  for (uint64_t index = request.index();; ++index) {
    CO_RETURN_IF_ERROR(state_->uploads.check(file, request.upload_id(), index));
    const Status known = co_await state_->store->stage_known(file, chunk);
    if (!known) co_return staged(file, request.upload_id(), index, std::unexpected(known.error()));
    if (index == request.index() + request.repeats())
      co_return staged(file, request.upload_id(), index, chunk);
    state_->uploads.add(file, request.upload_id(), index, chunk);
  }
}

Task<Result<Reply>> ClientCalls::patch_base(wire::PatchBaseRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_serving(*state_));
  CO_ASSIGN_OR_RETURN(const auto reply, co_await state_->store->patch_base(std::move(request)));
  co_return make_reply(reply);
}

Task<Result<Reply>> ClientCalls::stage_patch(wire::StagePatchRequest request, Asker asker, Bytes body) {
  const FileId file{request.file_id()};
  ChunkHash hash;
  if (file == kNoFile || !parse_chunk_hash(request.hash(), hash))
    co_return fail(Code::kInvalid, "a staged chunk names its file and itself");
  CO_RETURN_IF_ERROR(check_serving(*state_));
  CO_RETURN_IF_ERROR(state_->uploads.check(file, request.upload_id(), request.index()));
  CO_RETURN_IF_ERROR(check_body(body));
  ChunkPatch patch{std::move(*request.mutable_patch()), std::move(body)};
  const uint64_t size = patch.chunk_size();
  co_await state_->staging.acquire(size);
  const SemaphoreTurn room(&state_->staging, size);
  auto staging = state_->store->stage_patch(
      file, hash, std::move(patch),
      std::bind_front(&SecondCopies::staged, state_->second_copies, file, request.index()));
  co_return staged(file, request.upload_id(), request.index(), co_await staging);
}

}  // namespace understudy
