// The settings that the client program writes: what a power cut would leave at each of their syncs.
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <functional>

#include "client/local/file_text.h"

namespace understudy::client {
namespace {

namespace fs = std::filesystem;

class FileText : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string name = fs::temp_directory_path() / "understudy-test.XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    folder_ = fs::canonical(name);
    ASSERT_TRUE(replace_text(folder_ / "f", "old"));
  }
  void TearDown() override {
    at_sync = nullptr;
    fs::remove_all(folder_);
  }

  fs::path folder_;

 public:
  static inline std::function<int(const fs::path&)> at_sync;  // Gives an errno.
};

TEST_F(FileText, TheTextIsDurableBeforeItsNameAndThatBeforeTheEnd) {
  std::string steps;
  at_sync = [&](const fs::path& synced) {
    if (synced != folder_.parent_path())
      steps += (synced == folder_ ? "folder" : text_of(synced)) + " beside " + text_of(folder_ / "f") + "; ";
    return 0;
  };
  ASSERT_TRUE(replace_text(folder_ / "f", "new", 0600));
  EXPECT_EQ(steps, "new beside old; folder beside new; ");
  EXPECT_EQ(fs::status(folder_ / "f").permissions(), fs::perms::owner_read | fs::perms::owner_write);
}

TEST_F(FileText, AFailedSyncChangesNothing) {
  at_sync = [](const fs::path&) { return ENOSPC; };
  const Status done = replace_text(folder_ / "f", "new");
  ASSERT_FALSE(done);
  EXPECT_TRUE(done.error().message.contains("No space"));
  EXPECT_EQ(text_of(folder_ / "f"), "old");
  EXPECT_EQ(std::distance(fs::directory_iterator(folder_), {}), 1);
}

// In the place of the C library's.
extern "C" int fsync(int fd) {
  errno = FileText::at_sync ? FileText::at_sync(fs::read_symlink("/proc/self/fd/" + std::to_string(fd))) : 0;
  return errno == 0 ? 0 : -1;
}

}  // namespace
}  // namespace understudy::client
