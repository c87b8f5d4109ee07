// The engine under a storage server: files as immutable versions made of
// checksummed chunks, in a segment log, with an index beside it.
//
// Order per file: the parent of a change is the newest appended version. A task
// that changes something ends when its record is durable (one sync serves all who
// wait); once it has begun to append, cancelling the waiting task does not undo it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/folder_cache.h"
#include "common/base/chunk_hash.h"
#include "common/base/chunk_list.h"
#include "common/base/metrics.h"
#include "common/base/result.h"
#include "common/base/retention.h"
#include "common/base/sha256_lanes.h"
#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/integrity.pb.h"
#include "common/wire/patches.h"
#include "common/wire/trees.pb.h"
#include "common/wire/understudy.pb.h"
#include "common/base/replicated.h"
#include "ss/index/records.h"

namespace understudy {

struct StoredVersion;

// What a change says of itself.
struct Change {
  FileId file = kNoFile;
  Epoch epoch = kNoEpoch;
  RequestId request;
  wire::ChangeKind kind = wire::CHANGE_PUT;  // The engine makes it CREATE for a first version.
  std::string user;
  Attributes attributes;   // No mode: that of the version before; no time: when it is written.
  wire::NameRecord name;
  uint64_t access_generation = UINT64_MAX;  // Of the capability, as the next; the name node's own changes have none.
  uint64_t taken_index = UINT64_MAX;
  bool exclusive = false;  // EXISTS if there is a version.
  Version expected;        // If set: CONFLICT unless it is the newest.
  uint64_t deleted_at_index = 0;  // Of a purge, as in DeleteFileRequest.
  bool typed = false;      // Of an APPEND: its content is text in UTF-8, for the encoding that the file has,
  std::string encoding;    // or has by its writer's word.
  Bytes edit_record;
  std::string tag;         // Of a CHECKPOINT or REVERT.
  Version undo_target;     // The engine fills it in.
  bool sync = false;       // Its writer is promised two machines.
  bool of_many = false;    // Its writer has many more under way, as of a tree.
  bool is_told = false;    // Its writer hears of each small push that arrives, and so waits on.
  bool weighed = false;    // The second machine is known to have room for it.
  uint64_t sent_ms_ago = 0;  // Of a repeat: when it was first sent.
  bool more_follow = false;  // Of what comes back from the other half, a newer one is yet to follow.
  bool rescued = false;      // It comes back from the other half.
  int64_t made_us = 0;       // Of what comes back: when it was made there,
  Version came_from{};       // and its number there.
  bool before_missing = false;     // What comes back is older than an announced version that is missing.
  uint32_t kept_bytes = 0;   // Of a PUT: so many at its beginning were the whole of the newest version.
};

// A run of bytes that is replaced.
struct Edit {
  static constexpr uint64_t kEdge = 4;  // Enough for a character.
  struct Written {
    Bytes content;
    Bytes record;  // Change::edit_record.
  };
  uint64_t offset = 0;
  uint64_t size = 0;
  // Is given up to kEdge bytes from either side of the run. It may be asked more than once.
  std::function<Result<Written>(BytesView before, BytesView behind)> write;
  // The new version is not durable yet, but a further edit can go onto it.
  std::function<void(Version)> appended;
};

// The newest appended version of a file, or checkpoint, durable or not.
struct Appended {
  Version version;
  uint64_t size_bytes = 0;
};

// What a version's record names: its own chunks at level 0, else lists (common/base/chunk_list.h).
struct TopList {
  ChunkRefs entries;  // None if the content stands inline.
  uint32_t level = 0;
};

// A file's versions from some time on.
struct LineSince {
  // The one that was the newest then; none: there was none. Where its record has gone, or may have: a number
  // behind all that are known to be older.
  Version first;
  bool any = false;   // One was made since.
  bool whole = true;  // Each one that was made since has its record here.
  bool met_future = false;  // It ends at a version whose time is yet to come.
};

// Of the line of the newest durable version, from there backwards.
struct LineSizing {
  Version after{};
  uint64_t versions_max = UINT64_MAX;
  uint64_t bytes_max = UINT64_MAX;  // No further version is counted beyond it.
  uint64_t exact_below = 0;  // Once so many bytes are counted, versions count by their full sizes, which costs no reads.
  const ChunkRefs* next = nullptr;  // Of a version that is yet to be made, whose bytes count too. It outlives the call.
};

struct LineSize {
  uint64_t versions = 0;
  uint64_t bytes = 0;  // About what a copy of their contents takes.
};

struct FileStoreOptions {
  std::string folder;
  // Called right before a change is appended, with no wait between: an error
  // refuses the change with that error and nothing is appended. (The epoch fence.)
  std::function<Status(Epoch)> may_append;
  // The same for a change that adds so many bytes to what another machine has: it may have no room for them.
  std::function<Status(const Change&, uint64_t new_bytes)> has_room;
  // The same, some time before, for a sync change that makes a big content of the file the newest again.
  std::function<Task<Status>(Change, Version content)> has_room_again;
  // Read by compaction, at the most; 0: as fast as it can.
  uint64_t compaction_bytes_per_second = 32 << 20;
  // Contents are compressed when their segment is packed. Not set: unless the folder has format 1, which older
  // programs can open (folder.h).
  std::optional<bool> compress = std::nullopt;
  uint64_t segment_size = 0;  // 0: what suits the disk.
  size_t spare_descriptors = 0;  // With them more segments stay open.
  uint64_t checkpoint_records = 10'000;  // After so many the index is made durable, so that a start replays little.
  size_t hash_lanes = kHashLanes;  // So many chunks are hashed in the time of one; hash_lanes_here() tells.
  // The index is made anew from the log, whatever state it is in.
  bool rebuild_index = false;
  std::optional<uint64_t> reserve_bytes = 0;  // Of a SpaceReserve; not set: what suits the disk.
};

struct VersionInfo {
  Version version;
  Version parent;
  Lsn lsn{};                 // The end of its record: durable once durable_lsn() is there.
  uint64_t size_bytes = 0;
  int64_t time_us = 0;
  std::string user;
  uint64_t mode_and_ns = 0;  // common/base/attributes.h
  int64_t modified_us = 0;
  bool sync = false;         // It was written with sync durability.
  bool more_follow = false;  // As in Change.
  bool is_tombstone = false;
  std::string second_holder;  // Of a change that was carried to one (ss/links/sync_writes.h).
  // info() only: the newest record of the file, which may be a checkpoint of this
  // version; the time of the file's first version; how many are kept.
  Version head;
  int64_t created_us = 0;
  uint64_t versions = 0;
};

// What one version did to the text of its parent.
struct TextStep {
  Version version;
  wire::ChangeKind kind = wire::CHANGE_NONE;
  uint64_t size_bytes = 0;
  std::string user;
  Bytes edit_record;  // Of an EDIT (ss/core/edit_trail.h).
};

struct AnnounceBatch {
  Lsn to{};  // Covers everything durable up to here.
  std::vector<wire::AnnounceItem> items;
  std::vector<Lsn> places;  // Where each of them stands, for recent().
};

struct ScrubOptions {
  uint64_t bytes_per_second = 8 << 20;        // 0: never.
  Duration interval = std::chrono::hours(24);  // From the end of one pass to the beginning of the next.
};

class Partner;

class FileStore {
 public:
  // LOCKED: another process has the folder. INVALID: not a storage server's
  // folder, or a newer format. Makes a missing folder.
  static Task<Result<std::unique_ptr<FileStore>>> open(Env& env, FileStoreOptions options);
  virtual ~FileStore() = default;

  // ---- What it is
  virtual const StoreId& store_id() const = 0;
  virtual std::string cluster_id() const = 0;                      // Empty: new.
  virtual std::string server_name() const = 0;                     // Empty: new.
  virtual Task<Status> set_identity(std::string cluster_id, std::string server_name) = 0;
  virtual bool empty() const = 0;                                  // Holds nothing at all.
  virtual Lsn durable_lsn() const = 0;                             // End of what is durable.
  virtual Epoch greatest_epoch() const = 0;                        // Served or applied under; durable.
  virtual Epoch served_epoch() const = 0;                          // The last one served under; 0: never.
  virtual wire::NameRecord newest_name() const = 0;                // As RegisterRequest tells it.
  virtual uint64_t file_count() const = 0;
  virtual uint64_t byte_count() const = 0;
  virtual uint64_t divergent_count() const = 0;

  // ---- Changes (acting primary). A request id that is in the file's line of
  // versions gets the answer it got; NOT_FOUND behind a tombstone.
  virtual Task<Status> begin_epoch(Epoch epoch) = 0;               // The EPOCH record, durable.
  virtual Task<Result<VersionInfo>> put(Change change, Bytes content) = 0;     // At most one chunk.
  virtual Task<Result<VersionInfo>> append(Change change, Bytes content) = 0;  // At most kChunkSizeMax.
  // Onto change.expected, which newest_appended() has given; CONFLICT if that is not the newest any more.
  virtual Task<Result<VersionInfo>> edit(Change change, Edit edit) = 0;
  virtual Result<Appended> newest_appended(FileId file) = 0;
  virtual Task<Result<VersionInfo>> remove(Change change) = 0;     // A tombstone.
  // The content before the tombstone, as a new version; the newest if there is no tombstone.
  virtual Task<Result<VersionInfo>> undelete(Change change) = 0;
  // One change further back (ss/core/undo.h); CONFLICT when there is none.
  virtual Task<Result<VersionInfo>> undo(Change change) = 0;
  // Gives the newest version the change's tag, and answers with that version; EXISTS if the tag is taken.
  virtual Task<Result<VersionInfo>> checkpoint(Change change) = 0;
  // The content that the change's tag names, as a new version; NOT_FOUND if it names none.
  virtual Task<Result<VersionInfo>> revert(Change change) = 0;
  // The newest content and its time once more, with the change's mode.
  virtual Task<Result<VersionInfo>> put_same(Change change) = 0;
  // A chunk of an upload: stored and pinned until unpin. Durable with the commit at the latest.
  // `is_new` is shown one that the file does not have yet.
  using NewChunk = std::function<void(const ChunkHash&, BytesView)>;
  virtual Task<Result<ChunkRefInfo>> stage(FileId file, Bytes content, NewChunk is_new = {}) = 0;
  // The same of one that the file has, if that can be read here; else NOT_FOUND.
  virtual Task<Status> stage_known(FileId file, ChunkRefInfo chunk) = 0;
  // Sums of the newest version's blocks near a place.
  virtual Task<Result<wire::PatchBaseReply>> patch_base(wire::PatchBaseRequest request) = 0;
  // stage() of what a patch makes. NOT_FOUND: that has another hash, or the base cannot be read here.
  // `is_new` is not shown one that the other half can get as a patch.
  virtual Task<Result<ChunkRefInfo>> stage_patch(FileId file, ChunkHash hash, ChunkPatch patch, NewChunk is_new = {}) = 0;
  virtual void unpin(FileId file, const ChunkRefs& chunks) = 0;
  // A version of chunks that are pinned or belong to the file; behind the newest version if `append`.
  virtual Task<Result<VersionInfo>> commit(Change change, ChunkRefs chunks, bool append) = 0;

  // Makes a new version of what only the other half had; `brought.chunks` names the content, stored before.
  // UNAVAILABLE: a chunk is not here any more.
  virtual Task<Result<VersionInfo>> rescue(Change change, wire::Brought brought) = 0;

  // The answer that this request got (or is getting durable), if it is in the file's line of versions.
  virtual std::optional<VersionInfo> answered(FileId file, RequestId request) = 0;

  // ---- Reads. Version {}: the newest durable one, which a checkpoint is not.
  // NOT_FOUND: no such file or version.
  virtual Result<VersionInfo> info(FileId file, Version version) = 0;
  virtual Task<Result<Bytes>> read(FileId file, Version version, uint64_t offset, uint32_t size) = 0;
  // A page of the version's own chunks, from the one that begins at `offset`; none if none does. It stays as for read().
  virtual Task<Result<ChunkRefs>> chunks_from(FileId file, Version version, uint64_t offset) = 0;
  // So many bytes from `offset` on lie in zero chunks (common/base/zeros.h); of a very long run, its beginning.
  virtual Task<Result<uint64_t>> hole_at(FileId file, Version version, uint64_t offset) = 0;
  // The file of that name in a folder, as far as this server was told of names. NOT_FOUND: it may be elsewhere.
  virtual Result<FileId> file_named(FileId folder, std::string_view name) = 0;
  // The same of the folder that `way` ("a/b") leads to from `top`; its meta_version is the greatest on the way.
  virtual Result<PlacedFolder> folder_below(FileId top, std::string_view way) = 0;
  // The file's own chunks. Empty if the content stands inline (up to 64 KiB).
  virtual Task<Result<ChunkRefs>> chunks(FileId file, Version version) = 0;
  virtual Task<Result<TopList>> top_list(FileId file, Version version) = 0;
  // A chunk or list of that version. Unlike read() it reads nothing ahead, and does not keep the version from retention.
  virtual Task<Result<Bytes>> read_chunk(FileId file, Version version, ChunkRefInfo chunk) = 0;
  // The versions after `since`, up to the newest durable one, oldest first. NOT_FOUND: `since` is not
  // in the newest one's line, or further back than any edit lasts.
  virtual Task<Result<std::vector<TextStep>>> text_steps(FileId file, Version since) = 0;
  virtual std::vector<Version> divergent(FileId file) = 0;
  // Oldest first. With a tag only that one, NOT_FOUND if there is none.
  virtual Task<Result<std::vector<wire::Checkpoint>>> checkpoints(FileId file, std::string tag) = 0;
  virtual Task<Result<wire::HistoryReply>> history(wire::HistoryRequest request) = 0;
  // Of the line of the newest durable version, with or without their contents. A time beyond `latest_us` counts as one before `since_us`.
  virtual Task<Result<LineSince>> line_since(FileId file, int64_t since_us, int64_t latest_us) = 0;
  virtual Task<Result<LineSize>> line_size(FileId file, LineSizing how) = 0;
  // When it was made: here, or, if it came back and was never the newest here, on the other half.
  virtual Task<Result<int64_t>> made_us(FileId file, Version version) = 0;
  // Its number on the other half, if it came back from there; else none.
  virtual Task<Result<Version>> came_from(FileId file, Version version) = 0;

  // ---- Sync durability (ss/links/sync_writes.h)
  // Originated versions of that durability from `from` on, in log order: file, version and parent.
  struct SyncVersion {
    FileId file = kNoFile;
    Version version;
    Version parent;
  };
  virtual Result<std::vector<SyncVersion>> sync_versions(Lsn from) = 0;
  // All of them below it are held twice; kNoLsn at first. Durable when set.
  virtual Result<Lsn> sync_settled() = 0;
  virtual Task<Status> set_sync_settled(Lsn lsn) = 0;
  // What readers are given for a version that may be a checkpoint.
  virtual Result<Version> content_version(FileId file, Version version) = 0;
  // ---- Space
  // From now on; before the first call nothing is trimmed.
  virtual void set_retention(Retention retention) = 0;
  // Up to `replicated` the other half has everything of this log; up to `announced` the name
  // node knows of it. What retention takes needs the one, deletions the other.
  virtual void set_trim_limits(Replicated replicated, Lsn announced) = 0;
  // Every server of the cluster has all changes of names up to that Raft index.
  virtual void names_settled(uint64_t upto) = 0;
  virtual wire::SpaceReport space() = 0;
  // For new content; 0 while that is refused.
  virtual uint64_t room_bytes() = 0;
  // Versions that are being read stay, as if each reader had just given a sign of life.
  virtual void excuse_readers() = 0;

  // ---- Announcing
  // Originated, durable versions that were not set aside, from position `from` on, in log order.
  virtual AnnounceBatch announceable(Lsn from, size_t items_max) = 0;
  virtual Result<wire::ListCopiesReply> list_copies(const wire::ListCopiesRequest& request) = 0;
  // Null unless it is still in memory.
  virtual std::shared_ptr<const StoredVersion> recent(Lsn place) = 0;
  // Set whenever something became durable since it was asked for.
  virtual Future<Unit> durable_changed() = 0;
  // Set when all that was appended so far is durable, or refused.
  virtual Future<Status> flush() = 0;
  // Until little waits in memory to be written: for who is about to add much.
  virtual Task<void> takes_more(uint64_t bytes) = 0;

  // ---- The name node's calls; messages as the wire has them.
  virtual Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) = 0;
  virtual Task<Result<Bytes>> fetch_chunk(wire::FetchChunkRequest request) = 0;
  // Of fetched versions, which outlive the call: the chunks that were stored here after what the first goes onto. Nothing if
  // they are more than so many bytes, or cannot be read.
  virtual Task<std::optional<wire::Enclosure>> enclose(const wire::FetchedFile* fetched, uint64_t bytes_max) = 0;
  // Puts them into each of those files whose versions add little, up to so many bytes in all. `moves`: they go to another pair.
  virtual Task<void> enclose_few(std::vector<wire::FetchedFile*> files, uint64_t bytes_max, bool moves) = 0;
  virtual Task<Result<wire::MissingChunksReply>> missing_chunks(wire::MissingChunksRequest request) = 0;
  // `level` above 0: a list chunk. UNAVAILABLE unless all that it names is here.
  virtual Task<Status> store_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content) = 0;
  // The same of an enclosed chunk. It is not pinned: if it is freed before its version is applied, that is a CHUNK_MISSING.
  virtual Task<Status> store_enclosed(FileId file, ChunkHash hash, uint32_t level, Bytes content) = 0;
  // The one by which stage_patch() has made that chunk, if it is still in memory.
  virtual std::optional<wire::Patch> known_patch(FileId file, const ChunkHash& hash) const = 0;
  // store_chunk() or store_enclosed() of what a patch makes. NOT_FOUND: its base cannot be read here.
  virtual Task<Status> store_patch(FileId file, ChunkHash hash, ChunkPatch patch, bool enclosed) = 0;
  virtual Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) = 0;  // Remembers the epoch.
  virtual Task<Result<wire::DigestReply>> digest(wire::DigestRequest request) = 0;
  virtual Task<Result<wire::ListPartitionReply>> list_partition(wire::ListPartitionRequest request) = 0;
  virtual Task<Result<wire::SetAsideReply>> set_aside(wire::SetAsideRequest request) = 0;
  // Versions that diverged on the other half, beside the line of the head; what is known already stays.
  virtual Task<Result<wire::KeepAsideReply>> keep_aside(wire::KeepAsideRequest request) = 0;
  // Versions that were set aside and did not come back as newer ones, by file.
  virtual Result<wire::ListAsideReply> list_aside(const wire::ListAsideRequest& request) = 0;
  virtual Result<wire::MemberStatReply> member_stat(FileId file) = 0;
  // Every name there is, for rebuilding a name node.
  virtual Task<Result<wire::ListObjectsReply>> list_objects(wire::ListObjectsRequest request) = 0;

  // ---- Moves of partitions: files that came and were yet to be the pair's are, or go; what left goes (ss/store/moved_files.h).
  virtual Task<Status> follow(wire::PartitionOrders orders) = 0;
  // It came with a move, and is not the pair's yet.
  virtual bool is_arriving(FileId file) const = 0;

  // ---- Integrity. Who helps where something is damaged; outlives its use, null: nobody.
  virtual void set_partner(Partner* partner) = 0;
  // An earlier start has reported that the disk is full: if it has room, the partner hears so.
  virtual void was_told_full() = 0;
  // Reads and verifies everything, over and over; runs until destroyed.
  virtual Task<void> scrub(ScrubOptions options) = 0;
  virtual wire::ScrubStatus scrub_status() const = 0;
  // Whether a chunk of that version ({}: the newest) is known to be damaged. What the file `damage` kept of an
  // earlier start counts.
  virtual Task<bool> has_damaged_chunk(FileId file, Version version) = 0;
  // Opening met damage, and what stood there is not known.
  virtual bool damaged_at_start() const = 0;
  // And it is yet to fetch that from the other half, as far as anybody can say that it will.
  virtual bool seeks_past() const = 0;

  // For metrics: pages of the index, and chunks that are read ahead.
  struct Caches {
    CacheCounts pages;
    CacheCounts chunks;
  };
  virtual Caches caches() const = 0;

  virtual void look_for_gone() = 0;
  // CORRUPT: a look has found that somebody took a file of its log away. From then on it counts as damaged.
  virtual const Status& files_there() const = 0;
  // Set when the log cannot be written any more: acknowledge nothing, end the process.
  virtual Future<Error> failed() = 0;

  // Syncs everything and closes; the folder's lock is freed by destruction.
  virtual Task<Status> close() = 0;
};

}  // namespace understudy
