// The segment log on the simulated disk: the power goes, or a call fails, at every
// point of a story in turn, and what was acknowledged is always there.
#include <gmock/gmock.h>

#include "common/segment_log/segment_log.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kRecords = 24;
constexpr uint64_t kAtOnce = 3;

// How the log is written: batch by batch; the next ones while those before are synced; that, past the page cache; large
// batches like that, and small ones in the place of zeros.
enum class Mode : uint8_t { kPlain, kAhead, kDirect, kMixed };

struct Way {
  bool ahead = false;
  bool direct = false;
  uint64_t body_size_max = 0;
};
Way way_of(Mode mode) { return {mode != Mode::kPlain, mode == Mode::kDirect, mode == Mode::kDirect ? 12'000u : 1500u}; }

Bytes body_of(uint64_t n, Mode mode) { return Bytes(n * 3970 % way_of(mode).body_size_max, static_cast<char>('a' + n % 26)); }

// What the test knows of the log, over all starts of its process.
struct Story {
  uint64_t begun = 0;         // Records that were ever handed to append().
  uint64_t acknowledged = 0;
  uint64_t found = 0;         // By the latest replay.
  bool opened = false;
  std::string refused;        // Why it did not open, the latest time.
  std::string wrong;
};

Status check_record(Story* story, const LogRecord& record, Mode mode) {
  ++story->found;
  if (record.head != std::to_string(story->found) || record.body != body_of(story->found, mode)) {
    story->wrong = "record " + std::to_string(story->found) + " is another one: " + record.head;
  }
  return {};
}

// Opens the log, then appends up to kRecords in all, a few at once.
Task<void> write_log(Env& env, Story* story, Mode mode) {
  const Way way = way_of(mode);
  story->opened = false;
  story->found = 0;
  story->refused.clear();
  if (!env.disk.make_folder("/data/log") || !env.disk.sync_folder("/data")) co_return;
  auto log = co_await SegmentLog::open(env, {.folder = "/data/log", .store_id = StoreId(32, 'a'), .segment_size = 3 * way.body_size_max,
                                             .write_ahead_min = mode == Mode::kMixed ? 1800u : way.ahead ? 1u : 1u << 20,
                                             .direct_body_min = way.direct ? 0u : 1u << 20,
                                             .prepared_bytes = mode == Mode::kMixed ? 7200u : 1u << 20},
                                       kNoLsn, [story, mode](LogRecord record) { return check_record(story, record, mode); });
  if (!log) {
    story->refused = log.error().to_string();
    co_return;
  }
  story->opened = true;
  if (story->found < story->acknowledged || story->found > story->begun) {
    story->wrong = std::to_string(story->acknowledged) + " acknowledged, " + std::to_string(story->found) + " found";
  }
  // What the log gives on opening is durable from then on.
  story->acknowledged = story->begun = story->found;
  while (story->begun < kRecords && !(*log)->failure()) {
    for (uint64_t i = 0; i < kAtOnce && story->begun < kRecords; ++i) {
      uint64_t n = ++story->begun;
      (*log)->append({.type = 1, .head = std::to_string(n), .body = body_of(n, mode)}, [story, n](const Status& status) {
        if (status) story->acknowledged = n;
        // Refused is as if it had never been.
        if (!status && status.error().code == Code::kNoSpace) story->begun = std::min(story->begun, n - 1);
      });
    }
    if (way.ahead && story->begun < kRecords && story->begun % 4 != 0) {
      auto pause = sleep_for(env, 5us);
      co_await pause;
      continue;
    }
    auto flushed = co_await (*log)->flush();
    if (!flushed) co_return;
  }
}

class SimSegmentLog : public testing::TestWithParam<Mode> {
 protected:
  void start_writer(SimWorld& world, SimHost& host, Story* story) {
    // Two writes may end in either order, and long after a sync.
    if (GetParam() != Mode::kPlain) host.disk.set_latency({5us, 300us}, {5us, 300us}, {5us, 100us});
    world.start(host, "writer", [story, mode = GetParam()](Env& env) { return write_log(env, story, mode); });
    world.run_for(10s);
  }
  void expect_recovery(SimWorld& world, SimHost& host, Story* story);
};

// Whether the story goes to its end untouched after what happened to it.
void SimSegmentLog::expect_recovery(SimWorld& world, SimHost& host, Story* story) {
  start_writer(world, host, story);
  EXPECT_EQ(story->wrong, "");
  ASSERT_TRUE(story->opened) << story->refused;
  EXPECT_EQ(story->acknowledged, kRecords);
}

TEST_P(SimSegmentLog, APowerCutAtEveryPointAndAnotherInTheRecovery) {
  uint64_t points = 1;
  for (uint64_t cut = 1; cut <= points; ++cut) {
    for (uint64_t seed = 0; seed < 10; ++seed) {
      SCOPED_TRACE("cut " + std::to_string(cut) + " seed " + std::to_string(seed));
      SimWorld world(seed * 1000 + cut);
      SimHost& host = world.host("ss1");
      host.disk.put("/data/placeholder", "");
      Story story;
      host.disk.cut_power_at(cut);
      start_writer(world, host, &story);
      if (host.powered) {
        ASSERT_GT(cut, 30u);  // The story is over: every point was there.
        ASSERT_EQ(story.acknowledged, kRecords);
        return;
      }
      points = cut + 1;
      if (seed % 2 == 1) {
        world.power_on(host);
        host.disk.cut_power_at(1 + seed % 20);
        start_writer(world, host, &story);
        ASSERT_EQ(story.wrong, "");
        host.disk.cut_power_at(0);
      }
      expect_recovery(world, host, &story);
    }
  }
}

TEST_P(SimSegmentLog, EveryCallFailsOnce) {
  // Which records share a sync, and which were written ahead of it, depends on the seed.
  for (uint64_t seed = 0; seed < 40; ++seed) {
    const Code code = seed % 2 == 0 ? Code::kInternal : Code::kNoSpace;
    for (uint64_t n = 1;; ++n) {
      SCOPED_TRACE(std::string(code_name(code)) + " at call " + std::to_string(n) + " seed " + std::to_string(seed));
      SimWorld world(seed * 1000 + n);
      SimHost& host = world.host("ss1");
      host.disk.put("/data/placeholder", "");
      Story story;
      host.disk.fail_any_call(n, code);
      start_writer(world, host, &story);
      bool untouched = host.disk.failure_pending();
      host.disk.forget_failure();
      world.kill(*world.find_process("writer"));
      // What a replay gives is durable from then on, also what a failed sync had left behind.
      world.start(host, "writer", [at = &story, mode = GetParam()](Env& env) { return write_log(env, at, mode); });
      world.run_until([&] { return story.opened; }, 10s);
      ASSERT_TRUE(story.opened) << story.refused;
      world.power_cut(host);
      expect_recovery(world, host, &story);
      if (testing::Test::HasFailure()) return;
      if (untouched) {
        ASSERT_GT(n, 30u);
        break;
      }
    }
  }
}

TEST(SimSegmentLogStart, AnEndThatLeavesThePageCacheBehindItsReplayIsNotTakenForDurable) {
  SimWorld world(1);
  SimHost& host = world.host("ss1");
  host.disk.put("/data/placeholder", "");
  Story story;
  const auto write = [&story](Env& env) { return write_log(env, &story, Mode::kPlain); };
  world.start(host, "writer", write);
  ASSERT_TRUE(world.run_until([&] { return story.opened; }, 10s));
  host.disk.fail_call(DiskCall::kSync, 1, Code::kInternal);
  world.run_for(10s);
  world.kill(*world.find_process("writer"));
  world.start(host, "writer", write);
  ASSERT_TRUE(world.run_until([&] { return story.found == kAtOnce; }, 10s));
  const std::string segment = "/data/log/" + segment_name(kNoLsn);
  host.disk.put(segment, host.disk.peek(segment).value().substr(0, kSegmentHeaderSize) + Bytes(4000, '\0'));
  world.run_for(10s);
  EXPECT_THAT(story.refused, testing::HasSubstr("start again"));
}

// A repair puts one record in the place of several that are not needed.
TEST(SimSegmentLogStart, TheLastDurablePositionMayLieInsideARecord) {
  SimWorld world(1);
  SimHost& host = world.host("ss1");
  Bytes segment = encode_segment_header({StoreId(32, 'a'), kNoLsn});
  segment += encode_record(Lsn{segment.size()}, 1, "1", body_of(1, Mode::kPlain));
  const Bytes body = body_of(2, Mode::kPlain);
  RecordHeader header;
  header.head_size = 1;
  header.body_size = static_cast<uint32_t>(body.size());
  header.type = 1;
  header.lsn = Lsn{segment.size()};
  header.durable_lsn = Lsn{segment.size() - 64};
  append_record_header(segment, header, payload_checksum("2", checksum(body)));
  segment += "2" + body;
  segment.resize(number(header.lsn) + record_size(header.payload_size()));
  host.disk.put("/data/log/" + segment_name(kNoLsn), segment);
  Story story{.begun = 2, .acknowledged = 2};
  world.start(host, "writer", [&story](Env& env) { return write_log(env, &story, Mode::kPlain); });
  world.run_for(10s);
  EXPECT_EQ(story.refused + story.wrong, "");
  EXPECT_EQ(story.acknowledged, kRecords);
}

std::string name_of(const testing::TestParamInfo<Mode>& info) {
  static const char* const names[] = {"Plain", "Ahead", "Direct", "Mixed"};
  return names[static_cast<int>(info.param)];
}

INSTANTIATE_TEST_SUITE_P(Written, SimSegmentLog, testing::Values(Mode::kPlain, Mode::kAhead, Mode::kDirect, Mode::kMixed), name_of);

}  // namespace
}  // namespace understudy::sim
