// What a server syncs of its folder before it starts.
#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>

#include "common/uv/copied_folder.h"

namespace understudy {
namespace {

namespace fs = std::filesystem;

class CopiedFolder : public ::testing::Test {
 public:
  static inline std::vector<fs::path> synced;
  static inline int sync_error = 0;

 protected:
  void SetUp() override {
    std::string name = fs::temp_directory_path() / "understudy-test.XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    top_ = fs::canonical(name);
    data_ = top_ / "ss1";
    fs::create_directories(data_ / "segments");
    for (const char* file : {"store", "segments/0", "../other"}) {
      std::ofstream(data_ / file) << "copied";
      fs::last_write_time(data_ / file,
                          fs::file_time_type::clock::now() - std::chrono::days(9));  // As by cp -a.
    }
    synced.clear();
    sync_error = 0;
  }
  void TearDown() override { fs::remove_all(top_); }

  fs::path top_, data_;
};

TEST_F(CopiedFolder, ItsFilesAndTheirNamesAreSynced) {
  ASSERT_EQ(mkfifo((data_ / "log").c_str(), 0600), 0);
  ASSERT_TRUE(sync_copied_folder(data_, "store"));
  EXPECT_THAT(synced, ::testing::UnorderedElementsAre(top_, data_, data_ / "store", data_ / "segments",
                                                      data_ / "segments/0"));
}

TEST_F(CopiedFolder, AnotherFolderIsLeftAlone) {
  ASSERT_TRUE(sync_copied_folder(top_, "store"));
  EXPECT_TRUE(synced.empty());
}

TEST_F(CopiedFolder, OnlyAFailingDiskEndsTheStart) {
  for (const int cause : {EINVAL, ENOSPC, EROFS, EIO}) {
    sync_error = cause;
    EXPECT_EQ(sync_copied_folder(data_, "store").has_value(), cause != EIO) << cause;
  }
}

// In the place of the C library's.
extern "C" int fsync(int fd) {
  CopiedFolder::synced.push_back(fs::read_symlink("/proc/self/fd/" + std::to_string(fd)));
  errno = CopiedFolder::sync_error;
  return errno == 0 ? 0 : -1;
}

}  // namespace
}  // namespace understudy
