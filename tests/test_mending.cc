// One of several name nodes gets a whole catalogue for its damaged one, and forgets nothing by that.
#include <gmock/gmock.h>

#include "common/base/metrics.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/name_node.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::Not;

constexpr char kDatabase[] = "/data/catalogue.db";
constexpr uint64_t kPageSize = 4096;

class Group {
 public:
  explicit Group(std::vector<std::string> arguments = {}) : arguments_(std::move(arguments)) {
    arguments_.insert(arguments_.end(), {"--scrub-interval", "3s"});
    for (const char* name : {"ss1", "ss1_backup"}) cluster.start(name);
    for (const char* name : {"nm", "nm2", "nm3"}) {
      start(name);
      world.run_for(3s);
    }
    perform("CREATEFOLDER /early");
  }
  void start(const std::string& name) { cluster.start(name, arguments_); }
  // That leaves all pages in the database's own file.
  void stop(const std::string& name) {
    EXPECT_TRUE(cluster.stop(name));
    EXPECT_TRUE(world.run_until([&] { return cluster.result(name).has_value(); }, 10s));
  }
  void restart(const std::string& name) {
    stop(name);
    start(name);
    world.run_for(2500ms);
  }
  SimDisk& disk(const std::string& name) { return world.host(name).disk; }
  void damage_page(const std::string& name, uint64_t page) {
    EXPECT_TRUE(disk(name).flip_bit(kDatabase, (page - 1) * kPageSize + 2000));
  }
  // One that nothing here reads or writes.
  void damage_idle_page(const std::string& name) { damage_page(name, idle_page_); }
  uint64_t root_of(const std::string& name, const std::string& table) {
    disk("copy").put("/catalogue.db", *disk(name).peek(kDatabase));
    SimProcess& process = world.start(world.host("copy"), "copy");
    uint64_t page = 0;
    {
      auto db = SqliteDb::open("/catalogue.db", {.vfs = process.env().disk.sqlite_vfs()});
      auto row = (*db)->statement("SELECT rootpage FROM sqlite_master WHERE name = ?1");
      row.bind_text(table);
      if (row.step().value_or(false)) page = row.column_uint64(0);
    }
    world.kill(process);
    EXPECT_NE(page, 0u) << table;
    return page;
  }
  void find_idle_page(const std::string& name) { idle_page_ = root_of(name, "access_requests"); }
  std::string perform(const std::string& line) {
    CommandRun& run = cluster.client("alice").begin(line);
    run.end_input();
    EXPECT_TRUE(world.run_until([&] { return run.ended(); }, 60s)) << line;
    return run.output();
  }
  std::string events() {
    std::string all;
    for (const wire::Event& event : cluster.events()) all += event.kind() + ": " + event.text() + "\n";
    return all;
  }
  std::string metrics(const std::string& name) {
    MetricsPage page;
    cluster.name_nodes().at(name)->write_metrics(&page);
    return page.text();
  }
  // What that one says when it leads.
  std::string folders_at(const std::string& name) {
    perform("NAMENODES --lead " + (name == "nm" ? "nm1" : name));
    world.run_for(1s);
    EXPECT_EQ(cluster.leader(), name);
    return perform("VIEWFOLDER /");
  }

  SimWorld world{1};
  Cluster cluster{world};

 private:
  std::vector<std::string> arguments_;
  uint64_t idle_page_ = 0;
};

TEST(Mending, AFollowerWhoseScrubberFindsDamage) {
  Group group;
  group.restart("nm2");
  group.find_idle_page("nm2");
  group.damage_idle_page("nm2");
  group.world.run_for(15s);
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm2: the catalogue was damaged"));
  EXPECT_THAT(group.metrics("nm2"), HasSubstr("\nunderstudy_catalogue_damaged 0\n"));
  EXPECT_THAT(group.perform("STATUS"), Not(HasSubstr("damaged")));
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("early"));
}

TEST(Mending, ALeaderThatRunsIntoDamageWhileItChangesSomething) {
  Group group;
  group.stop("nm2");
  const uint64_t page = group.root_of("nm2", "access_requests");
  group.cluster.start("nm2");  // Its scrubber looks once, at the start.
  group.world.run_for(3s);
  group.perform("CREATE /early/file");
  ASSERT_TRUE(group.cluster.add_users({"bob"}));
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("early"));
  group.damage_page("nm2", page);
  CommandRun& asking = group.cluster.client("bob").begin("REQUESTACCESS -R /early/file");
  EXPECT_TRUE(group.world.run_until([&] { return asking.ended(); }, 60s));
  EXPECT_EQ(asking.status(), 0) << asking.output();
  group.world.run_for(10s);
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm2: the catalogue was damaged"));
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("early"));
  EXPECT_THAT(group.perform("VIEWREQUESTS"), HasSubstr("bob"));
}

TEST(Mending, WhatOnlyItsLogHasStays) {
  Group group;
  group.stop("nm3");
  group.perform("CREATEFOLDER /late");
  for (const char* name : {"nm", "ss1", "ss1_backup"}) group.world.kill(*group.world.find_process(name));
  group.stop("nm2");
  group.damage_page("nm2", 1);
  group.start("nm3");
  group.start("nm2");
  ASSERT_TRUE(group.world.run_until([&] { return !group.cluster.leader().empty(); }, 60s));
  EXPECT_TRUE(const_cast<Catalogue*>(group.cluster.catalogue())->find("/late"));
}

TEST(Mending, NotFromOneThatItsLogDoesNotReachBackTo) {
  Group group({"--snapshot-entries", "10"});
  group.stop("nm3");
  for (int n = 0; n < 30; ++n) group.perform("CREATEFOLDER /late" + std::to_string(n));
  group.world.kill(*group.world.find_process("nm"));
  group.stop("nm2");
  group.damage_page("nm2", 1);
  const auto damaged = group.disk("nm2").peek(kDatabase);
  group.start("nm3");
  group.start("nm2");
  group.world.run_for(40s);
  const auto ended = group.cluster.result("nm2");
  ASSERT_TRUE(ended && !*ended);
  EXPECT_EQ(ended->error().code, Code::kCorrupt);
  EXPECT_THAT(ended->error().message, HasSubstr("nm3: it is behind this one"));
  EXPECT_EQ(group.disk("nm2").peek(kDatabase), damaged);
  group.start("nm2");
  group.world.run_for(1s);
  group.stop("nm2");  // Also while it waits.
  group.start("nm2");
  group.start("nm");
  group.world.run_for(20s);
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("late29"));
}

TEST(Mending, ThoseThatGetNoneGoOnServing) {
  Group group;
  for (const char* name : {"nm", "nm2", "nm3"}) group.restart(name);
  for (const char* name : {"nm", "nm2", "nm3"}) {
    group.find_idle_page(name);
    group.damage_idle_page(name);
  }
  group.world.run_for(30s);
  const std::string status = group.perform("STATUS");
  for (const char* number : {"1", "2", "3"})
    EXPECT_THAT(status, HasSubstr(std::string("the catalogue of name node ") + number + " is damaged"));
  EXPECT_THAT(group.events(), HasSubstr("damaged: nm2: /data/catalogue.db: page"));
  EXPECT_THAT(group.metrics("nm2"), HasSubstr("\nunderstudy_catalogue_damaged 1\n"));
  group.perform("CREATEFOLDER /late");
  EXPECT_THAT(group.perform("VIEWFOLDER /"), HasSubstr("late"));
}

TEST(Mending, AGiverThatHangsIsPassedOver) {
  Group group;
  group.stop("nm3");
  group.damage_page("nm3", 1);
  group.start("nm3");
  group.world.run_for(200ms);  // It has met the others, and not asked yet.
  group.world.pause(*group.world.find_process("nm"));
  ASSERT_TRUE(group.world.run_until([&] { return group.events().contains("repaired: nm3"); }, 30s));
}

TEST(Mending, NorIsTheLastOneWaitedForAsIfItMadeACopy) {
  Group group;
  for (const char* name : {"nm", "nm3"}) group.stop(name);
  group.damage_page("nm3", 1);
  group.start("nm3");
  group.world.run_for(200ms);
  group.world.pause(*group.world.find_process("nm2"));
  ASSERT_TRUE(group.world.run_until([&] { return group.cluster.result("nm3").has_value(); }, 2min));
  EXPECT_THAT(group.cluster.result("nm3")->error().message, HasSubstr("nm2: it does not answer"));
}

TEST(Mending, AnEmptyFileAndAHeaderOfZerosAreDamage) {
  Group group({"--snapshot-entries", "10"});
  group.stop("nm2");
  group.disk("nm2").put(kDatabase, "");
  group.start("nm2");
  group.restart("nm3");
  ASSERT_TRUE(group.disk("nm3").write(*group.disk("nm3").find(kDatabase), 0, Bytes(512, '\0')));
  group.world.run_for(15s);
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm2: the catalogue was damaged"));
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm3: the catalogue was damaged"));
}

TEST(Mending, AWriteAheadLogThatCannotBeReadIsDamage) {
  Group group;
  group.world.kill(*group.world.find_process("nm2"));
  ASSERT_TRUE(group.disk("nm2").spoil(std::string(kDatabase) + "-wal", 0, 1));
  group.start("nm2");
  group.world.run_for(15s);
  ASSERT_FALSE(group.cluster.result("nm2"));
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm2: the catalogue was damaged"));
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("early"));
}

TEST(Mending, ACatalogueThatHasFailedLetsNoHintGo) {
  Group group;
  group.stop("nm2");
  group.damage_page("nm2", group.root_of("nm2", "hints_by_place"));
  SimProcess& process = group.world.start(group.world.host("nm2"), "looking");
  bool failed = false;
  auto catalogue = Catalogue::open(process.env(), kDatabase, [&](const Error&) { failed = true; });
  ASSERT_TRUE(catalogue);
  EXPECT_EQ((*catalogue)->first_hint_lsn(/*sync=*/true, 1), Lsn{0});
  EXPECT_TRUE(failed);
}

TEST(Mending, AFollowerMakesItsLogWhole) {
  Group group;
  const auto first_segment = [&] {
    return "/data/raft/log/" + group.disk("nm2").find("/data/raft/log")->entries.begin()->first;
  };
  ASSERT_TRUE(group.disk("nm2").flip_bit(first_segment(), 200));
  group.world.run_for(10s);
  EXPECT_THAT(group.events(), HasSubstr("repaired: nm2: the name node's Raft log was damaged"));
  group.world.kill(*group.world.find_process("nm2"));
  group.start("nm2");
  group.world.run_for(3s);
  EXPECT_THAT(group.folders_at("nm2"), HasSubstr("early"));
}

TEST(Mending, OneWhoseStartFindsItsLogDamagedIsToldToJoinAnew) {
  Group group;
  group.stop("nm");
  ASSERT_TRUE(group.disk("nm").flip_bit("/data/raft/term", 10));
  group.start("nm");
  group.world.run_for(3s);
  const auto ended = group.cluster.result("nm");
  ASSERT_TRUE(ended && !*ended);
  EXPECT_THAT(ended->error().message, HasSubstr("--join"));
  EXPECT_THAT(ended->error().message, Not(HasSubstr("--rebuild-from-servers")));
}

// It would take itself for a group of one, and lead beside the others' leader.
TEST(Mending, OneWhoseLogHasLostTheJoinsOfTheOthersDoesNotGoOnAlone) {
  Group group;
  group.perform("CREATEFOLDER /late");
  const auto knows_others = [&] { return !group.disk("nm").peek("/data/levels").value_or("").empty(); };
  ASSERT_TRUE(group.world.run_until(knows_others, 10s));
  group.stop("nm");
  const std::string path =
      "/data/raft/log/" + group.disk("nm").find("/data/raft/log")->entries.begin()->first;
  Bytes log = *group.disk("nm").peek(path);
  std::fill(log.begin() + 200, log.begin() + static_cast<ptrdiff_t>(log.find("/early")), '\1');
  group.disk("nm").put(path, log);
  group.start("nm");
  const auto is_refused = [&] { return !group.cluster.result("nm").value_or(Status()); };
  ASSERT_TRUE(group.world.run_until(is_refused, 10s));
  const auto ended = group.cluster.result("nm");
  EXPECT_THAT(ended->error().message, HasSubstr("where it named the other name nodes"));
  EXPECT_THAT(ended->error().message, HasSubstr("--join"));
}

TEST(Mending, TheScratchOfAMergeThatWasCutShortGoesAtTheNextStart) {
  Group group;
  group.stop("nm");
  group.disk("nm").put("/data/rebuild.db-wal", "rows");
  group.start("nm");
  EXPECT_TRUE(group.world.run_until([&] { return !group.disk("nm").peek("/data/rebuild.db-wal"); }, 10s));
}

TEST(Mending, OneThatHasNeverMetAnotherTakesItsLevelFromTheLog) {
  Group group;
  group.stop("nm3");
  group.start("nm4");
  group.world.run_for(5s);
  group.perform("CREATEFOLDER /late");
  group.world.run_for(2s);
  group.restart("nm4");
  EXPECT_TRUE(static_cast<Proposer*>(group.cluster.name_nodes().at("nm4"))->all_know(kCommandLevel));
}

TEST(Mending, OneThatWasTakenOutMeanwhileIsToldToJoinAnew) {
  for (const bool taken_out : {true, false}) {
    Group group;
    group.stop("nm3");
    if (taken_out)
      group.perform("NAMENODES --remove nm3");
    else
      for (const char* name : {"nm", "nm2"}) group.stop(name);
    group.damage_page("nm3", 1);
    group.start("nm3");
    ASSERT_TRUE(group.world.run_until([&] { return group.cluster.result("nm3").has_value(); }, 60s));
    const Status ended = *group.cluster.result("nm3");
    ASSERT_FALSE(ended);
    EXPECT_EQ(ended.error().code, Code::kCorrupt);
    EXPECT_EQ(ended.error().message.contains("nm3 was taken out"), taken_out) << ended.error().message;
    EXPECT_EQ(ended.error().message.contains("--join"), taken_out) << ended.error().message;
  }
}

// With `away` the log has to begin anew behind the copy.
void cut_power_at_each_place(bool away) {
  for (uint64_t place = 1;; ++place) {
    SCOPED_TRACE(place);
    Group group;
    group.stop("nm2");
    group.damage_page("nm2", 1);
    if (away) group.perform("CREATEFOLDER /late");
    group.disk("nm2").cut_power_at(place);
    group.start("nm2");
    const auto gone = [&] { return !group.cluster.name_nodes().contains("nm2"); };
    group.world.run_for(1ms);
    if (!group.world.run_until(gone, 2s)) {
      EXPECT_GT(place, 10u);
      return;
    }
    group.world.run_for(1s);
    group.start("nm2");
    group.world.run_for(5s);
    ASSERT_THAT(group.folders_at("nm2"), HasSubstr(away ? "late" : "early"));
    EXPECT_FALSE(group.disk("nm2").peek("/data/catalogue.spare"));
  }
}

TEST(Mending, PowerCutsWhileTheLogStays) { cut_power_at_each_place(false); }
TEST(Mending, PowerCutsWhileTheLogBeginsAnew) { cut_power_at_each_place(true); }

// The old one has kept its write-ahead log, as after a close on a full disk.
TEST(Mending, ACatalogueNeverStandsWithoutItsOwnJournalOrWithAnother) {
  const std::string journal = std::string(kDatabase) + "-wal", incoming = "/data/catalogue.incoming";
  for (uint64_t place = 1;; ++place) {
    SCOPED_TRACE(place);
    SimWorld world{place};
    SimDisk& disk = world.host("nm").disk;
    disk.put(kDatabase, "old");
    disk.put(journal, "of the old");
    disk.put(incoming, "new");
    Mending mending(world.start(world.host("nm"), "nm").env(), "/data");
    disk.fail_any_call(place);
    const bool done = mending.decide_for(incoming) && mending.settle();
    SimDisk& after = world.host("after").disk;
    after.copy_after_power_cut(disk);
    ASSERT_TRUE(Mending(world.start(world.host("after"), "after").env(), "/data").settle());
    const bool is_old = after.peek(kDatabase) == "old";
    EXPECT_EQ(after.peek(journal).has_value(), is_old);
    EXPECT_FALSE(done && is_old);
    if (!disk.failure_pending()) continue;
    EXPECT_TRUE(done);
    return;
  }
}

}  // namespace
}  // namespace understudy::sim
