// The content of big versions in the hint store: on its way in, and on its way out.
//
// Of a version's chunks, and of the lists of them, those are kept that the version before does not have. The target has that
// one, or a hint of it stands before this one, so with it they make the whole.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/wire/chunk_carrier.h"
#include "common/wire/durability.pb.h"
#include "nm/replication/chunks_at_hand.h"
#include "nm/replication/hint_store.h"
#include "nm/replication/left_chunks.h"
#include "nm/servers/server_links.h"

namespace understudy {

// What the hint of a version takes without its chunks.
inline uint64_t hint_record_bytes(const wire::VersionRecord& version) { return version.inline_content().size() + 256; }
inline bool is_big_put(const wire::VersionRecord& version) {
  return is_big(version) && (version.kind() == wire::CHANGE_CREATE || version.kind() == wire::CHANGE_PUT);
}

// On the way out: the chunks that some hints of one file name.
class HintedChunks final : public ChunkSource {
 public:
  // Oldest first. `store` outlives it.
  void add(HintReader* store, bool sync, const wire::HintRecord& hint);
  // NOT_FOUND: the target was taken to have it.
  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t level) override;
  Task<Result<SentChunk>> chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) override;
  // The chunk or list with that hash, among these and below them, as far as the hints keep them.
  Task<std::optional<Bytes>> find(ChunkRefs refs, uint32_t level, Bytes hash);
  // Reads all that the hints keep of these, and below them, and forgets it.
  Task<Status> verify(ChunkRefs refs, uint32_t level);
  // The same of a version that was added, which outlives it. Nothing: one cannot be read or has a patch, or they are more than `bytes_max`.
  Task<std::optional<wire::Enclosure>> enclose(const wire::VersionRecord* version, uint64_t bytes_max);

 private:
  struct Place {
    HintReader* store;
    bool sync;
    Lsn lsn;
  };
  struct Enclosing {
    uint64_t file_id;
    uint64_t room;
    wire::Enclosure chunks;
  };
  Task<Result<HintReader::Chunk>> read(ChunkRefInfo ref, uint32_t level);
  // Each chunk once, lists behind what they name. `into` may be null.
  Task<Status> read_all(ChunkRefs refs, uint32_t level, Enclosing* into);
  void note(const ChunkRefs& chunks, const google::protobuf::RepeatedField<uint64_t>& lsns, Place where);

  std::map<ChunkHash, Place> places_;  // As far as lists were read.
};

// On the way in. One object for the versions of one call; a chunk that several of them name is stored once.
class HintWriter final : private ChunkTarget {
 public:
  // All pointers outlive it. `source` has the versions; at most `budget` bytes are stored.
  HintWriter(Executor* executor, HintStore* store, ServerLinks* links, std::string source, bool sync, uint64_t budget)
      : executor_(executor), store_(store), links_(links), source_(std::move(source)), sync_(sync), budget_(budget), storing_(*executor, 1) {}

  // Chunks then come several at once, as far as this lets them. It outlives the writer.
  void fetch_over(LineWindow* line) { at_once_ = {.lists = 1, .line = line}; }
  // May be null. It outlives the writer.
  void look_first_in(const ChunksAtHand* at_hand) { at_hand_ = at_hand; }
  // Awaited before a chunk is refused for it.
  void when_disk_is_short(std::function<Task<void>()> make_room) { make_room_ = std::move(make_room); }
  // Asked before each chunk is stored; UNAVAILABLE once it says no.
  void only_while(std::function<bool()> wanted) { wanted_ = std::move(wanted); }

  // A half knows of damage, which a PUT of the same bytes is to mend: a PUT then shares nothing with the version before,
  // unless that would take more than half of what is left of the budget.
  void keep_puts_whole() { puts_whole_ = true; }
  // The same for the next version, whatever its kind.
  void keep_next_whole() { next_whole_ = true; }
  // These stand in the store already, and count as stored when a version names them. take_contents() gives them
  // back, with all that was stored since.
  void go_on_with(StoredChunks contents) { contents_ = std::move(contents); }
  StoredChunks take_contents() { return std::move(contents_); }

  // Where each of version.chunks stands in the store; kNoLsn: the version before has it.
  // NO_SPACE beyond the budget.
  Task<Result<std::vector<Lsn>>> keep(wire::VersionRecord version);

  // Instead of keep(): counts what that would store, by the lists alone. One that fails counts for nothing.
  // `suspect`: that chunk is read as well, if it would be stored.
  Task<Status> weigh(wire::VersionRecord version, std::optional<ChunkHash> suspect = {});
  // The chunk that the source could not read, if that is why keep() failed.
  const std::optional<ChunkHash>& unreadable() const { return unreadable_; }

  uint64_t bytes() const { return bytes_; }          // Stored so far.
  bool is_over_budget() const { return over_budget_; }
  Lsn first() const { return first_; }               // Of all; the greatest number if there is none.

 private:
  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t level) override;
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override;
  Status count(const ChunkRefInfo& ref, uint64_t bytes);
  Task<Status> room_on_disk(uint64_t bytes);
  Task<Result<wire::VersionRecord>> record_before(wire::VersionRecord version);
  Task<Result<wire::VersionRecord>> parent_of(wire::VersionRecord version);
  // Reads what the version before has down to this level, except under lists that this version has too.
  Task<Status> look_before(uint32_t level);
  bool is_before(const ChunkHash& chunk, uint32_t level) const;
  // kNoLsn: the version before has it.
  Lsn place_of(const ChunkHash& chunk, uint32_t level) const;

  Executor* executor_;
  HintStore* store_;
  ServerLinks* links_;
  std::string source_;
  bool sync_;
  uint64_t budget_;
  Semaphore storing_;
  ChunksAtOnce at_once_{.chunks = 1, .lists = 1};
  const ChunksAtHand* at_hand_ = nullptr;
  std::function<Task<void>()> make_room_;
  std::function<bool()> wanted_;
  uint64_t bytes_ = 0;
  bool over_budget_ = false;
  bool weighing_ = false;
  bool next_whole_ = false;
  bool puts_whole_ = false;
  std::vector<ChunkHash> weighed_;  // For the last version.
  std::optional<ChunkHash> suspect_, unreadable_;
  Lsn first_{UINT64_MAX};
  std::map<ChunkHash, Lsn> stored_;
  std::vector<ChunkHash> lists_of_file_;  // Among those. They leave out what the version before has, which another file may lack.
  StoredChunks contents_;
  std::map<ChunkHash, wire::Patch> patches_;  // Of the chunks that have come and are not stored yet.
  // Of the version that is being kept: the one before it, down to `level`, by level.
  struct Before {
    wire::VersionRecord record;
    uint32_t level = 0;
    std::map<uint32_t, std::map<ChunkHash, ChunkRefInfo>> chunks;
    std::set<ChunkHash> shared;
  };
  uint64_t file_id_ = 0;
  Before before_;
  // The version that was kept last, and those of its lists that were stored: the next one goes onto it, mostly.
  wire::VersionRecord last_;
  std::map<ChunkHash, Bytes> last_lists_;
  std::map<ChunkHash, Bytes> lists_;  // Of the one that is being kept.
};

}  // namespace understudy
