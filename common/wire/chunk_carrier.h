// Brings the chunks of a version to where they are lacking, whoever has them and whoever is to have them.
//
// The list of a big file's chunks stands in chunks itself (common/base/chunk_list.h). A list chunk goes
// behind all that it names, so what hangs under one that the target has is there, and is not looked at.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/chunk_list.h"
#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/frame.h"
#include "common/wire/patches.h"
#include "common/wire/peer.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

// A chunk, or what a patch adds. Neither: it would have been longer than was asked for.
struct SentChunk {
  Bytes bytes;
  std::optional<wire::Patch> patch{};
};

// `level` says what a chunk is: 0, a part of the file; n, a list of chunks of level n - 1.
class ChunkSource {
 public:
  virtual ~ChunkSource() = default;
  virtual Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t level) = 0;
  // Of a part of the file.
  virtual Task<Result<SentChunk>> chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max);
};

class ChunkTarget {
 public:
  virtual ~ChunkTarget() = default;
  // Which of the list it lacks, as indexes.
  virtual Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t level) = 0;
  // Until it wants so many bytes more. That time is not the line's.
  virtual Task<void> ready_for(uint64_t) { co_return; }
  virtual Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) = 0;
  // Known once it has missed something.
  virtual bool takes_patches() const { return false; }
  virtual Task<Status> store_patch(ChunkRefInfo, ChunkPatch) {
    co_return fail(Code::kNotFound, "no patch is taken here");
  }
};

// `patch_bytes_max` 0: no patch.
wire::FetchChunkRequest fetch_request(uint64_t file_id, const wire::VersionNumber& version,
                                      const ChunkRefInfo& ref, uint32_t patch_bytes_max);

// What a server elsewhere has of one version: FETCH_CHUNK, MISSING_CHUNKS and STORE_CHUNK, however they get
// there.
class RemoteChunks : public ChunkSource, public ChunkTarget {
 public:
  explicit RemoteChunks(const wire::VersionRecord& version)
      : file_id_(version.file_id()), version_(version.version()) {}
  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t level) override;
  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t level) override;
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override;
  Task<Result<SentChunk>> chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) override;
  // The whole chunk, and the patch that the server knows for it.
  Task<Result<SentChunk>> chunk_and_patch(ChunkRefInfo ref);
  bool takes_patches() const override { return takes_patches_; }
  Task<Status> store_patch(ChunkRefInfo ref, ChunkPatch patch) override;

 protected:
  virtual Task<Result<Reply>> ask(wire::MessageType type, Bytes message, Bytes body) = 0;
  // Under which epoch an acting primary takes chunks; 0: who stores them is none.
  virtual uint64_t acting_epoch() const { return 0; }
  // Of a chunk that has `size`, whole or as a patch.
  virtual Task<Status> send(wire::StoreChunkRequest request, Bytes body, uint32_t size);

 private:
  Task<Result<SentChunk>> fetch(wire::FetchChunkRequest request);

  uint64_t file_id_;
  wire::VersionNumber version_;
  bool takes_patches_ = false;
};

// CORRUPT: the record names a chunk without a hash.
Result<ChunkRefs> chunks_of(const wire::VersionRecord& version);

struct ChunksAtOnce {
  size_t chunks = 16;
  size_t lists = 2;  // Each has a window of chunks of its own, and all that is on its way is in memory here.
  LineWindow* line = nullptr;  // Shared with others; outlives it.
  bool first = false;          // Before all others that wait for the line.
};

// Both outlive it. A record without a number stands for several versions, as carry_files() makes it.
Task<Status> carry_chunks(Executor* executor, ChunkSource* source, ChunkTarget* target,
                          wire::VersionRecord version, ChunksAtOnce at_once = {});

// As a rule it shares nearly all chunks with the version before.
inline bool changes_a_part(const wire::VersionRecord& version) {
  return version.kind() == wire::CHANGE_APPEND || version.kind() == wire::CHANGE_EDIT;
}

// About so much at most has to be carried for a big version, once `before` (may be null) has been.
uint64_t bytes_to_carry(const wire::VersionRecord& version, const wire::VersionRecord* before);

using CarryVersion = std::function<Task<Status>(const wire::VersionRecord&)>;
using NotCarried = std::map<const wire::VersionRecord*, Error>;  // Never iterated.
// Calls `carry` for the big ones among the versions, which outlive it. Several files go at once, and the
// versions of one in their order, up to the first that fails. An UNAVAILABLE is also that of all not yet
// begun.
//
// Versions in a row that add little, as appends do, would take several round trips each. So `carry` is first
// given one record with the chunks of them all. Only if that fails do they go one by one, to tell which.
// `line`: the one that `carry` uses; the more it takes, the longer the rows.
Task<NotCarried> carry_files(Executor* executor, std::vector<const wire::VersionRecord*> versions,
                             CarryVersion carry, const LineWindow* line = nullptr);
// The error of the first that fails.
Task<Status> carry_all(Executor* executor, std::vector<const wire::VersionRecord*> versions,
                       CarryVersion carry, const LineWindow* line = nullptr);
std::vector<const wire::VersionRecord*> versions_in(const std::vector<wire::VersionRecord>& versions);
// Without those whose chunks are enclosed.
std::vector<const wire::VersionRecord*> versions_in(const wire::FetchReply& fetched);
void move_enclosed(wire::FetchedFile* from, wire::ApplyRequest* to);

}  // namespace understudy
