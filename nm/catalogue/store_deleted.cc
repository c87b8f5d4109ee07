// The rows of deleted files: where each was, who deleted it and when.
#include <fmt/format.h>

#include <algorithm>

#include "common/base/path.h"
#include "nm/catalogue/store.h"

namespace understudy {
namespace {

// While it returns, its row stays for the case that it cannot.
#define BURIED "EXISTS (SELECT 1 FROM nodes WHERE nodes.id = deleted.id AND state = 3) "
#define DELETED_COLUMNS                                                                                    \
  "id, path, deleted_us, deleted_by, owner, size_bytes, apart_epoch, apart_counter, apart, missed_epoch, " \
  "missed_counter"
// The same of a removed folder, then its kind and how many files it has.
#define REMOVED_COLUMNS "folder, path, removed_us, removed_by, owner, bytes, 0, 0, 0, 0, 0, 2, files"

DeletedFile deleted_of(const SqliteStatement& row) {
  DeletedFile deleted;
  deleted.id = FileId{row.column_uint64(0)};
  deleted.path = row.column_bytes(1);
  deleted.deleted_us = static_cast<int64_t>(row.column_uint64(2));
  deleted.deleted_by = row.column_bytes(3);
  deleted.owner = row.column_bytes(4);
  deleted.size_bytes = row.column_uint64(5);
  if (row.column_uint64(8) != 0)
    deleted.apart_since = Version{Epoch{row.column_uint64(6)}, row.column_uint64(7)};
  deleted.missed = {Epoch{row.column_uint64(9)}, row.column_uint64(10)};
  return deleted;
}

DeletedFile listed_of(const SqliteStatement& row) {
  DeletedFile listed = deleted_of(row);
  listed.kind = static_cast<NodeKind>(row.column_uint64(11));
  listed.files = row.column_uint64(12);
  return listed;
}

}  // namespace

std::optional<DeletedFile> CatalogueStore::deletion(FileId id) {
  if (auto known = deletions_.find(id); known != deletions_.end()) return known->second;
  auto find = db_->statement("SELECT " DELETED_COLUMNS " FROM deleted WHERE id = ?1");
  find.bind(number(id));
  if (!step(find)) return std::nullopt;
  return deleted_of(find);
}

// A row without a path; what lists deleted files passes over it.
void CatalogueStore::note_deleter(FileId id, std::string_view user) {
  if (!user.empty()) {
    deletions_[id] = DeletedFile{
        .id = id, .path = "", .deleted_us = INT64_MAX, .deleted_by = std::string(user), .owner = ""};
  } else if (auto noted = deletion(id); noted && noted->path.empty()) {
    forget_deletion(id);
  }
}

std::string CatalogueStore::deleter(FileId id) {
  auto noted = deletion(id);
  return noted && noted->path.empty() ? noted->deleted_by : std::string();
}

std::string CatalogueStore::deleted_path(FileId id) {
  auto noted = deletion(id);
  return noted ? noted->path : std::string();
}

void CatalogueStore::write_deletions(Which which) {
  auto is_written = [which](const auto& one) {
    return which == Which::kAll || !one.second || !one.second->path.empty();
  };
  std::vector<const DeletedFile*> noted;
  for (const auto& one : deletions_) {
    if (one.second && is_written(one)) noted.push_back(&*one.second);
    if (one.second) continue;
    auto erase = db_->statement("DELETE FROM deleted WHERE id = ?1");
    erase.bind(number(one.first));
    run(erase);
  }
  auto bind = [&](SqliteStatement& put, size_t i) {
    const DeletedFile& file = *noted[i];
    put.bind(number(file.id))
        .bind_text(file.path)
        .bind(static_cast<uint64_t>(file.deleted_us))
        .bind_text(file.deleted_by);
    put.bind_text(file.owner).bind(file.size_bytes);
    const Version common = file.apart_since.value_or(Version{});
    put.bind(number(common.epoch)).bind(common.counter).bind(uint64_t{file.apart_since.has_value()});
    put.bind(number(file.missed.epoch)).bind(file.missed.counter);
  };
  if (!error_ && !noted.empty())
    note(db_->insert_rows("INSERT OR REPLACE INTO deleted ROWS", 11, noted.size(), bind));
  std::erase_if(deletions_, is_written);
  deleted_paths_.clear();
}

void CatalogueStore::hide(const Node& node) {
  erase_lost(node.id);
  Node hidden = node;
  hidden.parent = kDeletedFolder;
  hidden.name = fmt::format("{:016x}", number(node.id));
  hidden.state = NodeState::kDeleted;
  change_node(node, std::move(hidden));
  count_node(node, -1);
}

void CatalogueStore::hide_node(const Node& node) {
  hide(node);
  settle_names();  // What was noted when it was deleted counts again.
}

void CatalogueStore::bury_node(const Node& node, const DeletedFile& deleted) {
  hide(node);
  deletions_[node.id] = deleted;
  deleted_paths_.insert(deleted.path);
}

void CatalogueStore::note_apart(FileId id, Version since) {
  auto noted = deletion(id);
  if (!noted || noted->path.empty()) return;
  noted->apart_since = since;
  deleted_paths_.insert(noted->path);
  deletions_[id] = std::move(noted);
}

std::optional<Node> CatalogueStore::dig_up_node(FileId id) {
  std::optional<Node> node = deleted_node(id);
  if (node) count_node(*node, 1);
  return node;
}

std::optional<DeletedFile> CatalogueStore::deleted_at(std::string_view path, std::string_view owner) {
  if (deleted_paths_.contains(path)) settle_names();
  while (true) {
    auto find = db_->statement("SELECT " DELETED_COLUMNS
                               " FROM deleted WHERE path = ?1 AND ?2 IN ('', owner) AND " BURIED
                               "ORDER BY deleted_us DESC, id DESC LIMIT 1");
    find.bind_text(path).bind_text(owner);
    if (!step(find)) return std::nullopt;
    auto found = deleted_of(find);
    if (!waiting(found.id) && !deletions_.contains(found.id)) return found;
    settle_names();
  }
}

std::vector<DeletedFile> CatalogueStore::deleted(int64_t after_us, FileId after_id, std::string_view owner,
                                                 uint32_t limit) {
  // A restore gives many files one time, and by (deleted_us, id) < (?1, ?2) SQLite seeks the time only.
  auto find = settled(
      fmt::format("SELECT " DELETED_COLUMNS ", 1, 1 FROM deleted WHERE path <> '' "
                  "AND " BURIED "AND deleted_us = ?1 AND id < ?2 {0} "
                  "UNION ALL SELECT " DELETED_COLUMNS ", 1, 1 FROM deleted WHERE path <> '' "
                  "AND " BURIED "AND deleted_us < ?1 {0} "
                  "UNION ALL SELECT " REMOVED_COLUMNS " FROM trashed "
                  "WHERE fate = 1 AND (removed_us, folder) < (?1, ?2) {0} ORDER BY 3 DESC, 1 DESC LIMIT ?4",
                  owner.empty() ? "" : "AND owner = ?3"));
  const bool first = after_us == 0;
  find.bind(static_cast<uint64_t>(first ? INT64_MAX : after_us))
      .bind(first ? uint64_t{INT64_MAX} : number(after_id));
  find.bind_text(owner).bind(uint64_t{limit});
  std::vector<DeletedFile> found;
  while (step(find)) found.push_back(listed_of(find));
  return found;
}

std::optional<std::vector<DeletedFile>> CatalogueStore::deleted_around(const std::string& path,
                                                                       uint32_t limit) {
  if (path.size() < 2 || path.size() > kPathSizeMax) return std::nullopt;
  std::vector<DeletedFile> found;
  const auto add_between = [&](const std::string& first, const std::string& last) {
    auto find =
        settled("SELECT " DELETED_COLUMNS ", 1, 1 FROM deleted WHERE path BETWEEN ?1 AND ?2 AND " BURIED
                "UNION ALL SELECT " REMOVED_COLUMNS
                " FROM trashed INDEXED BY trashed_by_path WHERE fate = 1 AND path BETWEEN ?1 AND ?2");
    find.bind_text(first).bind_text(last);
    while (found.size() < limit && step(find)) found.push_back(listed_of(find));
  };
  add_between(path + "/", path + "/\xff");  // No name has that byte.
  for (size_t end = path.size(); end != 0 && end != path.npos; end = path.rfind('/', end - 1))
    add_between(path.substr(0, end), path.substr(0, end));
  if (found.size() == limit) return std::nullopt;
  std::ranges::sort(found, std::greater(),
                    [](const DeletedFile& one) { return std::pair(one.deleted_us, one.id); });
  return found;
}

std::optional<int64_t> CatalogueStore::oldest_deleted_us(int64_t after_us) {
  if (!deletions_.empty()) settle_names();
  auto find = db_->statement("SELECT deleted_us FROM deleted WHERE deleted_us > ?1 AND " BURIED
                             "ORDER BY deleted_us LIMIT 1");
  find.bind(static_cast<uint64_t>(after_us));
  if (!step(find)) return std::nullopt;
  return static_cast<int64_t>(find.column_uint64(0));
}

std::vector<FileId> CatalogueStore::forget_deleted(int64_t after_us, int64_t before_us, uint32_t limit) {
  std::vector<FileId> ids;
  {
    auto find = settled("SELECT id FROM deleted WHERE deleted_us < ?1 AND deleted_us > ?3 AND " BURIED
                        "ORDER BY deleted_us, id LIMIT ?2");
    find.bind(static_cast<uint64_t>(before_us)).bind(uint64_t{limit}).bind(static_cast<uint64_t>(after_us));
    while (step(find)) ids.push_back(FileId{find.column_uint64(0)});
  }
  for (FileId id : ids) erase_deleted(id);
  return ids;
}

bool CatalogueStore::erase_deleted(FileId id) {
  const auto node = deleted_node(id);
  if (!node) return false;
  forget_deletion(id);
  change_node(*node, std::nullopt);
  people_.forget(id);
  return true;
}

}  // namespace understudy
