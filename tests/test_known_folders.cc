// When a client asks the storage servers by name, and when it stops doing so.
#include <gtest/gtest.h>

#include "client/session/known_folders.h"
#include "tests/store_fixture.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

TEST(KnownFolders, ReadsThatFailTogetherCountOnce) {
  sim::SimWorld world{1};
  StoreOnHost host{world, "alice"};
  ASSERT_TRUE(host.open());
  Env& env = host.process().env();
  KnownFolders folders(env);
  wire::LocateReply located;
  located.mutable_folder()->set_file_id(7);
  folders.heard("/d/f", located, env.clock.now() + 1min);
  KnownFolders::Start start;
  ASSERT_NE(folders.place_of("/d/f", &start), nullptr);
  for (int n = 0; n < 256; ++n) folders.ended("/d/f", start, KnownFolders::End::kNotFound);
  EXPECT_EQ(folders.place_of("/d/f", &start), nullptr);
  world.run_for(200ms);
  EXPECT_NE(folders.place_of("/d/f", &start), nullptr);
}

}  // namespace
}  // namespace understudy::client
