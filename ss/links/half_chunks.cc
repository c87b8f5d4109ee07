#include "ss/links/half_chunks.h"

#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

Task<void> store_one(FileStore* store, ChunkHash hash, wire::EnclosedChunk* chunk) {
  auto storing = store->store_enclosed(FileId{chunk->file_id()}, hash, chunk->level(),
                                       std::move(*chunk->mutable_content()));
  (void)co_await storing;
}

// An acting primary takes only those of a move.
bool takes_chunks(ServerState* state, uint64_t arriving) {
  if (arriving != 0) return state->partitions.fence().check_arriving(arriving).has_value();
  return !state->fence.lease_live(state->env.clock.now());
}

}  // namespace

Task<Result<Reply>> OtherHalfChunks::ask(wire::MessageType type, Bytes message, Bytes body) {
  if (env_.clock.now() >= until_) co_return fail(Code::kUnavailable, "the rest comes later");
  if (hang_ups_ != link_->hang_ups())
    co_return fail(Code::kUnavailable, "connection lost: " + other_.address());
  co_return co_await link_->ask(other_, type, std::move(message), timeout_, std::move(body));
}

Task<Result<Bytes>> OwnChunks::chunk(ChunkRefInfo ref, uint32_t) {
  wire::FetchChunkRequest request;
  request.set_file_id(file_id_);
  request.set_hash(Bytes(ref.hash.view()));
  *request.mutable_version() = version_;
  state_->sync_writes->chunk_leaves(FileId{file_id_}, ref.size);
  return state_->store->fetch_chunk(std::move(request));
}

Task<Result<std::vector<uint32_t>>> OwnChunks::missing(ChunkRefs list, uint32_t) {
  wire::MissingChunksRequest request;
  request.set_file_id(file_id_);
  for (const ChunkRefInfo& ref : list) request.add_hashes(Bytes(ref.hash.view()));
  CO_ASSIGN_OR_RETURN(auto missing, co_await state_->store->missing_chunks(std::move(request)));
  co_return std::vector<uint32_t>(missing.missing().begin(), missing.missing().end());
}

Task<Status> OwnChunks::store(ChunkRefInfo ref, uint32_t level, Bytes bytes) {
  return state_->store->store_chunk(FileId{file_id_}, ref.hash, level, std::move(bytes));
}

Task<FileGates::Hold> turn_to_apply(ServerState* state, const wire::ApplyRequest* request) {
  return state->parts.alone(request->items().empty() ? kNoFile
                                                     : FileId{request->items(0).version().file_id()});
}

// Side by side, so that they are hashed together. A list stands behind what it names.
Task<void> store_enclosed(ServerState* state, wire::ApplyRequest* request) {
  if (!request->has_enclosed()) co_return;
  wire::Enclosure enclosed = std::move(*request->mutable_enclosed());
  TaskGroup storing(state->env.executor);
  for (wire::EnclosedChunk& chunk : *enclosed.mutable_chunks()) {
    if (chunk.level() > 0) co_await storing.join();
    ChunkHash hash;
    if (!takes_chunks(state, request->arriving()) || !parse_chunk_hash(chunk.hash(), hash)) break;
    storing.spawn(store_one(state->store, hash, &chunk));
  }
  co_await storing.join();
}

}  // namespace understudy
