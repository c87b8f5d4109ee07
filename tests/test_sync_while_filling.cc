// Sync writes while the other half lacks more than hints have room for.
#include <gmock/gmock.h>

#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

class Filling : public OnePair {
 protected:
  void SetUp() override { start({}, {"--hint-bytes", "500000", "--resync-rate", "1000000"}); }
  void kill(const std::string& name) {
    world_.kill(*world_.find_process(name));
    world_.run_for(5s);
  }
  // It takes a minute, and what was put before comes first.
  void begin_filling(const std::string& half) {
    for (int n = 0; n < 60; ++n) put(fmt::format("/ballast{}", n), some_bytes(n, 1'000'000));
    perform("REPLACE " + half);
    cluster_.start(half, {"--data", "/fresh"});
    world_.run_for(15s);
  }
  std::string append(const std::string& path) {
    SimClient& bob = cluster_.client("sync-bob");
    const auto done = *bob.await(bob.session().append(path, "more"), 5min);
    return done ? "on " + done->second_holder() : done.error().message;
  }
};

TEST_F(Filling, AWriteWhosePastDoesNotFitIsRefusedAndItsFileStaysReadable) {
  put("/on-both", some_bytes(1, 900'000));
  perform("WAIT");
  kill("ss1_backup");
  for (int n = 0; n < 2; ++n) put("/big", some_bytes(2, 900'000));
  for (int n = 0; n < 20; ++n) put("/often", some_bytes(n, 50'000));
  EXPECT_EQ(append("/on-both"), "on nm1");
  EXPECT_THAT(append("/big"), HasSubstr("nothing was changed"));
  EXPECT_THAT(append("/often"), HasSubstr("nothing was changed"));
  kill("ss1");
  cluster_.start("ss1");
  EXPECT_EQ(read("carl", "/big").size(), 900'000u);
}

TEST_F(Filling, ThePastCountsAsItsHintsWould) {
  put("/undone", some_bytes(1, 900'000));
  put("/undone", "short");
  perform("WAIT");
  kill("ss1_backup");
  perform("UNDO /undone");
  EXPECT_THAT(append("/undone"), HasSubstr("nothing was changed"));
  for (int n = 0; n < 6; ++n) put("/to-and-fro", some_bytes(n % 2, 150'000));
  EXPECT_EQ(append("/to-and-fro"), "on nm1");
}

TEST_F(Filling, AFileThatHasArrivedNeedsAHintOfItsChangeOnly) {
  kill("ss1_backup");
  put("/big", some_bytes(99, 900'000));
  begin_filling("ss1_backup");
  EXPECT_EQ(append("/big"), "on nm1");
  kill("ss1");
  perform("REPLACE ss1 --force");
  perform("PROMOTE ss1 --force");
  EXPECT_TRUE(read("carl", "/big") == some_bytes(99, 900'000) + "more");
}

TEST_F(Filling, PromisedHintsPassTheQueue) {
  kill("ss1_backup");
  begin_filling("ss1_backup");
  SimClient& bob = cluster_.client("sync-bob");
  for (int n = 0; n < 6; ++n) {
    const auto done =
        *bob.await(bob.session().put(fmt::format("/new{}", n), some_bytes(n, 200'000), {}), 5min);
    ASSERT_TRUE(done) << n << ": " << done.error().message;
    EXPECT_EQ(done->second_holder(), "nm1");
    world_.run_for(2s);
  }
}

TEST_F(Filling, AHalfAnswersReadsAfterItsPartnerWasGivenUp) {
  kill("ss1");
  put("/f", "one");
  begin_filling("ss1");
  kill("ss1_backup");
  perform("REPLACE ss1_backup --force");
  EXPECT_EQ(read("carl", "/f"), "one");
}

}  // namespace
}  // namespace understudy::sim
