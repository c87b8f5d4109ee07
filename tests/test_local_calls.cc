// Files on a slow local disk, where workers make and finish those that are fetched, and open and close those
// that are stored.
#include <gtest/gtest.h>

#include "client/files/file_sink.h"
#include "client/files/source_tree.h"
#include "tests/sim/sim_world.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

class LocalCallsTest : public testing::Test {
 protected:
  LocalCallsTest() {
    host_.disk.put("/share/file", "old");
    host_.work_takes = 10ms;
  }
  void calls_take(Duration time, int calls) {
    for (int n = 0; n < calls; ++n) {
      world_.await(process_, calls_.make([this, time] {
        world_.jump_clock(host_, time);
        return Status();
      }));
    }
  }
  static Task<void> fetch(Env& env, LocalCalls* calls_outliving, std::string path, FileSink::MayReplace may,
                          std::optional<Status>* done_outliving) {
    auto sink = co_await FileSink::create(env, calls_outliving, std::move(path));
    if (!sink || !co_await (*sink)->write("new")) co_return;
    *done_outliving = co_await (*sink)->finish({}, std::move(may));
  }
  Names names() { return env_.disk.list("/share").value(); }

  sim::SimWorld world_{1};
  sim::SimHost& host_ = world_.host("client");
  sim::SimProcess& process_ = world_.start(host_, "client");
  Env& env_ = process_.env();
  LocalCalls calls_{env_};
  std::optional<Status> done_;
  TaskGroup tasks_{env_.executor};
};

TEST_F(LocalCallsTest, ACallThatIsSlowNowAndThenStaysOnTheLoop) {
  for (int n = 0; n < 100; ++n) {
    calls_take(20ms, 2);
    calls_take(50us, 10);
  }
  EXPECT_FALSE(calls_.are_slow());
}

TEST_F(LocalCallsTest, CallsComeBackToTheLoopWhenTheyAreQuickAgain) {
  calls_take(1ms, 1000);
  EXPECT_TRUE(calls_.are_slow());
  calls_take(50us, 50);
  EXPECT_FALSE(calls_.are_slow());
}

TEST_F(LocalCallsTest, OnASlowDiskFilesAreMadeSideBySide) {
  calls_take(1ms, 30);
  std::optional<Status> other;
  tasks_.spawn(fetch(env_, &calls_, "/share/file", {}, &done_));
  tasks_.spawn(fetch(env_, &calls_, "/share/other", {}, &other));
  world_.run_for(5ms);
  EXPECT_EQ(names(), Names{"file"});
  world_.run_for(20ms);
  EXPECT_TRUE(done_ && *done_ && other && *other);
  EXPECT_EQ(names(), (Names{"file", "other"}));
  EXPECT_EQ(host_.disk.peek("/share/file"), "new");
}

TEST_F(LocalCallsTest, AFileThatIsSavedWhileTheWorkerIsAwaitedStays) {
  calls_take(1ms, 30);
  const auto if_as_before = [](const FileInfo& now) {
    return now.size_bytes == 3 ? Status() : fail(Code::kConflict, "saved");
  };
  tasks_.spawn(fetch(env_, &calls_, "/share/file", if_as_before, &done_));
  world_.run_for(15ms);
  host_.disk.put("/share/file", "somebody's");
  world_.run_for(15ms);
  EXPECT_TRUE(done_ && !*done_);
  EXPECT_EQ(names(), Names{"file"});
  EXPECT_EQ(host_.disk.peek("/share/file"), "somebody's");
}

TEST_F(LocalCallsTest, AnInterruptionLeavesNothingWhateverTheWorkerIsYetToDo) {
  calls_take(1ms, 30);
  for (const Duration after : {5ms, 15ms}) {
    TaskGroup command(env_.executor);
    command.spawn(fetch(env_, &calls_, "/share/file", {}, &done_));
    world_.run_for(after);
    remove_unfinished_files();
    world_.run_for(6ms);  // The worker has had its turn.
    EXPECT_EQ(names(), Names{"file"});
    EXPECT_EQ(host_.disk.peek("/share/file"), "old");
  }
}

TEST_F(LocalCallsTest, AFileThatIsSavedBeforeAWorkerClosesItCountsAsChanged) {
  calls_take(1ms, 30);
  SourceTree tree(env_, "/share");
  const auto open = [&] {
    return world_.await(process_, tree.open_next_file("/share/file", &calls_)).value();
  };
  EXPECT_EQ(world_.await(process_, FileSource::read_once(open(), 100, &calls_)), "old");
  const auto source = open();
  env_.clock.schedule(env_.clock.now() + 5ms, [this] { host_.disk.put("/share/file", "somebody's"); });
  EXPECT_FALSE(world_.await(process_, FileSource::read_once(source, 100, &calls_)));
  EXPECT_TRUE(source->changed());
}

}  // namespace
}  // namespace understudy::client
