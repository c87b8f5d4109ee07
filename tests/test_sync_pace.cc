// A checkpoint on a worker hands the disk only so much at once.
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <filesystem>

#include "common/base/sync_pace.h"
#include "common/env/side_by_side.h"
#include "common/sqlite/sqlite_db.h"
#include "common/uv/uv_runtime.h"

inline int syncs_of_database = 0;
inline int failing_sync = 0;

// In the place of the C library's.
extern "C" int fdatasync(int file) {  // NOLINT(readability-inconsistent-declaration-parameter-name)
  std::error_code ignored;
  const bool is_database =
      std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), ignored).extension() == ".db";
  if (!is_database || ++syncs_of_database != failing_sync)
    return static_cast<int>(syscall(SYS_fdatasync, file));
  errno = EIO;
  return -1;
}
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int fsync(int file) { return fdatasync(file); }

namespace understudy {
namespace {

using namespace std::chrono_literals;

struct Paced {
  int syncs = 1;  // SQLite's own, at the end.
  Duration longest{};
};

// `apart`: 1 for pages side by side.
Paced checkpoint_of(int pages, int64_t apart, Duration each_sync, Duration each_page) {
  SyncPace pace;
  Paced paced;
  Duration takes = each_sync;
  for (int page = 0; page < pages; ++page, takes += each_page) {
    if (!pace.is_due(page * apart * 4096, 4096)) continue;
    pace.synced(takes);
    ++paced.syncs;
    paced.longest = std::max(paced.longest, std::exchange(takes, each_sync));
  }
  paced.longest = std::max(paced.longest, takes);
  return paced;
}

TEST(SyncPaceTest, NobodyStandsLongBehindADiskOfFewRequests) {
  EXPECT_LT(checkpoint_of(4000, 5, 2ms, 7ms).longest, 400ms);
}
TEST(SyncPaceTest, NorBehindOneOfFewBytes) { EXPECT_LT(checkpoint_of(25'000, 1, 2ms, 400us).longest, 700ms); }
TEST(SyncPaceTest, AFastDiskGetsFewSyncs) { EXPECT_LE(checkpoint_of(4000, 5, 0ms, 10us).syncs, 5); }
TEST(SyncPaceTest, SoDoesOneWhoseEverySyncIsSlow) { EXPECT_LE(checkpoint_of(4000, 5, 5s, 10us).syncs, 7); }
TEST(SyncPaceTest, LargeWritesCountByTheirBytes) {
  SyncPace pace;
  EXPECT_FALSE(pace.is_due(64, 1 << 20));
  EXPECT_FALSE(pace.is_due(64 + (1 << 20), 1 << 20));
  EXPECT_TRUE(pace.is_due(64 + (2 << 20), 1 << 20));
}
TEST(SyncPaceTest, AFewPagesGetNoneMore) { EXPECT_EQ(checkpoint_of(16, 5, 2ms, 7ms).syncs, 1); }

class PacedCheckpoint : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    db_ = SqliteDb::open(folder_ + "/paced.db", {}).value();
    ASSERT_TRUE(db_->execute(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, n, filling); WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL "
        "SELECT id + 1 FROM ids LIMIT 200) INSERT INTO t SELECT id, 2, zeroblob(3000) FROM ids"));
    ASSERT_TRUE(db_->checkpoint_here());
    ASSERT_TRUE(db_->execute("UPDATE t SET n = 3 WHERE id % 5 = 0"));
    syncs_of_database = 0;
  }
  void TearDown() override {
    failing_sync = 0;
    db_.reset();
    std::filesystem::remove_all(folder_);
  }
  Status checkpoint() {
    Status done;
    runtime_.run(result_into(db_->checkpoint(runtime_.env()), &done));
    return done;
  }

  std::string folder_ = testing::TempDir() + "paced.XXXXXX";
  UvRuntime runtime_;
  std::unique_ptr<SqliteDb> db_;
};

TEST_F(PacedCheckpoint, SyncsInBetween) {
  EXPECT_TRUE(checkpoint());
  EXPECT_GE(syncs_of_database, 2);
}

TEST_F(PacedCheckpoint, SoDoesACopy) {
  ASSERT_TRUE(
      db_->execute("WITH RECURSIVE ids(id) AS (SELECT 1000 UNION ALL SELECT id + 1 FROM ids LIMIT 800) "
                   "INSERT INTO t SELECT id, 2, zeroblob(3000) FROM ids"));
  db_->pace_writes();
  ASSERT_TRUE(db_->execute(("VACUUM INTO '" + folder_ + "/copy.db'").c_str()));
  EXPECT_GE(syncs_of_database, 2);
  EXPECT_TRUE(SqliteDb::open(folder_ + "/copy.db", {}).value()->execute("SELECT max(filling) FROM t"));
}

// The kernel tells of it once.
TEST_F(PacedCheckpoint, SuchASyncThatFailsIsNotTriedAgain) {
  failing_sync = 1;
  EXPECT_FALSE(checkpoint());
  EXPECT_FALSE(checkpoint());
}

}  // namespace
}  // namespace understudy
