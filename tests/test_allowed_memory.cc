// Limits of control groups, in a tree that looks like /proc and /sys.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "common/uv/allowed_memory.h"

namespace understudy {
namespace {

class AllowedMemory : public testing::Test {
 protected:
  AllowedMemory() { EXPECT_NE(mkdtemp(root_.data()), nullptr); }
  ~AllowedMemory() override { std::filesystem::remove_all(root_); }
  void put(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << '\n';
  }
  std::string root_ = testing::TempDir() + "/memory-XXXXXX";
};

TEST_F(AllowedMemory, OfAServiceIsTheLowestLimitAboveIt) {
  const uint64_t machine = allowed_memory_bytes(root_);
  EXPECT_GT(machine, 5'000'000u);
  put("/proc/self/cgroup", "0::/system.slice/nm.service");
  put("/sys/fs/cgroup/system.slice/nm.service/memory.max", "max");
  EXPECT_EQ(allowed_memory_bytes(root_), machine);
  put("/sys/fs/cgroup/system.slice/memory.max", "5000000");
  EXPECT_EQ(allowed_memory_bytes(root_), 5'000'000u);
  put("/sys/fs/cgroup/system.slice/nm.service/memory.max", "4000000");
  EXPECT_EQ(allowed_memory_bytes(root_), 4'000'000u);
}

TEST_F(AllowedMemory, OfAContainerThatSeesItsGroupAsTheTopmost) {
  put("/proc/self/cgroup", "5:devices:/\n4:memory:/docker/1234\n0::/");
  put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "3000000");
  EXPECT_EQ(allowed_memory_bytes(root_), 3'000'000u);
}

}  // namespace
}  // namespace understudy
