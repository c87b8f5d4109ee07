// One connection to an SQLite database in WAL mode, as both kinds of server use it
// for what can be rebuilt: their logs are the truth, the database is an index of
// them that records the position it covers in the same transaction.
//
// synchronous=NORMAL: a commit is atomic but becomes durable only with a later
// checkpoint, so after a power cut an older commit may show. Checkpoints never run
// by themselves; the owner calls checkpoint(). After a failed sync there is none any
// more, nor at the close: it would succeed over lost pages, and drop the log that has them.
//
// One thread at a time. This file's .cc is the only one in common/ that includes
// sqlite3.h, beside checked_vfs.cc, which puts a checksum under every page. Errors are converted here, once: NO_SPACE, CORRUPT, EXISTS (a unique
// constraint), UNAVAILABLE (busy), else INTERNAL.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/base/metrics.h"
#include "common/base/result.h"
#include "common/base/types.h"
#include "common/env/task.h"
#include "common/sqlite/stamp.h"

struct sqlite3;
struct sqlite3_stmt;

namespace understudy {

struct Env;
class CheckedVfs;
class Disk;
class SqliteDb;

// A prepared statement, lent by its database; resets itself when destroyed. An
// error in preparing or binding is kept and comes out of step() or run().
//
//   auto find = db.statement("SELECT size FROM files WHERE file_id = ?1");
//   find.bind(number(id));
//   ASSIGN_OR_RETURN(bool found, find.step());
//   if (found) size = find.column_uint64(0);
class SqliteStatement {
 public:
  SqliteStatement(SqliteStatement&& other) noexcept;
  SqliteStatement& operator=(SqliteStatement&&) = delete;
  ~SqliteStatement();

  // Binds the next parameter, ?1 first. Integers above 2^63 are stored as their
  // two's complement: equal values stay equal, but they sort below zero.
  SqliteStatement& bind(uint64_t value);
  SqliteStatement& bind_text(std::string_view value);
  SqliteStatement& bind_blob(BytesView value);
  SqliteStatement& bind_null();

  // True: a row stands ready. False: done.
  [[nodiscard]] Result<bool> step();
  // For what gives no rows: steps once and resets, ready to be bound again.
  Status run();
  // Ready to be bound from ?1 and stepped again.
  void reset();

  // Columns of the row that stands ready, 0 first; views live until the next step.
  int columns() const;
  uint64_t column_uint64(int index) const;
  BytesView column_bytes(int index) const;  // Text or blob.
  bool column_is_null(int index) const;

 private:
  friend class SqliteDb;
  struct Cached {
    sqlite3_stmt* handle = nullptr;
    bool lent = false;
  };
  SqliteStatement(SqliteDb* db, Cached* cached, sqlite3_stmt* own, Status prepared)
      : db_(db), cached_(cached), own_(own), status_(std::move(prepared)) {}
  sqlite3_stmt* handle() const { return cached_ ? cached_->handle : own_; }
  void note(int code);

  SqliteDb* db_;
  Cached* cached_;
  sqlite3_stmt* own_;
  Status status_;
  int next_parameter_ = 1;
  bool copies_ = true;  // What is bound.
};

// A write-ahead log that has grown longer is cut to this when it starts over. To bring that about is worth a wait.
inline constexpr uint64_t kWriteAheadMax = 256 << 20;

struct SqliteOptions {
  std::string vfs;  // Disk::sqlite_vfs(); empty: SQLite's own.
  uint32_t cache_kib_max = 16 * 1024;
  bool read_only = false;  // For looking at somebody else's: nothing of it changes, its write-ahead log stays too.
  // No other connection changes it. So the lock for reading is kept from one statement to the next, until this one
  // writes or checkpoints: taking it and giving it back are two system calls, which cost more than a look-up.
  // Such a connection also stamps its commits, and answers CORRUPT where files were put over those of the database.
  bool only_writer = false;
  // It may close last, and does not know whether a sync of the owner's has failed: it leaves the write-ahead log.
  bool beside_owner = false;
};

class SqliteDb {
 public:
  // Makes the database if it is not there. CORRUPT if it is no database.
  static Result<std::unique_ptr<SqliteDb>> open(std::string path, SqliteOptions options);
  ~SqliteDb();
  SqliteDb(const SqliteDb&) = delete;
  SqliteDb& operator=(const SqliteDb&) = delete;

  // Once, for a server's own connection: its files come into the page cache where the disk is slow (file_warmer.h). It may block.
  void keep_warm(Disk& disk);

  // Any number of statements without parameters or rows: schemas and pragmas.
  Status execute(const char* sql);
  // Prepared once per text and kept.
  SqliteStatement statement(std::string_view sql);
  // Many rows by few statements, each of which opens its tables once. `sql` has ROWS in the place of their values.
  // It should say OR FAIL or OR REPLACE, or SQLite keeps a copy of each page to take half a statement back.
  // `bind` binds the `columns` values of a row; texts and blobs have to outlive the call.
  Status insert_rows(std::string_view sql, int columns, size_t rows, const std::function<void(SqliteStatement&, size_t row)>& bind);

  // An error in reading or writing the file, met by whatever statement, takes the whole transaction back without
  // asking. Then nothing is answered any more but that error: what the owner believes to be in here is not.
  Status begin();
  // The same where the owner could not write what it has told others of.
  void give_up(Error why) { lost_ = std::move(why); }
  // After a failed commit nothing of the transaction is left: begin again.
  Status commit();
  // No-op outside a transaction.
  void rollback();
  bool in_transaction() const;

  // Copies what is committed into the database file and syncs it, on a worker
  // thread and a connection of its own, while this connection goes on. Under a VFS
  // of the simulator it runs at once on this connection, so that a seed replays
  // exactly: call it outside a transaction. What was committed before the call is
  // in the synced database file when it ends.
  Task<Status> checkpoint(Env& env);
  // The same, blocking, outside a transaction. The write-ahead log starts over
  // afterwards, so a short one behind checkpoint() keeps that log from growing.
  Status checkpoint_here();
  // Whether the database's file has all that is committed, durably. A transaction that begins then starts the write-ahead log over.
  bool file_has_all() const { return file_has_all_; }
  // From now on it syncs a database as it writes it, also a copy. For a connection on a worker.
  void pace_writes();
  // In place of kWriteAheadMax.
  void limit_write_ahead(uint64_t bytes);

  // Of one that VACUUM INTO has made; checkpoint it before anybody else opens it.
  Status stamp_as_copy();

  const std::string& path() const { return path_; }
  // Of a look at the database of a running server (system_vfs.h): what that writes meanwhile may seem damaged.
  bool is_without_locks() const { return without_locks_; }
  // Of its pages, since it was opened.
  CacheCounts cache_counts() const;
  // Pages that a transaction has changed stay in memory beyond `cache_kib_max`.
  uint64_t cached_bytes() const;
  // Lets go of the pages that are not changed. From now on it keeps so many; 0: as it was opened.
  void empty_cache(uint64_t bytes_max);

 private:
  friend class SqliteStatement;
  SqliteDb(sqlite3* handle, std::string path, SqliteOptions options);
  static Result<std::unique_ptr<SqliteDb>> open_by(const std::string& vfs, std::string path, SqliteOptions options);
  static Status checkpoint_alone(const std::string& path, bool* sync_failed);
  Error error(int code, std::string_view doing);
  void note_lost(const Error& error);
  void keep_read_lock(bool kept);
  std::optional<Stamp> stamp_in_file() const;
  Result<Stamp> stamp_now();
  Status take_stamp(std::optional<Stamp> in_file);
  Status set_stamp(Stamp stamp);
  void checkpoint_at_close(bool does);
  Error mixed_up(std::string_view how);

  std::unique_ptr<CheckedVfs> checked_;  // The connection goes first.
  sqlite3* handle_;
  std::string path_;
  SqliteOptions options_;
  bool without_locks_ = false;
  bool begun_ = false;
  bool sync_failed_ = false;          // Here, or on the connection of a checkpoint().
  uint32_t checkpoints_unheard_ = 0;  // Under way, or given up: theirs may have failed.
  uint64_t write_ahead_limit_ = kWriteAheadMax;
  uint64_t commits_ = 0;       // Also those without a stamp.
  Stamp stamp_;                // Of the last commit.
  bool file_has_all_ = false;  // Synced.
  int64_t changes_before_ = 0;  // The transaction that was begun.
  sqlite3_stmt* read_lock_ = nullptr;  // Holds it for as long as it stands on a row.
  std::optional<Error> lost_;  // The transaction that was begun.
  // Many texts begin alike, and few are equally long.
  struct Shorter {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return a.size() != b.size() ? a.size() < b.size() : a < b; }
  };
  std::map<std::string, SqliteStatement::Cached, Shorter> statements_;
  std::map<std::string, std::map<size_t, std::string>, Shorter> inserts_;  // Their texts, by the number of rows.
};

}  // namespace understudy
