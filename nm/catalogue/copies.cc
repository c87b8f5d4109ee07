// Whole copies of the catalogue: for a backup, and for another name node of the group.
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

// Contents that wait for an absent server are not copied with a backup.
constexpr char kIsBackup[] = "UPDATE copied SET is_copy = 1, log_begins_anew = 1; DELETE FROM hints";
constexpr char kIsMembers[] = "UPDATE copied SET is_copy = 0, log_begins_anew = 1";

Status copy_out(SqliteDb& from, const std::string& to, const std::string& vfs, const char* then) {
  auto copying = from.statement("VACUUM INTO ?1");
  copying.bind_text(to);
  RETURN_IF_ERROR(copying.run());
  ASSIGN_OR_RETURN(auto copy, SqliteDb::open(to, {.vfs = vfs}));
  RETURN_IF_ERROR(copy->execute(then));
  RETURN_IF_ERROR(copy->stamp_as_copy());
  return copy->checkpoint_here();
}

Task<Status> copy_aside(Env& env, SqliteDb* db, std::string path, const char* then,
                        std::shared_ptr<void> held = nullptr) {
  // In the simulator one connection has the database alone.
  if (const std::string vfs = env.disk.sqlite_vfs(); !vfs.empty()) co_return copy_out(*db, path, vfs, then);
  auto result = std::make_shared<Status>();
  // Another one sees all that is committed now, and holds up nobody.
  auto done = env.workers.run([result, from = db->path(), to = std::move(path), then, held] {
    auto own = SqliteDb::open(from, {.beside_owner = true});
    if (own) (*own)->pace_writes();
    *result = own ? copy_out(**own, to, "", then) : std::unexpected(own.error());
  });
  co_await done;
  co_return *result;
}

}  // namespace

Task<Status> Catalogue::copy_to(std::string path, std::shared_ptr<void> held) {
  CO_RETURN_IF_ERROR(co_await commit_between_checkpoints());
  co_return co_await copy_aside(env_, &store_->db(), std::move(path), kIsBackup, std::move(held));
}

Task<Result<uint64_t>> Catalogue::copy_for_member(std::string path) {
  CO_RETURN_IF_ERROR(co_await commit_between_checkpoints());
  CO_RETURN_IF_ERROR(co_await copy_aside(env_, &store_->db(), path, kIsMembers));
  CO_ASSIGN_OR_RETURN(auto copy, SqliteDb::open(path, {.vfs = env_.disk.sqlite_vfs()}));
  auto applied = copy->statement("SELECT applied_index FROM cluster");
  CO_ASSIGN_OR_RETURN(const bool found, applied.step());
  if (!found) co_return fail(Code::kInternal, path + ": the copy has no index");
  co_return applied.column_uint64(0);
}

Status Catalogue::note_beginning(Env& env, const std::string& path, const raft::Snapshot& snapshot) {
  ASSIGN_OR_RETURN(auto copy, SqliteDb::open(path, {.vfs = env.disk.sqlite_vfs()}));
  RETURN_IF_ERROR(
      copy->execute("DROP TABLE IF EXISTS begins_behind; CREATE TABLE begins_behind(log_index INTEGER, term "
                    "INTEGER, members BLOB)"));
  {
    auto put = copy->statement("INSERT INTO begins_behind VALUES(?1, ?2, ?3)");
    put.bind(snapshot.index).bind(snapshot.term).bind_blob(raft::encode(snapshot.membership));
    RETURN_IF_ERROR(put.run());
  }
  return copy->checkpoint_here();
}

Status Catalogue::note_log_stays(Env& env, const std::string& path, const std::string& database_id) {
  ASSIGN_OR_RETURN(auto copy, SqliteDb::open(path, {.vfs = env.disk.sqlite_vfs()}));
  RETURN_IF_ERROR(copy->execute("DROP TABLE begins_behind; UPDATE copied SET log_begins_anew = 0"));
  if (!database_id.empty()) {
    auto put = copy->statement("UPDATE cluster SET database_id = ?1");
    put.bind_text(database_id);
    RETURN_IF_ERROR(put.run());
  }
  return copy->checkpoint_here();
}

Result<std::optional<raft::Snapshot>> Catalogue::begins_behind() {
  {
    auto there = store_->db().statement("SELECT 1 FROM sqlite_master WHERE name = 'begins_behind'");
    ASSIGN_OR_RETURN(const bool found, there.step());
    if (!found) return std::nullopt;
  }
  auto row = store_->db().statement("SELECT log_index, term, members FROM begins_behind");
  ASSIGN_OR_RETURN(const bool found, row.step());
  if (!found) return std::nullopt;
  auto members = raft::decode_membership(row.column_bytes(2));
  if (!members) return std::nullopt;
  return raft::Snapshot{
      .index = row.column_uint64(0), .term = row.column_uint64(1), .membership = *std::move(members)};
}

}  // namespace understudy
