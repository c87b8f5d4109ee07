#include "nm/catalogue/store.h"

#include <fmt/format.h>

#include <iterator>

#include "common/base/amounts.h"
#include "common/base/log.h"

namespace understudy {
namespace {

// Format 1. Later formats add their step to kSteps, at its end; a step never changes
// once it has been on somebody's disk.
// Ids above 2^63 sort below zero in SQLite; a partition's ids stay one range.
constexpr const char* kSchema = R"(
CREATE TABLE cluster(
  id INTEGER PRIMARY KEY CHECK(id = 1), database_id TEXT NOT NULL, cluster_id TEXT NOT NULL, applied_index INTEGER NOT NULL,
  time_us INTEGER NOT NULL, next_object INTEGER NOT NULL, next_member INTEGER NOT NULL, next_job INTEGER NOT NULL,
  next_event INTEGER NOT NULL, files INTEGER NOT NULL, folders INTEGER NOT NULL);
CREATE TABLE nodes(
  id INTEGER PRIMARY KEY, parent INTEGER NOT NULL, name TEXT NOT NULL, kind INTEGER NOT NULL, state INTEGER NOT NULL,
  owner TEXT NOT NULL, pair INTEGER NOT NULL, access_generation INTEGER NOT NULL, created_us INTEGER NOT NULL,
  modified_us INTEGER NOT NULL, mode INTEGER NOT NULL, link_target BLOB NOT NULL, meta_version INTEGER NOT NULL,
  epoch INTEGER NOT NULL, counter INTEGER NOT NULL, size_bytes INTEGER NOT NULL, announced_by INTEGER NOT NULL,
  announced_lsn INTEGER NOT NULL);
CREATE UNIQUE INDEX nodes_by_name ON nodes(parent, name);
CREATE INDEX nodes_unsettled ON nodes(state, created_us) WHERE state != 1;
CREATE INDEX nodes_names ON nodes(id, meta_version) WHERE kind != 1;
CREATE TABLE servers(
  id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, pair INTEGER NOT NULL, is_backup INTEGER NOT NULL, store_id TEXT NOT NULL,
  incarnation INTEGER NOT NULL, address TEXT NOT NULL, machine TEXT NOT NULL, pid INTEGER NOT NULL,
  pid_start_time INTEGER NOT NULL, in_sync INTEGER NOT NULL, failed INTEGER NOT NULL, replaced INTEGER NOT NULL,
  announced_lsn INTEGER NOT NULL, confirmed_lsn INTEGER NOT NULL);
CREATE TABLE retired_stores(store_id TEXT PRIMARY KEY, server TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE pairs(
  id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, home INTEGER NOT NULL, backup INTEGER NOT NULL, acting INTEGER NOT NULL,
  epoch INTEGER NOT NULL, files INTEGER NOT NULL, bytes INTEGER NOT NULL);
CREATE TABLE jobs(
  target INTEGER NOT NULL, object INTEGER NOT NULL, sequence INTEGER NOT NULL, kind INTEGER NOT NULL,
  from_epoch INTEGER NOT NULL, from_counter INTEGER NOT NULL, to_epoch INTEGER NOT NULL, to_counter INTEGER NOT NULL,
  meta_version INTEGER NOT NULL, bytes INTEGER NOT NULL, announce_lsn INTEGER NOT NULL, newest_lsn INTEGER NOT NULL,
  created_us INTEGER NOT NULL, PRIMARY KEY(target, object)) WITHOUT ROWID;
CREATE UNIQUE INDEX jobs_in_order ON jobs(target, sequence);
CREATE TABLE requests(
  raft_index INTEGER PRIMARY KEY, client INTEGER NOT NULL, sequence INTEGER NOT NULL, time_us INTEGER NOT NULL,
  outcome BLOB NOT NULL);
CREATE UNIQUE INDEX requests_by_number ON requests(client, sequence);
CREATE TABLE events(id INTEGER PRIMARY KEY, content BLOB NOT NULL);
)";

// kSteps[i] makes format i + 2 of format i + 1. They run in one transaction when a
// database is opened, a new one's too.
const char* const kSteps[] = {
    // 2: who is to act as primary, where an operator said so.
    "ALTER TABLE pairs ADD COLUMN preferred INTEGER NOT NULL DEFAULT 0",
    // 3: deleted files that can come back (state 3), and where folders were that hang under the trash.
    "CREATE TABLE deleted(id INTEGER PRIMARY KEY, path TEXT NOT NULL, deleted_us INTEGER NOT NULL, deleted_by TEXT NOT NULL,"
    "  owner TEXT NOT NULL, size_bytes INTEGER NOT NULL);"
    "CREATE INDEX deleted_by_path ON deleted(path, deleted_us);"
    "CREATE INDEX deleted_by_time ON deleted(deleted_us, id);"
    "CREATE TABLE trashed(folder INTEGER PRIMARY KEY, path TEXT NOT NULL)",
    // 4: how long the leases are that were given.
    "ALTER TABLE cluster ADD COLUMN failure_timeout_ms INTEGER NOT NULL DEFAULT 0",
    // 5: durability of folders, hints, and whose contents are not known.
    "CREATE TABLE durabilities(folder INTEGER PRIMARY KEY, durability INTEGER NOT NULL);"
    "CREATE TABLE unfilled(server INTEGER PRIMARY KEY);"
    "INSERT INTO unfilled SELECT id FROM servers WHERE in_sync = 0;"
    "CREATE TABLE hints(target INTEGER NOT NULL, object INTEGER NOT NULL, epoch INTEGER NOT NULL, counter INTEGER NOT NULL,"
    "  parent_epoch INTEGER NOT NULL, parent_counter INTEGER NOT NULL, name_node INTEGER NOT NULL, lsn INTEGER NOT NULL,"
    "  first_lsn INTEGER NOT NULL, bytes INTEGER NOT NULL, time_us INTEGER NOT NULL, created_us INTEGER NOT NULL,"
    "  sync INTEGER NOT NULL, PRIMARY KEY(target, object, epoch, counter)) WITHOUT ROWID;"
    "CREATE INDEX hints_by_age ON hints(target, created_us);"
    "CREATE INDEX hints_by_place ON hints(name_node, sync, first_lsn);",
    // 6: users, access lists, keys.
    kPeopleSchema,
    // 7: who may join, and whose key a name belongs to.
    "CREATE TABLE join_tokens(id TEXT PRIMARY KEY, secret_hash BLOB NOT NULL, expires_us INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE server_keys(server TEXT PRIMARY KEY, key BLOB NOT NULL, previous BLOB NOT NULL, authority BLOB NOT NULL,"
    "  expires_us INTEGER NOT NULL) WITHOUT ROWID",
    // 8: the jobs that can be carried where the versions of all others cannot (kind 3: DELETE).
    "CREATE INDEX jobs_of_names ON jobs(target, sequence) WHERE meta_version != 0 OR kind = 3",
    // 9: what was lost with a disk.
    "ALTER TABLE servers ADD COLUMN unannounced INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE pairs ADD COLUMN lost_disk TEXT NOT NULL DEFAULT '';"
    "ALTER TABLE pairs ADD COLUMN lost_us INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE pairs ADD COLUMN lost_before INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE pairs ADD COLUMN objects_before INTEGER NOT NULL DEFAULT 9223372036854775807;"
    "CREATE TABLE lost(object INTEGER PRIMARY KEY, pair INTEGER NOT NULL, epoch INTEGER NOT NULL, counter INTEGER NOT NULL,"
    "  server TEXT NOT NULL, time_us INTEGER NOT NULL)",
    // 10: users who were removed, sessions that were ended before their time.
    "ALTER TABLE users ADD COLUMN removed INTEGER NOT NULL DEFAULT 0;"
    "CREATE TABLE ended_sessions(session INTEGER PRIMARY KEY, expires_us INTEGER NOT NULL)",
    // 11: when a deleted file was brought back.
    "ALTER TABLE nodes ADD COLUMN returned_index INTEGER NOT NULL DEFAULT 0",
    // 12: by which an older copy is told from the newest.
    "CREATE TABLE starts(first_index INTEGER PRIMARY KEY, start INTEGER NOT NULL, objects_before INTEGER NOT NULL,"
    "  objects_from INTEGER NOT NULL);"
    "CREATE TABLE listed(server INTEGER PRIMARY KEY, absent INTEGER NOT NULL, start INTEGER NOT NULL, log_index INTEGER NOT NULL);"
    "CREATE TABLE copied(id INTEGER PRIMARY KEY CHECK(id = 1), is_copy INTEGER NOT NULL, log_begins_anew INTEGER NOT NULL);"
    "INSERT INTO copied VALUES(1, 0, 0)",
    // 13: removed folders that can come back whole (RemovedFolder::Fate), and how long paths are.
    "ALTER TABLE trashed ADD COLUMN fate INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE trashed ADD COLUMN removed_us INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE trashed ADD COLUMN removed_by TEXT NOT NULL DEFAULT '';"
    "ALTER TABLE trashed ADD COLUMN owner TEXT NOT NULL DEFAULT '';"
    "ALTER TABLE trashed ADD COLUMN files INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE trashed ADD COLUMN folders INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE trashed ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;"
    "INSERT OR IGNORE INTO trashed(folder, path) SELECT id, '' FROM nodes WHERE parent = 2;"
    "CREATE INDEX trashed_by_path ON trashed(path, removed_us) WHERE fate = 1;"
    "CREATE INDEX trashed_by_time ON trashed(removed_us, folder) WHERE fate = 1;"
    "CREATE INDEX trashed_to_empty ON trashed(folder) WHERE fate != 1;"
    "ALTER TABLE cluster ADD COLUMN path_size_max INTEGER NOT NULL DEFAULT 0;"
    "WITH RECURSIVE tree(id, size) AS (SELECT 1, 0 UNION ALL SELECT n.id, t.size + 1 + length(CAST(n.name AS BLOB))"
    "  FROM tree t CROSS JOIN nodes n ON n.parent = t.id)"
    "  UPDATE cluster SET path_size_max = (SELECT max(size) FROM tree)",
    // 14: access lists that count for all that is in a folder, groups, who read what.
    "ALTER TABLE access ADD COLUMN since_us INTEGER NOT NULL DEFAULT 0;"
    "CREATE TABLE access_limits(object INTEGER NOT NULL, user TEXT NOT NULL, right INTEGER NOT NULL, PRIMARY KEY(object, user)) WITHOUT ROWID;"
    "ALTER TABLE cluster ADD COLUMN lists_in_tree INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE nodes ADD COLUMN placed_us INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE users ADD COLUMN taken_index INTEGER NOT NULL DEFAULT 0;"
    "CREATE TABLE user_groups(name TEXT PRIMARY KEY) WITHOUT ROWID;"
    "CREATE TABLE group_members(name TEXT NOT NULL, user TEXT NOT NULL, since_us INTEGER NOT NULL, PRIMARY KEY(name, user)) WITHOUT ROWID;"
    "CREATE INDEX groups_by_member ON group_members(user);"
    "CREATE TABLE reads(object INTEGER NOT NULL, user TEXT NOT NULL, time_us INTEGER NOT NULL, PRIMARY KEY(object, user)) WITHOUT ROWID",
    // 15: the authority, since it was replaced for the first time.
    "CREATE TABLE authority(id INTEGER PRIMARY KEY CHECK(id = 1), fingerprint BLOB NOT NULL, content BLOB NOT NULL)",
    // 16: where partitions are that have moved, and which are on their way. A row of `nodes` keeps the pair that it was given first.
    "CREATE TABLE places(partition INTEGER NOT NULL, pair INTEGER NOT NULL, at_pair INTEGER NOT NULL, left_with INTEGER NOT NULL,"
    "  let_go INTEGER NOT NULL, PRIMARY KEY(partition, pair)) WITHOUT ROWID;"
    "CREATE TABLE moves(id INTEGER PRIMARY KEY, partition INTEGER NOT NULL, from_pair INTEGER NOT NULL, to_pair INTEGER NOT NULL,"
    "  state INTEGER NOT NULL, begun INTEGER NOT NULL, switched INTEGER NOT NULL, registered INTEGER NOT NULL,"
    "  files INTEGER NOT NULL, bytes INTEGER NOT NULL);"
    "ALTER TABLE cluster ADD COLUMN map_version INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE cluster ADD COLUMN moves_paused INTEGER NOT NULL DEFAULT 0",
    // 17: where new files of a folder go; pairs that retire, and that have.
    "CREATE TABLE folder_places(folder INTEGER PRIMARY KEY, pair INTEGER NOT NULL);"
    "CREATE TABLE retired_pairs(name TEXT NOT NULL, servers TEXT NOT NULL, time_us INTEGER NOT NULL);"
    "ALTER TABLE pairs ADD COLUMN retiring INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE cluster ADD COLUMN balancing INTEGER NOT NULL DEFAULT 0",
    // 18: what one user has deleted, among all that the others have.
    "CREATE INDEX deleted_by_owner ON deleted(owner, deleted_us, id);"
    "CREATE INDEX trashed_by_owner ON trashed(owner, removed_us, folder) WHERE fate = 1",
    // 19: folders and links that a server is to get, and has no job for yet; hints that expire, and those of one name node.
    "CREATE TABLE owed_names(server INTEGER PRIMARY KEY, after INTEGER NOT NULL, objects_before INTEGER NOT NULL,"
    "  sequence INTEGER NOT NULL, at_once INTEGER NOT NULL, about INTEGER NOT NULL, since_us INTEGER NOT NULL);"
    "CREATE INDEX hints_that_expire ON hints(target, created_us) WHERE sync = 0;"
    "CREATE INDEX hints_by_keeper ON hints(name_node)",
    // 20: the last version of a deleted file, if its tombstone does not stand on that; the last one that both halves have, if each has its own tombstone.
    "ALTER TABLE deleted ADD COLUMN apart_epoch INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE deleted ADD COLUMN apart_counter INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE deleted ADD COLUMN apart INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE deleted ADD COLUMN missed_epoch INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE deleted ADD COLUMN missed_counter INTEGER NOT NULL DEFAULT 0",
    // 21: who was missing at a leap.
    "ALTER TABLE servers ADD COLUMN missed_leap_us INTEGER NOT NULL DEFAULT 0",
    // 22: the promised hints, among all that expire; where hints stand, without a look at their rows.
    "DROP INDEX hints_by_age;"
    "CREATE INDEX hints_promised ON hints(target, created_us) WHERE sync = 1;"
    "DROP INDEX hints_by_place;"
    "CREATE INDEX hints_by_place ON hints(name_node, sync, first_lsn, lsn)",
};
constexpr uint64_t kFormat = 1 + std::size(kSteps);
constexpr uint64_t kFormatOfLists = 6, kFormatOfListsInTree = 14;

// So many nodes wait in memory at the most, and so many names are remembered there.
constexpr size_t kWaitingMax = 10'000;
constexpr size_t kNamesMax = 4 * kWaitingMax;
constexpr size_t kFilesReadMax = 4096;  // Some calls for many, between their looks and their commands.

constexpr const char* kNodeColumns =
    "id, parent, name, kind, state, owner, pair, access_generation, created_us, modified_us, mode, link_target, "
    "meta_version, epoch, counter, size_bytes, announced_by, announced_lsn, returned_index, placed_us";

// Of a file it tells the pair that it was given first: placed() says where it is.
Node node_of(const SqliteStatement& row) {
  Node node;
  node.id = FileId{row.column_uint64(0)};
  node.parent = FileId{row.column_uint64(1)};
  node.name = row.column_bytes(2);
  node.kind = static_cast<NodeKind>(row.column_uint64(3));
  node.state = static_cast<NodeState>(row.column_uint64(4));
  node.owner = row.column_bytes(5);
  node.home = PairId{row.column_uint64(6)};
  node.access_generation = row.column_uint64(7);
  node.created_us = static_cast<int64_t>(row.column_uint64(8));
  node.modified_us = static_cast<int64_t>(row.column_uint64(9));
  node.mode_and_ns = row.column_uint64(10);
  node.link_target = row.column_bytes(11);
  node.meta_version = row.column_uint64(12);
  node.announced = {Epoch{row.column_uint64(13)}, row.column_uint64(14)};
  node.size_bytes = row.column_uint64(15);
  node.announced_by = ServerId{row.column_uint64(16)};
  node.announced_lsn = Lsn{row.column_uint64(17)};
  node.returned_index = row.column_uint64(18);
  node.placed_us = static_cast<int64_t>(row.column_uint64(19));
  return node;
}

void bind_node(SqliteStatement& statement, const Node& node, PairId home) {
  statement.bind(number(node.id)).bind(number(node.parent)).bind_text(node.name);
  statement.bind(static_cast<uint64_t>(node.kind)).bind(static_cast<uint64_t>(node.state)).bind_text(node.owner);
  statement.bind(number(home)).bind(node.access_generation).bind(static_cast<uint64_t>(node.created_us));
  statement.bind(static_cast<uint64_t>(node.modified_us)).bind(node.mode_and_ns).bind_blob(node.link_target);
  statement.bind(node.meta_version).bind(number(node.announced.epoch)).bind(node.announced.counter);
  statement.bind(node.size_bytes).bind(number(node.announced_by)).bind(number(node.announced_lsn)).bind(node.returned_index);
  statement.bind(static_cast<uint64_t>(node.placed_us));
}

std::string new_database_cluster_row(const std::string& database_id) {
  return fmt::format(
      "INSERT INTO cluster VALUES(1, '{}', '', 0, 0, 16, 1, 1, 1, 0, 0);"
      "INSERT INTO nodes VALUES(1, 0, '/', 2, 1, '', 0, 0, 0, 0, 0, x'', 0, 0, 0, 0, 0, 0);"
      "INSERT INTO nodes VALUES(2, 0, 'trash', 2, 1, '', 0, 0, 0, 0, 0, x'', 0, 0, 0, 0, 0, 0);",
      database_id);
}

}  // namespace

Result<std::unique_ptr<CatalogueStore>> CatalogueStore::open(std::string path, std::string vfs,
                                                             std::string new_database_id, const FreeBytes& free_bytes) {
  ASSIGN_OR_RETURN(auto db, SqliteDb::open(std::move(path), {.vfs = std::move(vfs), .cache_kib_max = 64 * 1024, .only_writer = true}));
  std::unique_ptr<CatalogueStore> store(new CatalogueStore(std::move(db)));
  RETURN_IF_ERROR(store->prepare(new_database_id, free_bytes));
  RETURN_IF_ERROR(store->reload());
  return store;
}

// FollowTree is one transaction, and comes when the older program no longer opens the catalogue.
Status CatalogueStore::check_room_for_lists(uint64_t free_bytes) {
  constexpr uint64_t kBytesForList = 500;
  auto lists = db_->statement("SELECT count(DISTINCT object) FROM access");
  RETURN_IF_ERROR(lists.step());
  const uint64_t needed = lists.column_uint64(0) * kBytesForList;
  if (needed <= free_bytes) return {};
  return fail(Code::kNoSpace, fmt::format("{}: upgrading its access lists takes {}, and {} are free; make room, or start the older program",
                                          db_->path(), format_size(needed), format_size(free_bytes)));
}

Status CatalogueStore::prepare(const std::string& new_database_id, const FreeBytes& free_bytes) {
  uint64_t format = 0;
  {
    auto version = db_->statement("PRAGMA user_version");
    ASSIGN_OR_RETURN(bool found, version.step());
    if (found) format = version.column_uint64(0);
  }
  if (format == kFormat) return {};
  if (format > kFormat) {
    return fail(Code::kInvalid, fmt::format("{}: format {}, this program knows {}", db_->path(), format, kFormat));
  }
  if (format >= kFormatOfLists && format < kFormatOfListsInTree && free_bytes) RETURN_IF_ERROR(check_room_for_lists(free_bytes()));
  if (format > 0) {
    log_info(fmt::format("upgrading the catalogue from format {} to {}", format, kFormat));
    log_flush();
  }
  RETURN_IF_ERROR(db_->begin());
  Status made;
  if (format == 0) {
    made = db_->execute(kSchema);
    if (made) made = db_->execute(new_database_cluster_row(new_database_id).c_str());
    format = 1;
  }
  for (; made && format < kFormat; ++format) made = db_->execute(kSteps[format - 1]);
  if (made) made = db_->execute(fmt::format("PRAGMA user_version={}", kFormat).c_str());
  if (made) return db_->commit();
  db_->rollback();
  return made;
}

bool CatalogueStore::note(const Status& status) {
  if (!status && !error_) error_ = status.error();
  return status.has_value();
}

bool CatalogueStore::step(SqliteStatement& statement) {
  if (error_) return false;
  auto stepped = statement.step();
  if (!stepped) error_ = stepped.error();
  return stepped && *stepped;
}

void CatalogueStore::run(SqliteStatement& statement) {
  if (!error_) note(statement.run());
}

Status CatalogueStore::commit() {
  RETURN_IF_ERROR(db_->commit());
  stored_totals_ = {lags, hint_totals};
  return {};
}

void CatalogueStore::rollback() {
  forget_waiting();
  db_->rollback();
}

void CatalogueStore::forget_waiting() {
  read_ = {};
  nodes_.clear();
  changed_folders_.clear();
  names_.clear();
  deletions_.clear();
  deleted_paths_.clear();
  answers_.clear();
  server_keys_.clear();
}

Status CatalogueStore::reload() {
  error_.reset();
  forget_waiting();
  // In place: whoever looks at a server or a pair goes on doing so. What is not there any more keeps no id.
  for (auto& [id, server] : servers) server.id = kNoServer;
  for (auto& [id, pair] : pairs) pair.id = PairId{};
  retired_stores.clear();
  hinted_ranges.clear();
  RETURN_IF_ERROR(load());
  std::erase_if(servers, [](const auto& one) { return one.second.id == kNoServer; });
  std::erase_if(pairs, [](const auto& one) { return one.second.id == PairId{}; });
  stored_servers_ = servers;
  stored_pairs_ = pairs;
  return {};
}

void CatalogueStore::load_totals() {
  if (stored_totals_) {
    lags = stored_totals_->lags;
    hint_totals = stored_totals_->hints;
    return;
  }
  auto lag = db_->statement("SELECT target, count(*), sum(kind != 4), sum(bytes) FROM jobs GROUP BY target");
  while (step(lag)) {
    lags[ServerId{lag.column_uint64(0)}] = {
        .jobs = lag.column_uint64(1), .files = lag.column_uint64(2), .bytes = lag.column_uint64(3)};
  }
  auto hints = db_->statement(
      "SELECT target, count(*), sum(bytes), sum(sync), sum(sync * bytes) FROM hints GROUP BY target");
  while (step(hints)) {
    hint_totals[ServerId{hints.column_uint64(0)}] = {.hints = hints.column_uint64(1),
                                                     .bytes = hints.column_uint64(2),
                                                     .sync_hints = hints.column_uint64(3),
                                                     .sync_bytes = hints.column_uint64(4)};
  }
  if (!error_) stored_totals_ = {lags, hint_totals};
}

Status CatalogueStore::load() {
  auto row = db_->statement(
      "SELECT database_id, cluster_id, applied_index, time_us, next_object, next_member, next_job, next_event, files, "
      "folders, failure_timeout_ms, path_size_max, lists_in_tree, map_version, moves_paused, balancing FROM cluster");
  ASSIGN_OR_RETURN(bool found, row.step());
  if (!found) return fail(Code::kCorrupt, db_->path() + ": the cluster row is missing");
  database_id_ = row.column_bytes(0);
  cluster = {.cluster_id = std::string(row.column_bytes(1)),
             .applied_index = row.column_uint64(2),
             .time_us = static_cast<int64_t>(row.column_uint64(3)),
             .next_object = row.column_uint64(4),
             .next_member = row.column_uint64(5),
             .next_job = row.column_uint64(6),
             .next_event = row.column_uint64(7),
             .files = row.column_uint64(8),
             .folders = row.column_uint64(9),
             .failure_timeout_ms = static_cast<int64_t>(row.column_uint64(10)),
             .path_size_max = row.column_uint64(11),
             .lists_in_tree = row.column_uint64(12) != 0,
             .map_version = row.column_uint64(13),
             .moves_paused = row.column_uint64(14) != 0,
             .balancing = row.column_uint64(15) != 0};

  auto server = db_->statement(
      "SELECT id, name, pair, is_backup, store_id, incarnation, address, machine, pid, pid_start_time, in_sync, failed, "
      "replaced, announced_lsn, confirmed_lsn, unannounced, missed_leap_us FROM servers");
  while (step(server)) {
    ServerId id{server.column_uint64(0)};
    servers[id] = {.id = id,
                   .name = std::string(server.column_bytes(1)),
                   .pair = PairId{server.column_uint64(2)},
                   .is_backup = server.column_uint64(3) != 0,
                   .store_id = std::string(server.column_bytes(4)),
                   .incarnation = server.column_uint64(5),
                   .address = std::string(server.column_bytes(6)),
                   .machine = std::string(server.column_bytes(7)),
                   .pid = server.column_uint64(8),
                   .pid_start_time = server.column_uint64(9),
                   .in_sync = server.column_uint64(10) != 0,
                   .failed = server.column_uint64(11) != 0,
                   .replaced = server.column_uint64(12) != 0,
                   .announced_lsn = Lsn{server.column_uint64(13)},
                   .confirmed_lsn = Lsn{server.column_uint64(14)},
                   .may_have_unannounced = server.column_uint64(15) != 0,
                   .missed_leap_us = static_cast<int64_t>(server.column_uint64(16))};
  }
  auto pair = db_->statement(
      "SELECT id, name, home, backup, acting, epoch, files, bytes, preferred, lost_disk, lost_us, lost_before, "
      "objects_before, retiring FROM pairs");
  while (step(pair)) {
    PairId id{pair.column_uint64(0)};
    pairs[id] = {.id = id,
                 .name = std::string(pair.column_bytes(1)),
                 .home = ServerId{pair.column_uint64(2)},
                 .backup = ServerId{pair.column_uint64(3)},
                 .acting = ServerId{pair.column_uint64(4)},
                 .epoch = Epoch{pair.column_uint64(5)},
                 .files = pair.column_uint64(6),
                 .bytes = pair.column_uint64(7),
                 .preferred = ServerId{pair.column_uint64(8)},
                 .lost_disk = std::string(pair.column_bytes(9)),
                 .lost_us = static_cast<int64_t>(pair.column_uint64(10)),
                 .lost_before = Epoch{pair.column_uint64(11)},
                 .objects_before = pair.column_uint64(12),
                 .retiring = pair.column_uint64(13) != 0};
  }
  auto retired = db_->statement("SELECT store_id, server FROM retired_stores");
  while (step(retired)) retired_stores[std::string(retired.column_bytes(0))] = retired.column_bytes(1);
  load_totals();
  jobs_.load(count_jobs());
  RETURN_IF_ERROR(load_durability());
  load_moves();
  load_growth();
  load_lost();
  load_starts();
  load_removed();
  people_.load();
  stored_cluster_ = cluster;
  stored_servers_ = servers;
  stored_pairs_ = pairs;
  stored_retired_ = retired_stores;
  if (error_) return std::unexpected(*error_);
  return {};
}

void CatalogueStore::write_finished() {
  write_nodes(Which::kFinished);
  write_deletions(Which::kFinished);
}

void CatalogueStore::settle_names() {
  write_nodes(Which::kAll);
  write_deletions(Which::kAll);
}

void CatalogueStore::settle() {
  settle_names();
  jobs_.write();
  answers_.write();
}

void CatalogueStore::write_back() {
  settle();
  jobs_.write_back(count_jobs());
  if (cluster != stored_cluster_) {
    auto update = db_->statement(
        "UPDATE cluster SET cluster_id = ?1, applied_index = ?2, time_us = ?3, next_object = ?4, next_member = ?5, "
        "next_job = ?6, next_event = ?7, files = ?8, folders = ?9, failure_timeout_ms = ?10, path_size_max = ?11, "
        "lists_in_tree = ?12, map_version = ?13, moves_paused = ?14, balancing = ?15");
    update.bind_text(cluster.cluster_id).bind(cluster.applied_index).bind(static_cast<uint64_t>(cluster.time_us));
    update.bind(cluster.next_object).bind(cluster.next_member).bind(cluster.next_job).bind(cluster.next_event);
    update.bind(cluster.files).bind(cluster.folders).bind(static_cast<uint64_t>(cluster.failure_timeout_ms));
    update.bind(cluster.path_size_max).bind(uint64_t{cluster.lists_in_tree}).bind(cluster.map_version);
    update.bind(uint64_t{cluster.moves_paused}).bind(uint64_t{cluster.balancing});
    run(update);
  }
  for (const auto& [id, server] : servers) {
    auto stored = stored_servers_.find(id);
    if (stored != stored_servers_.end() && stored->second == server) continue;
    auto put = db_->statement("INSERT OR REPLACE INTO servers VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13,?14,?15,?16,?17)");
    put.bind(number(id)).bind_text(server.name).bind(number(server.pair)).bind(uint64_t{server.is_backup});
    put.bind_text(server.store_id).bind(server.incarnation).bind_text(server.address).bind_text(server.machine);
    put.bind(server.pid).bind(server.pid_start_time).bind(uint64_t{server.in_sync}).bind(uint64_t{server.failed});
    put.bind(uint64_t{server.replaced}).bind(number(server.announced_lsn)).bind(number(server.confirmed_lsn));
    put.bind(uint64_t{server.may_have_unannounced}).bind(static_cast<uint64_t>(server.missed_leap_us));
    run(put);
  }
  for (const auto& [id, pair] : pairs) {
    auto stored = stored_pairs_.find(id);
    if (stored != stored_pairs_.end() && stored->second == pair) continue;
    auto put = db_->statement("INSERT OR REPLACE INTO pairs VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13,?14)");
    put.bind(number(id)).bind_text(pair.name).bind(number(pair.home)).bind(number(pair.backup));
    put.bind(number(pair.acting)).bind(number(pair.epoch)).bind(pair.files).bind(pair.bytes);
    put.bind(number(pair.preferred)).bind_text(pair.lost_disk).bind(static_cast<uint64_t>(pair.lost_us));
    put.bind(number(pair.lost_before)).bind(pair.objects_before).bind(uint64_t{pair.retiring});
    run(put);
  }
  for (const auto& [store_id, server] : retired_stores) {
    if (stored_retired_.contains(store_id)) continue;
    auto put = db_->statement("INSERT INTO retired_stores VALUES(?1,?2)");
    put.bind_text(store_id).bind_text(server);
    run(put);
  }
  write_back_moves();
  stored_cluster_ = cluster;
  stored_servers_ = servers;
  stored_pairs_ = pairs;
  stored_retired_ = retired_stores;
}

Server* CatalogueStore::server_named(std::string_view name) {
  for (auto& [id, server] : servers) {
    if (server.name == name) return &server;
  }
  return nullptr;
}

Pair* CatalogueStore::pair_named(std::string_view name) {
  for (auto& [id, pair] : pairs) {
    if (pair.name == name) return &pair;
  }
  return nullptr;
}

const CatalogueStore::WaitingNode* CatalogueStore::waiting(FileId id) const {
  auto at = nodes_.find(id);
  return at == nodes_.end() ? nullptr : &at->second;
}

std::optional<Node> CatalogueStore::node(FileId id) {
  if (const WaitingNode* known = waiting(id)) {
    return known->node && known->node->state != NodeState::kDeleted ? known->node : std::nullopt;
  }
  if (auto known = read_.folders.find(id); known != read_.folders.end()) return known->second;
  static const std::string sql = fmt::format("SELECT {} FROM nodes WHERE id = ?1 AND state != 3", kNodeColumns);
  auto find = db_->statement(sql);
  find.bind(number(id));
  if (!step(find)) return std::nullopt;
  Node found = placed(node_of(find));
  if (found.kind == NodeKind::kFolder && !nodes_.empty() && read_.folders.size() < kWaitingMax) read_.folders[id] = found;
  return found;
}

std::optional<Node> CatalogueStore::stored_child(FileId parent, std::string_view name) {
  if (auto gap = read_.gaps.find(parent); gap != read_.gaps.end()) {
    if (name >= gap->second.from && (!gap->second.before || name < *gap->second.before)) return std::nullopt;
  }
  if (auto known = read_.files.find(NameView{parent, name}); known != read_.files.end()) return placed(known->second);
  static const std::string sql = fmt::format("SELECT {} FROM nodes WHERE parent = ?1 AND name >= ?2 ORDER BY name LIMIT 1", kNodeColumns);
  auto find = db_->statement(sql);
  find.bind(number(parent)).bind_text(name);
  const bool any = step(find);
  if (any && find.column_bytes(2) == name) {
    Node found = node_of(find);
    if (read_.files.size() >= kFilesReadMax) read_.files.clear();
    if (!nodes_.empty()) read_.files.emplace(NameKey{parent, found.name}, found);
    return placed(std::move(found));
  }
  if (!nodes_.empty() && read_.gaps.size() < kWaitingMax)
    read_.gaps[parent] = {std::string(name), any ? std::optional<std::string>(find.column_bytes(2)) : std::nullopt};
  return std::nullopt;
}

std::optional<Node> CatalogueStore::child(FileId parent, std::string_view name) {
  if (auto known = names_.find(NameView{parent, name}); known != names_.end()) {
    return known->second == kNoFile ? std::nullopt : nodes_.at(known->second).node;
  }
  std::optional<Node> found = stored_child(parent, name);
  // One that waits has another name by now.
  if (found && !waiting(found->id)) return found;
  if (names_.size() >= kNamesMax) settle_names();
  if (names_.size() >= kNamesMax) names_.clear();
  names_.emplace(NameKey{parent, std::string(name)}, kNoFile);
  return std::nullopt;
}

bool CatalogueStore::has_children(FileId folder) {
  auto find = settled_in(folder, "SELECT 1 FROM nodes WHERE parent = ?1 LIMIT 1");
  find.bind(number(folder));
  return step(find);
}

std::vector<Node> CatalogueStore::children(FileId folder, std::string_view after, uint32_t limit) {
  static const std::string sql =
      fmt::format("SELECT {} FROM nodes WHERE parent = ?1 AND name > ?2 ORDER BY name LIMIT ?3", kNodeColumns);
  auto find = settled_in(folder, sql);
  find.bind(number(folder)).bind_text(after).bind(uint64_t{limit});
  std::vector<Node> found;
  while (step(find)) found.push_back(placed(node_of(find)));
  return found;
}

std::vector<CatalogueStore::Name> CatalogueStore::names_in(FileId folder, std::string_view after, uint32_t limit) {
  auto find = settled_in(folder, "SELECT id, name, kind FROM nodes WHERE parent = ?1 AND name > ?2 ORDER BY name LIMIT ?3");
  find.bind(number(folder)).bind_text(after).bind(uint64_t{limit});
  std::vector<Name> found;
  while (step(find)) {
    found.push_back({FileId{find.column_uint64(0)}, std::string(find.column_bytes(1)), static_cast<NodeKind>(find.column_uint64(2))});
  }
  return found;
}

std::vector<Node> CatalogueStore::nodes_of_partition(uint32_t partition, FileId after, uint32_t limit) {
  static const std::string sql =
      fmt::format("SELECT {} FROM nodes WHERE id > ?1 AND id <= ?2 AND state != 3 ORDER BY id LIMIT ?3", kNodeColumns);
  uint64_t first = uint64_t{partition} << kPartitionShift | number(kTrashFolder);  // The fixed ids are no content.
  uint64_t behind = number(after) > first ? number(after) : first;
  auto find = settled(sql);
  find.bind(behind).bind(uint64_t{partition} << kPartitionShift | kObjectCountMask).bind(uint64_t{limit});
  std::vector<Node> found;
  while (step(find)) found.push_back(placed(node_of(find)));
  return found;
}

std::vector<Node> CatalogueStore::unsettled(NodeState state, int64_t created_before_us, Made after, uint32_t limit) {
  static const std::string sql = fmt::format(
      "SELECT {} FROM nodes WHERE state = ?1 AND state != 1 AND created_us < ?2 AND (created_us, id) > (?4, ?5) "
      "ORDER BY created_us, id LIMIT ?3",
      kNodeColumns);
  // Housework asks twice a second and mostly finds nothing. Settling each time would write new files twice: now, and once announced.
  auto is_asked_for = [&](const auto& one) {
    const std::optional<Node>& node = one.second.node;
    return node && node->state == state && node->created_us < created_before_us;
  };
  if (std::ranges::any_of(nodes_, is_asked_for)) settle_names();
  for (;; settle_names()) {
    auto find = db_->statement(sql);
    find.bind(static_cast<uint64_t>(state)).bind(static_cast<uint64_t>(created_before_us)).bind(uint64_t{limit});
    find.bind(static_cast<uint64_t>(after.time_us)).bind(number(after.file));
    std::vector<Node> found;
    while (step(find)) found.push_back(placed(node_of(find)));
    if (std::ranges::none_of(found, [&](const Node& node) { return nodes_.contains(node.id); })) return found;
  }
}

std::vector<std::pair<FileId, uint64_t>> CatalogueStore::names(std::optional<FileId> after, uint64_t objects_before, uint64_t limit) {
  auto find = settled(
      "SELECT id, meta_version FROM nodes INDEXED BY nodes_names WHERE kind != 1 AND id > ?1 AND id NOT IN (1, 2) AND (id & ?2) < ?3 "
      "ORDER BY id LIMIT ?4");
  find.bind(after ? number(*after) : static_cast<uint64_t>(INT64_MIN)).bind(kObjectCountMask).bind(objects_before).bind(limit);
  std::vector<std::pair<FileId, uint64_t>> found;
  while (step(find)) found.emplace_back(FileId{find.column_uint64(0)}, find.column_uint64(1));
  return found;
}

void CatalogueStore::count_node(const Node& node, int by) {
  (node.kind == NodeKind::kFile ? cluster.files : cluster.folders) += node.kind == NodeKind::kLink ? 0 : by;
  if (node.kind != NodeKind::kFile || !node.announced) return;
  count_moving(node, by);
  auto pair = pairs.find(node.pair);
  if (pair == pairs.end()) return;
  pair->second.files += by;
  pair->second.bytes += by * static_cast<int64_t>(node.size_bytes);
}

// `old` is what it was, by its place.
void CatalogueStore::change_node(const Node& old, std::optional<Node> now) {
  auto [at, fresh] = nodes_.try_emplace(old.id);
  WaitingNode& waiting = at->second;
  if (fresh) waiting.stored = true;
  changed_folders_.insert(old.parent);
  if (now) changed_folders_.insert(now->parent);
  const bool renamed = !now || old.parent != now->parent || old.name != now->name;
  if (renamed) names_[NameKey{old.parent, old.name}] = kNoFile;
  waiting.renamed = waiting.renamed || renamed;
  if (now) names_[NameKey{now->parent, now->name}] = now->id;
  if (!now && !waiting.stored) {
    nodes_.erase(at);
  } else {
    waiting.node = std::move(now);
  }
  if (nodes_.size() >= kWaitingMax) settle_names();
}

void CatalogueStore::write_nodes(Which which) {
  read_ = {};
  if (!changed_folders_.empty()) changed_folders_.clear();
  if (nodes_.empty()) return;
  // All names that are free by now, first.
  for (auto& [id, waiting] : nodes_) {
    if (!waiting.stored || !waiting.renamed) continue;
    auto erase = db_->statement("DELETE FROM nodes WHERE id = ?1");
    erase.bind(number(id));
    run(erase);
    waiting.stored = false;
  }
  auto is_written = [which](const auto& one) {
    const std::optional<Node>& node = one.second.node;
    return which == Which::kAll || !node || (node->state != NodeState::kPending && node->state != NodeState::kDeleting);
  };
  std::vector<const Node*> fresh;
  for (const auto& one : nodes_) {
    const WaitingNode& waiting = one.second;
    if (!waiting.node || !is_written(one)) continue;
    if (!waiting.stored) {
      fresh.push_back(&*waiting.node);
      continue;
    }
    auto update = db_->statement(
        "UPDATE nodes SET kind = ?4, state = ?5, owner = ?6, pair = ?7, access_generation = ?8, created_us = ?9, modified_us = ?10, "
        "mode = ?11, link_target = ?12, meta_version = ?13, epoch = ?14, counter = ?15, size_bytes = ?16, announced_by = ?17, "
        "announced_lsn = ?18, returned_index = ?19, placed_us = ?20 WHERE id = ?1");
    bind_node(update, *waiting.node, home_of(*waiting.node));
    run(update);
  }
  static const std::string sql = fmt::format("INSERT OR FAIL INTO nodes({}) ROWS", kNodeColumns);
  auto bind = [&](SqliteStatement& put, size_t i) { bind_node(put, *fresh[i], home_of(*fresh[i])); };
  if (!error_) note(db_->insert_rows(sql, 20, fresh.size(), bind));
  std::erase_if(nodes_, is_written);
  for (const auto& [id, waiting] : nodes_) changed_folders_.insert(waiting.node->parent);
  std::erase_if(names_, [this](const auto& name) { return !nodes_.contains(name.second); });
}

void CatalogueStore::insert_node(const Node& node) {
  nodes_[node.id].node = node;
  changed_folders_.insert(node.parent);
  names_[NameKey{node.parent, node.name}] = node.id;
  count_node(node, 1);
  if (nodes_.size() >= kWaitingMax) settle_names();
}

void CatalogueStore::update_node(const Node& old, const Node& node) {
  change_node(old, node);
  count_node(old, -1);
  count_node(node, 1);
  if (old.state == NodeState::kUndeleting && node.state != old.state) forget_deletion(node.id);
}

void CatalogueStore::erase_node(const Node& node) {
  people_.forget(node.id);
  erase_lost(node.id);
  change_node(node, std::nullopt);
  count_node(node, -1);
  if (node.state == NodeState::kUndeleting) forget_deletion(node.id);
  if (node.parent == kTrashFolder) erase_removed(node.id);
}

void CatalogueStore::load_lost() {
  lost.clear();
  auto row = db_->statement("SELECT object, pair, epoch, counter, server, time_us FROM lost");
  while (step(row)) {
    lost[FileId{row.column_uint64(0)}] = {.pair = PairId{row.column_uint64(1)},
                                          .version = {Epoch{row.column_uint64(2)}, row.column_uint64(3)},
                                          .server = std::string(row.column_bytes(4)),
                                          .time_us = static_cast<int64_t>(row.column_uint64(5))};
  }
}

void CatalogueStore::put_lost(FileId file, const LostVersion& version) {
  auto put = db_->statement("INSERT OR REPLACE INTO lost VALUES(?1,?2,?3,?4,?5,?6)");
  put.bind(number(file)).bind(number(version.pair)).bind(number(version.version.epoch)).bind(version.version.counter);
  put.bind_text(version.server).bind(static_cast<uint64_t>(version.time_us));
  run(put);
  lost[file] = version;
}

void CatalogueStore::erase_lost(FileId file) {
  if (lost.erase(file) == 0) return;
  auto erase = db_->statement("DELETE FROM lost WHERE object = ?1");
  erase.bind(number(file));
  run(erase);
}

std::optional<Node> CatalogueStore::deleted_node(FileId id) {
  if (const WaitingNode* known = waiting(id)) {
    return known->node && known->node->state == NodeState::kDeleted ? known->node : std::nullopt;
  }
  static const std::string sql = fmt::format("SELECT {} FROM nodes WHERE id = ?1 AND state = 3", kNodeColumns);
  auto find = db_->statement(sql);
  find.bind(number(id));
  if (!step(find)) return std::nullopt;
  return placed(node_of(find));
}

std::vector<Job> CatalogueStore::jobs_of(FileId object) {
  std::vector<Job> found;
  for (const auto& [id, server] : servers) {
    if (auto one = job(id, object)) found.push_back(*one);
  }
  return found;
}

int64_t CatalogueStore::oldest_job_us(ServerId target) {
  auto oldest = jobs(target, 0, 1);
  return oldest.empty() ? 0 : oldest.front().created_us;
}

void CatalogueStore::count_job(const Job& job, int by) {
  auto& lag = lags[job.target];
  lag.jobs += by;
  lag.files += job.kind == JobKind::kMetadata ? 0 : by;
  lag.bytes += by * static_cast<int64_t>(job.bytes);
}

void CatalogueStore::put_job(const std::optional<Job>& old, const Job& job) {
  jobs_.put(job, /*is_new=*/!old);
  forget_hinted(job);
  if (old) count_job(*old, -1);
  count_job(job, 1);
}

void CatalogueStore::erase_job(const Job& job) {
  jobs_.erase(job);
  count_job(job, -1);
}

void CatalogueStore::forget_hinted(const Job& job) {
  if (auto queue = hinted_ranges.find(job.target); queue != hinted_ranges.end()) queue->second.forget(job.sequence);
}

void CatalogueStore::restart_jobs(ServerId target) {
  hinted_ranges.erase(target);
  jobs_.write();
  auto update = db_->statement("UPDATE jobs SET from_epoch = 0, from_counter = 0 WHERE target = ?1 AND (from_epoch != 0 OR from_counter != 0)");
  update.bind(number(target));
  run(update);
  jobs_.load(count_jobs());
}

uint64_t CatalogueStore::count_jobs() const {
  uint64_t jobs = 0;
  for (const auto& [id, lag] : lags) jobs += lag.jobs;
  return jobs;
}

void CatalogueStore::put_event(uint64_t id, BytesView content) {
  auto put = db_->statement("INSERT INTO events VALUES(?1,?2)");
  put.bind(id).bind_blob(content);
  run(put);
}

std::vector<EventRow> CatalogueStore::events(uint64_t after, uint32_t limit) {
  auto find = db_->statement("SELECT id, content FROM events WHERE id > ?1 ORDER BY id LIMIT ?2");
  find.bind(after).bind(uint64_t{limit});
  std::vector<EventRow> found;
  while (step(find)) found.push_back({find.column_uint64(0), std::string(find.column_bytes(1))});
  return found;
}

void CatalogueStore::prune_events(uint64_t below_id) {
  auto erase = db_->statement("DELETE FROM events WHERE id < ?1");
  erase.bind(below_id);
  run(erase);
}

}  // namespace understudy
