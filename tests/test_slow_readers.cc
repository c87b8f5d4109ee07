// Clients that read slowly, or not at all any more, hold up nobody else.
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class SlowReaders : public SlowLines {
 protected:
  static std::string reader(int n) { return fmt::format("reader{}", n); }
  void begin_to_read(int readers, int files, uint64_t bytes_per_second) {
    make_tree(files, 900'000);
    put_tree();
    end(begin("CREATE /note"));
    for (int n = 0; n < readers; ++n) {
      cluster_.client(reader(n));
      set_lines_of(reader(n), {.bytes_per_second = bytes_per_second});
    }
    for (int n = 0; n < readers; ++n) runs_.push_back(&cluster_.client(reader(n)).begin("GET -r /t /back"));
    world_.run_for(1s);
  }
  Duration write_and_read() {
    const Duration writing = end(begin("APPEND /note x"));
    return writing + end(begin("READ /note"));
  }

  std::vector<const CommandRun*> runs_;
};

class SlowReadersAt : public SlowReaders, public testing::WithParamInterface<int> {};

TEST_P(SlowReadersAt, OthersDoNotWaitAndNothingIsSentTwice) {
  begin_to_read(12, 20, GetParam());
  EXPECT_LT(write_and_read(), 100ms);
  EXPECT_LT(get_tree(), 1s);
  for (const CommandRun* run : runs_) end(*run);
  EXPECT_LT(read_bytes_, 14 * 20 * 900'000u);
}

// At the lower rate their requests wait for longer than a capability lasts.
INSTANTIATE_TEST_SUITE_P(BytesPerSecond, SlowReadersAt, testing::Values(500'000, 100'000));

TEST_F(SlowReaders, ThoseWhoAreGoneMakeWay) {
  begin_to_read(90, 4, 100'000);
  for (int n = 0; n < 90; ++n) world_.net().isolate(reader(n));
  EXPECT_LT(write_and_read(), 100ms);
  EXPECT_LT(get_tree(), 8s);
}

}  // namespace
}  // namespace understudy::sim
