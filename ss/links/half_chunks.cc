#include "ss/links/half_chunks.h"

#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

Task<void> store_one(FileStore* store, ChunkHash hash, wire::EnclosedChunk* chunk) {
  const FileId file{chunk->file_id()};
  auto* patched = chunk->has_patched() ? chunk->mutable_patched() : nullptr;
  auto storing =
      patched == nullptr
          ? store->store_enclosed(file, hash, chunk->level(), std::move(*chunk->mutable_content()))
          : store->store_patch(file, hash,
                               {std::move(*patched->mutable_patch()), std::move(*patched->mutable_added())},
                               /*enclosed=*/true);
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

Task<Result<SentChunk>> send_chunk(ServerState* state, wire::FetchChunkRequest request) {
  const FileId file{request.file_id()};
  const uint32_t bytes_max = request.patch_bytes_max();
  SentChunk sent;
  if (ChunkHash hash; (bytes_max > 0 || request.tells_patch()) && parse_chunk_hash(request.hash(), hash))
    sent.patch = state->store->known_patch(file, hash);
  const CopiedRuns runs = sent.patch && bytes_max > 0 ? runs_of(*sent.patch) : CopiedRuns();
  if (request.size() > bytes_max + copied_bytes(runs)) co_return SentChunk();
  CO_ASSIGN_OR_RETURN(sent.bytes, co_await state->store->fetch_chunk(std::move(request)));
  state->sync_writes->chunk_leaves(file, sent.bytes.size());
  if (!runs.empty()) sent.bytes = added_bytes(runs, sent.bytes);
  co_return sent;
}

Task<Result<Bytes>> OwnChunks::chunk(ChunkRefInfo ref, uint32_t) {
  CO_ASSIGN_OR_RETURN(SentChunk sent, co_await chunk_or_patch(ref, 0));
  co_return std::move(sent.bytes);
}

Task<Result<SentChunk>> OwnChunks::chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) {
  return send_chunk(state_, fetch_request(file_id_, version_, ref, bytes_max));
}

Task<Status> OwnChunks::store_patch(ChunkRefInfo ref, ChunkPatch patch) {
  return state_->store->store_patch(FileId{file_id_}, ref.hash, std::move(patch), /*enclosed=*/false);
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
    const Bytes& name = chunk.has_patched() ? chunk.patched().chunk().hash() : chunk.hash();
    if (!takes_chunks(state, request->arriving()) || !parse_chunk_hash(name, hash)) break;
    storing.spawn(store_one(state->store, hash, &chunk));
  }
  co_await storing.join();
}

}  // namespace understudy
