// Folders that were removed with all that was in them, and hang under the trash.
#include <fmt/format.h>

#include <algorithm>

#include "nm/catalogue/store.h"

namespace understudy {
namespace {

#define REMOVED_COLUMNS "folder, path, fate, removed_us, removed_by, owner, files, folders, bytes"

RemovedFolder removed_of(const SqliteStatement& row) {
  RemovedFolder folder;
  folder.id = FileId{row.column_uint64(0)};
  folder.path = row.column_bytes(1);
  folder.fate = static_cast<RemovedFolder::Fate>(row.column_uint64(2));
  folder.removed_us = static_cast<int64_t>(row.column_uint64(3));
  folder.removed_by = row.column_bytes(4);
  folder.owner = row.column_bytes(5);
  folder.size = {
      .files = row.column_uint64(6), .folders = row.column_uint64(7), .bytes = row.column_uint64(8)};
  return folder;
}

uint64_t less(uint64_t from, uint64_t by) { return from - std::min(from, by); }

TreeSize less(const TreeSize& from, const TreeSize& by) {
  return {less(from.files, by.files), less(from.folders, by.folders), less(from.bytes, by.bytes)};
}

TreeSize more(const TreeSize& from, const TreeSize& by) {
  return {from.files + by.files, from.folders + by.folders, from.bytes + by.bytes};
}

}  // namespace

void CatalogueStore::load_removed() {
  removed_size = {};
  going_.clear();
  auto all = db_->statement("SELECT " REMOVED_COLUMNS " FROM trashed");
  while (step(all)) count_removed(removed_of(all), more);
}

void CatalogueStore::count_removed(const RemovedFolder& folder,
                                   TreeSize (*change)(const TreeSize&, const TreeSize&)) {
  removed_size = change(removed_size, folder.size);
  if (folder.fate != RemovedFolder::Fate::kPurged) return;
  TreeSize& going = going_[folder.owner];
  going = change(going, more(folder.size, {.folders = 1}));
}

void CatalogueStore::put_removed(const RemovedFolder& folder) {
  erase_removed(folder.id);
  auto put = db_->statement("INSERT INTO trashed(" REMOVED_COLUMNS ") VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9)");
  put.bind(number(folder.id)).bind_text(folder.path).bind(static_cast<uint64_t>(folder.fate));
  put.bind(static_cast<uint64_t>(folder.removed_us)).bind_text(folder.removed_by).bind_text(folder.owner);
  put.bind(folder.size.files).bind(folder.size.folders).bind(folder.size.bytes);
  run(put);
  count_removed(folder, more);
}

void CatalogueStore::erase_removed(FileId folder) {
  auto old = removed_folder(folder);
  if (!old) return;
  auto erase = db_->statement("DELETE FROM trashed WHERE folder = ?1");
  erase.bind(number(folder));
  run(erase);
  count_removed(*old, less);
}

std::optional<RemovedFolder> CatalogueStore::removed_folder(FileId folder) {
  auto find = db_->statement("SELECT " REMOVED_COLUMNS " FROM trashed WHERE folder = ?1");
  find.bind(number(folder));
  if (!step(find)) return std::nullopt;
  return removed_of(find);
}

std::optional<RemovedFolder> CatalogueStore::removed_from(std::string_view path, const RemovedFolder* later) {
  auto find = db_->statement("SELECT " REMOVED_COLUMNS
                             " FROM trashed WHERE fate = 1 AND path = ?1 AND (removed_us, folder) < (?2, ?3) "
                             "ORDER BY removed_us DESC, folder DESC LIMIT 1");
  find.bind_text(path)
      .bind(static_cast<uint64_t>(later != nullptr ? later->removed_us : INT64_MAX))
      .bind(later != nullptr ? number(later->id) : 0);
  if (!step(find)) return std::nullopt;
  return removed_of(find);
}

std::vector<FileId> CatalogueStore::removed_folders(int64_t after_us, int64_t before_us,
                                                    std::string_view owner, uint32_t limit) {
  auto find = db_->statement(
      fmt::format("SELECT folder FROM trashed WHERE fate = 1 AND removed_us < ?1 AND removed_us > ?4 {} "
                  "ORDER BY removed_us, folder LIMIT ?3",
                  owner.empty() ? "" : "AND owner = ?2"));
  find.bind(static_cast<uint64_t>(before_us))
      .bind_text(owner)
      .bind(uint64_t{limit})
      .bind(static_cast<uint64_t>(after_us));
  std::vector<FileId> found;
  while (step(find)) found.push_back(FileId{find.column_uint64(0)});
  return found;
}

std::optional<int64_t> CatalogueStore::oldest_removed_us() {
  auto find = db_->statement("SELECT removed_us FROM trashed WHERE fate = 1 ORDER BY removed_us LIMIT 1");
  if (!step(find)) return std::nullopt;
  return static_cast<int64_t>(find.column_uint64(0));
}

TreeSize CatalogueStore::going_size(std::string_view owner) const {
  TreeSize size;
  for (const auto& [whose, going] : going_) {
    if (owner.empty() || whose == owner) size = more(size, going);
  }
  return size;
}

std::optional<RemovedFolder> CatalogueStore::next_to_empty(std::optional<FileId> behind) {
  auto find = db_->statement("SELECT " REMOVED_COLUMNS
                             " FROM trashed WHERE fate != 1 AND folder > ?1 ORDER BY folder LIMIT 1");
  find.bind(behind ? number(*behind) : static_cast<uint64_t>(INT64_MIN));
  if (!step(find)) return std::nullopt;
  return removed_of(find);
}

void CatalogueStore::shrink_removed(FileId folder, const TreeSize& by) {
  auto old = removed_folder(folder);
  if (!old) return;
  old->size = less(old->size, by);
  put_removed(*old);
}

}  // namespace understudy
