// Chunks of big files on their way from the log before their readers ask for them, and those that a reader
// had a part of and will ask for again. Bounded, whatever readers do: kHeldBytesMax beside what is being waited for.
//
// A file that is read from its beginning for the first time (as far as is remembered) streams past the page cache,
// if it is larger than kPastCacheMin: most such files are read once, and would push out what others read. Read again,
// it goes through the cache, and so do small ranges of it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "common/base/chunk_list.h"
#include "common/base/metrics.h"
#include "common/base/version.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/segment_log/segment_log.h"

namespace understudy {

class ReadAhead {
 public:
  static constexpr uint64_t kAheadBytes = 4 << 20;
  static constexpr uint64_t kHeldBytesMax = 16 << 20;
  static constexpr uint64_t kPastCacheMin = 64 << 20;
  static constexpr Duration kIdle = std::chrono::seconds(5);
  // Where room is wanted, the rest of a chunk waits only so long for its reader, who may never come again.
  static constexpr Duration kRestIdle = std::chrono::milliseconds(100);

  using Read = std::function<Task<Result<Bytes>>(FileId, ChunkRefInfo, Through)>;
  ReadAhead(Env& env, Read read) : env_(env), read_(std::move(read)), tasks_(env.executor) {}

  struct Advice {
    uint64_t upto = 0;  // Where reading ahead may end.
    Through through = Through::kCache;
  };
  // Somebody reads [begin, end) of that version.
  Advice reading(FileId file, Version version, uint64_t begin, uint64_t end, uint64_t file_size);

  // On its way from now on, if there is room for it or somebody waits for it.
  void begin(FileId file, ChunkRefInfo chunk, Through through, bool needed);
  // The bytes of a chunk, shared with whoever else reads it. `to_its_end`: it is not kept for this reader's next
  // request; then they may be moved from where nobody else has them.
  Task<Result<std::shared_ptr<Bytes>>> take(FileId file, ChunkRefInfo chunk, Through through, bool to_its_end);

  uint64_t held_bytes() const { return held_bytes_; }
  // Chunks that were taken: on their way before somebody asked, or not.
  const CacheCounts& counts() const { return counts_; }

 private:
  CacheCounts counts_;
  struct Slot {
    explicit Slot(Executor& executor) : came(executor) {}
    std::optional<Result<std::shared_ptr<Bytes>>> bytes;
    Notifier came;
    uint64_t size = 0;
    bool taken = false;
    Instant used{};
  };
  struct Stream {
    uint64_t next = 0;
    uint32_t times = 0;  // It was read from its beginning.
    uint64_t asked_bytes = 0;
    Instant used{};
  };
  using Key = std::pair<FileId, ChunkHash>;

  Task<void> fetch(FileId file, ChunkRefInfo chunk, Through through, std::shared_ptr<Slot> slot);
  void drop(std::map<Key, std::shared_ptr<Slot>>::iterator slot);
  bool make_room(uint64_t bytes);
  Task<void> forget_idle();

  Env& env_;
  Read read_;
  std::map<Key, std::shared_ptr<Slot>> slots_;
  // Apart, so that the many other files do not make it forget a large one.
  std::map<std::pair<FileId, Version>, Stream> large_streams_, other_streams_;
  uint64_t held_bytes_ = 0;
  Instant next_sweep_{};
  bool forgetting_ = false;
  TaskGroup tasks_;
};

}  // namespace understudy
