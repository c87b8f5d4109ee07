// Trees that several clients put at once, while their pair is away or its second copies are slow.
#include "common/base/log.h"
#include "common/env/side_by_side.h"
#include "common/wire/trees.pb.h"
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class ManyWriters : public SlowLines {
 protected:
  void begin_sync_trees(int writers, int files, size_t size) {
    for (int n = 0; n < writers; ++n) {
      cluster_.client(writer(n));
      for (int i = 0; i < files; ++i)
        world_.host(writer(n)).disk.put(fmt::format("/tree/f{}", i), some_bytes(n * files + i, size));
    }
    world_.run_for(5s);
    for (int n = 0; n < writers; ++n)
      runs_.push_back(&cluster_.client(writer(n)).begin(fmt::format("PUT -r /tree /t{}", n)));
  }
  static Task<bool> all_at_once(Executor* executor, std::vector<Task<void>> tasks) {
    co_await side_by_side(executor, std::move(tasks), SIZE_MAX);
    co_return true;
  }
  static std::string writer(int n) { return fmt::format("sync-writer{}", n); }
  void kill(const std::vector<std::string>& servers) {
    for (const std::string& server : servers) world_.kill(*world_.find_process(server));
  }

  std::vector<const CommandRun*> runs_;
};

TEST_F(ManyWriters, NotEachFileOfATreeAsksWhetherItsPairIsBack) {
  make_tree(3000, 10);
  const CommandRun& put = begin("PUT -r /tree /t");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::PUT_FILES] > 0; }, 10s));
  kill({"ss1", "ss1_backup"});
  world_.run_for(1s);
  const uint64_t before = world_.net().bytes_delivered();
  world_.run_for(5s);
  EXPECT_LT(world_.net().bytes_delivered() - before, 500'000u);
  for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half);
  end(put);
  get_tree();
}

TEST_F(ManyWriters, NorDoesEachFileThatIsRead) {
  make_tree(3000, 10);
  put_tree();
  const CommandRun& get = begin("GET -r /t /back");
  ASSERT_TRUE(world_.run_until([&] { return read_bytes_ > 10'000; }, 10s));
  kill({"ss1", "ss1_backup"});
  world_.run_for(1s);
  const uint64_t before = world_.net().bytes_delivered();
  world_.run_for(5s);
  EXPECT_LT(world_.net().bytes_delivered() - before, 2'000'000u);
  for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half);
  EXPECT_LT(end(get), 1s);
}

TEST_F(ManyWriters, RemovalsThatWaitedForTheirPairStillGoTogether) {
  make_tree(500, 10);
  end(begin("PUT -r /tree /t"));
  end(begin("WAIT"));
  kill({"ss1", "ss1_backup"});
  wire::ChangeNamesRequest request;
  for (const auto& [name, content] : tree_) request.add_changes()->mutable_remove()->set_path("/t" + name);
  SimClient& alice = cluster_.client("alice");
  Env& env = world_.find_process("alice")->env();
  env.clock.schedule(env.clock.now() + 17s, [this] {
    cluster_.start("ss1");
    cluster_.start("ss1_backup");
  });
  const auto outcomes = alice.await(alice.session().change_names(request), 30s);
  ASSERT_TRUE(outcomes);
  for (const auto& one : *outcomes) EXPECT_TRUE(one);
  EXPECT_EQ(cluster_.catalogue()->pair("ss1")->files, 0u);
  EXPECT_LT(answers_[wire::DELETE_FILE], 10u);
}

TEST_F(ManyWriters, NoContentsAreSentToAServerThatHandsOver) {
  make_tree(1, 900'000);
  world_.host("ss1").disk.set_latency({1ms, 1ms}, {1s, 1s}, {1ms, 1ms});
  cluster_.client("bob").begin("CREATE /under-way");
  world_.run_for(100ms);
  const CommandRun& promote = cluster_.client("admin").begin("PROMOTE ss1");
  world_.run_for(100ms);
  const uint64_t before = world_.net().bytes_delivered();
  const CommandRun& put = begin("PUT /tree/f0 /f");
  world_.run_for(500ms);
  EXPECT_LT(world_.net().bytes_delivered() - before, 100'000u);
  end(promote);
  end(put);
}

TEST_F(ManyWriters, ABatchThatWaitsForTheDiskUndoesNoLaterPut) {
  SimDisk& disk = world_.host("ss1").disk;
  end(begin("CREATE /note"));
  SimClient& admin = cluster_.client("admin");
  begin_sync_trees(8, 100, 60'000);
  disk.set_latency({1ms, 1ms}, {2s, 2s}, {1ms, 1ms});
  world_.run_for(500ms);
  ASSERT_FALSE(admin.await(admin.session().put_files({{"/note", "old", {}}}), 500ms));
  SimClient& alice = cluster_.client("alice");
  ASSERT_TRUE(alice.await(alice.session().put("/note", "new", {}), 30s).value());
  for (const CommandRun* run : runs_) end(*run);
  EXPECT_EQ(alice.await(alice.session().read("/note", {.length = 10}), 30s).value()->bytes, "new");
}

TEST_F(ManyWriters, OfManyCallsThatHangAFewAskAndAllFollow) {
  SimClient& alice = cluster_.client("alice");
  end(begin("CREATE /note"));
  end(begin("WAIT"));
  world_.pause(*world_.find_process("ss1"));
  const uint64_t before = world_.net().bytes_delivered();
  const Instant began = world_.now();
  std::vector<Result<wire::VersionReply>> done(300, fail(Code::kInternal, "not done"));
  std::vector<Task<void>> appends;
  for (auto& one : done) appends.push_back(result_into(alice.session().append("/note", "x"), &one));
  ASSERT_TRUE(
      alice.await(all_at_once(&world_.find_process("alice")->env().executor, std::move(appends)), 10s));
  for (const auto& one : done) EXPECT_TRUE(one);
  EXPECT_LT(world_.now() - began, 3600ms);
  EXPECT_LT(world_.net().bytes_delivered() - before, 500'000u);
}

TEST_F(ManyWriters, AllAreGivenUpWithTheFirst) {
  kill({"ss1", "ss1_backup"});
  world_.run_for(5s);
  std::vector<client::SmallFile> files(100);
  for (size_t i = 0; i < files.size(); ++i) files[i].path = fmt::format("/f{}", i);
  SimClient& alice = cluster_.client("alice");
  const auto outcomes = alice.await(alice.session().put_files(std::move(files)), 35s);
  ASSERT_TRUE(outcomes && !outcomes->back());
  EXPECT_EQ(outcomes->back().error().message, "/f99" + outcomes->front().error().message.substr(3));
  EXPECT_EQ(cluster_.catalogue()->pair("ss1")->files, 0u);
}

TEST_F(ManyWriters, SyncWritersWaitWhileJobsBringTheirVersions) {
  end(begin("CREATE /note"));
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'200'000});
  begin_sync_trees(6, 500, 30'000);
  for (int second = 0; second < 100; ++second) {
    end(begin("APPEND /note x"));
    world_.run_for(1s);
  }
  for (const CommandRun* run : runs_) end(*run);
}

TEST_F(ManyWriters, ASingleSyncWriteGoesAheadOfTrees) {
  cluster_.ask_for_sync("alice");
  end(begin("CREATE /note"));
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'000'000});
  begin_sync_trees(3, 200, 30'000);
  world_.run_for(1s);
  EXPECT_LT(end(begin("APPEND /note x")), 2s);
}

TEST_F(ManyWriters, ThoseWhoWaitAreNotStuckAndLetOthersPass) {
  end(begin("CREATE /note"));
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 5'000'000});
  // Until the world ends.
  log_set_hook([](void*, LogLevel, std::string_view line) { EXPECT_FALSE(line.contains("stuck")) << line; },
               nullptr);
  begin_sync_trees(20, 100, 60'000);
  world_.run_for(1s);
  for (int n = 0; n < 5; ++n) EXPECT_LT(end(begin("READ /note")), 20ms);
  for (const CommandRun* run : runs_) end(*run);
}

TEST_F(ManyWriters, APairBehindANarrowLineKeepsNoOtherFromItsHints) {
  for (const char* half : {"ss2", "ss2_backup"}) cluster_.start(half);
  make_tree(20, 900'000);
  for (const char* line : {"SETPLACE / ss1", "CREATEFOLDER /t", "SETPLACE /t ss2", "WAIT"}) end(begin(line));
  kill({"ss1_backup", "ss2_backup"});
  world_.net().set_link("nm", "ss2", {.bytes_per_second = 150'000});
  end(begin("SYNC /tree /t"));
  world_.run_for(35s);
  end(begin("CREATE /note"));
  const auto hints = [&](int pair) { return cluster_.status()->pairs(pair).members(1).hints(); };
  world_.run_for(30s);
  EXPECT_EQ(hints(0), 1u);
  EXPECT_LT(hints(1), 20u);
  world_.run_for(100s);
  EXPECT_EQ(hints(1), 20u);
}

}  // namespace
}  // namespace understudy::sim
