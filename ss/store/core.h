// What all parts of a store work on: the log, the index that is fed from it, and what is appended and not yet
// durable.
//
// What is durable is in the index at once: it is fed from the log's callbacks, in the order of the log. What
// is not yet durable stands among the open heads: there the next change of a file finds its parent, and no
// reader looks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/env/age_clock.h"
#include "common/env/chunk_hasher.h"
#include "common/env/space_reserve.h"
#include "common/env/sync.h"
#include "common/segment_log/segment_log.h"
#include "ss/index/index_db.h"
#include "ss/store/chunk_pins.h"
#include "ss/store/disk_room.h"
#include "ss/store/file_store.h"
#include "ss/store/partner.h"
#include "ss/store/stored_version.h"

namespace understudy {

// The newest appended version of a file: what the next change goes onto.
struct Head {
  Version version;  // {}: none.
  bool deleted = false;
  std::optional<uint32_t> mode;
  Lsn lsn{};
  StoredVersionRef loaded;  // If it is in memory.
  uint64_t size_bytes = 0;  // If not.
};

// What could not be read when the log was opened.
struct OpeningDamage {
  struct Range {
    Lsn from{}, to{};
  };
  std::vector<Range> found;
  std::vector<Range> unknown;  // Of these positions the index was never told; until they were looked for.
  std::vector<Range> skipped;  // The same for good: the store went on without what stands there.
  // Now or at an earlier start, and the other half was not asked yet what stood there.
  bool past_lost = false;
  // The last attempt at that failed, and not because the other half was away.
  bool past_out_of_reach = false;
  // What was lost may have told which files came by moves, and the name node's orders have not been followed
  // since.
  bool moves_in_doubt = false;
  bool asks_about_moves = false;  // The log is to keep `past_lost` until that has ended.

  bool seeks_past() const { return past_lost && !past_out_of_reach; }
};

// For errors and events.
std::string name_of(FileId file);

class StoreCore {
 public:
  // The state that says past_lost.
  static constexpr std::string_view kPastLost = "past_lost";

  StoreCore(Env& env, FileStoreOptions options);
  StoreCore(const StoreCore&) = delete;

  // As FileStore::open() says.
  Task<Status> open();
  // Run until destroyed: the index is committed and made durable, and a log that fails is noticed.
  Task<void> keep_index();
  Task<void> watch_log();
  Task<Status> close();

  Env& env() const { return env_; }
  const FileStoreOptions& options() const { return options_; }
  const StoreId& store_id() const { return store_id_; }
  bool compresses() const { return compresses_; }
  SegmentLog& log() const { return *log_; }
  IndexDb& index() const { return *index_; }
  ChunkPins& pins() { return pins_; }
  VersionCache& cache() { return cache_; }
  SpaceReserve& reserve() { return reserve_; }
  DiskRoom& room() { return room_; }
  AgeClock& ages() { return ages_; }
  uint64_t segment_size() const { return segment_size_; }
  OpeningDamage& damage_at_start() { return damage_at_start_; }
  const OpeningDamage& damage_at_start() const { return damage_at_start_; }
  int64_t wall_us() const { return env_.clock.wall().time_since_epoch().count(); }

  // Files went with their partition. It is likely that more partitions follow.
  void files_left() { leaving_until_ = env_.clock.now() + std::chrono::minutes(1); }
  bool are_files_leaving() const { return env_.clock.now() < leaving_until_; }

  // ---- Failing
  // Nothing is acknowledged any more, and the process is to end.
  void broken(Error error);
  const std::optional<Error>& failure() const { return failure_; }
  Future<Error> failed() { return failed_.future(); }
  // Refuses changes while the index has no room to follow.
  Status writable() const;
  void look_for_gone();
  const Status& files_there() const { return files_there_; }
  // Refuses content sooner: the last of a full disk is for deletions and epochs.
  Status has_room();
  bool is_out_of_inodes() const { return room_.is_out_of_inodes(); }
  Status last_chunks_fitted() { return room_.last_chunks_fitted(); }
  uint64_t room_bytes() { return writable() ? room_.content_bytes() : 0; }
  // For a tombstone of that time on `head` that does not purge it.
  Status has_room_to_delete(const Head& head, int64_t deleted_us);
  // Who helps where something is damaged, and hears of it; null: nobody.
  void set_partner(Partner* partner) { partner_ = partner; }
  Partner* partner() const { return partner_; }
  void report(wire::Event event);

  // ---- The index
  // A full disk is no failure: changes are refused until a later commit succeeds.
  Status commit_index();
  Task<Status> sync_index();
  bool index_full() const { return index_full_; }
  // Set when it was fed, or something that was waited for has ended.
  Future<Unit> index_fed() { return index_fed_.wait(); }
  void wake_index_keeper() { index_fed_.notify_all(); }
  // Called for each record that became durable, behind its rows.
  std::function<void(const IndexRecord&)> record_fed;
  // Of a trimmed version: whether its content may yet come (empty_versions.h).
  std::function<bool(const VersionRow&)> may_be_owed;
  // Called for each list chunk that is carried here, with what it names and of which level that is.
  std::function<void(FileId, ChunkRefs, uint32_t)> list_came;
  Future<Unit> durable_changed() { return durable_changed_.wait(); }

  // ---- Heads
  Result<Head> head_of(FileId file);
  // Something of it is on its way to the disk.
  bool is_open(FileId file) const { return open_.contains(file); }
  // A version of it that is no new head is.
  bool is_appending_beside(FileId file) const { return beside_.contains(file); }
  // What this request made, while it is not durable yet.
  StoredVersionRef in_flight(FileId file, RequestId request) const;
  // A small chunk that is not durable yet: the next append to its file builds on it. Null: no such one.
  const Bytes* chunk_in_flight(Lsn lsn) const;
  // Goes up when the disk refuses a version or a staged chunk. Its position and number are given out again.
  uint64_t refusals() const { return refusals_; }

  // ---- Appending. What is fed to the index is fed when it is durable.
  Future<Status> append_record(RecordType type, Bytes head, IndexRecord record);
  Future<Status> append_epoch(Epoch epoch, bool serving);
  Task<Status> set_state(std::string key, Bytes value);
  // Becomes the head of its file.
  void append_version(std::shared_ptr<StoredVersion> version);
  // No new head. Its chunks are here, or are brought behind it.
  Future<Status> append_beside(std::shared_ptr<StoredVersion> version);
  // The file's head is `keep` again (null: none); `versions` stood behind it.
  Future<Status> append_aside(FileId file, StoredVersionRef keep, std::vector<Version> versions,
                              bool rescued);
  // Pinned until it is durable, and so in the index.
  Lsn append_chunk(FileId file, HashedChunk chunk);
  Future<Status> append_trim(wire::TrimRecord record);

  // ---- What is being trimmed: a record that takes something of the file is on its way.
  bool is_trimming(FileId file) const { return trimming_.contains(file); }
  Task<void> not_trimming(FileId file);
  // Until the record that takes the chunk has ended nobody finds it.
  void begin_freeing(FileId file, const ChunkHash& hash) { freeing_.insert({file, hash}); }
  bool is_freeing(FileId file, const ChunkHash& hash) const {
    return !freeing_.empty() && freeing_.contains({file, hash});
  }
  // Whether undoing, reverting or bringing back to it is still to be had, with nothing on its way to take it.
  Result<bool> content_stays(FileId file, Version version);
  // Up to `announced` the name node knows of this log.
  void set_limits(bool in_step, Lsn announced) { in_step_ = in_step, announced_ = announced; }
  // Both halves are in sync, and so were compared.
  bool in_step() const { return in_step_; }
  Lsn announced() const { return announced_; }

 private:
  // A file with appends that are not durable yet.
  struct OpenFile {
    StoredVersionRef head;  // Null: none, after a setting aside.
    uint32_t in_flight = 0;
  };
  using InFlight = std::pair<FileId, RequestId>;

  Task<Status> open_index_and_log();
  Status open_index();
  Task<Status> open_log();
  Status check_beginning();
  void note_damage(Lsn from, Lsn to);
  Task<Status> checkpoint_index();
  Status sync_index_here();
  void spare_the_disk();
  uint64_t write_ahead_bytes() const;
  bool set_write_ahead_limit(bool may_shorten);
  void feed_index(IndexRecord record);
  void append_ended(FileId file);
  void version_done(const StoredVersionRef& version, const Status& status);
  void trim_ended(const TrimRow& row);

  Env& env_;
  FileStoreOptions options_;
  std::unique_ptr<FileLock> lock_;
  SpaceReserve reserve_;
  DiskRoom room_{env_, options_.folder, &reserve_, &log_};
  AgeClock ages_;
  StoreId store_id_;
  bool compresses_ = false;
  uint64_t segment_size_ = 0;
  std::unique_ptr<IndexDb> index_;
  OpeningDamage damage_at_start_;
  std::unordered_map<FileId, OpenFile> open_;  // Never iterated.
  std::map<InFlight, StoredVersionRef> requests_in_flight_;
  std::map<Lsn, std::shared_ptr<const Bytes>> chunks_in_flight_;
  uint64_t refusals_ = 0;
  VersionCache cache_;
  ChunkPins pins_;
  std::multiset<FileId> beside_;
  std::multiset<FileId> trimming_;    // Their TRIM records are on the way,
  std::set<ChunkPins::Key> freeing_;  // with these chunks.
  Instant leaving_until_{};
  bool in_step_ = false;
  Lsn announced_{};
  Notifier durable_changed_;
  Notifier index_fed_;
  Promise<Error> failed_;
  std::optional<Error> failure_;
  Status files_there_;
  bool index_full_ = false;
  Partner* partner_ = nullptr;
  std::unique_ptr<SegmentLog> log_;  // Goes before what its callbacks touch.
};

// Ends with the first error, when all have ended.
Task<Status> all_of(std::vector<Future<Status>> done);

}  // namespace understudy
