// Those who watch a cluster miss nothing: the command of --notify, and EVENTS --follow.
#include <gmock/gmock.h>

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
    if (!refused_.empty() && line.contains(refused_)) co_return fail(Code::kUnavailable, "no");
    told_ += line;
    co_return Status{};
  }
  void happens(const std::string& text) {
    wire::Event event;
    event.set_id(++events_);
    event.set_kind("failed");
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
  EXPECT_THAT(told_, HasSubstr("number 25.\",\"left_out\":5}\n"));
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

}  // namespace
}  // namespace understudy::sim
