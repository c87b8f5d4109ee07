// What the index knows for the sake of space: whole pasts of files, what retention took
// of them, and how much of the log is dead.
#include <algorithm>

#include "ss/index/index_rows.h"

namespace understudy {
namespace {

// Dead bytes are counted by the 64 KiB of the log that they stand in: a hint that outlives
// the packing and merging of segments.
constexpr int kDeadShift = 16;
// Of a version's record without its content, about.
constexpr uint64_t kBareRecordBytes = 200;

}  // namespace

Result<std::vector<VersionRow>> IndexDb::versions_of(FileId file, Version before, size_t count_max) {
  std::vector<VersionRow> all;
  auto find = statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.file_id = ?1 AND (c.epoch, c.counter) < (?2, ?3) "
                             "ORDER BY c.epoch DESC, c.counter DESC LIMIT ?4");
  find.bind(number(file)).bind(before ? number(before.epoch) : uint64_t{INT64_MAX}).bind(before.counter).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(change_of(find));
  }
}

Result<std::vector<TrimRow::Trimmed>> IndexDb::oldest_of(FileId file, size_t count_max) {
  std::vector<TrimRow::Trimmed> some;
  auto find = statement("SELECT epoch, counter, lsn FROM changes WHERE file_id = ?1 ORDER BY epoch, counter");
  find.bind(number(file));
  while (some.size() < count_max) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) break;
    some.push_back({{Epoch{find.column_uint64(0)}, find.column_uint64(1)}, Lsn{find.column_uint64(2)}, true});
  }
  return some;
}

Result<std::optional<VersionRow>> IndexDb::older(FileId file, Version version) {
  auto find = statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.file_id = ?1 AND (c.epoch, c.counter) < (?2, ?3) "
                             "AND " IN_LINE " ORDER BY c.epoch DESC, c.counter DESC LIMIT 1");
  find.bind(number(file)).bind(number(version.epoch)).bind(version.counter);
  ASSIGN_OR_RETURN(bool found, find.step());
  if (!found) return std::nullopt;
  return change_of(find);
}

Result<std::optional<VersionRow>> IndexDb::older_kept(FileId file, Version version) {
  auto find = statement("SELECT " CHANGE_COLUMNS
                        " FROM changes c WHERE c.file_id = ?1 AND (c.epoch, c.counter) < (?2, ?3) AND " IN_LINE
                        " AND (c.flags & 8 = 0 OR c.counter % ?4 = 0) ORDER BY c.epoch DESC, c.counter DESC LIMIT 1");
  find.bind(number(file)).bind(number(version.epoch)).bind(version.counter).bind(kPassedAtOnce);
  ASSIGN_OR_RETURN(bool found, find.step());
  if (!found) return std::nullopt;
  return change_of(find);
}

Result<std::vector<VersionRow>> IndexDb::newer(FileId file, Version version, Version upto, size_t count_max) {
  std::vector<VersionRow> some;
  auto find = statement("SELECT " CHANGE_COLUMNS
                             " FROM changes c WHERE c.file_id = ?1 AND (c.epoch, c.counter) > (?2, ?3) "
                             "AND (c.epoch, c.counter) <= (?4, ?5) AND " IN_LINE " ORDER BY c.epoch, c.counter LIMIT ?6");
  find.bind(number(file)).bind(number(version.epoch)).bind(version.counter);
  find.bind(number(upto.epoch)).bind(upto.counter).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return some;
    some.push_back(change_of(find));
  }
}

// The versions of one epoch follow each other without a gap, so a later one of it tells.
Result<bool> IndexDb::was_in_line(FileId file, Version version) {
  ASSIGN_OR_RETURN(const auto newest, head(file));
  if (!newest) return false;
  ASSIGN_OR_RETURN(const auto next, newer(file, version, newest->version, 1));
  const auto follows = [version](Version later) { return later.epoch == version.epoch && later >= version; };
  return !next.empty() && (follows(next[0].version) || follows(next[0].parent));
}

Result<std::vector<ChunkRow>> IndexDb::chunks_of(FileId file, std::optional<ChunkHash> after, size_t count_max) {
  std::vector<ChunkRow> all;
  auto find = statement("SELECT hash, lsn, size FROM chunks WHERE file_id = ?1 AND hash > ?2 ORDER BY hash LIMIT ?3");
  find.bind(number(file)).bind_blob(after ? after->view() : BytesView("")).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    ChunkRow row{Lsn{find.column_uint64(1)}, file, {}, static_cast<uint32_t>(find.column_uint64(2))};
    if (!parse_chunk_hash(find.column_bytes(0), row.hash)) return fail(Code::kCorrupt, db_->path() + ": a chunk without a hash");
    all.push_back(row);
  }
}

// The next of each kind is looked up by an index of its own: with a million files, few have a past, and one of them
// may have a million versions.
Result<std::vector<FileId>> IndexDb::files_with_past(FileId after, size_t count_max) {
  constexpr const char* kKinds[] = {
      "SELECT id FROM objects WHERE versions > 1 AND id > ?1 ORDER BY id LIMIT 1",
      "SELECT file_id FROM changes WHERE flags & 8 AND parent_epoch <> 0 AND file_id > ?1 ORDER BY file_id LIMIT 1",
      "SELECT file_id FROM checkpoints WHERE file_id > ?1 ORDER BY file_id LIMIT 1",
      "SELECT file_id FROM aside WHERE file_id > ?1 ORDER BY file_id LIMIT 1"};
  auto at = static_cast<int64_t>(number(after));
  std::optional<int64_t> next[std::size(kKinds)];
  bool ended[std::size(kKinds)] = {};
  std::vector<FileId> files;
  while (files.size() < count_max) {
    std::optional<int64_t> least;
    for (size_t kind = 0; kind < std::size(kKinds); ++kind) {
      if (!ended[kind] && (!next[kind] || *next[kind] <= at)) {
        auto find = statement(kKinds[kind]);
        ASSIGN_OR_RETURN(const bool found, find.bind(static_cast<uint64_t>(at)).step());
        ended[kind] = !found;
        if (found) next[kind] = static_cast<int64_t>(find.column_uint64(0));
      }
      if (!ended[kind] && (!least || *next[kind] < *least)) least = next[kind];
    }
    if (!least) break;
    files.push_back(FileId{static_cast<uint64_t>(at = *least)});
  }
  return files;
}

Result<std::vector<IndexDb::Deletion>> IndexDb::deletions(Lsn after, size_t count_max) {
  std::vector<Deletion> some;
  auto find = statement(
      "SELECT c.lsn, c.end_lsn, c.file_id, c.time_us, c.flags, o.head_lsn = c.lsn AND o.versions > 1 "
      "FROM changes c LEFT JOIN objects o ON o.id = c.file_id WHERE c.kind = 5 AND c.lsn > ?1 ORDER BY c.lsn LIMIT ?2");
  find.bind(number(after)).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return some;
    some.push_back({Lsn{find.column_uint64(0)}, Lsn{find.column_uint64(1)}, FileId{find.column_uint64(2)},
                    static_cast<int64_t>(find.column_uint64(3)), (find.column_uint64(4) & kOriginated) != 0, find.column_uint64(5) != 0});
  }
}

Status IndexDb::forget_object(const ObjectRow& known) {
  count(known, -1);
  folders_.forget(known.id);
  RETURN_IF_ERROR(forget_arriving(known.id));
  return statement("DELETE FROM objects WHERE id = ?1").bind(number(known.id)).run();
}

Result<std::vector<NameRow>> IndexDb::removed_names(uint64_t upto, size_t count_max) {
  std::vector<NameRow> all;
  auto find = statement("SELECT id, name_lsn, meta_version FROM objects WHERE kind = 0 AND meta_version <= ?1 AND "
                             "meta_version > 0 AND head_lsn IS NULL LIMIT ?2");
  find.bind(upto).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back({Lsn{find.column_uint64(1)}, FileId{find.column_uint64(0)}, 0, find.column_uint64(2)});
  }
}

Status IndexDb::apply_trim(const TrimRow& trim) {
  slot_of(trim.file).reset();
  for (const auto& name : trim.names) slot_of(name.object).reset();
  RETURN_IF_ERROR(trim_file(trim));
  for (const auto& name : trim.names) {
    if (name.object == trim.file) continue;
    ASSIGN_OR_RETURN(const auto known, object(name.object));
    if (known && !known->head && known->name_lsn <= name.lsn) RETURN_IF_ERROR(forget_object(*known));
  }
  // What they named may belong to nobody now.
  if (!trim.versions.empty()) {
    ASSIGN_OR_RETURN(const bool has_chunks, has_chunk(trim.file));
    if (has_chunks) RETURN_IF_ERROR(note_staged(trim.file, kNoLsn));
  }
  for (const auto& chunk : trim.chunks) {
    RETURN_IF_ERROR(statement("DELETE FROM chunks WHERE file_id = ?1 AND hash = ?2 AND lsn = ?3")
                        .bind(number(trim.file))
                        .bind_blob(chunk.hash.view())
                        .bind(number(chunk.lsn))
                        .run());
    RETURN_IF_ERROR(add_dead(chunk.lsn, chunk.size));
  }
  if (trim.chunks.empty() || !staged_.contains(trim.file)) return {};
  ASSIGN_OR_RETURN(const bool has_chunks, has_chunk(trim.file));
  return has_chunks ? Status() : end_staged(trim.file);
}

Result<bool> IndexDb::has_chunk(FileId file) {
  auto any = statement("SELECT 1 FROM chunks WHERE file_id = ?1 LIMIT 1");
  return any.bind(number(file)).step();
}

// A moved file has hundreds of versions in one record, so its own row is not touched for each.
Status IndexDb::trim_file(const TrimRow& trim) {
  const auto own_name = std::ranges::find(trim.names, trim.file, &NameRow::object);
  // With its own name goes the last of a file that is another pair's now.
  const bool leaves = own_name != trim.names.end();
  std::optional<ObjectRow> before;
  if (leaves || std::ranges::any_of(trim.versions, &TrimRow::Trimmed::gone)) {
    ASSIGN_OR_RETURN(before, object(trim.file));
  }
  std::optional<VersionRow> head = before && !leaves ? before->head : std::nullopt;
  uint64_t fewer = 0;
  for (const auto& trimmed : trim.versions) {
    ASSIGN_OR_RETURN(const auto row, version(trim.file, trimmed.version));
    if (!row || row->lsn != trimmed.lsn) continue;  // It went before, and its record with it.
    fewer += !row->trimmed && !row->checkpoint() && !row->aside;
    // Only in a replay that lacks the version behind it, or the record that took its whole file.
    if (trimmed.gone && head && head->lsn == row->lsn) {
      ASSIGN_OR_RETURN(head, older(trim.file, row->version));
    }
    RETURN_IF_ERROR(trim_version(*row, trimmed.gone));
  }
  if (before && leaves && before->name_lsn <= own_name->lsn) return forget_object(*before);
  const auto place_of = [](const std::optional<VersionRow>& row) { return row ? row->lsn : kNoLsn; };
  if (before && place_of(head) != place_of(before->head)) {
    ObjectRow after = *before;
    after.head = std::move(head);
    count(*before, -1);
    count(after, 1);
    RETURN_IF_ERROR(put_objects({&after}));
  }
  if (fewer == 0) return {};
  return statement("UPDATE objects SET versions = max(versions - ?2, 0) WHERE id = ?1").bind(number(trim.file)).bind(fewer).run();
}

Status IndexDb::trim_version(const VersionRow& row, bool gone) {
  const uint64_t size = number(row.end) - number(row.lsn), bare = std::min(size, kBareRecordBytes);
  // The content itself, or the list of its chunks.
  const uint64_t content = row.trimmed ? 0 : size > row.size_bytes ? row.size_bytes : size - bare;
  if (gone || !row.trimmed) RETURN_IF_ERROR(add_dead(row.lsn, content + (gone ? bare : 0)));
  if (!row.trimmed && row.checkpoint()) {
    RETURN_IF_ERROR(statement("DELETE FROM checkpoints WHERE file_id = ?1 AND lsn = ?2").bind(number(row.file)).bind(number(row.lsn)).run());
  }
  if (!gone) return statement("UPDATE changes SET flags = flags | ?2 WHERE lsn = ?1").bind(number(row.lsn)).bind(kTrimmed).run();
  if (row.aside) RETURN_IF_ERROR(forget_aside(row.file, row.version));
  totals_.versions -= 1;
  RETURN_IF_ERROR(statement("DELETE FROM targets WHERE lsn = ?1").bind(number(row.lsn)).run());
  return statement("DELETE FROM changes WHERE lsn = ?1").bind(number(row.lsn)).run();
}

Status IndexDb::add_dead(Lsn lsn, uint64_t bytes) {
  return statement(
               "INSERT INTO dead VALUES(?1, ?2) ON CONFLICT(bucket) DO UPDATE SET bytes = bytes + excluded.bytes")
      .bind(number(lsn) >> kDeadShift)
      .bind(bytes)
      .run();
}

Result<uint64_t> IndexDb::dead_bytes(Lsn base, Lsn end) {
  auto find = statement("SELECT total(bytes) FROM dead WHERE bucket >= ?1 AND bucket < ?2");
  find.bind(number(base) >> kDeadShift).bind(std::max((number(base) >> kDeadShift) + 1, number(end) >> kDeadShift));
  ASSIGN_OR_RETURN(bool found, find.step());
  return found ? find.column_uint64(0) : 0;
}

Status IndexDb::clear_dead(Lsn base, Lsn end, uint64_t bytes) {
  ASSIGN_OR_RETURN(const uint64_t dead, dead_bytes(base, end));
  return set_dead(base, end, dead - std::min(dead, bytes));
}

Status IndexDb::raise_dead(Lsn base, Lsn end, uint64_t bytes) {
  ASSIGN_OR_RETURN(const uint64_t dead, dead_bytes(base, end));
  return set_dead(base, end, std::max(dead, bytes));
}

Status IndexDb::set_dead(Lsn base, Lsn end, uint64_t bytes) {
  RETURN_IF_ERROR(begin_if_needed());
  RETURN_IF_ERROR(statement("DELETE FROM dead WHERE bucket >= ?1 AND bucket < ?2")
                      .bind(number(base) >> kDeadShift)
                      .bind(std::max((number(base) >> kDeadShift) + 1, number(end) >> kDeadShift))
                      .run());
  return bytes > 0 ? add_dead(base, bytes) : Status();
}

Status IndexDb::note_staged(FileId file, Lsn from) {
  const auto [at, fresh] = staged_.try_emplace(file, from);
  at->second = std::min(at->second, from);
  if (!fresh) return {};
  return db_->statement("INSERT OR IGNORE INTO staged VALUES(?1)").bind(number(file)).run();
}

Status IndexDb::end_staged(FileId file, std::optional<Lsn> but_from) {
  if (const auto at = staged_.find(file); but_from && at != staged_.end()) {
    at->second = *but_from;
    return {};
  }
  RETURN_IF_ERROR(begin_if_needed());
  staged_.erase(file);
  return statement("DELETE FROM staged WHERE file_id = ?1").bind(number(file)).run();
}

Status IndexDb::restore_staged() {
  staged_.clear();
  auto find = statement("SELECT file_id FROM staged");
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return {};
    staged_.emplace(FileId{find.column_uint64(0)}, kNoLsn);
  }
}

}  // namespace understudy
