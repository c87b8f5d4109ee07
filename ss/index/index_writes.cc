// The rows of new versions and names wait in memory, and go into the tables many at a time, table by table:
// between two requests the processor's cache loses SQLite's pages and code.
#include <algorithm>

#include "ss/index/index_rows.h"

namespace understudy {

SqliteStatement IndexDb::statement(std::string_view sql) {
  (void)settle();  // What fails there comes out of the statement.
  return db_->statement(sql);
}

// Whoever has changed a file asks for it again soon: to copy it, or to see what retention may take.
Status IndexDb::let_wait(ObjectRow object) {
  const FileId id = object.id;
  slot_of(id) = object;
  waiting_.objects.insert_or_assign(id, std::move(object));
  const size_t rows = std::max({waiting_.changes.size(), waiting_.objects.size(), waiting_.names.size()});
  return rows < kWaitingMax ? Status() : settle();
}

Status IndexDb::settle() {
  if (waiting_.changes.empty() && waiting_.objects.empty() && waiting_.names.empty()) return {};
  Status written = write(std::exchange(waiting_, {}));
  if (written) return {};
  // So that nothing is answered from memory alone.
  highest_ = {};
  looked_up_.fill(std::nullopt);
  written_ = covered_;
  db_->give_up(written.error());
  return written;
}

Status IndexDb::write(Waiting rows) {
  RETURN_IF_ERROR(put_changes(rows.changes));
  std::vector<const ObjectRow*> objects;
  objects.reserve(rows.objects.size());
  for (const auto& [id, object] : rows.objects) objects.push_back(&object);
  RETURN_IF_ERROR(put_objects(objects));
  return put_names(std::move(rows.names));
}

const ObjectRow* IndexDb::waiting(FileId file) const {
  const auto found = waiting_.objects.find(file);
  return found == waiting_.objects.end() ? nullptr : &found->second;
}

const VersionRow* IndexDb::waiting(FileId file, const std::function<bool(const VersionRow&)>& fits) const {
  if (!waiting_.objects.contains(file)) return nullptr;
  const auto found = std::find_if(waiting_.changes.rbegin(), waiting_.changes.rend(),
                                  [&](const VersionRow& row) { return row.file == file && fits(row); });
  return found == waiting_.changes.rend() ? nullptr : &*found;
}

Status IndexDb::put_changes(std::span<const VersionRow> rows) {
  RETURN_IF_ERROR(settle());
  auto bind = [&](SqliteStatement& put, size_t i) {
    const VersionRow& row = rows[i];
    written_ = std::max(written_, row.end);
    if (auto& highest = highest_[partition_of(row.file)]) highest = std::max(*highest, row.file);
    put.bind(number(row.lsn))
        .bind(number(row.end))
        .bind(number(row.file))
        .bind(number(row.version.epoch))
        .bind(row.version.counter)
        .bind(number(row.parent.epoch))
        .bind(row.parent.counter)
        .bind(row.request.client)
        .bind(row.request.sequence)
        .bind(row.kind)
        .bind((row.originated ? kOriginated : 0) | (row.aside ? kAside : 0) | (row.trimmed ? kTrimmed : 0) |
              (row.sync ? kSync : 0) | (row.more_follow ? kMoreFollow : 0) |
              (row.before_missing != row.more_follow ? kBeforeMissingDiffers : 0))
        .bind(row.size_bytes)
        .bind(row.new_bytes)
        .bind_text(row.user)
        .bind(static_cast<uint64_t>(row.time_us))
        .bind(row.mode_and_ns)
        .bind(static_cast<uint64_t>(row.modified_us))
        .bind(row.meta_version);
  };
  return db_->insert_rows("INSERT OR REPLACE INTO changes ROWS", kChangeColumns, rows.size(), bind);
}

Status IndexDb::put_objects(const std::vector<const ObjectRow*>& objects) {
  RETURN_IF_ERROR(settle());
  auto bind = [&](SqliteStatement& put, size_t i) {
    const ObjectRow& object = *objects[i];
    if (auto& highest = highest_[partition_of(object.id)]) highest = std::max(*highest, object.id);
    put.bind(number(object.id))
        .bind(object.kind)
        .bind(object.meta_version)
        .bind(number(object.name_lsn))
        .bind(static_cast<uint64_t>(object.created_us))
        .bind(object.versions);
    if (object.head)
      put.bind(number(object.head->lsn));
    else
      put.bind_null();
  };
  return db_->insert_rows("INSERT OR REPLACE INTO objects ROWS", 7, objects.size(), bind);
}

}  // namespace understudy
