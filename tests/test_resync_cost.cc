// Promise 6: bringing a half up to date costs what differs, not what is stored. Counted are the bytes that all
// connections of the cluster carry meanwhile, heartbeats and both ways of relayed content included.
#include <gtest/gtest.h>

#include "nm/catalogue/catalogue.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"
#include "tests/sim/filled_files.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kFiles = 500;
constexpr uint64_t kFileBytes = 10'000;
constexpr uint64_t kBigBytes = 4'000'000;

class ResyncCost : public testing::TestWithParam<std::string> {
 protected:
  std::string perform(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    run.end_input();
    for (const Instant end = world_.now() + 60s; !run.ended() && world_.now() < end;) world_.run_for(5ms);
    return run.ended() ? run.output() : "error: no answer";
  }
  bool until_in_sync(bool wanted) {
    for (const Instant end = world_.now() + 60s; world_.now() < end; world_.run_for(20ms)) {
      auto status = cluster_.status();
      if (!status || status->pairs_size() != 1 || status->pairs(0).members_size() != 2) continue;
      const auto& members = status->pairs(0).members();
      const bool all = std::ranges::all_of(members, [](auto& half) { return half.in_sync() && half.jobs() == 0; });
      if (all == wanted) return true;
    }
    return false;
  }
  void start(std::vector<std::string> options = {}) {
    options.insert(options.end(), {"--hints", "off", "--replication-path", GetParam()});
    cluster_.start("nm", options);
    cluster_.start("ss1");
    cluster_.start("ss1_backup");
    ASSERT_TRUE(until_in_sync(true));
  }
  // It was away, and lacks what ss1 got meanwhile.
  void force_the_backup() {
    world_.kill(*world_.find_process("ss1"));
    cluster_.start("ss1_backup");
    world_.run_for(5s);
    ASSERT_EQ(perform("PROMOTE ss1 --force").find("error:"), std::string::npos);
  }
  // What the return of ss1_backup costs after `changes`.
  uint64_t cost_of(const std::vector<std::string>& changes) {
    world_.kill(*world_.find_process("ss1_backup"));
    EXPECT_TRUE(until_in_sync(false));
    for (const auto& line : changes) EXPECT_EQ(perform(line).find("error:"), std::string::npos) << line;
    const uint64_t before = world_.net().bytes_delivered();
    cluster_.start("ss1_backup");
    EXPECT_TRUE(until_in_sync(true));
    return world_.net().bytes_delivered() - before;
  }

  SimWorld world_{1};
  Cluster cluster_{world_};
};

TEST_P(ResyncCost, IsWhatDiffers) {
  start();
  SimDisk& alice = world_.host("alice").disk;
  for (uint64_t n = 0; n < kFiles; ++n) {
    const std::string name = "/tree/" + std::to_string(n);
    alice.put(name, labelled_content(name, kFileBytes));
  }
  const Bytes big = labelled_content("/big", kBigBytes);
  alice.put("/big", big);
  alice.put("/big2", big.substr(0, kBigBytes / 2) + "nine more" + big.substr(kBigBytes / 2));
  ASSERT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
  ASSERT_EQ(perform("PUT /big /big").find("error:"), std::string::npos);
  ASSERT_TRUE(until_in_sync(true));

  const uint64_t nothing = cost_of({});
  EXPECT_LT(nothing, 100'000u);  // Of 9 MB.
  // Three small files, and a chunk or two of the big one, each carried at most twice.
  const uint64_t some = cost_of({"PUT /tree/7 /tree/8", "PUT /tree/9 /tree/1", "DELETE /tree/2", "PUT /big2 /big"});
  EXPECT_GT(some, 2 * kFileBytes);
  EXPECT_LT(some, 1'200'000u);
}

TEST_P(ResyncCost, AnEmptyHalfGetsContentsBeforeTheTombstonesOfPurgedFiles) {
  start();
  for (int n = 0; n < 2000; ++n) world_.host("alice").disk.put((n < 100 ? "/live/" : "/old/") + std::to_string(n), "one");
  for (const char* line : {"PUT -r /old /old", "PUT -r /live /live", "DELETEFOLDER -r /old", "PURGE", "WAIT"})
    ASSERT_EQ(perform(line).find("error:"), std::string::npos) << line;
  world_.kill(*world_.find_process("ss1_backup"));
  world_.host("ss1_backup").disk.replace();
  world_.run_for(5s);
  ASSERT_EQ(perform("REPLACE ss1_backup").find("error:"), std::string::npos);
  cluster_.start("ss1_backup");
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
  const auto lag = [catalogue] { return catalogue->lag(catalogue->server("ss1_backup")->id); };
  ASSERT_TRUE(world_.run_until([&] { return lag().jobs >= 2000; }, 30s));
  EXPECT_EQ(lag().bytes, 300u);
  ASSERT_TRUE(world_.run_until([&] { return lag().bytes == 0; }, 30s));
  EXPECT_GT(lag().jobs, 1200u);
  ASSERT_TRUE(until_in_sync(true));
  EXPECT_TRUE(std::ranges::equal(cluster_.digest("ss1")->partitions(), cluster_.digest("ss1_backup")->partitions()));
}

// Each lies in another partition. In the order of those, each would cost a seek on both halves.
TEST_P(ResyncCost, AnEmptyHalfGetsFilesInTheOrderInWhichTheyWereMade) {
  constexpr uint32_t kMade = 200;
  start();
  world_.host("alice").disk.put("/f", "one");
  for (uint32_t n = 0; n < kMade; ++n) ASSERT_FALSE(perform(fmt::format("PUT /f /f{}", n)).contains("error:"));
  ASSERT_TRUE(until_in_sync(true));
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(until_in_sync(false));
  ASSERT_FALSE(perform("REPLACE ss1_backup").contains("error:"));
  cluster_.start("ss1_backup", {"--data", "/anew"});
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
  std::vector<Job> queued;
  ASSERT_TRUE(world_.run_until(
      [&] {
        queued = catalogue->jobs(catalogue->server("ss1_backup")->id, 0, 2 * kMade);
        std::erase_if(queued, [](const Job& job) { return !job.to; });
        return queued.size() == kMade;
      },
      30s));
  EXPECT_TRUE(std::ranges::is_sorted(queued, {}, [](const Job& job) { return number(job.object) & kObjectCountMask; }));
  ASSERT_TRUE(until_in_sync(true));
  EXPECT_TRUE(std::ranges::equal(cluster_.digest("ss1")->partitions(), cluster_.digest("ss1_backup")->partitions()));
}

// Their jobs tell of no bytes, and a half keeps chunks without a version for ten minutes only.
TEST_P(ResyncCost, DeletedFilesTravelOnceOverASlowLine) {
  constexpr uint64_t kDeleted = 12;
  start();
  for (uint64_t n = 0; n < kDeleted; ++n) {
    world_.host("alice").disk.put("/f", some_bytes(n, kBigBytes));
    for (const std::string line : {"PUT /f /f", "DELETE /f"}) ASSERT_FALSE(perform(line).contains("error:"));
  }
  ASSERT_TRUE(until_in_sync(true));
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(until_in_sync(false));
  ASSERT_FALSE(perform("REPLACE ss1_backup").contains("error:"));
  for (const char* from : {"nm", "ss1"}) world_.net().set_link(from, "ss1_backup", {.bytes_per_second = 30'000});
  const Instant began = world_.now();
  cluster_.start("ss1_backup", {"--data", "/anew"});
  const Duration once = std::chrono::seconds(kDeleted * kBigBytes / 30'000);
  while (!until_in_sync(true) && world_.now() < began + 2 * once) continue;
  EXPECT_LT((world_.now() - began) / 1s, once / 1s * 5 / 4);
}

TEST_P(ResyncCost, FilesThatWereReplacedAndDeletedTravelOnceAtALowRate) {
  constexpr uint64_t kDeleted = 12;
  start({"--resync-rate", "30000"});
  world_.host("alice").disk.put("/f", "small");
  for (uint64_t n = 0; n < kDeleted; ++n) ASSERT_FALSE(perform(fmt::format("PUT /f /f{}", n)).contains("error:"));
  ASSERT_TRUE(until_in_sync(true));
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(until_in_sync(false));
  for (uint64_t n = 0; n < kDeleted; ++n) {
    world_.host("alice").disk.put("/f", some_bytes(n, kBigBytes));
    for (const char* verb : {"PUT /f", "DELETE"}) ASSERT_FALSE(perform(fmt::format("{} /f{}", verb, n)).contains("error:"));
  }
  const Instant began = world_.now();
  cluster_.start("ss1_backup");
  const Duration once = std::chrono::seconds(kDeleted * kBigBytes / 30'000);
  while (!until_in_sync(true) && world_.now() < began + 2 * once) continue;
  EXPECT_LT((world_.now() - began) / 1s, once / 1s * 5 / 4);
}

TEST_P(ResyncCost, AFileIsNotSentAgainAndAgainToAHalfOverItsQuota) {
  start();
  SimDisk& disk = world_.host("ss1_backup").disk;
  disk.hide_quota();
  disk.leave_free(100'000);
  world_.host("alice").disk.put("/big", labelled_content("/big", kBigBytes));
  ASSERT_EQ(perform("PUT /big /big").find("error:"), std::string::npos);
  const uint64_t before = world_.net().bytes_delivered();
  world_.run_for(30s);
  EXPECT_LT(world_.net().bytes_delivered() - before, 12 * kBigBytes);
  disk.set_quota(std::nullopt);
  EXPECT_TRUE(until_in_sync(true));
}

TEST_P(ResyncCost, AHalfThatRestartsWithAHigherQuotaIsTriedAtOnce) {
  start();
  SimDisk& disk = world_.host("ss1_backup").disk;
  disk.hide_quota();
  disk.leave_free(100'000);
  world_.host("alice").disk.put("/big", labelled_content("/big", kBigBytes));
  ASSERT_EQ(perform("PUT /big /big").find("error:"), std::string::npos);
  world_.run_for(130s);
  world_.kill(*world_.find_process("ss1_backup"));
  disk.set_quota(std::nullopt);
  cluster_.start("ss1_backup");
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
  EXPECT_TRUE(world_.run_until([&] { return catalogue->lag(catalogue->server("ss1_backup")->id).jobs == 0; }, 10s));
}

// Nearly every partition differs, and each holds many more files than were changed.
TEST_P(ResyncCost, IsWhatDiffersAlsoWhereThatIsScattered) {
  constexpr uint64_t kStored = 4000, kEvery = 10;
  uint64_t listed = 0;
  cluster_.watch_answers([&](const std::string&, uint16_t type, const Reply& reply) {
    wire::ListPartitionReply page;
    if (type == wire::LIST_PARTITION && page.ParseFromString(reply.message)) listed += page.files().size();
  });
  start();
  SimDisk& alice = world_.host("alice").disk;
  for (uint64_t n = 0; n < kStored; ++n) alice.put("/tree/" + std::to_string(n), "one");
  ASSERT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
  ASSERT_TRUE(until_in_sync(true));
  for (uint64_t n = 0; n < kStored; n += kEvery) alice.put("/tree/" + std::to_string(n), "another");

  listed = 0;
  cost_of({"PUT -r /tree /tree"});
  EXPECT_EQ(listed, 2 * kStored / kEvery);
  EXPECT_TRUE(std::ranges::equal(cluster_.digest("ss1")->partitions(), cluster_.digest("ss1_backup")->partitions()));
}

// Promise 3: no job names an unannounced version, so only the digest of its partition's rest shows it.
TEST_P(ResyncCost, WhatIsNotQueuedIsFoundAmongWhatIs) {
  constexpr uint64_t kStored = 3000, kUnannounced = 5;
  start();
  SimDisk& alice = world_.host("alice").disk;
  for (uint64_t n = 0; n < kStored; ++n) alice.put("/tree/" + std::to_string(n), "one");
  alice.put("/late", "only on ss1");
  ASSERT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
  for (uint64_t n = 0; n < kUnannounced; ++n) perform("PUT /tree/0 /f" + std::to_string(n));
  ASSERT_TRUE(until_in_sync(true));
  world_.net().partition("nm", "ss1");
  for (uint64_t n = 0; n < kUnannounced; ++n) perform("PUT /late /f" + std::to_string(n));
  world_.kill(*world_.find_process("ss1"));
  world_.net().cut("nm", "ss1");  // Or what is on its way would arrive.
  world_.net().heal("nm", "ss1");
  for (uint64_t n = 0; n < kStored; ++n) alice.put("/tree/" + std::to_string(n), "another");
  ASSERT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
  cluster_.start("ss1");
  ASSERT_TRUE(until_in_sync(true));
  EXPECT_EQ(std::ranges::count(cluster_.events(), "rescued", &wire::Event::kind), kUnannounced);
  for (uint64_t n = 0; n < kUnannounced; ++n)
    EXPECT_TRUE(perform("READ /f" + std::to_string(n)).starts_with("only on ss1")) << n;
}

// Every file was changed on both halves, so each has a version set aside. Then a disk is replaced, and gets those too.
TEST_P(ResyncCost, VersionsThatAreSetAsideShareTheirSyncs) {
  constexpr uint64_t kDiverged = 600;
  start();
  auto write_all = [&](const std::string& content) {
    for (uint64_t n = 0; n < kDiverged; ++n) world_.host("alice").disk.put("/tree/" + std::to_string(n), content);
    EXPECT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
    world_.run_for(2s);
  };
  auto syncs_of_return = [&] {
    SimDisk& disk = world_.host("ss1").disk;
    disk.set_latency({10us, 10us}, {5ms, 5ms}, {10us, 10us});
    const uint64_t before = disk.calls(DiskCall::kSync);
    cluster_.start("ss1");
    EXPECT_TRUE(until_in_sync(true));
    EXPECT_EQ(cluster_.digest("ss1")->aside(), cluster_.digest("ss1_backup")->aside());
    return disk.calls(DiskCall::kSync) - before;
  };
  write_all("one");
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(until_in_sync(false));
  write_all("only on ss1");
  force_the_backup();
  write_all("only on ss1_backup");
  EXPECT_LT(syncs_of_return(), kDiverged / 3);
  EXPECT_EQ(std::ranges::count(cluster_.events(), "divergent", &wire::Event::kind), kDiverged);

  world_.kill(*world_.find_process("ss1"));
  world_.run_for(10s);
  ASSERT_EQ(perform("REPLACE ss1 --force").find("error:"), std::string::npos);
  world_.host("ss1").disk.replace();
  EXPECT_LT(syncs_of_return(), kDiverged / 3);
}

TEST_P(ResyncCost, ALargeRescuePushesNoOtherEventsOut) {
  constexpr uint64_t kRescued = 2600;
  start();
  world_.kill(*world_.find_process("ss1_backup"));
  ASSERT_TRUE(until_in_sync(false));
  for (uint64_t n = 0; n < kRescued; ++n) world_.host("alice").disk.put("/tree/" + std::to_string(n), "one");
  ASSERT_EQ(perform("PUT -r /tree /tree").find("error:"), std::string::npos);
  world_.run_for(2s);
  force_the_backup();
  cluster_.start("ss1");
  ASSERT_TRUE(until_in_sync(true));
  uint64_t named = 0, counted = 0;
  for (const wire::Event& event : cluster_.events()) {
    if (event.kind() != "rescued") continue;
    named += !event.path().empty();
    counted += event.path().empty() ? std::stoull(event.text()) : 0;
  }
  EXPECT_EQ(named, 2000u);
  EXPECT_EQ(named + counted, kRescued);
}

INSTANTIATE_TEST_SUITE_P(Paths, ResyncCost, testing::Values("relay", "direct"), [](const auto& info) { return info.param; });

}  // namespace
}  // namespace understudy::sim
