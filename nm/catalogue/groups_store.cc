// PeopleStore's rows of groups and limits, and of who read what.
#include "nm/catalogue/people_store.h"

namespace understudy {
namespace {

constexpr uint32_t kReadersKept = 20;

}  // namespace

void PeopleStore::load() {
  changed_users_.reset();
  last_user_.reset();
  auto lists = db_->statement("SELECT 1 FROM access LIMIT 1");
  has_lists_ = step(lists);
  look_for_limits();
  auto groups = db_->statement("SELECT 1 FROM user_groups LIMIT 1");
  has_groups_ = step(groups);
  auto requests = db_->statement("SELECT 1 FROM access_requests LIMIT 1");
  has_requests_ = step(requests);
}

std::optional<FileId> PeopleStore::object_with(std::string_view user, std::optional<FileId> from) {
  auto find =
      db_->statement("SELECT object FROM access WHERE user = ?1 AND object >= ?2 ORDER BY object LIMIT 1");
  // As a signed number, which is how SQLite sorts them, nothing is below that one.
  find.bind_text(user).bind(from ? number(*from) : uint64_t{1} << 63);
  return step(find) ? std::optional(FileId{find.column_uint64(0)}) : std::nullopt;
}

std::optional<Right> PeopleStore::limit(FileId object, std::string_view user) {
  if (!has_limits_) return std::nullopt;
  auto find = db_->statement("SELECT right FROM access_limits WHERE object = ?1 AND user = ?2");
  find.bind(number(object)).bind_text(user);
  return step(find) ? std::optional(static_cast<Right>(find.column_uint64(0))) : std::nullopt;
}

std::vector<AccessRow> PeopleStore::limits(FileId object) {
  std::vector<AccessRow> found;
  if (!has_limits_) return found;
  auto find = db_->statement("SELECT user, right FROM access_limits WHERE object = ?1 ORDER BY user");
  find.bind(number(object));
  while (step(find))
    found.push_back(
        {.user = std::string(find.column_bytes(0)), .right = static_cast<Right>(find.column_uint64(1))});
  return found;
}

void PeopleStore::put_limit(FileId object, std::string_view user, Right most) {
  auto put = db_->statement("INSERT OR REPLACE INTO access_limits VALUES(?1,?2,?3)");
  put.bind(number(object)).bind_text(user).bind(static_cast<uint64_t>(most));
  run(put);
  has_limits_ = true;
}

// Exactly, because the effect of a command depends on it.
void PeopleStore::look_for_limits() {
  auto any = db_->statement("SELECT 1 FROM access_limits LIMIT 1");
  has_limits_ = step(any);
}

void PeopleStore::erase_limits(FileId object) {
  if (!has_limits_) return;
  auto erase = db_->statement("DELETE FROM access_limits WHERE object = ?1");
  erase.bind(number(object));
  run(erase);
  look_for_limits();
}

void PeopleStore::erase_limits_of(std::string_view user) {
  if (!has_limits_) return;
  auto erase = db_->statement("DELETE FROM access_limits WHERE user = ?1");
  erase.bind_text(user);
  run(erase);
  look_for_limits();
}

bool PeopleStore::has_group(std::string_view name) {
  auto find = db_->statement("SELECT 1 FROM user_groups WHERE name = ?1");
  find.bind_text(name);
  return step(find);
}

std::vector<GroupRow> PeopleStore::groups() {
  std::vector<GroupRow> found;
  {
    auto find = db_->statement("SELECT name FROM user_groups ORDER BY name");
    while (step(find)) found.push_back({.name = std::string(find.column_bytes(0)), .members = {}});
  }
  for (GroupRow& group : found) group.members = members(group.name);
  return found;
}

std::vector<std::string> PeopleStore::members(std::string_view group) {
  auto find = db_->statement("SELECT user FROM group_members WHERE name = ?1 ORDER BY user");
  find.bind_text(group);
  std::vector<std::string> found;
  while (step(find)) found.emplace_back(find.column_bytes(0));
  return found;
}

std::vector<AccessRow> PeopleStore::groups_of(std::string_view user) {
  std::vector<AccessRow> found;
  if (!has_groups_) return found;
  auto find = db_->statement("SELECT name, since_us FROM group_members WHERE user = ?1 ORDER BY name");
  find.bind_text(user);
  while (step(find)) {
    found.push_back({.user = "@" + std::string(find.column_bytes(0)),
                     .since_us = static_cast<int64_t>(find.column_uint64(1))});
  }
  return found;
}

void PeopleStore::put_group(std::string_view name) {
  auto put = db_->statement("INSERT OR IGNORE INTO user_groups VALUES(?1)");
  put.bind_text(name);
  run(put);
  has_groups_ = true;
}

void PeopleStore::erase_group(std::string_view name) {
  for (const std::string& user : members(name)) note_changed(user);
  for (const char* sql :
       {"DELETE FROM user_groups WHERE name = ?1", "DELETE FROM group_members WHERE name = ?1"}) {
    auto erase = db_->statement(sql);
    erase.bind_text(name);
    run(erase);
  }
}

void PeopleStore::put_member(std::string_view group, std::string_view user, int64_t since_us) {
  note_changed(user);
  auto put = db_->statement("INSERT OR IGNORE INTO group_members VALUES(?1,?2,?3)");
  put.bind_text(group).bind_text(user).bind(static_cast<uint64_t>(since_us));
  run(put);
}

void PeopleStore::erase_member(std::string_view group, std::string_view user) {
  note_changed(user);
  auto erase = db_->statement("DELETE FROM group_members WHERE name = ?1 AND user = ?2");
  erase.bind_text(group).bind_text(user);
  run(erase);
}

std::vector<ReadRow> PeopleStore::reads(FileId object, uint32_t limit) {
  auto find = db_->statement(
      "SELECT user, time_us FROM reads WHERE object = ?1 ORDER BY time_us DESC, user LIMIT ?2");
  find.bind(number(object)).bind(uint64_t{limit});
  std::vector<ReadRow> found;
  while (step(find))
    found.push_back({std::string(find.column_bytes(0)), static_cast<int64_t>(find.column_uint64(1))});
  return found;
}

void PeopleStore::note_read(FileId object, const ReadRow& read) {
  auto put = db_->statement(
      "INSERT INTO reads VALUES(?1,?2,?3) ON CONFLICT(object, user) DO UPDATE SET time_us = max(time_us, "
      "excluded.time_us)");
  put.bind(number(object)).bind_text(read.user).bind(static_cast<uint64_t>(read.time_us));
  run(put);
  auto prune = db_->statement(
      "DELETE FROM reads WHERE object = ?1 AND user NOT IN (SELECT user FROM reads WHERE object = ?1 ORDER "
      "BY time_us DESC, user LIMIT ?2)");
  prune.bind(number(object)).bind(uint64_t{kReadersKept});
  run(prune);
}

}  // namespace understudy
