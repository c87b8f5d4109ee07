// Which name node the next command tries first.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "client/local/known_name_nodes.h"

namespace understudy::client {
namespace {

using Addresses = std::vector<Address>;

class KnownNameNodesTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    setenv("XDG_CONFIG_HOME", folder_.c_str(), 1);
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }
  // After a command that was answered at these addresses, in this order. The third name node leads.
  static Address first_after(const Addresses& given, const Addresses& answered) {
    KnownNameNodes known(given);
    for (const Address& at : answered) {
      known.answers(at);
      known.heard({"10.0.0.3:7", "10.0.0.1:7", "10.0.0.2:7"});
    }
    return KnownNameNodes(given).all().front();
  }

  std::string folder_ = testing::TempDir() + "name-nodes.XXXXXX";
};

TEST_F(KnownNameNodesTest, TheLeaderIfItWasGiven) {
  EXPECT_EQ(first_after({"10.0.0.1:7", "10.0.0.2:7", "10.0.0.3:7"}, {"10.0.0.2:7", "10.0.0.3:7"}),
            "10.0.0.3:7");
}

TEST_F(KnownNameNodesTest, OfHostNamesOneThatAnswered) {
  const Addresses names = {"a:7", "b:7", "c:7"};
  EXPECT_EQ(first_after(names, {"b:7", "10.0.0.3:7"}), "b:7");
  EXPECT_EQ(first_after(names, {"c:7"}), "c:7");
}

TEST_F(KnownNameNodesTest, NeverOneThatWasNotGiven) {
  EXPECT_EQ(first_after({"a:7", "b:7"}, {"10.0.0.3:7"}), "a:7");
}

}  // namespace
}  // namespace understudy::client
