// Versions and chunks as they stand in the log, read and verified; and chunks on their way there, stored once
// for each file and found again by hash. What is damaged, or is not here at all, is mended first, if it can
// be.
//
// Long lists of chunks are chunks too (docs/decisions/0009-chunk-lists.md). Invariant: a list chunk is
// appended behind everything that it names. The log keeps order, so where a list chunk is stored, all under
// it is.
#pragma once

#include <vector>

#include "common/env/chunk_hasher.h"
#include "ss/store/core.h"

namespace understudy {

// Wrong bytes, or a disk that cannot read them.
inline bool is_damage(Code code) { return code == Code::kCorrupt || code == Code::kInternal; }

// Who brings back what a reader found damaged.
class Mender {
 public:
  virtual ~Mender() = default;
  // Whether what stands there is known to be damaged.
  virtual bool is_damaged(Lsn lsn) const = 0;
  // It counts as damaged from now on, and nobody waits for its repair.
  virtual void suspect_chunk(FileId file, ChunkHash hash, ChunkPlace place) = 0;
  // Each repairs the record, as far as it can. Where that takes long, or finds no room, it returns the
  // partner's copy instead, and the repair follows.
  virtual Task<StoredVersionRef> mend_version(Lsn lsn) = 0;
  virtual Task<std::optional<Bytes>> mend_chunk(FileId file, ChunkHash hash, ChunkPlace place) = 0;
  // One that a version names and the index does not know.
  virtual Task<Result<Bytes>> bring_lost_chunk(FileId file, ChunkRefInfo ref) = 0;
  // Verified, and not stored.
  virtual Task<Result<Bytes>> chunk_from_partner(FileId file, ChunkHash hash) = 0;
};

// Chunks of a file one behind the other, and where the first begins.
struct ChunkRun {
  ChunkRefs chunks;
  uint64_t begin = 0;
};

class Contents {
 public:
  explicit Contents(StoreCore& core) : core_(core), hasher_(core.env(), core.options().hash_lanes) {}
  // Before anything is read.
  void set_mender(Mender* mender) { mender_ = mender; }

  // Null if the file has no version.
  Task<Result<StoredVersionRef>> load_head(FileId file);
  // All of that version is about to be read.
  void expect_reader(const VersionRow& row);
  // load_here() takes what is here.
  Task<Result<StoredVersionRef>> load(Lsn lsn, uint64_t size_hint);
  Task<Result<StoredVersionRef>> load_here(Lsn lsn, uint64_t size_hint);

  // Cut into chunks by content, unless it is to be one chunk whole.
  Future<std::vector<HashedChunk>> hash_chunks(Bytes content, bool whole = false) {
    return hasher_.hash(std::move(content), whole);
  }
  // Before a version builds on a stored chunk whose bytes are at hand: reads it back. If it has rotted
  // unnoticed, store_once() stores it anew.
  Task<void> verify_stored(FileId file, ChunkRefInfo ref);
  // Appended unless it is stored already.
  Result<ChunkPlace> store_once(FileId file, HashedChunk chunk);
  Result<std::optional<ChunkPlace>> place_of(FileId file, const ChunkHash& hash);
  // Nothing if it is damaged where it stands: the same bytes are better stored once more.
  Result<std::optional<ChunkPlace>> whole_place_of(FileId file, const ChunkHash& hash);

  Task<Result<Bytes>> read_chunk(FileId file, ChunkRefInfo ref, Through through = Through::kCache);
  Task<Result<Bytes>> read_chunk_here(FileId file, ChunkRefInfo ref, Through through = Through::kCache);
  Task<Result<ChunkRefs>> read_list(FileId file, ChunkRefInfo list, uint32_t level);
  // The file's own chunks that have bytes in [from, to).
  Task<Result<ChunkRun>> chunk_run(StoredVersionRef version, uint64_t from, uint64_t to);
  // List chunks too.
  Task<Result<ChunkRefs>> all_chunks(StoredVersionRef version);
  // Reads those of its chunks that are known as damaged or lost. Fails if the partner has not got one either.
  Task<Status> mend_known_damage(StoredVersionRef version);

 private:
  StoreCore& core_;
  ChunkHasher hasher_;
  Mender* mender_ = nullptr;
};

}  // namespace understudy
