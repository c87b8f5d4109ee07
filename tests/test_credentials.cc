// Whose log-in the next command finds.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "client/local/config_folder.h"
#include "client/local/credentials.h"

namespace understudy::client {
namespace {

class CredentialsTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(folder_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(folder_); }
  std::string found(const std::string& user = "") {
    auto login = Credentials(folder_, "").find(user);
    return login ? login->user + ":" + login->token : login.error().to_string();
  }

  std::string folder_ = testing::TempDir() + "credentials.XXXXXX";
};

TEST_F(CredentialsTest, ALogInHoldsForTheCommandsToCome) {
  EXPECT_EQ(found(), "admin:");
  // Also of whom --user names.
  Credentials first(folder_, "");
  ASSERT_TRUE(first.find("alice"));
  first.keep("alice", "t1");
  first.choose("alice");
  EXPECT_EQ(found(), "alice:t1");
  // A password that was given for one command makes nobody else of whoever comes next.
  Credentials one_command(folder_, "");
  ASSERT_TRUE(one_command.find("bob"));
  one_command.keep("bob", "t2");
  EXPECT_EQ(found(), "alice:t1");
  EXPECT_EQ(found("bob"), "bob:t2");
  // Nor does a renewal.
  one_command.keep("alice", "t3");
  EXPECT_EQ(found(), "alice:t3");
  one_command.choose("bob");
  EXPECT_EQ(found(), "bob:t2");
}

TEST(ConfigFolder, WithoutHomeItIsThatOfTheAccount) {
  setenv("XDG_CONFIG_HOME", "/x", 1);
  setenv("HOME", "/h", 1);
  EXPECT_EQ(config_path("a"), "/x/understudy/a");
  unsetenv("XDG_CONFIG_HOME");
  EXPECT_EQ(config_path("a"), "/h/.config/understudy/a");
  unsetenv("HOME");
  const passwd* account = getpwuid(geteuid());
  EXPECT_EQ(config_path("a"),
            account == nullptr ? "" : account->pw_dir + std::string("/.config/understudy/a"));
}

}  // namespace
}  // namespace understudy::client
