// What repairing and checking a store ask of the index.
#include <fmt/format.h>

#include <cstring>

#include "ss/index/index_rows.h"

namespace understudy {

Result<std::vector<VersionRow>> IndexDb::versions_in(Lsn from, Lsn to, size_t count_max) {
  std::vector<VersionRow> all;
  auto find = statement("SELECT " CHANGE_COLUMNS " FROM changes c WHERE c.lsn >= ?1 AND c.lsn < ?2 ORDER BY c.lsn LIMIT ?3");
  find.bind(number(from)).bind(number(to)).bind(std::min<uint64_t>(count_max, INT64_MAX));
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(change_of(find));
  }
}

Result<std::vector<ChunkRow>> IndexDb::chunks_after(const std::optional<ChunkRow>& after, size_t count_max) {
  std::vector<ChunkRow> all;
  auto find = statement(after ? "SELECT file_id, hash, lsn, size FROM chunks WHERE (file_id, hash) > (?1, ?2) "
                                     "ORDER BY file_id, hash LIMIT ?3"
                                   : "SELECT file_id, hash, lsn, size FROM chunks ORDER BY file_id, hash LIMIT ?1");
  if (after) find.bind(number(after->file)).bind_blob(after->hash.view());
  find.bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    ChunkRow row{Lsn{find.column_uint64(2)}, FileId{find.column_uint64(0)}, {}, static_cast<uint32_t>(find.column_uint64(3))};
    if (!parse_chunk_hash(find.column_bytes(1), row.hash)) return fail(Code::kCorrupt, db_->path() + ": a chunk without a hash");
    all.push_back(row);
  }
}

Result<std::optional<FileId>> IndexDb::names_in(Lsn from, Lsn to, std::optional<FileId> after, size_t count_max,
                                                std::map<Lsn, FileId>* found) {
  auto find = statement(
      "SELECT o.id, CASE WHEN o.name_lsn >= ?1 AND o.name_lsn < ?2 AND NOT EXISTS (SELECT 1 FROM changes c WHERE c.lsn = o.name_lsn) "
      "THEN o.name_lsn END FROM objects o WHERE o.id > ?3 ORDER BY o.id LIMIT ?4");
  // As a signed number, which is how SQLite sorts them, nothing is below this one.
  find.bind(number(from)).bind(number(to)).bind(after ? number(*after) : uint64_t{1} << 63).bind(count_max);
  for (size_t count = 1;; ++count) {
    ASSIGN_OR_RETURN(bool more, find.step());
    if (!more) return std::nullopt;
    const FileId object{find.column_uint64(0)};
    if (!find.column_is_null(1)) (*found)[Lsn{find.column_uint64(1)}] = object;
    if (count == count_max) return object;
  }
}

Result<bool> IndexDb::knows_records_before(Lsn lsn) {
  auto find = statement("SELECT 1 FROM changes WHERE lsn < ?1 UNION ALL SELECT 1 FROM chunks WHERE lsn < ?1 LIMIT 1");
  return find.bind(number(lsn)).step();
}

Result<std::vector<FileId>> IndexDb::files_with_aside() {
  std::vector<FileId> all;
  auto find = statement("SELECT DISTINCT file_id FROM aside ORDER BY file_id");
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.push_back(FileId{find.column_uint64(0)});
  }
}

Result<std::vector<std::pair<std::string, Bytes>>> IndexDb::states() {
  std::vector<std::pair<std::string, Bytes>> all;
  auto find = statement("SELECT key, value FROM meta WHERE key > 'state.' AND key < 'state/' ORDER BY key");
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return all;
    all.emplace_back(std::string(find.column_bytes(0).substr(std::string_view("state.").size())), Bytes(find.column_bytes(1)));
  }
}

Result<std::string> IndexDb::integrity_problems() {
  auto check = statement("PRAGMA integrity_check(10)");
  std::string problems;
  while (true) {
    ASSIGN_OR_RETURN(bool found, check.step());
    if (!found) return problems;
    if (check.column_bytes(0) == "ok") continue;
    problems += (problems.empty() ? "" : "; ") + std::string(check.column_bytes(0));
  }
}

Status IndexDb::compare(std::string path, const std::function<void(const std::string& row, bool only_here)>& tell) {
  for (size_t at = 0; (at = path.find('\'', at)) != std::string::npos; at += 2) path.insert(at, 1, '\'');
  RETURN_IF_ERROR(db_->execute(("ATTACH DATABASE '" + path + "' AS other").c_str()));
  // Left out is what the log does not tell: hints, where it began, and what depends on when something was trimmed.
  struct Table {
    const char *name, *columns, *key;
  };
  const Table tables[] = {
      {"changes", "lsn, CASE WHEN flags & 8 THEN 0 ELSE end_lsn END, file_id, epoch, counter, parent_epoch, parent_counter, "
                  "client, sequence, kind, flags, size, new_bytes, user, time_us, mode, modified_us, meta_version", "1"},
      {"objects", "id, kind, meta_version, name_lsn, created_us, head_lsn", "1"},
      {"aside", "*", "1, 2, 3"},
      {"checkpoints", "*", "1, 2"},
      {"chunks", "file_id, hash, lsn, size", "1, 2"},
      {"meta WHERE key != 'state.log_begins'", "*", "1"}};
  for (auto [table, columns, key] : tables) {
    for (bool only_here : {true, false}) {
      // In the order of the key SQLite merges the two. Else it would copy one into memory.
      auto rows = statement(fmt::format("SELECT {0} FROM {1}.{3} EXCEPT SELECT {0} FROM {2}.{3} ORDER BY {4}", columns,
                                             only_here ? "main" : "other", only_here ? "other" : "main", table, key));
      while (true) {
        ASSIGN_OR_RETURN(bool found, rows.step());
        if (!found) break;
        std::string text = std::string(table, std::strcspn(table, " ")) + ":";
        for (int i = 0; i < rows.columns(); ++i) {
          BytesView value = rows.column_bytes(i);
          text += value.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._-/ ") == BytesView::npos
                      ? fmt::format(" {}", value)
                      : fmt::format(" ({} bytes)", value.size());
        }
        tell(text, only_here);
      }
    }
  }
  return db_->execute("DETACH DATABASE other");
}

}  // namespace understudy
