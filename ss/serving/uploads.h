// Big contents on their way in: the chunks staged so far under (file, upload id),
// in any order, until COMMIT makes a version of them or nobody asks for too long.
// Memory holds names of chunks only; the bytes stand in the log, pinned.
//
// An upload belongs to no connection: a client that lost its own goes on with it, and a later upload of the
// file finds its chunks. They are not kept at the cost of other writes.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "ss/core/staged_chunks.h"
#include "ss/store/file_store.h"

namespace understudy {

class Uploads {
 public:
  static constexpr size_t kUploadsMax = 4096;
  static constexpr uint64_t kIndexMax = 1 << 24;  // 16 TiB of full chunks.

  Uploads(Env& env, FileStore* store, Duration idle_limit);

  // Before a chunk is stored. INVALID: no such index can be; UNAVAILABLE: too many uploads at once.
  [[nodiscard]] Status check(FileId file, uint64_t upload, uint64_t index);
  // Takes over the pin of a stored chunk; one staged again replaces the first. The number staged.
  uint64_t add(FileId file, uint64_t upload, uint64_t index, ChunkRefInfo chunk);

  // An upload taken out for its commit: put back if that is refused, its chunks
  // unpinned when it goes.
  class Taken {
   public:
    Taken(Uploads* uploads, FileId file, uint64_t upload, StagedChunks chunks)
        : uploads_(uploads), file_(file), upload_(upload), chunks_(std::move(chunks)) {}
    Taken(Taken&& other) noexcept;
    Taken& operator=(Taken&&) = delete;
    ~Taken();
    const ChunkRefs& chunks() const { return chunks_.first(); }
    void put_back();

   private:
    Uploads* uploads_;
    FileId file_;
    uint64_t upload_;
    StagedChunks chunks_;
  };
  // NOT_FOUND names the first chunk that is not staged; INVALID: the sizes do not add up.
  Result<Taken> take(FileId file, uint64_t upload, uint64_t chunk_count, uint64_t size_bytes);

  // The disk has no room for that chunk, or else for the commit. The upload is given up, unless it has the
  // chunk: then its client only showed that it is alive.
  void did_not_fit(FileId file, uint64_t upload, std::optional<uint64_t> index);
  // All uploads of a file that was deleted.
  void give_up(FileId file);
  // Drops those idle for too long. That is soon if they were given up, or if others need their room.
  void expire(Instant now);
  // For a while none is dropped only for being idle.
  void excuse_silence();
  // Whether much has come of a file of that partition, and some of it lately.
  bool has_long_one(uint32_t partition) const;
  // When the oldest of that kind began, in any partition.
  std::optional<Instant> oldest_long_one() const;
  size_t size() const { return uploads_.size(); }

 private:
  using Key = std::pair<FileId, uint64_t>;
  struct Upload {
    StagedChunks chunks;
    Instant began{};
    Instant last_used{};
    bool given_up = false;
  };
  bool is_long(const Upload& upload) const;
  void unpin(FileId file, ChunkRefs chunks);
  Task<void> unpin_in_turns(FileId file, ChunkRefs chunks);

  Env& env_;
  FileStore* store_;
  Duration idle_limit_;
  Instant excused_until_{};
  std::map<Key, Upload> uploads_;
  TaskGroup unpinning_;
};

}  // namespace understudy
