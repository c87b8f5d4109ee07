// The catalogue's rows about people: users, access lists, requests for access, and the
// keys that sessions and capabilities are signed by. SQL and nothing else; the rules
// are Catalogue's (people.cc, rights.cc). Errors go the way of CatalogueStore's.
//
// The access list is one table by (object, user): a look-up is one step into it,
// however many users and files there are.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/right.h"
#include "common/sqlite/sqlite_db.h"
#include "nm/catalogue/types.h"

namespace understudy {

struct UserRow {
  std::string name;
  bool administrator = false;
  uint64_t generation = 1;  // Of the password: tokens of another one are over.
  int64_t created_us = 0;
  Bytes password;           // A serialized wire::PasswordHash.
  bool removed = false;     // Was a user once; LIST tells of it.
  uint64_t taken_index = 0; // Raft index at which something was taken from them last that may be anywhere.

  // A DELUSER has begun, and not ended.
  bool leaving() const;
  void mark_leaving();
};

// `user` may be a group: @NAME.
struct AccessRow {
  std::string user;
  Right right = Right::kNone;
  int64_t since_us = 0;     // Since when; 0: before lists counted for all that is in a folder.
};

struct GroupAccess {
  AccessRow entry;
  int64_t member_us = 0;  // Since when the user is in the group.
};

struct GroupRow {
  std::string name;
  std::vector<std::string> members;
};

struct ReadRow {
  std::string user;
  int64_t time_us = 0;
};

struct AccessRequestRow {
  uint64_t id = 0;
  FileId object = kNoFile;
  std::string user;
  std::string owner;  // Of the object, for good.
  Right right = Right::kNone;
  int64_t time_us = 0;
};

struct KeyRow {
  uint32_t id = 0;
  Bytes secret;
  int64_t created_us = 0;
};

class PeopleStore {
 public:
  // What an SQL error is told to.
  using Note = std::function<void(const Error&)>;
  // settle: before SQL that has to do with nodes.
  PeopleStore(SqliteDb* db, Note note, std::function<void()> settle)
      : db_(db), note_(std::move(note)), settle_(std::move(settle)) {}

  // What is kept in memory.
  void load();

  // Those who were removed, too.
  std::optional<UserRow> user_ever(std::string_view name);
  std::optional<UserRow> user(std::string_view name);
  std::vector<UserRow> users(std::string_view after, uint32_t limit);
  void put_user(const UserRow& user);
  void set_taken_index(std::string_view name, uint64_t index);
  // Whose row or groups were changed since the last call. Nothing: anybody's may have been.
  std::optional<std::set<std::string>> take_changed_users() { return std::exchange(changed_users_, std::set<std::string>()); }

  bool session_ended(uint64_t session);
  // Those that expired before are forgotten.
  void end_session(uint64_t session, int64_t expires_us, int64_t now_us);

  // A look at some thousand rows behind `after`: which of the objects `user` owns, or has access to.
  struct Held {
    std::vector<uint64_t> objects;
    std::optional<int64_t> next_after;  // None: that was the end.
  };
  Held owned(std::string_view user, int64_t after);
  Held accessible(std::string_view user, int64_t after);
  // Also of what is deleted and can come back. `to` has no access of its own any more.
  void give(FileId object, std::string_view from, std::string_view to);
  // Only who is asked for access to it.
  void give_requests(FileId object, std::string_view from, std::string_view to);
  void forget_requests_of(std::string_view user);

  AccessRow access_of(FileId object, std::string_view user);
  Right access(FileId object, std::string_view user) { return access_of(object, user).right; }
  // In order of names, behind `after`.
  std::vector<AccessRow> access_list(FileId object, std::string_view after, uint32_t limit);
  void put_access(FileId object, const AccessRow& row);
  void erase_access(FileId object, std::string_view user);
  // The first object from `from` on in whose list that user or group stands.
  std::optional<FileId> object_with(std::string_view user, std::optional<FileId> from);

  // What the folders above gave before their lists counted for all in them counts for the object, and what is in it, up
  // to there only. Most stores have no such limits.
  bool has_limits() const { return has_limits_; }
  std::optional<Right> limit(FileId object, std::string_view user);
  std::vector<AccessRow> limits(FileId object);
  void put_limit(FileId object, std::string_view user, Right most);
  void erase_limits(FileId object);
  void erase_limits_of(std::string_view user);

  bool has_group(std::string_view name);
  std::vector<GroupRow> groups();
  std::vector<std::string> members(std::string_view group);
  // With the @ in front, and since when.
  std::vector<AccessRow> groups_of(std::string_view user);
  // The entries of an object's list that name a group of that user's.
  std::vector<GroupAccess> access_by_groups(FileId object, std::string_view user);
  void put_group(std::string_view name);
  void erase_group(std::string_view name);
  void put_member(std::string_view group, std::string_view user, int64_t since_us);
  void erase_member(std::string_view group, std::string_view user);

  // Who read a file, the last one first; only so many are kept.
  std::vector<ReadRow> reads(FileId object, uint32_t limit);
  void note_read(FileId object, const ReadRow& read);
  // What is made in a folder gets the folder's list, without `but_not`. How many entries.
  uint64_t copy_access(FileId from, FileId to, std::string_view but_not);

  std::optional<AccessRequestRow> request(uint64_t id);
  std::optional<AccessRequestRow> request_of(FileId object, std::string_view user);
  // Those that `user` may answer or has made (everybody's if empty), behind `after`.
  std::vector<AccessRequestRow> requests(std::string_view user, uint64_t after, uint32_t limit);
  uint64_t count_requests_of(std::string_view user, uint32_t limit);
  // Gives it an id if it has none.
  uint64_t put_request(const AccessRequestRow& request);
  void erase_request(uint64_t id);

  // The object is gone, with all that was said of it.
  void forget(FileId object);

  // Newest first; `pair` empty: of sessions.
  std::vector<KeyRow> keys(std::string_view pair);
  // Keeps the newest two.
  void put_key(std::string_view pair, const KeyRow& key);

 private:
  void look_for_limits();
  bool step(SqliteStatement& statement);
  void run(SqliteStatement& statement);
  void note_changed(std::string_view user) {
    if (changed_users_) changed_users_->emplace(user);
  }

  SqliteDb* db_;
  Note note_;
  std::function<void()> settle_;
  std::optional<UserRow> last_user_;  // That was looked up.
  std::optional<std::set<std::string>> changed_users_;
  bool has_lists_ = false;
  bool has_limits_ = false;
  bool has_groups_ = false;
  bool has_requests_ = false;
};

// The step that makes its tables (store.cc).
extern const char kPeopleSchema[];

}  // namespace understudy
