// PROMOTE --force and REPLACE --force with so many files that they take longer than a client waits for a
// silent name node.
#include <gmock/gmock.h>

#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class ForcedCommands : public SlowLines {
 protected:
  void put_without_backup(int files) {
    world_.kill(*world_.find_process("ss1_backup"));
    make_tree(files, 8);
    end(begin("PUT -r /tree /tree"));
  }
  void only_the_backup_comes_back() {
    world_.run_for(100ms);  // For the last announcement.
    world_.kill(*world_.find_process("ss1"));
    cluster_.start("ss1_backup");
    world_.run_for(8s);
  }
};

TEST_F(ForcedCommands, APromotionIsCarriedOutOnceForAllWhoAsk) {
  end(begin("SETDURABILITY / sync"));
  put_without_backup(2000);
  for (const char* line : {"SETDURABILITY / async", "PUT /tree/f1 /unhinted"}) end(begin(line));
  world_.host("ss1_backup").disk.set_latency({1ms, 1ms}, {2s, 2s}, {1ms, 1ms});
  only_the_backup_comes_back();
  const CommandRun& first = begin("PROMOTE ss1 --force");
  const CommandRun& second = cluster_.client("admin").begin("PROMOTE ss1 --force");
  EXPECT_GT(end(first), 6s);
  end(second);
  EXPECT_THAT(first.output(), testing::HasSubstr("the newest of 1 file,"));
  EXPECT_EQ(second.output(), first.output());
}

TEST_F(ForcedCommands, AReplacementCountsAllThatIsLost) {
  put_without_backup(3000);
  only_the_backup_comes_back();
  // What is lost is named at once only if the half serves, which a write waits for.
  for (const char* line : {"PROMOTE ss1 --force", "CREATE /new"}) end(begin(line));
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 300ms, .latency_max = 300ms});
  const CommandRun& replace = begin("REPLACE ss1 --force");
  EXPECT_GT(end(replace), 6s);
  EXPECT_THAT(replace.output(), testing::HasSubstr("the newest version of 3000 files is lost"));
}

TEST_F(ForcedCommands, AReplacementNamesFilesOfManyVersionsToo) {
  const std::vector<std::string> files = {"/untouched", "/written"};
  for (const std::string& file : files) {
    end(begin("CREATE " + file));
    for (int i = 0; i < 70; ++i) end(begin("APPEND " + file + " more"));
  }
  // The version that is lost is the only one of its epoch.
  for (const char* line : {"WAIT", "PROMOTE ss1", "HANDBACK ss1"}) end(begin(line));
  world_.kill(*world_.find_process("ss1_backup"));
  for (const std::string& file : files) end(begin("APPEND " + file + " last"));
  only_the_backup_comes_back();
  for (const char* line : {"CHECKPOINT /written since", "REPLACE ss1 --force"}) end(begin(line));
  const CommandRun& events = begin("EVENTS");
  end(events);
  for (const std::string& file : files) EXPECT_THAT(events.output(), testing::HasSubstr("lost: " + file));
}

TEST_F(ForcedCommands, AReplacementNamesAllDeletedFilesThatAreLost) {
  put_without_backup(1100);
  for (int i = 1; i <= 1020; ++i) end(begin("DELETE /tree/f" + std::to_string(i)));
  only_the_backup_comes_back();
  const CommandRun& replace = begin("REPLACE ss1 --force");
  end(replace);
  EXPECT_THAT(replace.output(), testing::HasSubstr("the last version of 1020 deleted files is lost"));
  const CommandRun& events = begin("EVENTS");
  end(events);
  for (const char* path : {"/tree/f1:", "/tree/f600:", "/tree/f1020:"})
    EXPECT_THAT(events.output(), testing::HasSubstr(path));
}

}  // namespace
}  // namespace understudy::sim
