// What the index knows of the past of a file as its users see it: tags, and what versions point to.
//
// In `targets` stands what a checkpoint names, which is never a checkpoint itself, and where UNDO and REVERT
// went back to.
#include "ss/index/index_rows.h"

namespace understudy {

Result<std::optional<VersionRow>> IndexDb::checkpoint(FileId file, std::string_view tag) {
  auto find =
      statement("SELECT " CHANGE_COLUMNS
                " FROM checkpoints k JOIN changes c ON c.lsn = k.lsn WHERE k.file_id = ?1 AND k.tag = ?2");
  ASSIGN_OR_RETURN(bool found, find.bind(number(file)).bind_text(tag).step());
  if (!found) return std::nullopt;
  VersionRow row = change_of(find);
  row.tag = tag;
  return row;
}

Result<std::vector<VersionRow>> IndexDb::checkpoints(FileId file, std::string_view after, size_t count_max) {
  std::vector<VersionRow> some;
  if (!has_checkpoints_) return some;
  auto find =
      statement("SELECT k.tag, " CHANGE_COLUMNS
                " FROM checkpoints k JOIN changes c ON c.lsn = k.lsn WHERE k.file_id = ?1 AND k.tag > ?2 "
                "ORDER BY k.tag LIMIT ?3");
  find.bind(number(file)).bind_text(after).bind(count_max);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return some;
    some.push_back(change_of(find, 1));
    some.back().tag = find.column_bytes(0);
  }
}

Result<std::vector<std::string>> IndexDb::tags_behind(FileId file, Version after, Version upto) {
  std::vector<std::string> tags;
  auto find = statement(
      "SELECT k.tag FROM changes c CROSS JOIN checkpoints k ON k.file_id = c.file_id AND k.lsn = c.lsn "
      "WHERE c.file_id = ?1 AND (c.epoch, c.counter) > (?2, ?3) AND (c.epoch, c.counter) <= (?4, ?5) "
      "ORDER BY c.epoch, c.counter");
  find.bind(number(file)).bind(number(after.epoch)).bind(after.counter);
  find.bind(number(upto.epoch)).bind(upto.counter);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) return tags;
    tags.emplace_back(find.column_bytes(0));
  }
}

Result<std::optional<IndexDb::Target>> IndexDb::target(Lsn lsn) {
  auto find = statement("SELECT epoch, counter, tag FROM targets WHERE lsn = ?1");
  ASSIGN_OR_RETURN(bool found, find.bind(number(lsn)).step());
  if (!found) return std::nullopt;
  return Target{{Epoch{find.column_uint64(0)}, find.column_uint64(1)}, std::string(find.column_bytes(2))};
}

Status IndexDb::put_target(Lsn lsn, Version version, std::string_view tag) {
  RETURN_IF_ERROR(begin_if_needed());
  return statement("INSERT OR REPLACE INTO targets VALUES(?1, ?2, ?3, ?4)")
      .bind(number(lsn))
      .bind(number(version.epoch))
      .bind(version.counter)
      .bind_text(tag)
      .run();
}

Status IndexDb::note_target(const VersionRow& row) {
  if (row.target) return put_target(row.lsn, row.target, row.tag);
  if (!row.checkpoint()) return {};
  ASSIGN_OR_RETURN(auto parent, version(row.file, row.parent));
  if (!parent) return {};
  ASSIGN_OR_RETURN(auto content, named(*std::move(parent)));
  return content ? put_target(row.lsn, content->version, {}) : Status();
}

Result<std::optional<VersionRow>> IndexDb::named(VersionRow row) {
  std::vector<Lsn> unknown;
  while (row.checkpoint()) {
    ASSIGN_OR_RETURN(auto known, target(row.lsn));
    if (!known) unknown.push_back(row.lsn);
    ASSIGN_OR_RETURN(auto next, version(row.file, known ? known->version : row.parent));
    if (!next) return std::nullopt;
    row = *std::move(next);
  }
  // Of checkpoints that were made before there were targets, each is followed once.
  for (Lsn lsn : unknown) RETURN_IF_ERROR(put_target(lsn, row.version, {}));
  return row;
}

}  // namespace understudy
