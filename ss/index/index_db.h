// The index of a storage server's log, in SQLite: which versions there are, the
// head of each file, who asked for what. It holds nothing that the log does not: it
// can be deleted and is then rebuilt.
//
// Fed with durable records only, in the order of the log. What was fed stands in memory or in an
// open transaction, where look-ups see it, until commit() makes it permanent
// together with the position it covers.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/env/task.h"
#include "common/sqlite/sqlite_db.h"
#include "common/base/folder_cache.h"
#include "ss/index/records.h"

namespace understudy {

struct Env;

struct IndexTotals {
  uint64_t files = 0;      // With a head that is no tombstone.
  uint64_t bytes = 0;      // Of those heads.
  uint64_t divergent = 0;  // Versions set aside.
  uint64_t versions = 0;   // All there are.
};

// Versions set aside whose files are purged.
struct PurgedAside {
  std::set<FileId> changed;  // To be counted anew.
  std::map<FileId, uint64_t> by_file;
  uint64_t versions = 0;
};

// What is known of a file, folder or link.
struct ObjectRow {
  FileId id = kNoFile;
  uint32_t kind = 0;  // wire::NodeKind
  uint64_t meta_version = 0;
  Lsn name_lsn{};  // The record that has its newest name; 0: none.
  int64_t created_us = 0;
  uint64_t versions = 0;  // In the line of the head, about: neither set-aside ones nor checkpoints are counted.
  std::optional<VersionRow> head;
};

// The name with the greatest meta_version that has ever come.
struct NewestName {
  FileId id = kNoFile;
  uint32_t kind = 0;  // wire::NodeKind
  uint64_t meta_version = 0;
};

// Files that came with one move of a partition, and are not the pair's yet: what they would add to totals and digests.
struct ArrivingFiles {
  uint32_t partition = 0;
  uint64_t digest = 0;
  uint64_t files = 0;
  uint64_t bytes = 0;
};

// One sum for each partition over (id, head, meta_version) of what lives there.
using PartitionDigests = std::array<uint64_t, kPartitions>;

class IndexDb {
 public:
  // CORRUPT: damaged, or another store's or format's: remove() it and replay the log.
  static Result<std::unique_ptr<IndexDb>> open(Env& env, std::string path, StoreId store_id);
  static Status remove(Env& env, const std::string& path);

  // Replay the log from here; kNoLsn: from its beginning.
  Lsn covered() const { return covered_; }

  // An error other than commit()'s NO_SPACE means that the index is broken for good.
  Status apply(const IndexRecord& record);
  // A record without rows, as chunks are.
  void cover(Lsn end) { covered_ = end; }
  // NO_SPACE: nothing is lost; all that was fed since the last commit is still there
  // to be looked up and committed later. Feed nothing more until then.
  // While checkpoint() is under way it may leave all for later, and is then still dirty().
  Status commit();
  bool dirty() const { return covered_ != committed_covered_ || db_->in_transaction(); }
  CacheCounts cache_counts() const { return db_->cache_counts(); }
  uint64_t cached_bytes() const { return db_->cached_bytes(); }
  void empty_cache(uint64_t bytes_max) { db_->empty_cache(bytes_max); }
  // No power cut takes the index back behind here; kNoLsn until the first checkpoint.
  Lsn synced() const { return synced_; }
  size_t uncommitted() const { return uncommitted_.size(); }
  // Makes what is committed durable. Call it when nothing is uncommitted; it may
  // be fed and committed meanwhile.
  Task<Status> checkpoint(Env& env);
  Status checkpoint_here();
  // Behind a checkpoint(): what was fed meanwhile moves into a new transaction, so that its commit starts the write-ahead log over.
  // That takes no wait for the disk. It does nothing if a commit has come since the checkpoint began, or rows were changed otherwise.
  // After a failure rows are missing: commit no more.
  Status begin_anew();
  void limit_write_ahead(uint64_t bytes) { db_->limit_write_ahead(bytes); }
  uint64_t records_since_checkpoint() const { return records_since_checkpoint_; }

  Result<std::optional<ObjectRow>> object(FileId id);
  Result<std::optional<VersionRow>> head(FileId file);
  Result<std::optional<VersionRow>> version(FileId file, Version version);
  // In the file's line of versions: set-aside ones are not found.
  Result<std::optional<VersionRow>> request(FileId file, RequestId request);
  // The ancestors of `from`, newest first: the first `count_max`, then only the last one of each older epoch.
  // Where records have gone it goes on with what is left of their epoch.
  Result<std::vector<Version>> ancestors(FileId file, Version from, size_t count_max);
  Result<std::vector<Version>> aside(FileId file);
  // Of these, the contents that did not come back as newer versions.
  Result<std::vector<VersionRow>> recovered(FileId file);
  // Where the newest record of that chunk of that file stands.
  Result<std::optional<ChunkRow>> chunk(FileId file, const ChunkHash& hash);
  // Of all files behind `after` (kNoFile: from the beginning), in an order of the index's own.
  Result<std::vector<std::pair<FileId, Version>>> recovered_after(FileId after, size_t count_max,
                                                                  std::optional<uint32_t> partition = {});
  // Backwards through the log.
  Result<std::vector<VersionRow>> versions_before(Lsn before, size_t count_max);
  // Originated versions that were not set aside, from `from` on, in log order.
  Result<std::vector<VersionRow>> originated(Lsn from, size_t count_max);
  // Of these, such as were written with sync durability.
  Result<std::vector<VersionRow>> sync_versions(Lsn from);
  // Objects of one partition that count in its digest, by id, behind `after`; or (arriving) that came with that move.
  Result<std::vector<ObjectRow>> partition(uint32_t partition, FileId after, size_t count_max, uint64_t arriving = 0);
  // Those of `ids`, all of that partition, that count in its digest; and the digest without them.
  struct PartOfPartition {
    std::vector<ObjectRow> objects;
    uint64_t rest = 0;
  };
  Result<PartOfPartition> part_of_partition(uint32_t partition, const std::set<FileId>& ids);

  // ---- Moves of partitions (index_moves.cc).
  // The moves of which something is here that is not the pair's yet.
  std::vector<uint64_t> arriving_moves() const;
  uint32_t arriving_partition(uint64_t move) const { return arriving_.at(move).partition; }
  // With which of them that file came; 0: it is the pair's.
  uint64_t arriving(FileId file) const {
    auto found = arriving_files_.find(file);
    return found == arriving_files_.end() ? 0 : found->second;
  }
  // The state that names them: what came with others is the pair's from then on.
  static constexpr std::string_view kArriving = "arriving";
  // The pair's files of a partition of which a version stands at `from` or behind, behind `after`.
  Result<std::vector<FileId>> changed_files(uint32_t partition, Lsn from, FileId after, size_t count_max);
  // All files of a partition, whatever is left of them, that came with that move (0: that are the pair's), behind `after`.
  Result<std::vector<FileId>> files_of_partition(uint32_t partition, uint64_t arriving, FileId after, size_t count_max);

  // All objects in an order of the index's own, behind `after` unless from the start.
  Result<std::vector<ObjectRow>> objects(bool from_start, FileId after, size_t count_max);
  // ---- Files by their names (index_names.cc).
  // The file that has that name by the newest that is known of it here; nothing: that is not known.
  Result<std::optional<ObjectRow>> file_named(FileId folder, std::string_view name);
  // The same of the folder that `way` ("a/b") leads to from `top`; its meta_version is the greatest on the way.
  Result<std::optional<PlacedFolder>> folder_below(FileId top, std::string_view way);
  // Of a file or folder that was there before names were kept; true: it was not known, and is now.
  Result<bool> learn_name(FileId file, uint64_t meta_version, const FolderName& place);

  // ---- The past of a file, as its users see it (index_past.cc).
  // The record of that tag in the file's line.
  Result<std::optional<VersionRow>> checkpoint(FileId file, std::string_view tag);
  // The same of the tags behind `after`, in the order of tags, with the tags.
  Result<std::vector<VersionRow>> checkpoints(FileId file, std::string_view after, size_t count_max);
  // Of the checkpoints in (after, upto], oldest first.
  Result<std::vector<std::string>> tags_behind(FileId file, Version after, Version upto);
  // What a checkpoint names (nothing if that is not here any more); of any other version, itself. However many
  // checkpoints name the same one, the last is as quickly followed as the first.
  Result<std::optional<VersionRow>> named(VersionRow row);
  // Where an UNDO or REVERT went back to. Nothing: its record tells.
  struct Target {
    Version version;
    std::string tag;  // Of a REVERT.
  };
  Result<std::optional<Target>> target(Lsn lsn);

  // ---- Space (index_space.cc).
  // Folders and links that were removed up to that Raft index, with their last records.
  Result<std::vector<NameRow>> removed_names(uint64_t upto, size_t count_max);
  // All of a file, set-aside ones too, newest first by number, below `before` unless that is {}.
  Result<std::vector<VersionRow>> versions_of(FileId file, Version before, size_t count_max);
  // The same oldest first, as a record has them that takes them away.
  Result<std::vector<TrimRow::Trimmed>> oldest_of(FileId file, size_t count_max);
  // The newest one of the file's line below `version`: its parent, or what is left of its ancestors.
  Result<std::optional<VersionRow>> older(FileId file, Version version);
  // The same, past trimmed ones. It stops at one of every kPassedAtOnce of an epoch, so that no call takes long.
  static constexpr uint64_t kPassedAtOnce = 2048;
  Result<std::optional<VersionRow>> older_kept(FileId file, Version version);
  // Of a version that has no row: whether what is left behind it shows that it was in the file's line.
  Result<bool> was_in_line(FileId file, Version version);
  // Versions of the file's line newer than `version` ({}: all), up to and including `upto`, oldest first.
  Result<std::vector<VersionRow>> newer(FileId file, Version version, Version upto, size_t count_max);
  // In an order of the index's own, behind `after`.
  Result<std::vector<ChunkRow>> chunks_of(FileId file, std::optional<ChunkHash> after, size_t count_max);
  // Files behind `after` that retention may have to do with, in the order of signed numbers.
  Result<std::vector<FileId>> files_with_past(FileId after, size_t count_max);
  // Tombstones behind position `after`, in log order.
  struct Deletion {
    Lsn lsn{}, end{};
    FileId file = kNoFile;
    int64_t time_us = 0;
    bool originated = false;
    bool has_content = false;  // The file is deleted still, and older versions are kept.
  };
  Result<std::vector<Deletion>> deletions(Lsn after, size_t count_max);
  // How many versions the file of the last version fed has, about.
  uint64_t last_versions() const { return last_versions_; }
  // Files whose chunks from that position on may belong to no version: they came since end_staged(). It is
  // kNoLsn once versions have gone, and behind a start.
  const std::map<FileId, Lsn>& staged() const { return staged_; }
  Status end_staged(FileId file, std::optional<Lsn> but_from = {});
  // Bytes of the log in [base, end) that are known to be dead, about; forgotten once they are given back.
  Result<uint64_t> dead_bytes(Lsn base, Lsn end);
  Status clear_dead(Lsn base, Lsn end, uint64_t bytes);  // So many of them.
  Status raise_dead(Lsn base, Lsn end, uint64_t bytes);  // They are at least so many.

  // ---- Repairing and checking (index_repair.cc).
  // What stands in the log from `from` up to `to`, exclusive: for repairing it.
  Result<std::vector<VersionRow>> versions_in(Lsn from, Lsn to, size_t count_max = SIZE_MAX);
  // All chunks in an order of the index's own.
  Result<std::vector<ChunkRow>> chunks_after(const std::optional<ChunkRow>& after, size_t count_max);
  // Of so many objects behind `after`, those whose newest name stands there alone, in no version's record. The answer is
  // the last one that was looked at; none: there are no more.
  Result<std::optional<FileId>> names_in(Lsn from, Lsn to, std::optional<FileId> after, size_t count_max, std::map<Lsn, FileId>* found);
  // It may go through all chunks.
  Result<bool> knows_records_before(Lsn lsn);
  Result<std::vector<FileId>> files_with_aside();
  Result<std::vector<std::pair<std::string, Bytes>>> states();

  const IndexTotals& totals() const { return totals_; }
  // Versions set aside, but for those of purged files (index_purged.cc).
  Result<uint64_t> aside_count();
  const PartitionDigests& digests() const { return digests_; }
  // Empty if the key was never set.
  Result<Bytes> state(std::string_view key);
  Epoch epoch_seen() const { return epoch_seen_; }
  Epoch epoch_served() const { return epoch_served_; }
  const NewestName& newest_name() const { return newest_name_; }

  // Versions and objects that were looked up one by one, ever.
  uint64_t lookups() const { return lookups_; }
  // What SQLite's own check finds; empty: nothing.
  Result<std::string> integrity_problems();
  // Tells of each row (as text) that only one of the two has.
  // (`path`: of the other, which nobody has open.)
  Status compare(std::string path, const std::function<void(const std::string& row, bool only_here)>& tell);
  // Every row as text, for comparing two indexes.
  Result<std::string> dump();

 private:
  explicit IndexDb(std::unique_ptr<SqliteDb> db) : db_(std::move(db)) {}
  // ---- What was fed, and is not in the tables yet (index_writes.cc).
  static constexpr size_t kWaitingMax = 256;  // Rows of a table: writing them holds everybody up for a millisecond or two.
  struct WaitingName {
    FolderName place;
    FileId file;
    uint64_t meta_version;
  };
  struct Waiting {
    std::vector<VersionRow> changes;  // Each was its file's head; in log order.
    std::map<FileId, ObjectRow> objects;
    std::vector<WaitingName> names;
  };
  // It sees all that was fed. Who asks db_ instead looks at what waits too.
  SqliteStatement statement(std::string_view sql);
  Status let_wait(ObjectRow object);
  Status settle();
  Status write(Waiting rows);
  const ObjectRow* waiting(FileId file) const;
  const VersionRow* waiting(FileId file, const std::function<bool(const VersionRow&)>& fits) const;
  Status put_changes(std::span<const VersionRow> rows);
  Status put_objects(const std::vector<const ObjectRow*>& objects);
  Status put_names(std::vector<WaitingName> names);
  void forget_left_places(const NameRow& row);
  static bool is_found_by_name(uint32_t kind);

  Status load(const StoreId& store_id);
  Status begin_if_needed();
  Status apply_rows(const IndexRecord& record);
  Status apply_version(const VersionRow& row);
  Status apply_chunk(const ChunkRow& row);
  Status apply_trim(const TrimRow& trim);
  Status forget_object(const ObjectRow& known);
  Status trim_file(const TrimRow& trim);
  Status trim_version(const VersionRow& row, bool gone);
  Status set_dead(Lsn base, Lsn end, uint64_t bytes);
  Status add_dead(Lsn lsn, uint64_t bytes);
  Status note_staged(FileId file, Lsn from);
  Result<bool> has_chunk(FileId file);
  Result<bool> may_have(FileId id);
  std::optional<ObjectRow> looked_up(ObjectRow object);
  std::optional<ObjectRow>& slot_of(FileId id) { return looked_up_[number(id) % looked_up_.size()]; }
  Status restore_staged();
  Status note_arriving(FileId file, uint64_t move);
  Status end_arriving(BytesView still_arriving);
  Status forget_arriving(FileId file);
  Status restore_arriving();
  Status forget_aside(FileId file, Version version);
  Status apply_name(const NameRow& row);
  Status apply_aside(const AsideRow& row);
  Status set_aside(ObjectRow& object, Version version, bool rescued);
  Result<bool> is_aside(FileId file, Version version);
  Status put_aside(FileId file, Version version);
  void note_if_purged(const ObjectRow& object);
  Status put_target(Lsn lsn, Version version, std::string_view tag);
  Status note_target(const VersionRow& row);
  Status put_state(std::string_view key, BytesView value);
  Status save_summary();
  Status restore_summary();
  void note_newest_name(const ObjectRow& object);
  Status save_newest_name();
  Status restore_newest_name();
  Status reapply();
  // Takes the object out of (-1) or into (+1) totals and digests.
  void count(const ObjectRow& object, int sign);

  std::unique_ptr<SqliteDb> db_;
  Lsn covered_ = kNoLsn;
  Lsn committed_covered_ = kNoLsn;
  Waiting waiting_;
  Lsn written_ = kNoLsn;  // No version in the tables stands here or behind.
  IndexTotals totals_;
  PartitionDigests digests_{};
  Epoch epoch_seen_ = kNoEpoch;
  Epoch epoch_served_ = kNoEpoch;
  NewestName newest_name_;
  uint64_t newest_name_saved_ = 0;
  Lsn synced_ = kNoLsn;
  uint64_t last_versions_ = 0;
  std::map<FileId, Lsn> staged_;
  std::unordered_map<FileId, uint64_t> arriving_files_;  // Never iterated.
  std::map<uint64_t, ArrivingFiles> arriving_;           // By move.
  std::optional<PurgedAside> purged_aside_;  // Read when needed.
  std::vector<IndexRecord> uncommitted_;
  bool has_other_changes_ = false;  // The transaction, beside those.
  uint64_t records_since_checkpoint_ = 0;
  uint32_t checkpoints_under_way_ = 0;
  uint64_t lookups_ = 0;
  std::array<std::optional<ObjectRow>, 1024> looked_up_;  // Or changed, lately. Calls for many take some hundred files.
  std::array<std::optional<FileId>, kPartitions> highest_;  // Of the ids in the tables, by partition. Read when needed.
  FolderCache folders_{20'000};
  bool changing_ = false;
  bool has_checkpoints_ = false;   // Most stores have none.
};

}  // namespace understudy
