// Which file or folder has which name in a folder, as far as its records said. A row counts only while it has
// no newer name: so those of names that were given up need no removal, and an older program, which writes
// none, does no harm.
#include "ss/index/index_rows.h"

namespace understudy {

// Links are for the name node to follow.
bool IndexDb::is_found_by_name(uint32_t kind) { return kind == wire::KIND_FILE || kind == wire::KIND_FOLDER; }

// A name is given to another file only once the one before has lost it, so the later row is right.
Status IndexDb::put_names(std::vector<WaitingName> names) {
  std::erase_if(
      names, [](const WaitingName& name) { return name.place.folder == kNoFile || name.place.name.empty(); });
  if (names.empty()) return {};
  RETURN_IF_ERROR(settle());
  auto bind = [&](SqliteStatement& put, size_t i) {
    const auto& [place, file, meta_version] = names[i];
    put.bind(number(place.folder)).bind_text(place.name).bind(number(file)).bind(meta_version);
  };
  return db_->insert_rows(
      "INSERT OR FAIL INTO names ROWS ON CONFLICT DO UPDATE SET file_id = excluded.file_id, "
      "meta_version = excluded.meta_version WHERE excluded.meta_version > meta_version",
      4, names.size(), bind);
}

Result<std::optional<ObjectRow>> IndexDb::file_named(FileId folder, std::string_view name) {
  ++lookups_;
  auto find =
      statement("SELECT " OBJECT_COLUMNS
                " FROM names n JOIN objects o ON o.id = n.file_id AND o.meta_version = n.meta_version "
                "LEFT JOIN changes c ON c.lsn = o.head_lsn WHERE n.folder_id = ?1 AND n.name = ?2");
  ASSIGN_OR_RETURN(bool found, find.bind(number(folder)).bind_text(name).step());
  if (!found) return std::nullopt;
  ObjectRow object = object_of(find);
  // What comes with a move of its partition is another pair's yet, and may be newer there.
  if (arriving(object.id) != 0) return std::nullopt;
  return looked_up(std::move(object));
}

Result<std::optional<PlacedFolder>> IndexDb::folder_below(FileId top, std::string_view way) {
  PlacedFolder at{top};
  for (size_t begin = 0, end = 0; begin <= way.size(); begin = end + 1) {
    end = std::min(way.find('/', begin), way.size());
    const std::string_view name = way.substr(begin, end - begin);
    PlacedFolder next;
    if (const auto known = folders_.child(at.id, name)) {
      next = *known;
    } else {
      ASSIGN_OR_RETURN(const auto object, file_named(at.id, name));
      if (!object || object->kind != wire::KIND_FOLDER) return std::nullopt;
      next = {object->id, object->meta_version};
      folders_.add(at.id, name, next);
    }
    at = {next.id, std::max(at.meta_version, next.meta_version)};
  }
  return at;
}

// A folder that stays where it is keeps the meta_version with which it was found: it has been there since.
// One that was ever moved may have been away in between.
void IndexDb::forget_left_places(const NameRow& row) {
  if (folders_.empty()) return;
  const auto there = folders_.child(row.place.folder, row.place.name);
  if (there && there->id == row.object && !row.was_moved) return;
  if (there) folders_.forget(there->id);
  folders_.forget(row.object);
}

Result<bool> IndexDb::learn_name(FileId file, uint64_t meta_version, const FolderName& place) {
  if (place.folder == kNoFile || meta_version == 0) return false;
  ASSIGN_OR_RETURN(auto known, file_named(place.folder, place.name));
  if (known) return false;
  ASSIGN_OR_RETURN(auto object, this->object(file));
  if (!object || !is_found_by_name(object->kind) || object->meta_version != meta_version) return false;
  RETURN_IF_ERROR(begin_if_needed());
  RETURN_IF_ERROR(put_names({{place, file, meta_version}}));
  return true;
}

void IndexDb::note_newest_name(const ObjectRow& object) {
  if (object.meta_version > newest_name_.meta_version)
    newest_name_ = {object.id, object.kind, object.meta_version};
}

Status IndexDb::save_newest_name() {
  if (std::exchange(newest_name_saved_, newest_name_.meta_version) == newest_name_.meta_version) return {};
  auto put = statement("INSERT OR REPLACE INTO newest_name VALUES(1, ?1, ?2, ?3)");
  return put.bind(number(newest_name_.id)).bind(newest_name_.kind).bind(newest_name_.meta_version).run();
}

Status IndexDb::restore_newest_name() {
  auto get = statement("SELECT id, kind, meta_version FROM newest_name");
  ASSIGN_OR_RETURN(const bool found, get.step());
  newest_name_ = {};
  if (found)
    newest_name_ = {FileId{get.column_uint64(0)}, static_cast<uint32_t>(get.column_uint64(1)),
                    get.column_uint64(2)};
  newest_name_saved_ = newest_name_.meta_version;
  return {};
}

}  // namespace understudy
