// Those who watch a cluster miss nothing: the command of --notify, and EVENTS --follow.
#include <gmock/gmock.h>

#include "common/env/env_util.h"
#include "nm/messenger.h"
#include "nm/name_node.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

class Notices : public testing::Test {
 protected:
  void SetUp() override {
    world_.host("nm").disk.put("/data/here", "");
    start();
  }
  void TearDown() override { tasks_.reset(); }
  void start() {
    tasks_.reset();
    messenger_.emplace(process_.env(), "/data", [this](std::string line) { return take(std::move(line)); });
    last_seen_ = world_.await(process_, messenger_->last_seen());
    tasks_.emplace(process_.env().executor).spawn(messenger_->run());
  }
  Task<Status> take(std::string line) {
    ++runs_;
    if (takes_ != 0s) co_await sleep_for(process_.env(), takes_);
    if (!refused_.empty() && line.contains(refused_)) co_return fail(Code::kUnavailable, "no");
    told_ += line;
    co_return Status{};
  }
  void happens(const std::string& text, const std::string& kind = "failed") {
    wire::Event event;
    event.set_id(++events_);
    event.set_kind(kind);
    event.set_text(text);
    messenger_->heard(event);
    world_.run_for(1s);
  }

  SimWorld world_{1};
  SimProcess& process_ = world_.start(world_.host("nm"), "nm");
  std::optional<Messenger> messenger_;
  std::optional<TaskGroup> tasks_;
  std::optional<uint64_t> last_seen_;
  uint64_t events_ = 0;
  int runs_ = 0;
  Duration takes_{};
  std::string refused_, told_;
};

TEST_F(Notices, ThoseThatWaitAreToldAfterARestart) {
  for (int n = 1; n <= 25; ++n) happens("number " + std::to_string(n) + ".");
  ASSERT_EQ(runs_, 10);
  start();
  world_.run_for(1s);
  EXPECT_EQ(last_seen_, 25u);
  EXPECT_EQ(runs_, 20);
  EXPECT_THAT(told_, HasSubstr("number 11."));
  EXPECT_THAT(told_, HasSubstr("number 25.\",\"late\":true,\"left_out\":5}\n"));
  start();
  world_.run_for(1h);
  EXPECT_EQ(runs_, 20);
}

TEST_F(Notices, OneThatFailsIsTriedAgainAndHoldsUpNoOther) {
  refused_ = "first";
  happens("first");
  happens("second");
  EXPECT_THAT(told_, HasSubstr("second"));
  world_.run_for(1min);
  refused_ = "third";
  world_.run_for(5min);
  EXPECT_THAT(told_, HasSubstr("\"first\",\"late\":true}\n"));
  runs_ = 0;
  happens("third");
  world_.run_for(24h);
  EXPECT_EQ(runs_, 4);
}

TEST_F(Notices, WhatComesWhileTheCommandRunsOutlastsARestart) {
  takes_ = 20s;
  happens("first");
  happens("second");
  start();
  world_.run_for(1min);
  EXPECT_THAT(told_, testing::ContainsRegex("first.*second"));
}

TEST_F(Notices, ARestartDropsNoneThatFailedOrWaitsAndTheyHoldUpNoNewOne) {
  refused_ = "number";
  for (int n = 1; n <= 14; ++n) happens("number " + std::to_string(n) + ".");
  refused_ = "";
  start();
  happens("new");
  for (int n = 1; n <= 14; ++n)
    EXPECT_THAT(told_, HasSubstr("number " + std::to_string(n) + ".\",\"late\":true}"));
  EXPECT_THAT(told_, testing::EndsWith("\"new\"}\n"));
}

TEST_F(Notices, PlannedRestartsLeaveTurnsForAnAlarm) {
  for (int n = 0; n < 12; ++n) {
    happens("stopped", "left");
    happens("back", "in-sync");
  }
  EXPECT_EQ(runs_, 5);
  happens("stopped", "left");
  happens("alarm");
  happens("stopped", "left");
  happens("over", "in-sync");
  EXPECT_THAT(told_, testing::ContainsRegex("alarm.*over"));
}

TEST_F(Notices, TheNoteOfAnOlderProgramIsRead) {
  world_.host("nm").disk.put("/data/notified", "17\n");
  start();
  EXPECT_EQ(last_seen_, 17u);
}

using Watchers = OnePair;

TEST_F(Watchers, ARestoreIsToldThoughItsEventsHaveOldNumbers) {
  start();
  perform("BACKUP /copy");
  for (int n = 0; n < 5; ++n) perform("ROTATEKEYS");
  const CommandRun& following = cluster_.client("admin").begin("EVENTS --follow");
  world_.run_for(2s);
  const size_t before = following.output().size();
  world_.kill(*world_.find_process("nm"));
  cluster_.start("nm", {"--data", "/copy"});
  ASSERT_TRUE(world_.run_until([&] { return cluster_.name_nodes().contains("nm"); }, 1s));
  std::string kinds;
  cluster_.name_nodes().at("nm")->set_event_watcher({},
                                                    [&](const auto& event) { kinds += event.kind() + " "; });
  world_.run_for(20s);
  EXPECT_THAT(kinds, testing::StartsWith("restored "));
  EXPECT_THAT(following.output().substr(before), HasSubstr("restored: "));
  EXPECT_EQ(following.output().find("restored: "), following.output().rfind("restored: "));
  world_.kill(*world_.find_process("nm"));
}

class Stopped : public OnePair {
 protected:
  void SetUp() override {
    start();
    stop_backup();
  }
  void stop_backup() {
    ASSERT_TRUE(cluster_.stop("ss1_backup"));
    ASSERT_TRUE(world_.run_until([&] { return cluster_.server("ss1_backup") == nullptr; }, 1min));
  }
  void restart_name_node(Duration off) {
    world_.kill(*world_.find_process("nm"));
    world_.run_for(off);
    cluster_.start("nm");
  }
  int64_t alarms_after(Duration time) {
    world_.run_for(time);
    return std::ranges::count_if(cluster_.events(), [](const wire::Event& event) {
      return event.kind() == "still-stopped" && NoticePlan::matters(event.kind());
    });
  }
};

TEST_F(Stopped, AServerThatDoesNotComeBackIsToldOnce) {
  EXPECT_EQ(alarms_after(14min), 0);
  EXPECT_EQ(alarms_after(3min), 1);
  restart_name_node(1s);
  EXPECT_EQ(alarms_after(20min), 1);
}

TEST_F(Stopped, EachStopHasItsOwnTime) {
  EXPECT_EQ(alarms_after(10min), 0);
  cluster_.start("ss1_backup");
  perform("WAIT");
  stop_backup();
  EXPECT_EQ(alarms_after(10min), 0);
  cluster_.start("ss1_backup");
  EXPECT_EQ(alarms_after(20min), 0);
}

TEST_F(Stopped, TheTimeWithoutANameNodeDoesNotCount) {
  restart_name_node(20min);
  EXPECT_EQ(alarms_after(14min), 0);
  EXPECT_EQ(alarms_after(3min), 1);
}

TEST_F(Stopped, AServerThatWasGivenUpIsNotMissed) {
  perform("REPLACE ss1_backup");
  EXPECT_EQ(alarms_after(20min), 0);
}

class Lasting : public OnePair {
 protected:
  void SetUp() override {
    start();
    put("/f", "one");
    perform("WAIT");
  }
  std::string told_after(Duration time) {
    world_.run_for(time);
    std::string kinds;
    for (const wire::Event& event : cluster_.events()) {
      const bool is_one =
          event.kind() == "at-risk" || event.kind() == "on-both" || event.kind() == "restarts";
      if (is_one && NoticePlan::matters(event.kind())) kinds += event.kind() + " ";
    }
    return kinds;
  }
  void restart(const std::string& name) {
    world_.kill(*world_.find_process(name));
    cluster_.start(name);
  }
};

TEST_F(Lasting, APairThatGetsNoNewHalfIsToldOnce) {
  world_.kill(*world_.find_process("ss1_backup"));
  EXPECT_EQ(told_after(20min), "") << "`failed` has told of it";
  perform("REPLACE ss1_backup");
  EXPECT_EQ(told_after(14min), "");
  EXPECT_EQ(told_after(3min), "at-risk ");
  restart("nm");
  EXPECT_EQ(told_after(20min), "at-risk ");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  EXPECT_EQ(told_after(2min), "at-risk on-both ");
}

TEST_F(Lasting, RiskEndsWithTheLastFileAndIsToldAnewWithTheNext) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(1min);
  perform("REPLACE ss1_backup");
  EXPECT_EQ(told_after(17min), "at-risk ");
  perform("DELETE /f");
  EXPECT_EQ(told_after(1min), "at-risk on-both ");
  put("/g", "two");
  EXPECT_EQ(told_after(17min), "at-risk on-both at-risk ");
}

TEST_F(Lasting, AServerThatStartsAgainAndAgainIsToldOnce) {
  world_.run_for(1min);
  for (int starts = 1; starts < 30; ++starts) {
    restart("ss1");
    EXPECT_EQ(told_after(40s), starts < 4 ? "" : "restarts ");
  }
}

TEST_F(Lasting, ANameNodeWhoseDiskHangsSendsAMessage) {
  std::string kinds;
  cluster_.name_nodes().at("nm")->set_event_watcher({},
                                                    [&](const auto& event) { kinds += event.kind() + " "; });
  world_.run_for(3min);
  world_.host("nm").disk.set_latency({10us, 10us}, {1h, 1h}, {10us, 10us});
  cluster_.client("alice").begin("CREATEFOLDER /d");
  world_.run_for(5min);
  EXPECT_EQ(kinds, "disk-hangs ");
  world_.kill(*world_.find_process("nm"));
}

class GroupWatchers : public OnePair {
 protected:
  void SetUp() override {
    start();
    for (const char* name : {"nm2", "nm3"}) {
      cluster_.start(name);
      ASSERT_TRUE(world_.run_until([&] { return cluster_.name_nodes().contains(name); }, 1s));
      cluster_.name_nodes().at(name)->set_event_watcher(
          {}, [this, name](const auto& event) { heard_[name] += event.kind() + " " + event.server() + ";"; });
      world_.run_for(20s);
    }
  }
  void TearDown() override {
    for (const char* name : {"nm2", "nm3"}) kill(name);
  }
  void kill(const std::string& name) { world_.kill(*world_.find_process(name)); }

  std::map<std::string, std::string> heard_;
};

TEST_F(GroupWatchers, TheLastNameNodeSaysThatNobodyLeads) {
  kill("nm");
  world_.run_for(1min);
  EXPECT_THAT(heard_["nm2"] + heard_["nm3"], testing::Not(HasSubstr("leader")));
  kill("nm3");
  heard_["nm2"].clear();
  world_.run_for(5min);
  EXPECT_EQ(heard_["nm2"], "no-leader nm2;");
  cluster_.start("nm3");
  world_.run_for(10s);
  EXPECT_THAT(heard_["nm2"], HasSubstr("leader-back nm2;"));
}

TEST_F(GroupWatchers, TheLastEventsAreToldHoweverLongNobodyLed) {
  kill("ss1_backup");
  world_.run_for(5s);
  kill("nm");
  kill("nm3");
  world_.run_for(5min);
  cluster_.start("nm3");
  ASSERT_TRUE(world_.run_until([&] { return cluster_.name_nodes().contains("nm3"); }, 1s));
  cluster_.name_nodes().at("nm3")->set_event_watcher(
      {}, [this](const auto& event) { heard_["nm3"] += event.kind() + " " + event.server() + ";"; });
  const auto is_told = [&] { return (heard_["nm2"] + heard_["nm3"]).contains("failed ss1_backup;"); };
  EXPECT_FALSE(is_told());
  EXPECT_TRUE(world_.run_until(is_told, 1min));
}

TEST_F(GroupWatchers, ANewLeaderTellsWhoIsBackAndCountsNoOldEvent) {
  kill("nm3");
  world_.run_for(30s);
  CommandRun& lead = cluster_.client("admin").begin("NAMENODES --lead nm2");
  world_.run_for(2s);
  ASSERT_EQ(cluster_.leader(), "nm2") << lead.output();
  EXPECT_EQ(heard_["nm2"].find("name-node-back"), std::string::npos);
  MetricsPage page;
  cluster_.name_nodes().at("nm2")->write_metrics(&page);
  EXPECT_THAT(page.text(), testing::Not(HasSubstr("kind=\"name-node-away\"")));
  cluster_.start("nm3");
  world_.run_for(1min);
  const std::string& heard = heard_["nm2"];
  EXPECT_THAT(heard, HasSubstr("name-node-back nm3;"));
  EXPECT_EQ(heard.find("name-node-back"), heard.rfind("name-node-back"));
}

}  // namespace
}  // namespace understudy::sim
