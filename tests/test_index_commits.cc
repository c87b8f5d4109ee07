// The index's commits beside a checkpoint of it, on real files: the simulator has one connection only.
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <filesystem>

#include "common/uv/uv_runtime.h"
#include "ss/index/index_db.h"

namespace understudy {
namespace {

// Work waits until it is let go.
class HeldWorkers final : public Workers {
 public:
  explicit HeldWorkers(Executor& executor) : executor_(executor) {}
  Future<Unit> run(std::function<void()> work) override {
    waiting_.emplace_back(std::move(work), Promise<Unit>(executor_));
    return waiting_.back().second.future();
  }
  void let_go() {
    for (auto& [work, done] : std::exchange(waiting_, {})) {
      work();
      done.try_set({});
    }
  }

 private:
  Executor& executor_;
  std::deque<std::pair<std::function<void()>, Promise<Unit>>> waiting_;
};

IndexRecord state(uint64_t n) { return {Lsn{1000 + n}, StateRow{"n", std::to_string(n)}}; }

Task<void> checkpoint(IndexDb* index, Env& env, Status* ended) { *ended = co_await index->checkpoint(env); }

Task<void> commit_beside_checkpoint(Env& real, std::string folder) {
  HeldWorkers workers(real.executor);
  Env env{real.clock, real.net, real.disk, real.random, real.executor, workers, real.processes};
  auto opened = IndexDb::open(env, folder + "/index.db", "store");
  EXPECT_TRUE(opened);
  IndexDb& index = **opened;
  EXPECT_TRUE(index.apply(state(1)) && index.commit());
  EXPECT_FALSE(index.dirty());

  Status checkpointed = fail(Code::kInternal, "under way");
  TaskGroup tasks(env.executor);
  tasks.spawn(checkpoint(&index, env, &checkpointed));
  auto turn = yield_now(env);
  co_await turn;
  EXPECT_TRUE(index.apply(state(2)) && index.commit());
  EXPECT_TRUE(index.dirty()) << "committed while a checkpoint may just begin";
  EXPECT_EQ(index.state("n"), "2");
  // Not for ever: memory is not to fill up behind a slow disk.
  for (uint64_t n = 3; n <= 20'001; ++n) EXPECT_TRUE(index.apply(state(n)));
  EXPECT_TRUE(index.commit());
  EXPECT_FALSE(index.dirty());
  EXPECT_TRUE(index.apply(state(7)) && index.commit());
  EXPECT_TRUE(index.dirty());

  workers.let_go();
  auto ended = tasks.join();
  co_await ended;
  EXPECT_TRUE(checkpointed);
  EXPECT_TRUE(index.commit());
  EXPECT_FALSE(index.dirty());
  EXPECT_EQ(index.state("n"), "7");
}

// How much the write-ahead log grows by the commit of what came during a checkpoint.
Task<void> feed_beside_checkpoint(Env& real, std::string folder, bool other_change, uint64_t* grown_bytes) {
  HeldWorkers workers(real.executor);
  Env env{real.clock, real.net, real.disk, real.random, real.executor, workers, real.processes};
  const auto index = IndexDb::open(env, folder + "/index.db", "store").value();
  EXPECT_TRUE(index->apply(state(1)) && index->commit());
  Status checkpointed;
  TaskGroup tasks(env.executor);
  tasks.spawn(checkpoint(index.get(), env, &checkpointed));
  co_await yield_now(env);
  VersionRow undo{.lsn = Lsn{1001},
                  .end = Lsn{1002},
                  .file = FileId{7},
                  .version = {Epoch{1}, 2},
                  .kind = wire::CHANGE_UNDO};
  undo.target = {Epoch{1}, 1};
  EXPECT_TRUE(index->apply({undo.end, undo}) && index->apply(state(3)));
  const auto digests = index->digests();
  if (other_change) EXPECT_TRUE(index->raise_dead(Lsn{0}, Lsn{1 << 26}, 77));
  workers.let_go();
  co_await tasks.join();
  const uint64_t before = std::filesystem::file_size(folder + "/index.db-wal");
  EXPECT_TRUE(checkpointed && index->begin_anew() && index->commit());
  *grown_bytes = std::filesystem::file_size(folder + "/index.db-wal") - before;
  EXPECT_EQ(index->state("n"), "3");
  EXPECT_TRUE(index->version(undo.file, undo.version).value());
  EXPECT_EQ(index->digests(), digests);
  EXPECT_EQ(index->covered(), state(3).end);
  EXPECT_EQ(index->dead_bytes(Lsn{0}, Lsn{1 << 26}), other_change ? 77u : 0u);
}

TEST(IndexCommitsTest, StartTheLogOverAlthoughRecordsCameMeanwhile) {
  for (const bool other_change : {false, true}) {
    std::string folder = testing::TempDir() + "index_commits.XXXXXX";
    ASSERT_NE(mkdtemp(folder.data()), nullptr);
    UvRuntime runtime;
    uint64_t grown_bytes = 0;
    runtime.run(feed_beside_checkpoint(runtime.env(), folder, other_change, &grown_bytes));
    EXPECT_EQ(grown_bytes > 0, other_change);
    std::filesystem::remove_all(folder);
  }
}

TEST(IndexCommitsTest, WaitForACheckpointToEnd) {
  std::string folder = testing::TempDir() + "index_commits.XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  UvRuntime runtime;
  runtime.run(commit_beside_checkpoint(runtime.env(), folder));
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace understudy
