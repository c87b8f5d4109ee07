// The two ends between which the halves of a pair carry chunks themselves (common/wire/chunk_carrier.h).
#pragma once

#include "common/env/env.h"
#include "common/wire/chunk_carrier.h"
#include "ss/links/direct_link.h"
#include "ss/store/file_store.h"

namespace understudy {

// The other half, as far as it is reached directly.
class OtherHalfChunks final : public RemoteChunks {
 public:
  // `link` outlives it. Nothing is asked for after `until`: UNAVAILABLE.
  OtherHalfChunks(Env& env, DirectLink* link, wire::Endpoint other, const wire::VersionRecord& version,
                  Duration timeout, Instant until = Instant::max())
      : RemoteChunks(version),
        env_(env),
        link_(link),
        other_(std::move(other)),
        timeout_(timeout),
        until_(until) {}

 protected:
  Task<Result<Reply>> ask(wire::MessageType type, Bytes message, Bytes body) override;

 private:
  Env& env_;
  DirectLink* link_;
  wire::Endpoint other_;
  Duration timeout_;
  Instant until_;
  uint64_t hang_ups_ = link_->hang_ups();
};

// The answer to a FETCH_CHUNK.
Task<Result<SentChunk>> send_chunk(ServerState* state, wire::FetchChunkRequest request);

// This half's own store.
class OwnChunks final : public ChunkSource, public ChunkTarget {
 public:
  // `state` outlives it.
  OwnChunks(ServerState* state, const wire::VersionRecord& version)
      : state_(state), file_id_(version.file_id()), version_(version.version()) {}
  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t level) override;
  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t level) override;
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override;
  Task<Result<SentChunk>> chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) override;
  bool takes_patches() const override { return true; }
  Task<Status> store_patch(ChunkRefInfo ref, ChunkPatch patch) override;

 private:
  ServerState* state_;
  uint64_t file_id_;
  wire::VersionNumber version_;
};

// Of an APPLY `in_order`: once those of its file that asked before have given theirs back.
Task<FileGates::Hold> turn_to_apply(ServerState* state, const wire::ApplyRequest* request);

// As far as they can be stored. Why one is refused its sender hears when it sends that one by itself.
// They are taken out of the request, which outlives the task.
Task<void> store_enclosed(ServerState* state, wire::ApplyRequest* request);

}  // namespace understudy
