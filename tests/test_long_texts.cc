// A text that takes its server longer to read than its client's --timeout.
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class LongTexts : public OnePair {
 protected:
  void SetUp() override {
    start();
    Bytes text;
    for (uint64_t n = 0; text.size() < 30'000'000; ++n)
      text += "Sentence " + std::to_string(n * n) + " of many. ";
    cluster_.client("alice");
    world_.host("alice").disk.put("/text", std::move(text));
    perform("PUT /text /text");
    perform("WAIT");
    reads_take(300ms);
  }
  void reads_take(Duration time) {
    world_.host("ss1").disk.set_latency({5us, 30us}, {50us, 400us}, {time, time});
  }
};

TEST_F(LongTexts, AWriterWaitsWhileItIsRead) {
  const Instant began = world_.now();
  perform("WRITE /text 0 --edit '0 First' --timeout 1");
  EXPECT_GT(world_.now() - began, 2s);
}

TEST_F(LongTexts, TheOtherHalfDoesNotCountToo) {
  const Instant began = world_.now();
  perform("INFO /text");
  EXPECT_GT(world_.now() - began, 2s);
  EXPECT_EQ(answers_[wire::STAT], 1);
}

TEST_F(LongTexts, AWriterLeavesAServerThatActsNoMore) {
  reads_take(150ms);
  for (const auto& [from, to] : {std::pair("alice", "ss1"), {"ss1", "alice"}})
    world_.net().set_link(from, to, {.latency_min = 10ms, .latency_max = 11ms});
  world_.net().cut("alice", "ss1");
  world_.run_for(1s);
  CommandRun& writing = cluster_.client("alice").begin("WRITE /text 0 --edit '0 First'");
  writing.end_input();
  world_.run_for(500ms);
  const CommandRun& promoting = cluster_.client("admin").begin("PROMOTE ss1");
  ASSERT_TRUE(world_.run_until([&] { return promoting.ended(); }, 1s));
  ASSERT_TRUE(world_.run_until([&] { return writing.ended(); }, 1s));
  EXPECT_EQ(writing.status(), 0) << writing.output();
}

TEST_F(LongTexts, TheOtherHalfCountsIfTheDiskHangs) {
  reads_take(10min);
  perform("INFO /text");
}

}  // namespace
}  // namespace understudy::sim
