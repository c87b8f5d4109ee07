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

TEST_F(LongTexts, UnlessTheDiskHangs) {
  reads_take(10min);
  perform("INFO /text");
}

}  // namespace
}  // namespace understudy::sim
