// SqliteDb on SQLite's own file layer: values, errors as codes, transactions.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "common/sqlite/page_verifier.h"
#include "common/sqlite/sqlite_db.h"
#include "common/uv/uv_runtime.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

class SqliteDbTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = testing::TempDir() + "sqlite_db.XXXXXX";
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
    reopen();
    ASSERT_TRUE(db_->execute("CREATE TABLE pairs(key INTEGER PRIMARY KEY, value BLOB)"));
  }
  void TearDown() override {
    db_.reset();
    std::filesystem::remove_all(folder_);
  }
  void reopen() {
    db_.reset();
    auto db = SqliteDb::open(folder_ + "/index.db", {.only_writer = true});
    ASSERT_TRUE(db) << db.error().to_string();
    db_ = *std::move(db);
  }
  Status put(uint64_t key, BytesView value) {
    return db_->statement("INSERT INTO pairs VALUES(?1, ?2)").bind(key).bind_blob(value).run();
  }
  std::string get(uint64_t key) {
    auto select = db_->statement("SELECT value FROM pairs WHERE key = ?1");
    auto found = select.bind(key).step();
    return !found ? found.error().to_string() : *found ? std::string(select.column_bytes(0)) : "nothing";
  }
  void commit(uint64_t key) { ASSERT_TRUE(db_->begin() && put(key, Bytes(5000, 'v')) && db_->commit()); }
  // As cp does: into the files that are there. Not here, where a close would end SQLite's locks.
  void copy(const std::string& from, const std::string& to) {
    ASSERT_EQ(std::system(("cd " + folder_ + " && mkdir -p " + to + " && cp " + from + " " + to).c_str()), 0);
  }
  Status open_copy(const std::string& folder) {
    auto db = SqliteDb::open(folder_ + "/" + folder + "/index.db", {.only_writer = true});
    return db ? Status() : std::unexpected(db.error());
  }
  std::string folder_;
  std::unique_ptr<SqliteDb> db_;
};

TEST_F(SqliteDbTest, ValuesComeBack) {
  ASSERT_TRUE(put(UINT64_MAX, BytesView("a\0b", 3)));
  ASSERT_TRUE(put(2, ""));
  EXPECT_EQ(get(UINT64_MAX), std::string("a\0b", 3));
  EXPECT_EQ(get(2), "");
  EXPECT_EQ(get(3), "nothing");
}

TEST_F(SqliteDbTest, AStatementIsCompiledOnceWhateverIsBound) {
  ASSERT_TRUE(db_->execute("CREATE TABLE kinds(kind, id); CREATE INDEX some ON kinds(id) WHERE kind = 1"));
  for (uint64_t kind = 0; kind < 10; ++kind)
    ASSERT_TRUE(db_->statement("SELECT id FROM kinds WHERE kind = ?1").bind(kind).run());
  auto counts = db_->statement("SELECT run, reprep FROM sqlite_stmt WHERE sql LIKE 'SELECT id FROM kinds%'");
  ASSERT_TRUE(counts.step().value_or(false));
  EXPECT_EQ(counts.column_uint64(0), 10U);
  EXPECT_EQ(counts.column_uint64(1), 0U);
}

TEST_F(SqliteDbTest, ALogOfAnotherTimeIsRefused) {
  commit(1);
  reopen();
  copy("index.db", "old");
  for (const bool by_restart : {true, false}) {
    commit(by_restart ? 2 : 4);
    by_restart ? reopen() : (void)db_->checkpoint_here();
    commit(by_restart ? 3 : 5);
    copy("index.db index.db-wal", "crashed");
    copy("crashed/*", "mixed");
    copy("old/index.db", "mixed");
    for (int attempt = 0; attempt < 2; ++attempt) {
      const Status opened = open_copy("mixed");
      ASSERT_FALSE(opened);
      EXPECT_EQ(opened.error().code, Code::kCorrupt) << opened.error().to_string();
    }
    EXPECT_TRUE(open_copy("crashed"));
    copy("index.db", "old");
  }
}

TEST_F(SqliteDbTest, ABackupTakesNoLogOfItsOwnTime) {
  commit(1);
  reopen();
  commit(2);
  const std::string backup = folder_ + "/backup/index.db";
  std::filesystem::create_directory(folder_ + "/backup");
  ASSERT_TRUE(db_->statement("VACUUM INTO ?1").bind_text(backup).run());
  ASSERT_TRUE(SqliteDb::open(backup, {}).value()->stamp_as_copy());
  commit(3);
  copy("index.db-wal", "backup");
  const Status opened = open_copy("backup");
  ASSERT_FALSE(opened);
  EXPECT_TRUE(opened.error().message.contains("of another time")) << opened.error().message;
  std::filesystem::remove(backup + "-wal");
  EXPECT_TRUE(open_copy("backup"));
}

TEST_F(SqliteDbTest, FilesThatArePutOverThoseInUseAreNoticed) {
  commit(1);
  copy("index.db*", "old");
  commit(2);
  copy("old/*", ".");
  const Status begun = db_->begin();
  ASSERT_FALSE(begun);
  EXPECT_EQ(begun.error().code, Code::kCorrupt) << begun.error().to_string();
}

TEST(StampTest, GenerationsWrap) {
  const Stamp last{UINT16_MAX, UINT16_MAX};
  EXPECT_TRUE(last.next(true).goes_on_from(last));
  EXPECT_FALSE(last.next(true).next(true).goes_on_from(last));
  EXPECT_FALSE(last.goes_on_from(last.next(true)));
  EXPECT_EQ(Stamp::of(last.word()), last);
}

TEST_F(SqliteDbTest, AnyNumberOfRowsIsInsertedInOrder) {
  std::vector<std::string> values;
  for (size_t rows = 0; rows < 40; ++rows) {
    ASSERT_TRUE(db_->execute("DELETE FROM pairs"));
    auto bind = [&](SqliteStatement& put, size_t row) { put.bind(row / 2).bind_blob(values.at(row)); };
    ASSERT_TRUE(db_->insert_rows("INSERT OR REPLACE INTO pairs ROWS", 2, rows, bind));
    for (size_t row = 0; row < rows; ++row) EXPECT_EQ(get(row / 2), values[std::min(row | 1, rows - 1)]);
    EXPECT_EQ(db_->insert_rows("INSERT OR FAIL INTO pairs ROWS", 2, rows, bind).has_value(), rows == 0);
    values.push_back("row " + std::to_string(rows));
  }
}

TEST_F(SqliteDbTest, ErrorsBecomeCodes) {
  ASSERT_TRUE(put(1, "x"));
  auto again = put(1, "y");
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, Code::kExists);
  EXPECT_EQ(get(1), "x");
  EXPECT_EQ(db_->statement("SELECT nonsense FROM nowhere").run().error().code, Code::kInternal);
}

TEST_F(SqliteDbTest, RollbackLeavesNothingAndCommitStays) {
  ASSERT_TRUE(db_->begin());
  ASSERT_TRUE(put(1, "x"));
  db_->rollback();
  EXPECT_EQ(get(1), "nothing");
  ASSERT_TRUE(db_->begin());
  ASSERT_TRUE(put(1, "y"));
  ASSERT_TRUE(db_->commit());
  ASSERT_TRUE(db_->checkpoint_here());
  reopen();
  EXPECT_EQ(get(1), "y");
}

TEST_F(SqliteDbTest, OneTextMayRunTwiceAtOnce) {
  ASSERT_TRUE(put(1, "x"));
  ASSERT_TRUE(put(2, "y"));
  constexpr auto kSql = "SELECT key FROM pairs ORDER BY key";
  auto outer = db_->statement(kSql);
  ASSERT_TRUE(outer.step().value());
  auto inner = db_->statement(kSql);
  ASSERT_TRUE(inner.step().value());
  ASSERT_TRUE(outer.step().value());
  EXPECT_EQ(outer.column_uint64(0), 2u);
  EXPECT_EQ(inner.column_uint64(0), 1u);
}

// One bit, wherever it is in the file, is never taken for data.
TEST_F(SqliteDbTest, AFlippedBitIsSaid) {
  for (uint64_t key = 0; key < 400; ++key) ASSERT_TRUE(put(key, Bytes(300 + key % 9000, static_cast<char>('a' + key % 26))));
  ASSERT_TRUE(db_->checkpoint_here());
  db_.reset();
  const std::string path = folder_ + "/index.db";
  const uint64_t size = std::filesystem::file_size(path);
  auto flip = [&](uint64_t at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const char before = static_cast<char>(file.get());
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(before ^ 4));
  };
  for (uint64_t at = 4096 + 77; at < size; at += 4096 * 3 + 501) {
    flip(at);
    reopen();
    bool said = false;
    for (uint64_t key = 0; key < 400; ++key) {
      auto select = db_->statement("SELECT value FROM pairs WHERE key = ?1");
      auto found = select.bind(key).step();
      if (!found) {
        said = true;
        EXPECT_EQ(found.error().code, Code::kCorrupt) << found.error().to_string();
      } else if (*found) {
        EXPECT_TRUE(select.column_bytes(0) == Bytes(300 + key % 9000, static_cast<char>('a' + key % 26))) << key;
      }
    }
    EXPECT_TRUE(said) << at;
    flip(at);
  }
  reopen();
  EXPECT_EQ(get(399), Bytes(699, static_cast<char>('a' + 399 % 26)));
}

// BACKUP and a name node that joins get such a copy. SQLite writes its pages as they leave the cache, the first one last.
TEST_F(SqliteDbTest, ACopyThatIsLargerThanTheCacheHasItsChecksums) {
  ASSERT_TRUE(db_->execute("PRAGMA cache_size=20"));
  for (uint64_t key = 0; key < 1000; ++key) ASSERT_TRUE(put(key, Bytes(1000, static_cast<char>('a' + key % 26))));
  ASSERT_TRUE(db_->statement("VACUUM INTO ?1").bind_text(folder_ + "/copy.db").run());
  db_.reset();
  std::filesystem::rename(folder_ + "/copy.db", folder_ + "/index.db");
  reopen();
  for (uint64_t key = 0; key < 1000; ++key) ASSERT_EQ(get(key), Bytes(1000, static_cast<char>('a' + key % 26)));
}

// Other connections read what is in the file.
TEST_F(SqliteDbTest, ALogThatIsWrittenInPiecesHasEachCommitWhole) {
  auto other = SqliteDb::open(folder_ + "/index.db", {}).value();
  auto seen = [&] {
    auto sum = other->statement("SELECT total(length(value)) FROM pairs");
    return sum.step().value() ? sum.column_uint64(0) : 0;
  };
  uint64_t committed = 0;
  for (uint64_t round = 0; round < 60; ++round) {
    // Then pages go to the log before the commit, and are written over there.
    if (round == 30) ASSERT_TRUE(db_->execute("PRAGMA cache_spill=ON; PRAGMA cache_size=10"));
    ASSERT_TRUE(db_->begin());
    const uint64_t rows = round % 30 * 7;
    for (uint64_t n = 0; n < rows; ++n) ASSERT_TRUE(put(n * 100 + round, Bytes(900, 'x')));
    if (round % 5 == 4) {
      db_->rollback();
    } else {
      ASSERT_TRUE(db_->commit());
      committed += rows * 900;
    }
    ASSERT_EQ(seen(), committed) << round;
    if (round % 7 == 0) ASSERT_TRUE(db_->checkpoint_here());
  }
  // As after a kill: the log's own checksums decide.
  for (const char* part : {"", "-wal"}) std::filesystem::copy(folder_ + "/index.db" + part, folder_ + "/copy.db" + part);
  other = SqliteDb::open(folder_ + "/copy.db", {}).value();
  EXPECT_EQ(seen(), committed);
}

TEST(SqliteLog, IsWrittenInFewCalls) {
  sim::SimWorld world(1);
  sim::SimHost& host = world.host("nm");
  host.disk.put("/data/here", "");
  auto db = SqliteDb::open("/data/db", {.vfs = world.start(host, "nm").env().disk.sqlite_vfs()}).value();
  const uint64_t before = host.disk.calls(sim::DiskCall::kWrite);
  ASSERT_TRUE(db->execute("CREATE TABLE one AS SELECT zeroblob(4000000)"));
  EXPECT_LT(host.disk.calls(sim::DiskCall::kWrite) - before, 100u);
}

Task<void> checkpoint_aside(Env& env, SqliteDb* db, Status* done) { *done = co_await db->checkpoint(env); }

TEST_F(SqliteDbTest, ACheckpointWithoutADescriptorIsNoDamage) {
#if __has_feature(address_sanitizer)
  GTEST_SKIP() << "the sanitizer's check of virtual calls opens a pipe";
#endif
  UvRuntime runtime;
  commit(1);
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit none{0, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  Status done;
  runtime.run(checkpoint_aside(runtime.env(), db_.get(), &done));
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Code::kUnavailable);
  EXPECT_TRUE(done.error().message.contains("Too many open files")) << done.error().message;
}

// Three lives of commits and checkpoints; ends at the first error.
Status live_stamped(sim::SimProcess& process) {
  for (int life = 0; life < 3; ++life) {
    ASSIGN_OR_RETURN(auto db, SqliteDb::open("/data/db", {.vfs = process.env().disk.sqlite_vfs(), .only_writer = true}));
    for (int n = 0; n < 5; ++n) {
      RETURN_IF_ERROR(db->begin());
      RETURN_IF_ERROR(db->execute("CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(zeroblob(6000))"));
      RETURN_IF_ERROR(db->commit());
      if (n % 3 != 1) RETURN_IF_ERROR(db->checkpoint_here());
    }
  }
  return {};
}

TEST(StampTest, NoPowerCutLooksLikeAMixedFolder) {
  uint64_t points = 0;
  for (uint64_t cut = 0; cut <= points; ++cut) {
    for (uint64_t seed = 0; seed < 8; ++seed) {
      sim::SimWorld world(seed);
      sim::SimHost& host = world.host("nm");
      host.disk.put("/data/here", "");
      host.disk.cut_power_at(cut);
      (void)live_stamped(world.start(host, "first"));
      world.run_for(std::chrono::seconds(1));
      if (cut == 0) {
        points = host.disk.crash_points();
        ASSERT_GT(points, 50u);
        break;
      }
      ASSERT_FALSE(host.powered) << cut;
      const Status lived = live_stamped(world.start(host, "second"));
      ASSERT_TRUE(lived) << cut << ": " << lived.error().to_string();
    }
  }
}

TEST(SqliteLog, OutlastsAFailedSync) {
  for (const uint64_t failing : {1, 2}) {  // That of the log, that of the file.
    sim::SimWorld world(1);
    sim::SimHost& host = world.host("nm");
    host.disk.put("/data/here", "");
    auto open = [&](const char* name) {
      return SqliteDb::open("/data/db", {.vfs = world.start(host, name).env().disk.sqlite_vfs(), .only_writer = true}).value();
    };
    auto db = open("first");
    ASSERT_TRUE(db->begin() && db->execute("CREATE TABLE t(v); INSERT INTO t VALUES(zeroblob(60000))") && db->commit());
    host.disk.fail_call(sim::DiskCall::kSync, failing);
    ASSERT_FALSE(db->checkpoint_here());
    EXPECT_FALSE(db->checkpoint_here());
    db.reset();
    EXPECT_GT(host.disk.peek("/data/db-wal").value_or("").size(), 60000u);
    ASSERT_TRUE(open("second")->checkpoint_here());
    world.power_cut(host);
    db = open("third");
    EXPECT_EQ(db->statement("SELECT 1 FROM t WHERE v = zeroblob(60000)").step().value_or(false), true);
  }
}

TEST_F(SqliteDbTest, AConnectionThatOutlivesItsOwnerLeavesTheLog) {
  commit(1);
  auto beside = SqliteDb::open(db_->path(), {.beside_owner = true}).value();
  db_.reset();
  beside.reset();
  EXPECT_TRUE(std::filesystem::exists(folder_ + "/index.db-wal"));
}

TEST_F(SqliteDbTest, TheLockThatIsKeptForReadingHoldsUpNoCheckpoint) {
  UvRuntime runtime;
  for (uint64_t key = 0; key < 40; ++key) {
    ASSERT_TRUE(db_->begin() && put(key, "x") && db_->commit());
    EXPECT_EQ(get(key), "x");
    Status done;
    if (key % 2 == 0) runtime.run(checkpoint_aside(runtime.env(), db_.get(), &done));
    else done = db_->checkpoint_here();
    ASSERT_TRUE(done) << done.error().message;
    EXPECT_EQ(get(key), "x");
  }
  EXPECT_LT(std::filesystem::file_size(folder_ + "/index.db-wal"), 40'000u) << "it starts over each time";
  EXPECT_TRUE(db_->execute("DROP TABLE pairs"));
}

// A page that cannot be read takes the transaction back, whoever asked for it.
TEST_F(SqliteDbTest, NothingIsAnsweredWithoutTheTransactionThatWasBegun) {
  for (uint64_t key = 0; key < 100; ++key) ASSERT_TRUE(put(key, Bytes(3000, 'x')));
  ASSERT_TRUE(db_->checkpoint_here());
  db_.reset();
  const std::string path = folder_ + "/index.db";
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(4096 * 50 + 100);
  file.put('?');
  file.close();
  reopen();
  ASSERT_TRUE(db_->begin());
  ASSERT_TRUE(put(1000, "new"));
  uint64_t key = 0;
  while (key < 100 && get(key) == Bytes(3000, 'x')) ++key;
  ASSERT_LT(key, 100u);
  EXPECT_TRUE(get(1000).starts_with("CORRUPT")) << get(1000);
  EXPECT_TRUE(get(0).starts_with("CORRUPT"));
  EXPECT_FALSE(put(1001, "new"));
  EXPECT_TRUE(db_->in_transaction());
  EXPECT_FALSE(db_->commit());
  EXPECT_FALSE(db_->checkpoint_here());
  db_->rollback();
  EXPECT_EQ(get(1000), "nothing");
  EXPECT_EQ(get(0), Bytes(3000, 'x'));
}

// As another process sees it.
bool is_locked(const std::string& path) {
  const pid_t child = fork();
  if (child == 0) {
    const int file = open(path.c_str(), O_RDWR);
    struct flock lock{};
    lock.l_type = F_WRLCK;
    _exit(fcntl(file, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? 0 : 1);
  }
  int status = -1;
  waitpid(child, &status, 0);
  return status == 0;
}

Task<void> verify(PageVerifier* pages, Result<std::string>* problems) { *problems = co_await pages->verify(0); }

// Else the sqlite3 tool, asked for one row of a running server's database, would take its write-ahead log away.
TEST_F(SqliteDbTest, ItIsNotLetGoOfByVerifyingIt) {
  const std::string path = folder_ + "/index.db";
  ASSERT_TRUE(put(1, "x"));
  ASSERT_TRUE(db_->checkpoint_here());
  ASSERT_TRUE(is_locked(path));
  UvRuntime runtime;
  {
    PageVerifier pages(runtime.env(), path);
    for (int pass = 0; pass < 2; ++pass) {
      Result<std::string> problems = fail(Code::kInternal, "not verified");
      runtime.run(verify(&pages, &problems));
      ASSERT_TRUE(problems) << problems.error().to_string();
      EXPECT_EQ(*problems, "");
      EXPECT_TRUE(is_locked(path));
    }
  }
  EXPECT_FALSE(is_locked(path));  // What closing it does.
}

// As `understudy inspect` does it, beside a server that runs, or in a folder whose server was killed.
TEST_F(SqliteDbTest, ALookChangesNothing) {
  namespace fs = std::filesystem;
  ASSERT_TRUE(db_->checkpoint_here());
  ASSERT_TRUE(put(1, "in the write-ahead log only"));
  const std::string killed = folder_ + "/killed#1?%";
  fs::create_directory(killed);
  for (const char* name : {"/index.db", "/index.db-wal"}) fs::copy(folder_ + name, killed + name);
  const auto size = fs::file_size(killed + "/index.db-wal");
  auto look = [](const std::string& path) {
    auto db = SqliteDb::open(path, {.read_only = true});
    EXPECT_TRUE(db) << db.error().to_string();
    EXPECT_FALSE((*db)->execute("DELETE FROM pairs"));
    auto select = (*db)->statement("SELECT value FROM pairs");
    EXPECT_TRUE(select.step().value_or(false));
    return std::string(select.column_bytes(0));
  };
  EXPECT_EQ(look(killed + "/index.db"), "in the write-ahead log only");
  EXPECT_EQ(fs::file_size(killed + "/index.db-wal"), size);
  // One that was closed: no file is made beside it.
  db_.reset();
  ASSERT_FALSE(fs::exists(folder_ + "/index.db-wal"));
  EXPECT_EQ(look(folder_ + "/index.db"), "in the write-ahead log only");
  EXPECT_FALSE(fs::exists(folder_ + "/index.db-wal"));
  EXPECT_FALSE(fs::exists(folder_ + "/index.db-shm"));
}

}  // namespace
}  // namespace understudy
