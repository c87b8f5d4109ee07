// What keeps a pipe's bytes on the local disk. tests/test_long_transfers.cc has whole uploads with it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/files/spool.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using client::Spool;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

constexpr uint64_t kBlock = Spool::kBlockSize;
constexpr uint64_t kGiB = 1 << 30;

class SpoolTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(disk().make_folder("/spool")); }
  SimDisk& disk() { return client_.process().host().disk; }
  static Bytes block(uint64_t seed) { return seed == 0 ? Bytes(kBlock, '\0') : some_bytes(seed, kBlock); }
  Task<bool> add_all(std::vector<uint64_t> seeds) {
    for (const uint64_t seed : seeds) co_await spool_.add(block(seed));
    co_return true;
  }
  void add(std::vector<uint64_t> seeds) { ASSERT_TRUE(client_.await(add_all(std::move(seeds)), 1min)); }
  Result<Bytes> read(uint64_t number) { return client_.await(spool_.read(number), 1min).value(); }

  SimWorld world_{1};
  SimClient client_{world_, "client", {.name_nodes = {"nm:1"}}};
  std::vector<std::string> told_;
  Spool spool_{client_.env(), "/spool", [this](const std::string& why) { told_.push_back(why); }};
};

TEST_F(SpoolTest, GivesBackWhatItTookAndShowsNoName) {
  const std::vector<uint64_t> seeds{0, 1, 2, 0, 0, 3, 4, 5, 6, 7, 8, 9, 1, 10};
  add(seeds);
  for (size_t n = seeds.size(); n-- > 0;) EXPECT_TRUE(read(n) == block(seeds[n])) << n;
  add({11});
  EXPECT_TRUE(read(seeds.size()) == block(11));
  EXPECT_THAT(client_.env().disk.list("/spool").value(), IsEmpty());
  EXPECT_THAT(told_, IsEmpty());
}

TEST_F(SpoolTest, ZerosNeedNoDisk) {
  disk().leave_free(0);
  add({0, 0});
  EXPECT_TRUE(read(1) == block(0));
}

TEST_F(SpoolTest, LeavesAGiBAndAsMuchAsItTakes) {
  disk().leave_free(kGiB + (2 * kBlock));
  add({1, 2, 3});
  EXPECT_THAT(told_, IsEmpty());
  add({4, 5});
  EXPECT_THAT(told_, ElementsAre("/spool has only 1.08 GB free"));
  EXPECT_FALSE(read(0));
}

TEST_F(SpoolTest, GivesWayWhileThePipePauses) {
  add({1});
  world_.run_for(1min);
  disk().leave_free(kBlock);
  world_.run_for(2s);
  EXPECT_THAT(told_, ElementsAre(HasSubstr("has only")));
}

TEST_F(SpoolTest, AFailedWriteHoldsNobodyUp) {
  disk().fail_call(DiskCall::kWrite, 2, Code::kNoSpace);
  add(std::vector<uint64_t>(30, 1));
  ASSERT_THAT(told_, SizeIs(1));
  EXPECT_EQ(read(0).error().to_string(), "UNAVAILABLE: " + told_[0]);
}

TEST_F(SpoolTest, IsEncryptedAndNoticesDamage) {
  disk().fail_call(DiskCall::kName, 2);  // So its file keeps a name.
  ASSERT_FALSE(spool_.open());
  const std::string path = "/spool/" + client_.env().disk.list("/spool").value().at(0);
  add({1, 1});
  EXPECT_TRUE(read(1) == block(1));
  const Bytes stored = disk().peek(path).value();
  EXPECT_FALSE(stored.contains(block(1).substr(0, 16)));
  EXPECT_NE(stored.substr(0, 16), stored.substr(kBlock, 16));
  ASSERT_TRUE(disk().flip_bit(path, kBlock + 5));
  EXPECT_FALSE(read(1));
  EXPECT_THAT(told_, ElementsAre("its copy in /spool is damaged"));
}

}  // namespace
}  // namespace understudy::sim
