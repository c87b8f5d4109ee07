// A local tree on the machine's own file system, which may open a deep folder in one step.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "client/files/source_tree.h"
#include "common/uv/uv_runtime.h"

namespace understudy::client {
namespace {

namespace fs = std::filesystem;

class SourceTreeTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(top_.data()), nullptr);
    fs::create_directories(top_ + "/a/b/c");
    std::ofstream(top_ + "/a/b/c/f") << "content";
  }
  void TearDown() override { fs::remove_all(top_); }
  std::string first_name_in(const std::string& below) {
    const auto folder = SourceTree(runtime_.env(), top_).open_folder(top_ + below);
    return folder ? (*folder)->list().value().at(0) : folder.error().message.substr(top_.size());
  }

  std::string top_ = testing::TempDir() + "source.XXXXXX";
  UvRuntime runtime_;
};

TEST_F(SourceTreeTest, OpensFoldersAtAnyDepth) {
  EXPECT_EQ(first_name_in(""), "a");
  EXPECT_EQ(first_name_in("/a"), "b");
  EXPECT_EQ(first_name_in("/a/b/c/"), "f");
  EXPECT_TRUE(first_name_in("/a/none/c").starts_with("/a/none: "));
}

TEST_F(SourceTreeTest, FollowsNoLinkOnTheWayOrAtItsEnd) {
  fs::create_directory_symlink("b", top_ + "/a/link");
  for (const char* below : {"/a/link", "/a/link/", "/a/link/c"})
    EXPECT_EQ(first_name_in(below), "/a/link: became a link meanwhile; run the command again");
}

}  // namespace
}  // namespace understudy::client
