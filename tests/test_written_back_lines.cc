// When a file of lines is handed to the disk.
#include <gtest/gtest.h>

#include <vector>

#include "common/uv/written_back_lines.h"

namespace understudy {
namespace {

struct CountedLines final : LineSink {
  void line(std::string_view) override { ++waiting; }
  void flush() override { waiting = 0; }
  int waiting = 0;
};

// Its work ends when the test says so.
struct HeldWorkers final : Workers, Executor {
  Future<Unit> run(std::function<void()>) override { return begun.emplace_back(*this).future(); }
  void post(Ref<Resumable>) override {}
  std::vector<Promise<Unit>> begun;
};

TEST(WrittenBackLines, EachMebibyteAndOneAtATime) {
  HeldWorkers workers;
  auto counted = std::make_unique<CountedLines>();
  const CountedLines* behind = counted.get();
  const auto lines = written_back(std::move(counted), "audit", &workers);
  const auto write_kib = [&](int count) {
    for (int i = 0; i < count; ++i) lines->line(std::string(1023, 'a'));
    EXPECT_EQ(behind->waiting, count);
    lines->flush();
    EXPECT_EQ(behind->waiting, 0);
  };
  write_kib(1023);
  EXPECT_EQ(workers.begun.size(), 0U);
  write_kib(1);
  ASSERT_EQ(workers.begun.size(), 1U);
  write_kib(2048);
  EXPECT_EQ(workers.begun.size(), 1U);
  workers.begun[0].set({});
  write_kib(1);
  ASSERT_EQ(workers.begun.size(), 2U);
  workers.begun[1].set({});
  write_kib(1);
  EXPECT_EQ(workers.begun.size(), 2U);
}

}  // namespace
}  // namespace understudy
