// What EVENTS have said of a full disk is taken back, whatever its server has done in between.
#include <gtest/gtest.h>

#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

class FullDiskEvents : public testing::Test {
 protected:
  FullDiskEvents() {
    cluster_.start("nm", kReserve);
    for (const char* server : {"ss1", "ss1_backup"}) cluster_.start(server);
    world_.run_for(5s);
  }
  std::vector<std::string> told(const std::string& server) {
    std::vector<std::string> kinds;
    for (const auto& event : cluster_.events()) {
      if (event.server() == server && event.kind().starts_with("disk-")) kinds.push_back(event.kind());
    }
    return kinds;
  }
  // Without a number: with room.
  void restart(const std::string& name, std::optional<uint64_t> free_bytes) {
    world_.kill(*world_.find_process(name));
    SimDisk& disk = world_.host(name).disk;
    free_bytes ? disk.leave_free(*free_bytes) : disk.set_quota(std::nullopt);
    cluster_.start(name, name == "nm" ? kReserve : std::vector<std::string>());
    world_.run_for(5s);
  }

  const std::vector<std::string> kReserve = {"--reserve", "4194304"};
  const std::vector<std::string> kFull = {"disk-full"}, kOver = {"disk-full", "disk-has-room"};
  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_F(FullDiskEvents, AStorageServerThatStartsWithRoomSaysSoOnce) {
  world_.host("ss1").disk.leave_free(1 << 20);
  world_.run_for(3s);
  restart("ss1", 1 << 20);
  EXPECT_EQ(told("ss1"), kFull);
  restart("ss1", std::nullopt);
  restart("ss1", std::nullopt);
  EXPECT_EQ(told("ss1"), kOver);
  EXPECT_TRUE(told("ss1_backup").empty());
}

TEST_F(FullDiskEvents, ANameNodeThatStartsWithRoomSaysSoOnce) {
  restart("nm", 0);
  EXPECT_EQ(told("nm1"), kFull);
  restart("nm", std::nullopt);
  restart("nm", std::nullopt);
  EXPECT_EQ(told("nm1"), kOver);
}

TEST_F(FullDiskEvents, ANameNodeThatRefusesNamesSaysSoBeforeItNeedsItsReserve) {
  world_.host("nm").disk.leave_free(3 << 20);
  world_.run_for(5s);
  EXPECT_EQ(told("nm1"), kFull);
  restart("nm", 3 << 20);
  world_.run_for(2min);
  EXPECT_EQ(told("nm1"), kFull);
  world_.host("nm").disk.set_quota(std::nullopt);
  world_.run_for(2min);
  EXPECT_EQ(told("nm1"), kOver);
}

TEST_F(FullDiskEvents, OfANameNodeThatHasGivenUpTheLeadTheNextOneTells) {
  for (const char* name : {"nm2", "nm3"}) cluster_.start(name);
  world_.run_for(10s);
  world_.host("nm").disk.leave_free(0);
  world_.run_for(5s);
  restart("nm", 0);
  EXPECT_NE(cluster_.leader(), "nm");
  EXPECT_EQ(told("nm1"), kFull);
  restart("nm", std::nullopt);
  EXPECT_EQ(told("nm1"), kOver);
}

}  // namespace
}  // namespace understudy::sim
