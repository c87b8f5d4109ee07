#include "common/sqlite/sqlite_db.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include <cerrno>
#include <system_error>

#include "common/env/env.h"
#include "common/env/file_warmer.h"
#include "common/sqlite/checked_vfs.h"
#include "common/sqlite/system_vfs.h"
#include "common/sqlite/write_back.h"

namespace understudy {
namespace {

constexpr std::string_view kCheckpoint = "checkpoint";
constexpr size_t kRowsTogether = 16;
constexpr size_t kShownSqlMax = 200;

// Before anything else of SQLite: it would count its memory under a lock, for each allocation.
[[maybe_unused]] const int kConfigured = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);

Code code_of(int sqlite_code) {
  switch (sqlite_code & 0xff) {
    case SQLITE_FULL:
      return Code::kNoSpace;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return Code::kCorrupt;
    case SQLITE_CONSTRAINT:
      return Code::kExists;
    case SQLITE_IOERR:
      // The index of the write-ahead log, which grows with it.
      if (sqlite_code == SQLITE_IOERR_SHMSIZE) return Code::kNoSpace;
      // A page that does not fit its checksum, or that the disk cannot read.
      return sqlite_code == SQLITE_IOERR_DATA || sqlite_code == SQLITE_IOERR_READ ? Code::kCorrupt : Code::kInternal;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
      return Code::kUnavailable;
    default:
      return Code::kInternal;
  }
}

// Null: it is not open.
sqlite3_file* file_of(sqlite3* handle, bool log) {
  sqlite3_file* file = nullptr;
  const int which = log ? SQLITE_FCNTL_JOURNAL_POINTER : SQLITE_FCNTL_FILE_POINTER;
  const bool told = sqlite3_file_control(handle, "main", which, static_cast<void*>(&file)) == SQLITE_OK;
  return told && file != nullptr && file->pMethods != nullptr ? file : nullptr;
}

// SQLite takes a quota that is used up for a broken disk (SQLITE_IOERR_WRITE), and tells why only of the file: commits write
// the log, checkpoints the database. (sqlite3_system_errno() does not know of failed commits.)
int last_error_number(sqlite3* handle, bool of_log) {
  sqlite3_file* file = file_of(handle, of_log);
  int error_number = 0;
  if (file != nullptr) file->pMethods->xFileControl(file, SQLITE_FCNTL_LAST_ERRNO, &error_number);
  return error_number;
}

// A database without a write-ahead log is open nowhere, and no file is made beside it for a look.
std::string read_only_name(const std::string& path, const std::string& vfs) {
  std::string name = "file:";
  for (char c : path) {
    if (c == '?' || c == '#' || c == '%') name += fmt::format("%{:02x}", c);
    else name += c;
  }
  sqlite3_vfs* files = sqlite3_vfs_find(vfs.c_str());
  int there = 1;
  files->xAccess(files, (path + "-wal").c_str(), SQLITE_ACCESS_EXISTS, &there);
  return there != 0 ? name : name + "?immutable=1";
}

std::string with_values(std::string_view sql, int columns, size_t rows) {
  constexpr std::string_view kRows = "ROWS";
  const auto row = fmt::format("({})", fmt::join(std::vector(static_cast<size_t>(columns), '?'), ","));
  return std::string(sql).replace(sql.find(kRows), kRows.size(), fmt::format("VALUES{}", fmt::join(std::vector(rows, row), ",")));
}

}  // namespace

SqliteStatement::SqliteStatement(SqliteStatement&& other) noexcept
    : db_(other.db_),
      cached_(std::exchange(other.cached_, nullptr)),
      own_(std::exchange(other.own_, nullptr)),
      status_(std::move(other.status_)),
      next_parameter_(other.next_parameter_),
      copies_(other.copies_) {}

SqliteStatement::~SqliteStatement() {
  if (handle()) {
    sqlite3_reset(handle());
    sqlite3_clear_bindings(handle());
  }
  if (cached_) cached_->lent = false;
  if (own_) sqlite3_finalize(own_);
}

void SqliteStatement::note(int code) {
  if (code != SQLITE_OK && status_) status_ = std::unexpected(db_->error(code, "bind"));
}

SqliteStatement& SqliteStatement::bind(uint64_t value) {
  if (handle()) note(sqlite3_bind_int64(handle(), next_parameter_++, static_cast<int64_t>(value)));
  return *this;
}

SqliteStatement& SqliteStatement::bind_text(std::string_view value) {
  const char* data = value.data() ? value.data() : "";
  if (handle())
    note(sqlite3_bind_text64(handle(), next_parameter_++, data, value.size(), copies_ ? SQLITE_TRANSIENT : SQLITE_STATIC, SQLITE_UTF8));
  return *this;
}

SqliteStatement& SqliteStatement::bind_blob(BytesView value) {
  const char* data = value.data() ? value.data() : "";  // A null pointer would bind NULL.
  if (handle()) note(sqlite3_bind_blob64(handle(), next_parameter_++, data, value.size(), copies_ ? SQLITE_TRANSIENT : SQLITE_STATIC));
  return *this;
}

SqliteStatement& SqliteStatement::bind_null() {
  if (handle()) note(sqlite3_bind_null(handle(), next_parameter_++));
  return *this;
}

Result<bool> SqliteStatement::step() {
  if (db_->lost_) return std::unexpected(*db_->lost_);
  if (!status_) return std::unexpected(status_.error());
  if (!db_->begun_) db_->keep_read_lock(sqlite3_stmt_readonly(handle()) != 0 && !db_->in_transaction());
  int code = sqlite3_step(handle());
  if (code == SQLITE_ROW) return true;
  if (code == SQLITE_DONE) return false;
  auto error = db_->error(code, sqlite3_sql(handle()));
  db_->note_lost(error);
  return std::unexpected(std::move(error));
}

Status SqliteStatement::run() {
  auto stepped = step();
  reset();
  if (!stepped) return std::unexpected(std::move(stepped).error());
  return {};
}

void SqliteStatement::reset() {
  next_parameter_ = 1;
  if (handle()) sqlite3_reset(handle());
}

int SqliteStatement::columns() const { return sqlite3_column_count(handle()); }

uint64_t SqliteStatement::column_uint64(int index) const {
  return static_cast<uint64_t>(sqlite3_column_int64(handle(), index));
}

BytesView SqliteStatement::column_bytes(int index) const {
  const void* data = sqlite3_column_blob(handle(), index);
  int size = sqlite3_column_bytes(handle(), index);
  return {static_cast<const char*>(data), static_cast<size_t>(size)};
}

bool SqliteStatement::column_is_null(int index) const {
  return sqlite3_column_type(handle(), index) == SQLITE_NULL;
}

Result<std::unique_ptr<SqliteDb>> SqliteDb::open(std::string path, SqliteOptions options) {
  const std::string vfs = options.vfs.empty() ? system_vfs_for(path) : options.vfs;
  ASSIGN_OR_RETURN(auto db, open_by(vfs, path, options));
  if (!options.read_only || vfs == options.vfs) return db;
  // A server that has locked others out does not let go. And a reader maps a file, which the file system may refuse.
  sqlite3_busy_timeout(db->handle_, 0);
  const Status read = db->execute("PRAGMA schema_version");
  if (read || (read.error().code != Code::kUnavailable && read.error().code != Code::kInternal)) return db;
  ASSIGN_OR_RETURN(db, open_by(kVfsWithoutLocks, std::move(path), std::move(options)));
  RETURN_IF_ERROR(db->execute("PRAGMA locking_mode=EXCLUSIVE"));
  db->without_locks_ = true;
  return db;
}

Result<std::unique_ptr<SqliteDb>> SqliteDb::open_by(const std::string& vfs, std::string path, SqliteOptions options) {
  sqlite3* handle = nullptr;
  auto checked = std::make_unique<CheckedVfs>(vfs);
  const int how = options.read_only ? SQLITE_OPEN_READONLY | SQLITE_OPEN_URI : SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
  const std::string name = options.read_only ? read_only_name(path, checked->name()) : path;
  int code = sqlite3_open_v2(name.c_str(), &handle, how | SQLITE_OPEN_NOMUTEX, checked->name().c_str());
  std::unique_ptr<SqliteDb> db(new SqliteDb(handle, std::move(path), options));
  db->checked_ = std::move(checked);
  if (code != SQLITE_OK) {
    Error error = db->error(code, "open");
    if ((code & 0xff) == SQLITE_IOERR && error.code != Code::kNoSpace) error.code = Code::kCorrupt;  // Its first page cannot be read.
    return std::unexpected(std::move(error));
  }
  sqlite3_extended_result_codes(handle, 1);
  sqlite3_busy_timeout(handle, 5000);
  // Else a statement is compiled anew at each run, if its bound values might fit a partial index.
  sqlite3_db_config(handle, SQLITE_DBCONFIG_ENABLE_QPSG, 1, nullptr);
  if (options.read_only || options.beside_owner) db->checkpoint_at_close(false);
  if (options.read_only) return db;
  const std::optional<Stamp> in_file = options.only_writer ? db->stamp_in_file() : std::nullopt;
  CheckedVfs::reserve_room(handle);
  // In the simulator one connection has the database alone and keeps the index of
  // its write-ahead log in memory: its VFS needs no shared memory.
  if (!options.vfs.empty()) RETURN_IF_ERROR(db->execute("PRAGMA locking_mode=EXCLUSIVE"));
  if (options.only_writer) RETURN_IF_ERROR(db->take_stamp(in_file));
  RETURN_IF_ERROR(db->execute("PRAGMA journal_mode=WAL"));
  // Without cache_spill an open transaction stays in memory until its commit, so a
  // full disk is met at the commit and nowhere else.
  RETURN_IF_ERROR(
      db->execute(fmt::format("PRAGMA synchronous=NORMAL; PRAGMA wal_autocheckpoint=0; PRAGMA journal_size_limit={};"
                              "PRAGMA cache_spill=OFF; PRAGMA temp_store=MEMORY; PRAGMA cache_size=-{}",
                              kWriteAheadMax, options.cache_kib_max)
                      .c_str()));
  return db;
}

// Opening has read the write-ahead log.
void SqliteDb::keep_warm(Disk& disk) {
  auto of_file = warmer_of(disk, path_);
  if (of_file) of_file->warm_now();
  checked_->set_warmers(std::move(of_file), warmer_of(disk, path_ + "-wal"));
}

// No stamp if a power cut has torn the first page, which the log then has whole.
std::optional<Stamp> SqliteDb::stamp_in_file() const {
  constexpr int kHeaderSize = 100, kApplicationIdAt = 68;
  sqlite3_file* file = file_of(handle_, /*log=*/false);
  Bytes page(kHeaderSize, '\0');
  auto read = [&] { return file->pMethods->xRead(file, page.data(), static_cast<int>(page.size()), 0) == SQLITE_OK; };
  if (file == nullptr || !read() || checked_page_size(page) == 0) return std::nullopt;
  page.resize(checked_page_size(page));
  if (!read()) return std::nullopt;
  uint32_t word = 0;
  for (const char byte : page.substr(kApplicationIdAt, sizeof word)) word = word << 8 | static_cast<uint8_t>(byte);
  return Stamp::of(word);
}

Result<Stamp> SqliteDb::stamp_now() {
  auto ask = statement("PRAGMA application_id");
  ASSIGN_OR_RETURN(const bool found, ask.step());
  return Stamp::of(found ? static_cast<uint32_t>(ask.column_uint64(0)) : 0);
}

Status SqliteDb::set_stamp(Stamp stamp) {
  return execute(fmt::format("PRAGMA application_id={}", static_cast<int32_t>(stamp.word())).c_str());
}

Status SqliteDb::stamp_as_copy() {
  ASSIGN_OR_RETURN(const Stamp stamp, stamp_now());
  return set_stamp(stamp.of_copy());
}

Status SqliteDb::take_stamp(std::optional<Stamp> in_file) {
  checkpoint_at_close(false);
  ASSIGN_OR_RETURN(stamp_, stamp_now());
  if (in_file && !stamp_.goes_on_from(*in_file)) return std::unexpected(mixed_up("is of another time than its -wal file"));
  checkpoint_at_close(true);
  auto count = [](void* commits) {
    ++*static_cast<uint64_t*>(commits);
    return 0;
  };
  sqlite3_commit_hook(handle_, count, &commits_);
  sqlite3_file* log = file_of(handle_, /*log=*/true);
  sqlite3_int64 size = 0;
  file_has_all_ = log != nullptr && log->pMethods->xFileSize(log, &size) == SQLITE_OK && size == 0;
  return {};
}

void SqliteDb::checkpoint_at_close(bool does) { sqlite3_db_config(handle_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, does ? 0 : 1, nullptr); }

Error SqliteDb::mixed_up(std::string_view how) {
  checkpoint_at_close(false);  // It would leave a database that looks whole.
  return {Code::kCorrupt, fmt::format("{}: {}, as when a copy is put over a folder that is not empty", path_, how)};
}

SqliteDb::SqliteDb(sqlite3* handle, std::string path, SqliteOptions options)
    : handle_(handle), path_(std::move(path)), options_(std::move(options)) {}

SqliteDb::~SqliteDb() {
  for (auto& [sql, cached] : statements_) sqlite3_finalize(cached.handle);
  sqlite3_finalize(read_lock_);
  if (sync_failed_ || checkpoints_unheard_ > 0) checkpoint_at_close(false);
  sqlite3_close(handle_);
}

Error SqliteDb::error(int code, std::string_view doing) {
  if (code == SQLITE_IOERR_FSYNC) sync_failed_ = true;
  std::string words = handle_ ? sqlite3_errmsg(handle_) : "out of memory";
  if (code == SQLITE_IOERR_DATA) words = "a page does not fit its checksum";
  int error_number = (code & 0xff) == SQLITE_CANTOPEN && handle_ && options_.vfs.empty() ? sqlite3_system_errno(handle_) : 0;
  if (code == SQLITE_IOERR_WRITE || code == SQLITE_IOERR_FSYNC) error_number = last_error_number(handle_, /*of_log=*/doing != kCheckpoint);
  // Where SQLite cannot make a file it tries to read it, and tells why that failed.
  if (error_number == ENOENT && !options_.read_only) {
    words += ": a file of it cannot be made; look at the folder's mode, and at `df -i`";
  } else if (error_number != 0) {
    words += ": " + std::generic_category().message(error_number);
  }
  const bool over_quota = code == SQLITE_IOERR_WRITE && error_number == EDQUOT;
  if (over_quota) words = "the quota is used up";
  return {over_quota ? Code::kNoSpace : code_of(code), fmt::format("{}: {} ({}; {})", path_, words, code, doing.substr(0, kShownSqlMax))};
}

Status SqliteDb::execute(const char* sql) {
  if (lost_) return std::unexpected(*lost_);
  keep_read_lock(false);
  int code = sqlite3_exec(handle_, sql, nullptr, nullptr, nullptr);
  if (code == SQLITE_OK) return {};
  auto failed = error(code, sql);
  note_lost(failed);
  return std::unexpected(std::move(failed));
}

void SqliteDb::note_lost(const Error& error) {
  if (begun_ && !lost_ && sqlite3_get_autocommit(handle_) != 0) lost_ = error;
}

// What goes wrong here is met again, and told, by the statement that follows. The simulator has no such locks.
void SqliteDb::keep_read_lock(bool kept) {
  if (!options_.only_writer || !options_.vfs.empty() || kept == (sqlite3_stmt_busy(read_lock_) != 0)) return;
  if (read_lock_ == nullptr) sqlite3_prepare_v2(handle_, "SELECT 1 FROM sqlite_master", -1, &read_lock_, nullptr);
  if (read_lock_ != nullptr && (!kept || sqlite3_step(read_lock_) != SQLITE_ROW)) sqlite3_reset(read_lock_);
}

SqliteStatement SqliteDb::statement(std::string_view sql) {
  auto found = statements_.find(sql);
  if (found != statements_.end() && !found->second.lent) {
    found->second.lent = true;
    return SqliteStatement(this, &found->second, nullptr, {});
  }
  sqlite3_stmt* handle = nullptr;
  int code = sqlite3_prepare_v3(handle_, sql.data(), static_cast<int>(sql.size()), SQLITE_PREPARE_PERSISTENT,
                                &handle, nullptr);
  if (code != SQLITE_OK) return SqliteStatement(this, nullptr, nullptr, std::unexpected(error(code, sql)));
  // A statement used inside a loop over itself gets a handle of its own.
  if (found != statements_.end()) return SqliteStatement(this, nullptr, handle, {});
  auto& cached = statements_[std::string(sql)];
  cached.handle = handle;
  cached.lent = true;
  return SqliteStatement(this, &cached, nullptr, {});
}

Status SqliteDb::insert_rows(std::string_view sql, int columns, size_t rows, const std::function<void(SqliteStatement&, size_t)>& bind) {
  auto texts = inserts_.find(sql);
  if (texts == inserts_.end()) texts = inserts_.try_emplace(std::string(sql)).first;
  size_t row = 0;
  for (const size_t together : {kRowsTogether, size_t{1}}) {
    if (rows - row < together) continue;
    std::string& text = texts->second[together];
    if (text.empty()) text = with_values(sql, columns, together);
    auto insert = statement(text);
    insert.copies_ = false;
    while (rows - row >= together) {
      for (const size_t end = row + together; row < end; ++row) bind(insert, row);
      RETURN_IF_ERROR(insert.run());
    }
  }
  return {};
}

Status SqliteDb::begin() {
  RETURN_IF_ERROR(statement("BEGIN IMMEDIATE").run());
  begun_ = true;
  if (!options_.only_writer) return {};
  changes_before_ = sqlite3_total_changes64(handle_);
  const auto stamp = stamp_now();
  if (stamp == stamp_) return {};
  rollback();
  return std::unexpected(stamp ? mixed_up("was changed by somebody else") : stamp.error());
}

Status SqliteDb::commit() {
  if (lost_) return std::unexpected(*lost_);
  begun_ = false;
  const bool stamps = options_.only_writer && sqlite3_total_changes64(handle_) != changes_before_;
  const Stamp next = stamp_.next(file_has_all_);
  Status committed;
  if (stamps) committed = set_stamp(next);
  if (committed) committed = statement("COMMIT").run();
  if (!committed) rollback();
  if (committed && stamps) {
    stamp_ = next;
    file_has_all_ = false;
  }
  return committed;
}

void SqliteDb::rollback() {
  lost_.reset();
  begun_ = false;
  // SQLite may have rolled back by itself, and then this finds nothing to do.
  if (in_transaction()) (void)statement("ROLLBACK").run();
}

bool SqliteDb::in_transaction() const { return lost_ || sqlite3_get_autocommit(handle_) == 0; }

Status SqliteDb::checkpoint_here() {
  if (lost_) return std::unexpected(*lost_);
  if (sync_failed_) return fail(Code::kInternal, path_ + ": a sync of it has failed");
  keep_read_lock(false);
  int frames = 0, copied = 0;
  int code = sqlite3_wal_checkpoint_v2(handle_, nullptr, SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
  if (code != SQLITE_OK) return std::unexpected(error(code, kCheckpoint));
  // A reader that still needs what an older page says keeps the rest back, and SQLite calls that success.
  if (copied < frames) return fail(Code::kUnavailable, path_ + ": not all could be checkpointed");
  file_has_all_ = true;
  return {};
}

void SqliteDb::limit_write_ahead(uint64_t bytes) {
  if (bytes != write_ahead_limit_ && execute(fmt::format("PRAGMA journal_size_limit={}", bytes).c_str())) write_ahead_limit_ = bytes;
}

void SqliteDb::pace_writes() { checked_->pace_writes(); }

Status SqliteDb::checkpoint_alone(const std::string& path, bool* sync_failed) {
  auto db = SqliteDb::open(path, {.beside_owner = true});
  // As where the process has no descriptor left. That says nothing against the database.
  if (!db && db.error().code == Code::kInternal) return fail(Code::kUnavailable, db.error().message);
  if (!db) return std::unexpected(std::move(db).error());
  if (Status written = write_back_in_steps(path + "-wal"); !written) {
    *sync_failed = true;
    return written;
  }
  (*db)->pace_writes();
  Status done = (*db)->checkpoint_here();
  *sync_failed = (*db)->sync_failed_;
  return done;
}

Task<Status> SqliteDb::checkpoint(Env& env) {
  if (!options_.vfs.empty() || sync_failed_) co_return checkpoint_here();
  keep_read_lock(false);
  auto result = std::make_shared<Status>();
  const uint64_t before = commits_;
  auto sync_failed = std::make_shared<bool>();
  ++checkpoints_unheard_;
  auto done = env.workers.run([result, sync_failed, path = path_] { *result = checkpoint_alone(path, sync_failed.get()); });
  co_await done;
  --checkpoints_unheard_;
  sync_failed_ |= *sync_failed;
  // SQLite does not sync the file if a commit came meanwhile.
  if (*result && commits_ == before) file_has_all_ = true;
  co_return *result;
}

uint64_t SqliteDb::cached_bytes() const {
  int now = 0, highest = 0;
  sqlite3_db_status(handle_, SQLITE_DBSTATUS_CACHE_USED, &now, &highest, 0);
  return static_cast<uint64_t>(now);
}

void SqliteDb::empty_cache(uint64_t bytes_max) {
  const uint64_t kib = bytes_max == 0 ? options_.cache_kib_max : bytes_max >> 10;
  static_cast<void>(execute(fmt::format("PRAGMA cache_size=-{}", kib).c_str()));
  sqlite3_db_release_memory(handle_);
}

CacheCounts SqliteDb::cache_counts() const {
  auto count = [this](int what) {
    int now = 0, highest = 0;
    sqlite3_db_status(handle_, what, &now, &highest, 0);
    return static_cast<uint64_t>(static_cast<unsigned>(now));
  };
  return {count(SQLITE_DBSTATUS_CACHE_HIT), count(SQLITE_DBSTATUS_CACHE_MISS)};
}

}  // namespace understudy
