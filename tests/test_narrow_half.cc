// A tree of small files takes the narrow line to the other half about once (docs/decisions/0030).
#include <gtest/gtest.h>

#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class NarrowHalf : public SlowLines {
 protected:
  // How many versions the other half is sent. The lines in KB a second.
  uint64_t sent_of(const std::string& user, int files, uint64_t client_line, uint64_t half_line) {
    for (int n = 0; n < files; ++n)
      world_.host(user).disk.put(fmt::format("/tree/f{}", n), some_bytes(n, 4096));
    world_.run_for(5s);
    end(cluster_.client(user).begin("WHOAMI"));
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply& reply) {
      if (wire::ApplyReply applied; type == wire::APPLY && applied.ParseFromString(reply.message))
        sent_ += applied.outcomes_size();
    });
    world_.net().set_link(user, "ss1", {.bytes_per_second = client_line * 1000});
    world_.net().set_link("nm", "ss1_backup",
                          {.latency_min = 20ms, .latency_max = 20ms, .bytes_per_second = half_line * 1000});
    for (const char* line : {"PUT -r /tree /t", "WAIT"}) end(cluster_.client(user).begin(line));
    world_.run_for(30s);
    EXPECT_TRUE(std::ranges::equal(cluster_.digest("ss1")->partitions(),
                                   cluster_.digest("ss1_backup")->partitions()));
    EXPECT_GE(sent_, static_cast<uint64_t>(files));
    return sent_;
  }

  uint64_t sent_ = 0;
};

TEST_F(NarrowHalf, ASyncTreeWaitsForItsTurn) { EXPECT_LT(sent_of("sync-alice", 1000, 12'500, 100), 1020u); }

TEST_F(NarrowHalf, WhoStandsBehindItHearsThatItGetsOn) {
  for (int n = 0; n < 2000; ++n)
    world_.host("sync-alice").disk.put(fmt::format("/tree/f{}", n), some_bytes(n, 4096));
  for (int n = 0; n < 40; ++n)
    world_.host("sync-bob").disk.put(fmt::format("/tree/f{}", n), some_bytes(n, 4096));
  world_.run_for(5s);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 60'000});
  const CommandRun& first = cluster_.client("sync-alice").begin("PUT -r /tree /first");
  world_.run_for(4s);
  EXPECT_GT(end(cluster_.client("sync-bob").begin("PUT -r /tree /second")), 70s) << "more than two timeouts";
  end(first);
}

TEST_F(NarrowHalf, ASyncTreeThatComesSlowlyIsNotAnnouncedEarly) {
  EXPECT_LT(sent_of("sync-alice", 600, 100, 250), 620u);
}

TEST_F(NarrowHalf, AnAsyncTreeIsSoonLeftToItsJobs) { EXPECT_LT(sent_of("alice", 5000, 1250, 1250), 6250u); }

}  // namespace
}  // namespace understudy::sim
