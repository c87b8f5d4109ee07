// When a file on the machine's own disk, which has just been written, can be read so that a write meanwhile
// shows.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "client/files/local_io.h"
#include "common/env/side_by_side.h"
#include "common/uv/file_clock.h"
#include "common/uv/uv_runtime.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

class FileClockTest : public testing::Test {
 protected:
  void SetUp() override {
    const int made = mkstemp(path_.data());
    ASSERT_GE(made, 0);
    write("one");
    const bool is_known = has_clock_passed(made).has_value();
    close(made);
    if (!is_known) GTEST_SKIP() << "the temporary folder is on no local file system";
  }
  void TearDown() override { std::filesystem::remove(path_); }
  void write(const char* content) { std::ofstream(path_) << content; }
  void set_time(timespec time) {
    const timespec both[] = {time, time};
    ASSERT_EQ(utimensat(AT_FDCWD, path_.c_str(), both, 0), 0);
  }
  std::unique_ptr<FileSource> open() { return FileSource::open(runtime_.env(), path_).value(); }
  bool writes_show(const FileSource& source, Duration longest) {
    bool shows = false;
    runtime_.run(result_into(source.until_writes_show(longest), &shows));
    return shows;
  }

  std::string path_ = testing::TempDir() + "clock.XXXXXX";
  UvRuntime runtime_;
};

TEST_F(FileClockTest, TheNextWriteGetsAnotherTime) {
  for (int n = 0; n < 20; ++n) {
    const auto source = open();
    ASSERT_TRUE(writes_show(*source, 60s));
    write("two");
    EXPECT_GT(open()->info().modified, source->info().modified);
  }
}

TEST_F(FileClockTest, NotBeforeTheClockIsPastItsTime) {
  set_time({.tv_sec = time(nullptr) + 3600, .tv_nsec = 1});
  EXPECT_FALSE(writes_show(*open(), 5ms));
}

TEST_F(FileClockTest, NotWhereTimesAreWholeSeconds) {
  set_time({.tv_sec = 1000, .tv_nsec = 0});
  EXPECT_FALSE(writes_show(*open(), 60s));
}

TEST_F(FileClockTest, NotWhileSomebodyWritesIt) {
  const auto source = open();
  write("more of it");
  EXPECT_FALSE(writes_show(*source, 60s));
}

}  // namespace
}  // namespace understudy::client
