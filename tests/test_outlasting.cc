// What lasts a while, beside a file that changes so fast that retention takes the versions of its beginning.
#include <gmock/gmock.h>

#include <random>

#include "common/wire/convert.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;
using testing::Not;

class Outlasting : public OnePair {
 protected:
  void SetUp() override { start({}, {"--retain-versions", "3"}); }
  void append_lines(int count) {
    for (int n = 0; n < count; ++n) perform("APPEND /f more");
  }
  // So that their records go too.
  void let_grow_old() {
    world_.run_for(16min);
    append_lines(1);
    world_.run_for(11min);
  }
  std::string as(const std::string& user, const std::string& line) {
    CommandRun& run = cluster_.client(user).begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 60s)) << line;
    return run.output();
  }
  const CommandRun& stream_and_overwrite() {
    for (int n = 0; n < 3000; ++n) streamed_ += Bytes(500, static_cast<char>('a' + n % 26)) + " ";
    world_.host("alice").disk.put("/text", streamed_ += "last");
    perform("PUT /text /f");
    perform("WAIT");
    const CommandRun& run = cluster_.client("bob").begin("STREAM /f");
    world_.run_for(2s);
    append_lines(10);
    return run;
  }
  void expect_streamed(const CommandRun& run) {
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 10min));
    EXPECT_EQ(run.status(), 0);
    EXPECT_TRUE(run.output().contains(streamed_));
  }
  void let_a_new_disk_act() {
    world_.kill(*world_.find_process("ss1_backup"));
    world_.host("ss1_backup").disk.replace();
    world_.run_for(10s);
    perform("REPLACE ss1_backup");
    cluster_.start("ss1_backup");
    world_.run_for(30s);
    perform("PROMOTE ss1");
  }
  void sleep_cut_off_from(const std::string& server) {
    world_.pause(cluster_.client("bob").process());
    world_.net().cut(server, "bob");
    world_.net().heal(server, "bob");
  }
  CommandRun& delete_and_sleep() {
    world_.net().partition_one_way("nm", "bob");
    CommandRun& run = cluster_.client("bob").begin("DELETE /f");
    world_.run_for(500ms);
    sleep_cut_off_from("nm");
    EXPECT_EQ(read("alice", "/f"), "NOT_FOUND");
    return run;
  }
  // Its APPEND has been sent, and with `done` carried out. It sleeps before an answer can come.
  CommandRun& append_and_sleep(bool done) {
    perform("ADDACCESS -W /f bob");
    as("bob", "APPEND /f early");
    SimNet& net = world_.net();
    done ? net.partition_one_way("ss1", "bob") : net.partition("ss1", "bob");
    CommandRun& run = cluster_.client("bob").begin("APPEND /f once");
    world_.run_for(200ms);
    sleep_cut_off_from("ss1");
    EXPECT_EQ(read("alice", "/f").contains("once"), done);
    return run;
  }
  void wake(const CommandRun& run) {
    world_.resume(cluster_.client("bob").process());
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 2min));
    const Bytes text = read("alice", "/f");
    EXPECT_NE(text.find("once"), text.npos);
    EXPECT_EQ(text.find("once"), text.rfind("once"));
  }

  Bytes streamed_;
};

TEST_F(Outlasting, AReaderSeesTheCheckpointsFromTheSharingOnAndNoOlderOne) {
  ASSERT_TRUE(cluster_.add_users({"bob", "carl"}));
  put("/f", "secret");
  perform("CHECKPOINT /f old");
  perform("ADDACCESS -R /f carl");
  put("/f", "public");
  perform("ADDACCESS -R /f bob");
  append_lines(10);
  world_.run_for(1min);
  const auto look = [this] {
    EXPECT_THAT(as("bob", "VIEWCHECKPOINT /f old"), Not(HasSubstr("secret")));
    EXPECT_THAT(as("bob", "HISTORY /f"), Not(HasSubstr("[old]")));
    EXPECT_THAT(as("carl", "VIEWCHECKPOINT /f old"), HasSubstr("secret"));
  };
  look();
  let_grow_old();
  perform("PROMOTE ss1");  // The other half has not been asked yet.
  world_.run_for(5s);
  look();
}

TEST_F(Outlasting, ARepeatWhoseFirstTimeMayBeForgottenIsNotCarriedOut) {
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  put("/f", "first");
  const CommandRun& run = append_and_sleep(/*done=*/true);
  append_lines(10);
  let_grow_old();
  wake(run);
  EXPECT_THAT(run.output(), HasSubstr("outcome unknown"));
}

TEST_F(Outlasting, NorAtADiskThatWasFilledSince) {
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  put("/f", "first");
  const CommandRun& run = append_and_sleep(/*done=*/true);
  append_lines(10);
  let_grow_old();
  let_a_new_disk_act();
  wake(run);
  EXPECT_THAT(run.output(), HasSubstr("outcome unknown"));
}

TEST_F(Outlasting, NorIsASentenceWrittenTwiceThere) {
  put("/f", "First.");
  CommandRun& run = cluster_.client("bob").begin("WRITE /f 1");
  run.type("0 once.\n");
  world_.run_for(1s);
  world_.net().partition_one_way("ss1", "bob");
  run.type("ETIRW\n");
  world_.run_for(200ms);
  sleep_cut_off_from("ss1");
  world_.run_for(1s);
  for (int n = 0; n < 10; ++n) perform("APPEND /f More.");
  world_.run_for(16min);
  perform("APPEND /f More.");
  world_.run_for(11min);
  let_a_new_disk_act();
  wake(run);
  EXPECT_THAT(run.output(), HasSubstr("outcome unknown"));
}

TEST_F(Outlasting, AChangeIsNotCalledRefusedForASessionThatHasEndedSince) {
  put("/f", "first");
  as("bob", "VIEW");
  const CommandRun& run = delete_and_sleep();
  perform("DELUSER bob --give-to alice");
  put("/f", "once more");
  wake(run);
  EXPECT_THAT(run.output(), HasSubstr("outcome unknown"));
}

TEST_F(Outlasting, ALogoutWhoseAnswerWasLostIsNotCalledRefused) {
  for (const auto& [line, told] :
       {std::pair{"LOGOUT --all", "outcome unknown"}, {"LOGOUT", "is over; LOGIN"}}) {
    put("/f", "once");
    const std::string user = line == std::string("LOGOUT") ? "alice" : "bob";
    as(user, "VIEW");
    world_.net().partition_one_way("nm", user);
    const CommandRun& run = cluster_.client(user).begin(line);
    world_.run_for(500ms);
    world_.net().cut("nm", user);
    world_.net().heal("nm", user);
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 2min));
    EXPECT_THAT(run.output(), HasSubstr(told));
    EXPECT_EQ(run.output().contains("may not have been told"), user == "alice") << run.output();
  }
}

TEST_F(Outlasting, WhoEndsSessionsHearsOfAPairThatCouldNotBeTold) {
  ASSERT_TRUE(cluster_.add_users({"ben", "carl"}));
  as("ben", "VIEW");
  for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
  EXPECT_THAT(as("ben", "LOGOUT"), HasSubstr("a server of ss1 could not be told"));
  EXPECT_THAT(as("alice", "DELUSER ben"), HasSubstr("a server of ss1 could not be told"));
  CommandRun& run = cluster_.client("alice").begin("PASSWD carl");
  for (int times = 0; times < 2; ++times) run.type("another-one\n");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 60s));
  EXPECT_THAT(run.output(), HasSubstr("a server of ss1 could not be told"));
}

TEST_F(Outlasting, ANameThatHasGoneDuringASleepIsMadeAgain) {
  as("bob", "VIEW");
  world_.host("bob").disk.put("/text", "once");
  world_.net().partition("ss1", "bob");
  const CommandRun& run = cluster_.client("bob").begin("PUT /text /f");
  world_.run_for(500ms);
  sleep_cut_off_from("ss1");
  world_.run_for(61min);
  put("/other", "The log's time goes on by its commands.");
  world_.run_for(2min);
  wake(run);
  EXPECT_EQ(run.status(), 0) << run.output();
}

TEST_F(Outlasting, ALateRepeatIsCarriedOutIfNothingWasForgottenSince) {
  ASSERT_TRUE(cluster_.add_users({"bob"}));
  put("/f", "first");
  append_lines(10);
  let_grow_old();
  const CommandRun& run = append_and_sleep(/*done=*/false);
  let_grow_old();
  wake(run);
  EXPECT_EQ(run.status(), 0) << run.output();
}

TEST_F(Outlasting, AChangeOfNamesIsNotRepeatedAfterAnHour) {
  put("/f", "first");
  as("bob", "VIEW");
  const CommandRun& run = delete_and_sleep();
  world_.run_for(61min);
  put("/f", "once more");
  wake(run);
  EXPECT_THAT(run.output(), HasSubstr("outcome unknown"));
}

TEST_F(Outlasting, AStreamGoesOnWithItsVersionAtTheOtherHalf) {
  const CommandRun& run = stream_and_overwrite();
  world_.run_for(3min);
  world_.kill(*world_.find_process("ss1"));
  expect_streamed(run);
}

TEST_F(Outlasting, AndAcrossARestartOfEachHalf) {
  const CommandRun& run = stream_and_overwrite();
  for (const char* server : {"ss1_backup", "ss1"}) {
    world_.kill(*world_.find_process(server));
    cluster_.start(server);
    world_.run_for(41s);
  }
  expect_streamed(run);
}

TEST_F(Outlasting, AFileThatTheOtherHalfRefusesHoldsUpTheRetentionOfNoOther) {
  const auto content_of = [this](const std::string& path, const std::string& put) {
    const size_t number = put.find("version ") + 8;
    const std::string version = put.substr(number, put.find(',', number) - number);
    return as("alice", "READ " + path + " --version " + version);
  };
  Bytes big(40 << 20, 0);
  std::ranges::generate(big, [random = std::mt19937(1)]() mutable { return static_cast<char>(random()); });
  world_.host("alice").disk.put("/big", big);
  world_.host("alice").disk.put("/small", "small");
  world_.host("ss1_backup").disk.leave_free(40 << 20);
  const std::string on_both = perform("PUT /small /big");
  perform("WAIT");
  perform("PUT /big /big");
  world_.run_for(10s);
  const std::string first = perform("PUT /small /f");
  for (int n = 0; n < 10; ++n) {
    for (const char* line : {"APPEND /f more", "PUT /small /big"}) perform(line);
  }
  world_.run_for(10s);
  ASSERT_THAT(perform("STATUS"), HasSubstr("only on ss1"));
  EXPECT_THAT(content_of("/f", first), HasSubstr("kept no more"));
  EXPECT_THAT(content_of("/big", on_both), testing::StartsWith("small"));
  // Without that file a new disk does not get in sync.
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(10s);
  perform("REPLACE ss1_backup");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  const std::string later = perform("PUT /small /g");
  for (int n = 0; n < 10; ++n) perform("APPEND /g more");
  world_.run_for(90s);
  ASSERT_THAT(perform("STATUS"), HasSubstr("not in sync"));
  EXPECT_THAT(content_of("/g", later), HasSubstr("kept no more"));
  EXPECT_THAT(content_of("/big", on_both), testing::StartsWith("small"));
  world_.host("ss1_backup").disk.set_quota(std::nullopt);
  perform("WAIT");
  world_.run_for(10s);
  EXPECT_THAT(content_of("/big", on_both), HasSubstr("kept no more"));
}

TEST_F(Outlasting, ManyCheckpointsComeInPages) {
  constexpr int kTags = 16'000;
  const auto tag = [](int n) { return std::string(250, 't') + std::to_string(n); };
  put("/f", "first");
  SimClient& alice = cluster_.client("alice");
  for (int n = 0; n < kTags; ++n) ASSERT_TRUE(*alice.await(alice.session().checkpoint("/f", tag(n)), 1min));
  const auto stat = *alice.await(alice.session().stat("/f", false), 1min);
  ASSERT_TRUE(stat);
  EXPECT_EQ(answers_[wire::LIST_CHECKPOINTS], 2);
  ASSERT_EQ(stat->checkpoints_size(), kTags);
  for (int n = 0; n < kTags; ++n) ASSERT_EQ(stat->checkpoints(n).tag(), tag(n));
}

using LongOutage = OnePair;

TEST_F(LongOutage, NobodyReadsTheVersionsOnTheWayBackToTheNewest) {
  start({}, {"--hints", "off"});
  put("/f", "common");
  perform("WAIT");
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 1; n <= 40; ++n) put("/f", std::to_string(n));
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  world_.run_for(5min);
  ASSERT_EQ(read("bob", "/f"), "common");
  cluster_.start("ss1");
  Bytes text = "common";
  for (int look = 0; look < 100'000 && text == "common"; ++look) text = read("bob", "/f");
  EXPECT_EQ(text, "40");
}

TEST_F(Outlasting, AHistoryGoesOnBehindAVersionThatHasGone) {
  put("/f", "first");
  perform("CHECKPOINT /f kept");
  append_lines(3);
  SimClient& alice = cluster_.client("alice");
  const auto page = *alice.await(alice.session().history("/f", {}), 1min);
  ASSERT_TRUE(page);
  append_lines(10);
  let_grow_old();
  const auto next = *alice.await(alice.session().history("/f", from_wire(page->entries(0).version())), 1min);
  ASSERT_TRUE(next) << next.error().to_string();
  EXPECT_EQ(next->entries_size(), 1);
}

}  // namespace
}  // namespace understudy::sim
