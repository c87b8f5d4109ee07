// The servers' databases on a disk that is slow to seek: they are read in one pass, and not page by page.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <thread>

#include "common/sqlite/sqlite_db.h"
#include "common/uv/uv_runtime.h"
#include "nm/catalogue/catalogue.h"
#include "ss/index/index_db.h"

static std::atomic<bool> seeks_are_slow = false;
static std::atomic<uint64_t> warmed_bytes = 0;

// In the place of the C library's, for SQLite too. The parameters of that one have reserved names.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" ssize_t pread(int file, void* to, size_t bytes, off_t offset) {
  const bool warms = bytes >= 1 << 20;
  if (!warms && seeks_are_slow) std::this_thread::sleep_for(std::chrono::milliseconds(8));
  const ssize_t got = syscall(SYS_pread64, file, to, bytes, offset);
  if (warms && got > 0) warmed_bytes += static_cast<uint64_t>(got);
  return got;
}
extern "C" ssize_t pread64(int file, void* to, size_t bytes, off64_t offset) {
  return pread(file, to, bytes, offset);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

namespace understudy {
namespace {

using namespace std::chrono_literals;

// The kernel reads a few MiB ahead by itself.
constexpr uint64_t kRows = 16'000, kRowBytes = 3000, kMostOfIt = kRows * kRowBytes / 2;

class FileWarmerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    folder_ = ::testing::TempDir() + "/warmer.XXXXXX";
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    path_ = folder_ + "/some.db";
  }
  void TearDown() override {
    seeks_are_slow = false;
    std::filesystem::remove_all(folder_);
  }

  void make_large() {
    auto db = SqliteDb::open(path_, {});
    ASSERT_TRUE(db);
    ASSERT_TRUE((*db)->execute("CREATE TABLE filler(id INTEGER PRIMARY KEY, bytes BLOB)"));
    auto fill = (*db)->statement(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) "
        "INSERT INTO filler SELECT i, zeroblob(?2) FROM n");
    ASSERT_TRUE(fill.bind(kRows).bind(kRowBytes).run());
    ASSERT_TRUE((*db)->checkpoint_here());
  }

  // False: this file system has nothing but its cache.
  bool move_to_slow_disk() {
    const int file = open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    fsync(file);
    posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    void* page = mmap(nullptr, 1, PROT_READ, MAP_SHARED, file, 1 << 20);
    unsigned char cached = 1;
    mincore(page, 1, &cached);
    munmap(page, 1);
    close(file);
    warmed_bytes = 0;
    seeks_are_slow = true;
    return (cached & 1) == 0;
  }

  UvRuntime runtime_;
  Env& env_ = runtime_.env();
  std::string folder_, path_;
};

TEST_F(FileWarmerTest, AnIndexIsInMemoryWhenItIsOpen) {
  ASSERT_TRUE(IndexDb::open(env_, path_, "store"));
  make_large();
  if (!move_to_slow_disk()) GTEST_SKIP() << "the temporary folder is in memory";
  const auto index = IndexDb::open(env_, path_, "store");
  ASSERT_TRUE(index) << index.error().to_string();
  EXPECT_GT(warmed_bytes, kMostOfIt);
}

TEST_F(FileWarmerTest, SoIsACatalogue) {
  ASSERT_TRUE(Catalogue::open(env_, path_, nullptr));
  make_large();
  if (!move_to_slow_disk()) GTEST_SKIP() << "the temporary folder is in memory";
  const auto catalogue = Catalogue::open(env_, path_, nullptr);
  ASSERT_TRUE(catalogue) << catalogue.error().to_string();
  EXPECT_GT(warmed_bytes, kMostOfIt);
}

TEST_F(FileWarmerTest, WhatLeftTheCacheComesBackWhileTheLoopIsHeldUp) {
  make_large();
  auto db = SqliteDb::open(path_, {});
  ASSERT_TRUE(db);
  (*db)->keep_warm(env_.disk);
  if (!move_to_slow_disk()) GTEST_SKIP() << "the temporary folder is in memory";
  const auto limit = std::chrono::steady_clock::now() + 60s;
  for (uint64_t row = 0; warmed_bytes <= kMostOfIt && std::chrono::steady_clock::now() < limit; ++row) {
    auto find = (*db)->statement("SELECT length(bytes) FROM filler WHERE id = ?1");
    ASSERT_EQ(find.bind(row * 7919 % kRows + 1).step(), true);
  }
  EXPECT_GT(warmed_bytes, kMostOfIt);
}

}  // namespace
}  // namespace understudy
