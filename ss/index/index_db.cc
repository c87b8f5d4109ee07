#include "ss/index/index_rows.h"

#include <fmt/format.h>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/env/env.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr std::string_view kIndexFormat = "4";
constexpr std::string_view kStatePrefix = "state.";
constexpr size_t kWaitForCheckpointMax = 20'000;  // Records.

// lsn is the position of a record in the log. flags: index_rows.h. dead.bucket: index_space.cc. targets: index_past.cc,
// names, newest_name: index_names.cc; an index that was made without these has them for what came since.
constexpr const char* kSchema = R"sql(
CREATE TABLE IF NOT EXISTS changes(lsn INTEGER PRIMARY KEY, end_lsn INTEGER, file_id INTEGER, epoch INTEGER,
  counter INTEGER, parent_epoch INTEGER, parent_counter INTEGER, client INTEGER, sequence INTEGER,
  kind INTEGER, flags INTEGER, size INTEGER, new_bytes INTEGER, user TEXT, time_us INTEGER, mode INTEGER,
  modified_us INTEGER, meta_version INTEGER);
CREATE UNIQUE INDEX IF NOT EXISTS changes_by_version ON changes(file_id, epoch, counter);
CREATE INDEX IF NOT EXISTS changes_by_request ON changes(client, sequence) WHERE client <> 0;
DROP INDEX IF EXISTS changes_trimmed;
DROP INDEX IF EXISTS changes_deleted;
CREATE INDEX IF NOT EXISTS changes_leaving ON changes(file_id) WHERE flags & 8 AND parent_epoch <> 0;
CREATE INDEX IF NOT EXISTS changes_deletions ON changes(lsn) WHERE kind = 5;
CREATE TABLE IF NOT EXISTS targets(lsn INTEGER PRIMARY KEY, epoch INTEGER, counter INTEGER, tag TEXT);
CREATE TABLE IF NOT EXISTS dead(bucket INTEGER PRIMARY KEY, bytes INTEGER);
CREATE TABLE IF NOT EXISTS staged(file_id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS objects(id INTEGER PRIMARY KEY, kind INTEGER, meta_version INTEGER,
  name_lsn INTEGER, created_us INTEGER, versions INTEGER, head_lsn INTEGER);
CREATE INDEX IF NOT EXISTS objects_past ON objects(id) WHERE versions > 1;
CREATE INDEX IF NOT EXISTS objects_removed ON objects(meta_version) WHERE kind = 0;
CREATE TABLE IF NOT EXISTS aside(file_id INTEGER, epoch INTEGER, counter INTEGER,
  PRIMARY KEY(file_id, epoch, counter)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS checkpoints(file_id INTEGER, tag TEXT, lsn INTEGER,
  PRIMARY KEY(file_id, tag)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS chunks(file_id INTEGER, hash BLOB, lsn INTEGER, size INTEGER,
  PRIMARY KEY(file_id, hash)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS names(folder_id INTEGER, name TEXT, file_id INTEGER, meta_version INTEGER,
  PRIMARY KEY(folder_id, name)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS newest_name(one INTEGER PRIMARY KEY, id INTEGER, kind INTEGER, meta_version INTEGER);
CREATE TABLE IF NOT EXISTS arriving(file_id INTEGER PRIMARY KEY, move INTEGER);
CREATE TABLE IF NOT EXISTS meta(key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID;
)sql";

// A half's own versions are found without going through all that it got from others, and a version's tags
// without all of its file. These are made at the first start with so many bytes free.
constexpr uint64_t kRoomForOwnVersion = 100, kRoomBesides = 16 << 20;
constexpr const char* kLaterIndexes = R"sql(
CREATE INDEX IF NOT EXISTS changes_own ON changes(lsn) WHERE flags & 3 = 1;
CREATE INDEX IF NOT EXISTS changes_own_sync ON changes(lsn) WHERE flags & 19 = 17;
CREATE INDEX IF NOT EXISTS checkpoints_by_place ON checkpoints(file_id, lsn);
DROP INDEX IF EXISTS changes_sync;
)sql";

// Whether a half that lacks this object lacks anything: a file's name alone is
// nothing, for a file whose only versions were set aside has no more than that. That a
// folder was removed is a job of the name node's.
bool counts_in_digest(const ObjectRow& object) {
  return object.head || (object.kind != wire::KIND_FILE && object.kind != wire::KIND_NONE && object.meta_version != 0);
}

uint64_t digest_of(const ObjectRow& object) {
  Bytes bytes;
  put_fixed<uint64_t>(bytes, number(object.id));
  bool deleted = object.head && object.head->deleted();
  put_fixed<uint64_t>(bytes, deleted);
  if (!deleted) {
    Version head = object.head ? object.head->version : Version{};
    put_fixed<uint64_t>(bytes, number(head.epoch));
    put_fixed<uint64_t>(bytes, head.counter);
    put_fixed<uint64_t>(bytes, object.meta_version);
  }
  return checksum(bytes);
}

}  // namespace

Result<std::unique_ptr<IndexDb>> IndexDb::open(Env& env, std::string path, StoreId store_id) {
  ASSIGN_OR_RETURN(auto db, SqliteDb::open(path, {.vfs = env.disk.sqlite_vfs(), .only_writer = true}));
  std::unique_ptr<IndexDb> index(new IndexDb(std::move(db)));
  RETURN_IF_ERROR(index->load(store_id));
  index->db_->keep_warm(env.disk);
  const auto space = env.disk.space(folder_of(path));
  if (space && space->free_bytes < kRoomBesides + index->totals_.versions * kRoomForOwnVersion) return index;
  // A quota may leave less than the disk says.
  const Status made = index->db_->execute(kLaterIndexes);
  if (!made && made.error().code != Code::kNoSpace) return std::unexpected(made.error());
  return index;
}

Status IndexDb::remove(Env& env, const std::string& path) {
  for (const char* part : {"", "-wal", "-shm"}) {
    auto removed = env.disk.remove(path + part);
    if (!removed && removed.error().code != Code::kNotFound) return removed;
  }
  return {};
}

Status IndexDb::load(const StoreId& store_id) {
  RETURN_IF_ERROR(db_->execute(kSchema));
  auto get = statement("SELECT value FROM meta WHERE key = 'store'");
  ASSIGN_OR_RETURN(bool found, get.step());
  std::string wanted = fmt::format("format {} store {}", kIndexFormat, store_id);
  if (!found) {
    RETURN_IF_ERROR(statement("INSERT INTO meta VALUES('store', ?1)").bind_blob(wanted).run());
    return save_summary();
  }
  if (get.column_bytes(0) != wanted) {
    return fail(Code::kCorrupt,
                fmt::format("{}: is the index \"{}\", not \"{}\"", db_->path(), get.column_bytes(0), wanted));
  }
  return restore_summary();
}

Status IndexDb::save_summary() {
  Bytes value;
  put_fixed<uint64_t>(value, number(covered_));
  put_fixed(value, totals_.files);
  put_fixed(value, totals_.bytes);
  put_fixed(value, totals_.divergent);
  put_fixed(value, totals_.versions);
  put_fixed(value, number(epoch_seen_));
  put_fixed(value, number(epoch_served_));
  for (uint64_t digest : digests_) put_fixed(value, digest);
  RETURN_IF_ERROR(save_newest_name());
  return statement("INSERT OR REPLACE INTO meta VALUES('summary', ?1)").bind_blob(value).run();
}

Status IndexDb::restore_summary() {
  highest_ = {};
  waiting_ = {};
  purged_aside_.reset();
  folders_.clear();
  looked_up_.fill(std::nullopt);
  auto get = statement("SELECT value FROM meta WHERE key = 'summary'");
  ASSIGN_OR_RETURN(bool found, get.step());
  BytesView value = found ? get.column_bytes(0) : BytesView();
  uint64_t covered, seen, served;
  bool whole = get_fixed(value, covered) && get_fixed(value, totals_.files) &&
               get_fixed(value, totals_.bytes) && get_fixed(value, totals_.divergent) &&
               get_fixed(value, totals_.versions) && get_fixed(value, seen) && get_fixed(value, served);
  for (uint64_t& digest : digests_) whole = whole && get_fixed(value, digest);
  if (!whole) return fail(Code::kCorrupt, db_->path() + ": the index has no summary");
  covered_ = committed_covered_ = written_ = Lsn{covered};
  epoch_seen_ = Epoch{seen};
  epoch_served_ = Epoch{served};
  auto any = statement("SELECT 1 FROM checkpoints LIMIT 1");
  ASSIGN_OR_RETURN(has_checkpoints_, any.step());
  RETURN_IF_ERROR(restore_newest_name());
  RETURN_IF_ERROR(restore_arriving());
  return restore_staged();
}

Status IndexDb::begin_if_needed() {
  const bool is_open = db_->in_transaction();
  has_other_changes_ = !changing_ || (is_open && has_other_changes_);
  return is_open ? Status() : db_->begin();
}

Status IndexDb::apply(const IndexRecord& record) {
  uncommitted_.push_back(record);
  return apply_rows(record);
}

Status IndexDb::apply_rows(const IndexRecord& record) {
  // These say themselves which objects they change.
  const bool is_frequent = std::holds_alternative<VersionRow>(record.row) || std::holds_alternative<ChunkRow>(record.row) ||
                           std::holds_alternative<NameRow>(record.row) || std::holds_alternative<TrimRow>(record.row);
  if (!is_frequent) looked_up_.fill(std::nullopt);
  struct Changing {
    bool& flag;
    explicit Changing(bool& f) : flag(f) { flag = true; }
    ~Changing() { flag = false; }
  } changing(changing_);
  RETURN_IF_ERROR(begin_if_needed());
  covered_ = record.end;
  if (auto* version = std::get_if<VersionRow>(&record.row)) return apply_version(*version);
  if (auto* chunk = std::get_if<ChunkRow>(&record.row)) return apply_chunk(*chunk);
  if (auto* name = std::get_if<NameRow>(&record.row)) return apply_name(*name);
  if (auto* aside = std::get_if<AsideRow>(&record.row)) return apply_aside(*aside);
  if (auto* trim = std::get_if<TrimRow>(&record.row)) return apply_trim(*trim);
  if (auto* state = std::get_if<StateRow>(&record.row)) {
    if (state->key == kArriving) RETURN_IF_ERROR(end_arriving(state->value));
    return put_state(std::string(kStatePrefix) + state->key, state->value);
  }
  if (auto* epoch = std::get_if<EpochRow>(&record.row)) {
    epoch_seen_ = std::max(epoch_seen_, epoch->epoch);
    if (epoch->serving) epoch_served_ = std::max(epoch_served_, epoch->epoch);
  }
  return {};
}

Status IndexDb::apply_version(const VersionRow& row) {
  ASSIGN_OR_RETURN(auto known, object(row.file));
  slot_of(row.file).reset();
  ObjectRow object = known.value_or(ObjectRow{row.file});
  if (known) count(object, -1);
  if (row.arriving != 0 && !object.head) RETURN_IF_ERROR(note_arriving(row.file, row.arriving));
  if (known && !row.aside && (!object.head || object.head->version < row.version)) {
    // It was set aside, and has come again.
    ASSIGN_OR_RETURN(const bool beside, totals_.divergent == 0 ? false : is_aside(row.file, row.version));
    if (beside) {
      ASSIGN_OR_RETURN(const auto before, version(row.file, row.version));
      totals_.versions -= before.has_value();
      RETURN_IF_ERROR(forget_aside(row.file, row.version));
    }
  }
  if (!row.aside && object.head && row.version <= object.head->version) {
    // It may have come without its content before (ss/store/empty_versions.h).
    ASSIGN_OR_RETURN(const auto empty, version(row.file, row.version));
    totals_.versions -= empty.has_value();
    if (empty) RETURN_IF_ERROR(statement("DELETE FROM targets WHERE lsn = ?1").bind(number(empty->lsn)).run());
  }
  // Another one's number may be in the tables already.
  const bool waits = !row.aside && (!object.head || object.head->version < row.version);
  if (waits) waiting_.changes.reserve(kWaitingMax);
  if (waits) waiting_.changes.push_back(as_in_table(row));
  else RETURN_IF_ERROR(put_changes({&row, 1}));
  RETURN_IF_ERROR(note_target(row));
  object.kind = wire::KIND_FILE;
  totals_.versions += 1;
  if (row.aside) {
    totals_.divergent += 1;
    RETURN_IF_ERROR(put_aside(row.file, row.version));
    count(object, 1);
    return put_objects({&object});
  }
  // Lost here once, and brought back behind what goes onto it (ss/store/past_repair.cc).
  const bool is_old = object.head && row.version < object.head->version;
  if (object.created_us == 0 || (is_old && row.time_us < object.created_us)) object.created_us = row.time_us;
  if (row.checkpoint() && row.trimmed) {
    // Its tag went with it.
  } else if (row.checkpoint()) {
    has_checkpoints_ = true;
    // The tag may have been given anew meanwhile.
    RETURN_IF_ERROR(statement(is_old ? "INSERT OR IGNORE INTO checkpoints VALUES(?1, ?2, ?3)"
                                          : "INSERT OR REPLACE INTO checkpoints VALUES(?1, ?2, ?3)")
                        .bind(number(row.file))
                        .bind_text(row.tag)
                        .bind(number(row.lsn))
                        .run());
  } else if (!row.trimmed) {
    object.versions += 1;
  }
  last_versions_ = object.versions;
  if (!is_old) object.head = as_in_table(row);
  if (row.meta_version != 0 && row.meta_version >= object.meta_version) {
    if (row.meta_version > object.meta_version) waiting_.names.push_back({row.place, row.file, row.meta_version});
    object.meta_version = row.meta_version;
    object.name_lsn = row.lsn;
    note_newest_name(object);
  }
  count(object, 1);
  if (!waits) return put_objects({&object});
  return let_wait(std::move(object));
}

Status IndexDb::apply_chunk(const ChunkRow& row) {
  RETURN_IF_ERROR(note_staged(row.file, row.lsn));
  return db_->statement("INSERT OR REPLACE INTO chunks VALUES(?1, ?2, ?3, ?4)")
      .bind(number(row.file))
      .bind_blob(row.hash.view())
      .bind(number(row.lsn))
      .bind(row.size)
      .run();
}

Result<std::optional<ChunkRow>> IndexDb::chunk(FileId file, const ChunkHash& hash) {
  auto find = db_->statement("SELECT lsn, size FROM chunks WHERE file_id = ?1 AND hash = ?2");
  find.bind(number(file)).bind_blob(hash.view());
  ASSIGN_OR_RETURN(bool found, find.step());
  if (!found) return std::nullopt;
  return ChunkRow{Lsn{find.column_uint64(0)}, file, hash, static_cast<uint32_t>(find.column_uint64(1))};
}

Status IndexDb::apply_name(const NameRow& row) {
  ASSIGN_OR_RETURN(auto known, object(row.object));
  ObjectRow object = known.value_or(ObjectRow{row.object});
  // The same one again: it was damaged where it stood before.
  if (row.meta_version < object.meta_version) return {};
  if (known) count(object, -1);
  forget_left_places(row);
  if (is_found_by_name(row.kind)) waiting_.names.push_back({row.place, row.object, row.meta_version});
  object.kind = row.kind;
  object.meta_version = row.meta_version;
  object.name_lsn = row.lsn;
  note_newest_name(object);
  count(object, 1);
  return let_wait(std::move(object));
}

Status IndexDb::apply_aside(const AsideRow& row) {
  ASSIGN_OR_RETURN(auto known, object(row.file));
  if (!known) return {};  // The only record of it is damaged, and was stepped over.
  ObjectRow object = *std::move(known);
  count(object, -1);
  for (Version version : row.versions) RETURN_IF_ERROR(set_aside(object, version, row.rescued));
  ASSIGN_OR_RETURN(object.head, version(row.file, row.keep));
  if (!object.head && row.keep) {
    // Its record is lost: the line goes on from what is left of it.
    ASSIGN_OR_RETURN(object.head, older(row.file, row.keep));
  }
  count(object, 1);
  return put_objects({&object});
}

// A tag that is set aside names nothing any more.
Status IndexDb::set_aside(ObjectRow& object, Version version, bool rescued) {
  // It may be said again, because where it was said first is damaged.
  ASSIGN_OR_RETURN(const bool already, is_aside(object.id, version));
  RETURN_IF_ERROR(
      statement("UPDATE changes SET flags = flags | ?4 WHERE file_id = ?1 AND epoch = ?2 AND "
                     "counter = ?3")
          .bind(number(object.id))
          .bind(number(version.epoch))
          .bind(version.counter)
          .bind(rescued ? kAside | kRescued : kAside)
          .run());
  if (already) return {};
  ASSIGN_OR_RETURN(auto row, this->version(object.id, version));
  if (!row) return {};  // In a replay: this record stays in the log, and that of the version has gone.
  ++totals_.divergent;
  RETURN_IF_ERROR(put_aside(object.id, version));
  if (row->checkpoint()) {
    return statement("DELETE FROM checkpoints WHERE file_id = ?1 AND lsn = ?2")
        .bind(number(object.id))
        .bind(number(row->lsn))
        .run();
  }
  if (!row->trimmed) object.versions -= std::min<uint64_t>(object.versions, 1);
  return {};
}

Result<bool> IndexDb::is_aside(FileId file, Version version) {
  auto find = statement("SELECT 1 FROM aside WHERE file_id = ?1 AND epoch = ?2 AND counter = ?3");
  find.bind(number(file)).bind(number(version.epoch)).bind(version.counter);
  return find.step();
}

Status IndexDb::put_aside(FileId file, Version version) {
  return statement("INSERT OR REPLACE INTO aside VALUES(?1, ?2, ?3)")
      .bind(number(file))
      .bind(number(version.epoch))
      .bind(version.counter)
      .run();
}

void IndexDb::count(const ObjectRow& object, int sign) {
  note_if_purged(object);
  const uint64_t move = arriving(object.id);
  ArrivingFiles* coming = move == 0 ? nullptr : &arriving_[move];
  if (object.head && !object.head->deleted()) {
    (coming ? coming->files : totals_.files) += sign;
    (coming ? coming->bytes : totals_.bytes) += sign * object.head->size_bytes;
  }
  if (!counts_in_digest(object)) return;
  (coming ? coming->digest : digests_[partition_of(object.id)]) += sign * digest_of(object);
}

Status IndexDb::put_state(std::string_view key, BytesView value) {
  return statement("INSERT OR REPLACE INTO meta VALUES(?1, ?2)").bind_text(key).bind_blob(value).run();
}

// SQLite up to 3.51 may lose what is committed while another connection begins a checkpoint: it can take frames of a
// write-ahead log that has just been started over for ones that it has copied. (https://sqlite.org/wal.html, "The WAL-Reset
// Bug".) Long behind that beginning a commit does no harm, and memory is not to grow for it.
Status IndexDb::commit() {
  if (!dirty()) return {};
  if (checkpoints_under_way_ > 0 && uncommitted_.size() < kWaitForCheckpointMax) return {};
  RETURN_IF_ERROR(begin_if_needed());
  auto saved = save_summary();
  auto committed = saved ? db_->commit() : saved;
  if (committed) {
    records_since_checkpoint_ += uncommitted_.size();
    uncommitted_.clear();
    committed_covered_ = covered_;
    return {};
  }
  if (committed.error().code == Code::kNoSpace) RETURN_IF_ERROR(reapply());
  return committed;
}

// After a commit that the full disk refused: back to the last one, and everything
// since fed again, so that look-ups go on. The write-ahead log may start over
// once it is checkpointed, which can be all the space that the next commit needs.
Status IndexDb::reapply() {
  db_->rollback();
  if (Status synced = db_->checkpoint_here(); !synced && synced.error().code == Code::kInternal) return synced;
  Lsn covered = covered_;
  RETURN_IF_ERROR(restore_summary());
  for (const auto& record : uncommitted_) RETURN_IF_ERROR(apply_rows(record));
  covered_ = covered;
  return {};
}

Status IndexDb::begin_anew() {
  if (!db_->in_transaction() || has_other_changes_ || checkpoints_under_way_ > 0 || !db_->file_has_all()) return {};
  auto staged = staged_;  // The table does not say since when.
  RETURN_IF_ERROR(reapply());
  staged_ = std::move(staged);
  return {};
}

Task<Status> IndexDb::checkpoint(Env& env) {
  struct UnderWay {
    uint32_t& count;
    explicit UnderWay(uint32_t& c) : count(++c) {}
    ~UnderWay() { --count; }
  } under_way(checkpoints_under_way_);
  records_since_checkpoint_ = 0;
  const Lsn covered = committed_covered_;
  auto checkpoint = db_->checkpoint(env);
  CO_RETURN_IF_ERROR(co_await checkpoint);
  synced_ = std::max(synced_, covered);
  co_return Status{};
}

Status IndexDb::checkpoint_here() {
  records_since_checkpoint_ = 0;
  RETURN_IF_ERROR(db_->checkpoint_here());
  synced_ = std::max(synced_, committed_covered_);
  return {};
}

// Ids rise within a partition, so a new file is known to be new without a look at the tables.
Result<bool> IndexDb::may_have(FileId id) {
  std::optional<FileId>& highest = highest_[partition_of(id)];
  if (!highest) {
    auto find = db_->statement(
        "SELECT max(id) FROM (SELECT max(id) AS id FROM objects WHERE id BETWEEN ?1 AND ?2 "
        "UNION ALL SELECT max(file_id) FROM changes WHERE file_id BETWEEN ?1 AND ?2)");
    ASSIGN_OR_RETURN(bool found, find.bind(number(id) & ~kObjectCountMask).bind(number(id) | kObjectCountMask).step());
    highest = found ? FileId{find.column_uint64(0)} : kNoFile;
  }
  return id <= *highest;
}

Result<std::optional<ObjectRow>> IndexDb::object(FileId id) {
  if (const auto& last = slot_of(id); last && last->id == id) return last;
  if (const ObjectRow* known = waiting(id)) return *known;
  ASSIGN_OR_RETURN(const bool may, may_have(id));
  if (!may) return std::nullopt;
  ++lookups_;
  auto find = db_->statement(OBJECT_SELECT "WHERE o.id = ?1");
  ASSIGN_OR_RETURN(bool found, find.bind(number(id)).step());
  if (!found) return std::nullopt;
  return looked_up(object_of(find));
}

// Whoever asks for a file asks for more of it next.
std::optional<ObjectRow> IndexDb::looked_up(ObjectRow object) {
  if (changing_) return object;
  auto& slot = slot_of(object.id);
  return slot = std::move(object);
}

Result<std::optional<VersionRow>> IndexDb::head(FileId file) {
  ASSIGN_OR_RETURN(auto known, object(file));
  return known ? std::move(known->head) : std::nullopt;
}

Result<std::optional<VersionRow>> IndexDb::version(FileId file, Version version) {
  if (const auto& last = slot_of(file); last && last->id == file && last->head && last->head->version == version) return last->head;
  auto is_it = [&](const VersionRow& row) { return row.version == version; };
  if (const VersionRow* known = waiting(file, is_it)) return *known;
  ASSIGN_OR_RETURN(const bool may, may_have(file));
  if (!may) return std::nullopt;
  ++lookups_;
  auto find = db_->statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.file_id = ?1 AND c.epoch = ?2 AND "
                             "c.counter = ?3");
  find.bind(number(file)).bind(number(version.epoch)).bind(version.counter);
  ASSIGN_OR_RETURN(bool found, find.step());
  if (!found) return std::nullopt;
  return change_of(find);
}

Result<std::optional<VersionRow>> IndexDb::request(FileId file, RequestId request) {
  if (!request) return std::nullopt;
  if (waiting(file, [&](const VersionRow& row) { return row.request == request; })) RETURN_IF_ERROR(settle());
  ASSIGN_OR_RETURN(const bool may, may_have(file));
  if (!may) return std::nullopt;
  // Whoever changes the file asks for its head next, and most files have no other version.
  ASSIGN_OR_RETURN(const auto newest, head(file));
  if (newest && !newest->parent && newest->request != request) return std::nullopt;
  auto find = db_->statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.client = ?1 AND c.sequence = ?2 AND "
                             "c.client <> 0 AND c.file_id = ?3 AND " IN_LINE);
  find.bind(request.client).bind(request.sequence).bind(number(file));
  ASSIGN_OR_RETURN(bool found, find.step());
  if (!found) return std::nullopt;
  return change_of(find);
}

namespace {

// Of what one file has seen of failovers, as much as a listing bears.
constexpr size_t kOlderEpochsMax = 192;

}  // namespace

Result<std::vector<Version>> IndexDb::ancestors(FileId file, Version from, size_t count_max) {
  std::vector<Version> all;
  ASSIGN_OR_RETURN(auto row, version(file, from));
  while (row && row->parent && all.size() < count_max + kOlderEpochsMax) {
    all.push_back(row->parent);
    Version next = row->parent;
    // The versions that one epoch made in a line are numbered from 1 on without a gap.
    if (all.size() >= count_max) next.counter = 1;
    const bool same_epoch = next.epoch == row->version.epoch;
    ASSIGN_OR_RETURN(row, version(file, next));
    if (row) continue;
    // Only an epoch's first one tells where the epoch before it ended.
    ASSIGN_OR_RETURN(row, older(file, next));
    if (!row || row->version.epoch != next.epoch) break;
    if (same_epoch) all.pop_back();
    all.push_back(row->version);
  }
  return all;
}

Result<std::vector<Version>> IndexDb::aside(FileId file) {
  std::vector<Version> all;
  if (totals_.divergent == 0) return all;
  auto find = statement("SELECT epoch, counter FROM aside WHERE file_id = ?1 ORDER BY epoch, counter");
  find.bind(number(file));
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back({Epoch{find.column_uint64(0)}, find.column_uint64(1)});
  }
}

Result<std::vector<VersionRow>> IndexDb::recovered(FileId file) {
  std::vector<VersionRow> all;
  if (totals_.divergent == 0) return all;
  auto find = statement("SELECT " CHANGE_COLUMNS
                             " FROM aside a JOIN changes c ON c.file_id = a.file_id AND c.epoch = a.epoch AND "
                             "c.counter = a.counter WHERE a.file_id = ?1 AND " NOT_RESCUED " ORDER BY a.epoch, a.counter");
  find.bind(number(file));
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    VersionRow row = change_of(find);
    if (!row.deleted()) all.push_back(std::move(row));
  }
}

Result<std::vector<std::pair<FileId, Version>>> IndexDb::recovered_after(FileId after, size_t count_max,
                                                                         std::optional<uint32_t> partition) {
  std::vector<std::pair<FileId, Version>> all;
  auto find = statement(
      "SELECT a.file_id, a.epoch, a.counter FROM aside a JOIN changes c ON c.file_id = a.file_id AND c.epoch = a.epoch AND "
      "c.counter = a.counter WHERE a.file_id > ?1 AND a.file_id <= ?3 AND " NOT_RESCUED " AND c.kind <> ?2 "
      "ORDER BY a.file_id, a.epoch, a.counter");
  // SQLite sorts them as signed numbers. No id has a count of 0.
  const uint64_t lowest = partition ? uint64_t{*partition} << kPartitionShift : uint64_t{1} << 63;
  const uint64_t highest = partition ? lowest | kObjectCountMask : lowest - 1;
  find.bind(after == kNoFile ? lowest : number(after)).bind(uint64_t{wire::CHANGE_DELETE}).bind(highest);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    const FileId file{find.column_uint64(0)};
    if (arriving(file) != 0) continue;
    // A file is told of as a whole.
    if (all.size() >= count_max && file != all.back().first) return all;
    all.push_back({file, {Epoch{find.column_uint64(1)}, find.column_uint64(2)}});
  }
}

Result<std::vector<VersionRow>> IndexDb::originated(Lsn from, size_t count_max) {
  std::vector<VersionRow> all;
  if (from < written_) {
    auto find = db_->statement("SELECT " CHANGE_COLUMNS " FROM changes c WHERE c.lsn >= ?1 AND " OWN_IN_LINE " ORDER BY c.lsn LIMIT ?2");
    find.bind(number(from)).bind(count_max);
    while (true) {
      ASSIGN_OR_RETURN(bool found, find.step());
      if (!found) break;
      all.push_back(change_of(find));
    }
  }
  auto row = std::ranges::lower_bound(waiting_.changes, from, {}, &VersionRow::lsn);
  for (; row != waiting_.changes.end() && all.size() < count_max; ++row) {
    if (row->originated) all.push_back(*row);
  }
  return all;
}

Result<std::vector<VersionRow>> IndexDb::versions_before(Lsn before, size_t count_max) {
  std::vector<VersionRow> all;
  auto find = statement("SELECT " CHANGE_COLUMNS " FROM changes c WHERE c.lsn < ?1 ORDER BY c.lsn DESC LIMIT ?2");
  find.bind(number(before)).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(change_of(find));
  }
}

Result<std::vector<VersionRow>> IndexDb::sync_versions(Lsn from) {
  std::vector<VersionRow> all;
  auto find = statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.lsn >= ?1 AND " OWN_SYNC_IN_LINE " ORDER BY c.lsn");
  find.bind(number(from));
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(change_of(find));
  }
}

Result<std::vector<ObjectRow>> IndexDb::partition(uint32_t partition, FileId after, size_t count_max, uint64_t move) {
  // Ids of one partition share their upper bits, so they are one run also where
  // SQLite takes the highest bit for a sign.
  const uint64_t first = uint64_t{partition} << kPartitionShift;
  const uint64_t last = first | kObjectCountMask;
  const bool inside = number(after) >= first && number(after) <= last;
  if (number(after) >= last) return std::vector<ObjectRow>{};
  std::vector<ObjectRow> all;
  auto find = statement(OBJECT_SELECT "WHERE o.id >= ?1 AND o.id <= ?2 ORDER BY o.id");
  find.bind(inside ? number(after) + 1 : first).bind(last);
  while (all.size() < count_max) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) break;
    ObjectRow object = object_of(find);
    if (counts_in_digest(object) && arriving(object.id) == move) all.push_back(std::move(object));
  }
  return all;
}

Result<IndexDb::PartOfPartition> IndexDb::part_of_partition(uint32_t partition, const std::set<FileId>& ids) {
  PartOfPartition part{.rest = digests_[partition]};
  for (FileId id : ids) {
    ASSIGN_OR_RETURN(auto found, object(id));
    if (!found || !counts_in_digest(*found) || arriving(id) != 0) continue;
    part.rest -= digest_of(*found);
    part.objects.push_back(*std::move(found));
  }
  return part;
}

Result<std::vector<ObjectRow>> IndexDb::objects(bool from_start, FileId after, size_t count_max) {
  std::vector<ObjectRow> all;
  auto find = statement(OBJECT_SELECT "WHERE o.id > ?1 ORDER BY o.id LIMIT ?2");
  // As a signed number, which is how SQLite sorts them, nothing is below this one.
  find.bind(from_start ? uint64_t{1} << 63 : number(after)).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(object_of(find));
  }
}

Result<Bytes> IndexDb::state(std::string_view key) {
  auto find = statement("SELECT value FROM meta WHERE key = ?1");
  ASSIGN_OR_RETURN(bool found, find.bind_text(std::string(kStatePrefix) + std::string(key)).step());
  return found ? Bytes(find.column_bytes(0)) : Bytes();
}

Result<std::string> IndexDb::dump() {
  std::string text;
  const std::pair<const char*, int> tables[] = {
      // What is left of a trimmed record is shorter than it was.
      {"SELECT lsn, CASE WHEN flags & 8 THEN 0 ELSE end_lsn END, file_id, epoch, counter, parent_epoch, parent_counter, "
       "client, sequence, kind, flags, size, new_bytes, user, time_us, mode, modified_us, meta_version FROM changes ORDER BY lsn",
       kChangeColumns},
      {"SELECT * FROM objects ORDER BY id", 7},
      {"SELECT * FROM aside ORDER BY file_id, epoch, counter", 3},
      {"SELECT * FROM checkpoints ORDER BY file_id, tag", 3},
      {"SELECT file_id, hex(hash), lsn, size FROM chunks ORDER BY file_id, hash", 4},
      {"SELECT * FROM arriving ORDER BY file_id", 2},
      {"SELECT * FROM meta WHERE key <> 'summary' ORDER BY key", 2}};
  for (auto [sql, columns] : tables) {
    auto rows = statement(sql);
    while (true) {
      ASSIGN_OR_RETURN(bool found, rows.step());
      if (!found) break;
      for (int i = 0; i < columns; ++i) text += fmt::format("{}|", rows.column_bytes(i));
      text += '\n';
    }
  }
  text +=
      fmt::format("{} files {} bytes {} divergent {} versions, epochs {} {}\n", totals_.files, totals_.bytes,
                  totals_.divergent, totals_.versions, number(epoch_seen_), number(epoch_served_));
  for (uint32_t i = 0; i < kPartitions; ++i) {
    if (digests_[i]) text += fmt::format("partition {} {:x}\n", i, digests_[i]);
  }
  return text;
}

}  // namespace understudy
