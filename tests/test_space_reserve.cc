// A disk that others fill to the last byte: what the reserve gives is for deletions and for what gives space back,
// and is made again; with the power going at every point of it.
#include "common/env/space_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "common/uv/uv_runtime.h"
#include "tests/away_partner.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Lsn kAll{UINT64_MAX};
constexpr uint64_t kReserve = 1 << 20;

class SpaceReserveTest : public testing::Test {
 protected:
  // Files of 300 KiB, of which none stays when it is deleted.
  void fill(uint64_t files) {
    open();
    for (uint64_t file = 1; file <= files; ++file) ASSERT_EQ(ss_.upload(file, some_bytes(file, 300 << 10)), "3.1");
    world_.run_for(2500ms);  // Between two looks at the disk, each of which is believed for a moment.
  }
  void open() {
    ss_.options.segment_size = 1 << 20;
    ss_.options.reserve_bytes = kReserve;
    const Status opened = ss_.open();
    ASSERT_TRUE(opened) << opened.error().to_string();
    retain();
  }
  void retain() {
    ss_->set_retention({.deleted = 0ms});
    ss_->set_trim_limits({.all = kAll}, kAll);
  }
  uint64_t held() { return ss_.disk().peek("/data/reserve").value_or("").size(); }

  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

TEST_F(SpaceReserveTest, OnADiskWithoutAByteDeletionsAndCompactionGoOn) {
  AwayPartner listener;
  fill(20);
  ss_->set_partner(&listener);
  EXPECT_EQ(held(), kReserve);
  const uint64_t stored = ss_->space().stored();
  ss_.disk().leave_free(0);
  EXPECT_EQ(ss_.put(30, "content"), "NO_SPACE");
  EXPECT_EQ(held(), kReserve) << "content drew";
  for (uint64_t file = 1; file <= 15; ++file) EXPECT_EQ(ss_.remove(file), "3.2");
  EXPECT_EQ(ss_.put(30, "content"), "NO_SPACE");
  EXPECT_EQ(ss_.get(20), some_bytes(20, 300 << 10));
  // What was deleted comes back to the disk, by copies that need room themselves.
  world_.run_for(10s);
  EXPECT_LT(ss_->space().stored(), stored / 2);
  EXPECT_EQ(listener.kinds, std::vector<std::string>({"disk-full", "compacted"}));
  EXPECT_EQ(ss_.put(30, "content"), "NO_SPACE");
  // With room it is made again first, then content is taken.
  ss_.disk().leave_free((16 << 20) + kReserve);
  world_.run_for(2s);
  EXPECT_EQ(held(), kReserve);
  EXPECT_EQ(ss_.put(30, "content"), "3.1");
  EXPECT_EQ(listener.kinds.back(), "disk-has-room");
  const std::string before = ss_.dump();
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_EQ(ss_.dump(), before);
}

TEST(SpaceReserve, OneThatCannotBeShortenedIsRemoved) {
  sim::SimWorld world(1);
  sim::SimHost& host = world.host("ss1");
  host.disk.put("/data/reserve", Bytes(kReserve, '\0'));
  SpaceReserve reserve(world.start(host, "server").env(), {.folder = "/data", .bytes = kReserve});
  reserve.open();
  host.disk.fail_call(sim::DiskCall::kWrite, 1, Code::kNoSpace);
  EXPECT_TRUE(reserve.draw(1));
  EXPECT_FALSE(host.disk.peek("/data/reserve"));
  EXPECT_EQ(reserve.held_bytes(), 0u);
}

TEST_F(SpaceReserveTest, AFullDiskIsToldThoughNothingNeededTheReserve) {
  AwayPartner listener;
  fill(1);
  ss_->set_partner(&listener);
  ss_.disk().leave_free(1 << 20);
  world_.run_for(5s);
  EXPECT_EQ(held(), kReserve);
  EXPECT_EQ(listener.kinds, std::vector<std::string>({"disk-full"}));
  ss_.disk().leave_free(100 << 20);
  world_.run_for(5s);
  EXPECT_EQ(listener.kinds, std::vector<std::string>({"disk-full", "disk-has-room"}));
}

TEST_F(SpaceReserveTest, OneThatIsRemovedIsMadeAgain) {
  fill(1);
  ASSERT_TRUE(ss_.disk().remove("/data/reserve"));
  EXPECT_TRUE(world_.run_until([&] { return held() == kReserve; }, 61s));
}

// Whoever takes what was given back before it is used gets no more than a step at a time.
TEST_F(SpaceReserveTest, WhatIsNotNeededIsNotGivenBack) {
  fill(3);
  ss_.disk().leave_free(0);
  world_.run_for(1min);
  EXPECT_EQ(held(), kReserve);
  EXPECT_EQ(ss_.remove(1), "3.2");
  EXPECT_GE(held(), kReserve - (64 << 10));
  // No single need takes most of it.
  auto& reserve = *ss_.process().env().disk.reserve();
  const uint64_t before = held();
  EXPECT_FALSE(reserve.draw(kReserve / 2));
  EXPECT_EQ(held(), before);
  while (reserve.draw(1)) {
  }
  EXPECT_EQ(held(), 0u);
  ss_.disk().leave_free(0);
  EXPECT_EQ(ss_.remove(2), "NO_SPACE");
  EXPECT_EQ(ss_.get(2), some_bytes(2, 300 << 10));
}

TEST_F(SpaceReserveTest, AStartOnAFullDiskServesAndDeletes) {
  fill(5);
  ss_.kill();
  ss_.disk().leave_free(0);
  for (const char* part : {"/data/index.db-wal", "/data/index.db-shm"}) (void)ss_.disk().remove(part);
  ss_.disk().leave_free(0);
  open();
  EXPECT_EQ(ss_.get(5), some_bytes(5, 300 << 10));
  ss_.epoch = 4;
  EXPECT_EQ(ss_.put(30, "content"), "NO_SPACE");
  EXPECT_EQ(ss_.remove(1), "4.1");
  // Another size, or none, from the next start on.
  ss_.kill();
  ss_.disk().set_quota(std::nullopt);
  ss_.options.reserve_bytes = 100'000;
  ASSERT_TRUE(ss_.open());
  world_.run_for(2s);
  EXPECT_EQ(held(), 100'000u);
  ss_.kill();
  ss_.options.reserve_bytes = 0;
  ASSERT_TRUE(ss_.open());
  EXPECT_FALSE(ss_.disk().peek("/data/reserve"));
}

// The power goes at the n-th write or sync of: the reserve is made, the disk fills up, files are deleted and their
// space comes back, a start on what is left.
TEST_F(SpaceReserveTest, PowerCutsAtEveryPoint) {
  for (uint64_t at = 1;; at += 3) {
    sim::SimWorld world(at);
    StoreOnHost ss(world, "ss1");
    ss.options.segment_size = 1 << 20;
    ss.options.reserve_bytes = kReserve;
    ASSERT_TRUE(ss.open());
    for (uint64_t file = 1; file <= 8; ++file) ASSERT_EQ(ss.upload(file, some_bytes(file, 300 << 10)), "3.1");
    ss.disk().cut_power_at(at);
    world.run_for(2s);
    ss.disk().leave_free(0);
    std::set<uint64_t> deleted;
    if (ss.alive()) ss->set_retention({.deleted = 0ms}), ss->set_trim_limits({.all = kAll}, kAll);
    for (uint64_t file = 1; file <= 6 && ss.alive(); ++file) {
      if (ss.remove(file) == "3.2") deleted.insert(file);
    }
    if (ss.alive()) world.run_for(5s);
    const bool untouched = ss.alive();
    ss.disk().cut_power_at(0);
    if (!untouched) world.power_on(ss.host());
    ss.disk().leave_free(0);
    ASSERT_TRUE(ss.reopen()) << at;
    ss.epoch = 4;
    for (uint64_t file = 1; file <= 8; ++file) {
      if (deleted.contains(file)) EXPECT_EQ(ss.get(file), "NOT_FOUND") << at;
      if (file > 6) EXPECT_EQ(ss.get(file), some_bytes(file, 300 << 10)) << at;
    }
    EXPECT_EQ(ss.remove(8), "4.1") << at;
    if (untouched) break;
  }
}

// In the world.
TEST(SpaceReserveOnDisk, EveryByteHasItsPlace) {
  const std::string folder = testing::TempDir() + "/reserve-" + std::to_string(getpid());
  std::filesystem::create_directories(folder);
  const std::string path = folder + "/reserve";
  UvRuntime runtime;
  auto& disk = runtime.env().disk;
  EXPECT_TRUE(disk.allocate(path, 3 << 20));
  struct stat about;
  ASSERT_EQ(::stat(path.c_str(), &about), 0);
  EXPECT_EQ(about.st_size, 3 << 20);
  EXPECT_GE(about.st_blocks * 512, 3 << 20);
  // One that is all holes, as a copy may be, is filled.
  std::filesystem::resize_file(path, 0);
  std::filesystem::resize_file(path, 2 << 20);
  EXPECT_TRUE(disk.allocate(path, 2 << 20));
  ASSERT_EQ(::stat(path.c_str(), &about), 0);
  EXPECT_GE(about.st_blocks * 512, 2 << 20);
  std::filesystem::remove_all(folder);
}

bool allocates_holes = false;

TEST(SpaceReserveOnDisk, WhereAllocatingMakesHolesItIsFilledWithWhatDoesNotCompress) {
  const std::string path = testing::TempDir() + "/reserve-of-holes-" + std::to_string(getpid());
  UvRuntime runtime;
  allocates_holes = true;
  for (const int size : {1 << 20, 3 << 20}) EXPECT_TRUE(runtime.env().disk.allocate(path, size));
  allocates_holes = false;
  std::ifstream file(path);
  const Bytes bytes{std::istreambuf_iterator<char>(file), {}};
  EXPECT_EQ(bytes.size(), 3u << 20);
  EXPECT_LT(std::ranges::count(bytes, '\0'), 20'000);
  std::filesystem::remove(path);
}

}  // namespace
}  // namespace understudy

// In the place of the C library's: it can do as ZFS does.
extern "C" int fallocate(int file, int mode, off_t from, off_t size) {
  return understudy::allocates_holes ? ftruncate(file, from + size) : fallocate64(file, mode, from, size);
}
