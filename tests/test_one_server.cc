// How long a server that is starting is waited for.
#include <gtest/gtest.h>
#include <unistd.h>

#include <ctime>
#include <thread>

#include "client/local/one_server.h"

namespace understudy::client {
namespace {

TEST(StartPatience, LastsWhileTheServerComputes) {
  constexpr auto kLimit = std::chrono::milliseconds(100);
  StartPatience patience(testing::TempDir() + "/no-such-folder", getpid(), kLimit);
  (void)patience.lasts();
  for (const auto began = std::clock(); std::clock() - began < CLOCKS_PER_SEC / 10;) continue;
  std::this_thread::sleep_for(kLimit);
  EXPECT_TRUE(patience.lasts());
  std::this_thread::sleep_for(kLimit);
  EXPECT_FALSE(patience.lasts());
}

}  // namespace
}  // namespace understudy::client
